package main

import (
	"bytes"
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strings"
)

// file is a source file with its pending edits. No edit adds a line, so positions stay true.
type file struct {
	name  string // as the go command gave it
	tree  *ast.File
	token *token.File
	text  []byte
	edits []edit
	tail  strings.Builder // generated functions, which need this file's imports
}

type edit struct {
	from, to token.Pos
	text     string
}

func insert(at token.Pos, text string) edit { return edit{at, at, text} }

// apply returns a range of the source with the edits, which must lie inside it.
func (f *file) apply(from, to token.Pos, edits []edit) string {
	slices.SortStableFunc(edits, func(a, b edit) int { return cmp.Compare(a.from, b.from) })
	var out strings.Builder
	for _, e := range edits {
		out.Write(f.text[f.token.Offset(from):f.token.Offset(e.from)])
		out.WriteString(e.text)
		from = e.to
	}
	out.Write(f.text[f.token.Offset(from):f.token.Offset(to)])
	return out.String()
}

// lineDirective attributes the next line to a position of this file.
func (f *file) lineDirective(at token.Pos) string {
	position := f.token.Position(at)
	return fmt.Sprintf("//line %s:%d:1\n", position.Filename, position.Line)
}

func (f *file) rewritten() string {
	const byteOrderMark = "\ufeff"
	start := f.tree.FileStart
	if bytes.HasPrefix(f.text, []byte(byteOrderMark)) {
		start += token.Pos(len(byteOrderMark))
	}
	return fmt.Sprintf("//line %s:1:1\n%s\n%s", f.token.Name(), f.apply(start, f.tree.FileEnd, f.edits), &f.tail)
}
