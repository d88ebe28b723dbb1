package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// In `if x.done = true; x.order == nil`, a reader sees the condition and misses the write. So a
// header may only declare the values that its condition tests.
func TestNoAssignmentOfTheEngineHidesInAHeader(t *testing.T) {
	files := 0
	err := filepath.WalkDir("../../../engine", func(path string, _ fs.DirEntry, err error) error {
		isSource := filepath.Ext(path) == ".go" && !strings.HasSuffix(path, "_test.go") && !strings.Contains(path, "testdata")
		if err != nil || !isSource {
			return err
		}
		files++
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, line := range hiddenStatements(positions, file) {
			t.Errorf("%s:%d: move the statement out of the header", path, line)
		}
		return nil
	})
	if err != nil || files < 100 {
		t.Fatalf("read %d files, want at least 100: %v", files, err)
	}
}

func TestHiddenStatementsAreFound(t *testing.T) {
	const source = `package p
func f() {
	if x.done = true; x.order == nil {}
	if err := g(); err != nil {}
	if n++; n > 1 {} else if g(); n > 2 {}
	switch x.old = g(); {}
	switch old := g(); {}
}`
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, "p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := hiddenStatements(positions, file), []int{3, 5, 5, 6}; !slices.Equal(got, want) {
		t.Errorf("got the lines %v, want %v", got, want)
	}
}

// hiddenStatements returns the lines of the headers that do something other than declare.
func hiddenStatements(positions *token.FileSet, file *ast.File) (lines []int) {
	for node := range ast.Preorder(file) {
		var header ast.Stmt
		switch statement := node.(type) {
		case *ast.IfStmt:
			header = statement.Init
		case *ast.SwitchStmt:
			header = statement.Init
		}
		assignment, ok := header.(*ast.AssignStmt)
		declares := ok && assignment.Tok == token.DEFINE
		if header != nil && !declares {
			lines = append(lines, positions.Position(header.Pos()).Line)
		}
	}
	return lines
}
