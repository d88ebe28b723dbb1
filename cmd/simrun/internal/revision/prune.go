package revision

// Most changes add a test that needs their new code. In the copy, that one would keep all other
// tests of its package from running against the old code.

import (
	"bytes"
	"context"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// PruneTests removes what does not compile from the test files of a package in the copy, and keeps
// the other lines where they are. A function gets a body that panics, so that no test passes
// without it. folder is that of the package in the working tree.
func (r *Revision) PruneTests(ctx context.Context, folder string, buildFlags []string) error {
	const maxRounds = 10 // a removal can cause new errors, such as an unused import
	_, inCopy, ok := r.bothSides(folder)
	if !ok {
		return nil
	}
	clear(r.compared)
	return r.Inside(func() error {
		for range maxRounds {
			changed, err := pruneFiles(inCopy, compileErrors(ctx, inCopy, buildFlags))
			if err != nil || !changed {
				return err
			}
		}
		return nil
	})
}

// compileError is an error in a test file, of which it has only the name.
type compileError struct {
	file, text string
	line       int
}

var errorInTest = regexp.MustCompile(`(?m)^(?:.*[/\\])?([^/\\\n]+_test\.go):(\d+):\d+: (.*)`)

func compileErrors(ctx context.Context, folder string, buildFlags []string) []compileError {
	arguments := slices.Concat([]string{"test", "-c", "-vet=off", "-gcflags=-e", "-o", os.DevNull}, buildFlags)
	command := exec.CommandContext(ctx, "go", arguments...)
	command.Dir = folder
	out, _ := command.CombinedOutput() // the search reports the errors that remain
	var errors []compileError
	for _, match := range errorInTest.FindAllStringSubmatch(string(out), -1) {
		line, _ := strconv.Atoi(match[2]) // the compiler has printed it
		errors = append(errors, compileError{file: match[1], line: line, text: match[3]})
	}
	return errors
}

func pruneFiles(folder string, errors []compileError) (changed bool, err error) {
	for _, name := range testFiles(folder) {
		path := filepath.Join(folder, name)
		text, err := os.ReadFile(path)
		if err != nil {
			return false, err
		}
		own := slices.DeleteFunc(slices.Clone(errors), func(e compileError) bool { return e.file != name })
		pruned := prune(text, own)
		if bytes.Equal(pruned, text) {
			continue
		}
		changed = true
		if err := os.Remove(path); err != nil { // it may be a link to a file of the user's
			return false, err
		}
		if err := os.WriteFile(path, pruned, 0o666); err != nil {
			return false, err
		}
	}
	return changed, nil
}

// prune edits from the end of the file, so that the earlier offsets stay valid.
func prune(text []byte, errors []compileError) []byte {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, "", text, parser.SkipObjectResolution)
	if err != nil {
		return text
	}
	errorsIn := func(node ast.Node) []compileError {
		from, to := positions.Position(node.Pos()).Line, positions.Position(node.End()).Line
		return slices.DeleteFunc(slices.Clone(errors), func(e compileError) bool { return e.line < from || to < e.line })
	}
	replace := func(node ast.Node, by string) {
		from, to := positions.Position(node.Pos()).Offset, positions.Position(node.End()).Offset
		lines := bytes.Repeat([]byte("\n"), bytes.Count(text[from:to], []byte("\n")))
		text = slices.Concat(text[:from], []byte(by), lines, text[to:])
	}
	for _, declaration := range slices.Backward(file.Decls) {
		function, isFunction := declaration.(*ast.FuncDecl)
		group, isGroup := declaration.(*ast.GenDecl)
		switch {
		case len(errorsIn(declaration)) == 0:
		case isFunction && function.Body != nil && !isStub(function.Body):
			replace(function.Body, "{ panic("+stubMessage+") }")
		case isGroup && group.Tok == token.IMPORT:
			for _, spec := range slices.Backward(group.Specs) {
				if other := replacementOf(spec.(*ast.ImportSpec), errorsIn(spec)); other != "" {
					replace(spec, other)
				}
			}
		default:
			replace(declaration, "")
		}
	}
	return text
}

// Pruned is the message of the panic in a function that PruneTests has emptied.
const Pruned = "this function needs the code of the working tree"

const stubMessage = `"` + Pruned + `"`

// isStub reports whether an earlier round has replaced the body. The error is then in the
// signature.
func isStub(body *ast.BlockStmt) bool {
	found := false
	ast.Inspect(body, func(node ast.Node) bool {
		literal, ok := node.(*ast.BasicLit)
		found = found || (ok && literal.Value == stubMessage)
		return !found
	})
	return found
}

// replacementOf returns "" for an import that can stay. An unused one keeps its side effects.
func replacementOf(spec *ast.ImportSpec, errors []compileError) string {
	path, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
	for _, e := range errors {
		switch {
		case strings.HasPrefix(e.text, spec.Path.Value+" imported"):
			return "_ " + spec.Path.Value
		case slices.Contains(strings.FieldsFunc(e.text, isBetweenPaths), path):
			return `_ "testing"` // the revision lacks the package
		}
	}
	return ""
}

func isBetweenPaths(r rune) bool { return r == ' ' || r == ';' || r == ':' }
