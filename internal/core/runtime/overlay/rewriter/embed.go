package main

import (
	"fmt"
	"go/ast"
	"go/types"
	"strings"
)

// embedDirectives returns the lines that embed files in a variable, or "".
func embedDirectives(group *ast.GenDecl, spec *ast.ValueSpec) (lines string) {
	for _, doc := range []*ast.CommentGroup{group.Doc, spec.Doc} {
		if doc == nil {
			continue
		}
		for _, comment := range doc.List {
			if strings.HasPrefix(comment.Text, "//go:embed") {
				lines += comment.Text + "\n"
			}
		}
	}
	return lines
}

// repeatEmbeddings embeds the files of an isolated variable a second time, since the test binary's
// own initialization may clear the original. Each process copies the second.
func (r *rewriter) repeatEmbeddings(f *file, group *ast.GenDecl) {
	for _, spec := range group.Specs {
		spec, ok := spec.(*ast.ValueSpec)
		if !ok {
			return
		}
		v, _ := r.info.Defs[spec.Names[0]].(*types.Var)
		directives := embedDirectives(group, spec)
		if directives == "" || r.classes[v] != lazy {
			continue
		}
		declared := f.apply(spec.Type.Pos(), spec.Type.End(), nil)
		kept := declared
		if _, isSlice := v.Type().Underlying().(*types.Slice); isSlice {
			kept = "string" // so that the conversion copies the bytes
		}
		r.first[v] = r.newFunction()
		fmt.Fprintf(&f.tail, "\n%svar _simEmbedded_%s %s\n", directives, v.Name(), kept)
		fmt.Fprintf(&f.tail, "func %s() { %s = (%s)(_simEmbedded_%s) }\n", r.first[v], ownCopy(v), declared, v.Name())
	}
}
