package overlay

// The patch that passes the calls of the Antithesis SDK to package antithesis.

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/antithesis"
)

// forwarder is added to each patched package. Linkname needs no import of the harness, which the
// SDK's module does not require, and which a test may not link.
const forwarder = `package %s

import (
	"runtime"
	_ "unsafe"
)

//go:linkname fencepostHandler ` + antithesis.HandlerSymbol + `
var fencepostHandler func(string, []interface{}) bool

func fencepostCall(function string, arguments ...interface{}) (skip bool) {
	return runtime.SimOn() && fencepostHandler != nil && fencepostHandler(function, arguments)
}
`

const patchedMark = `
//go:linkname fencepostPatched ` + antithesis.PatchedSymbol + `
var fencepostPatched = true
`

// patchAntithesis patches the files of every build tag, since the tags differ between versions.
func (b *build) patchAntithesis() error {
	// As in libraryRoots, a failure says that no test can import the SDK.
	out, _ := b.list("-find", "-f", "{{.Dir}}", antithesis.Assert)
	original := strings.TrimSpace(string(out))
	if original == "" {
		return nil
	}
	root, err := b.editable(antithesis.Module, filepath.Dir(original))
	if err != nil {
		return err
	}
	for _, name := range []string{path.Base(antithesis.Assert), path.Base(antithesis.Lifecycle)} {
		if err := b.forwardPackage(filepath.Join(root, name)); err != nil {
			return fmt.Errorf("patching %s: %w", antithesis.Module, err)
		}
	}
	b.files[filepath.Join(root, path.Base(antithesis.Assert), forwarderFile)] += patchedMark
	return nil
}

const forwarderFile = "fencepost.go"

func (b *build) forwardPackage(folder string) error {
	entries, err := os.ReadDir(folder)
	if os.IsNotExist(err) { // a vendor folder has only the packages in use
		return nil
	}
	for _, entry := range entries {
		name := filepath.Join(folder, entry.Name())
		if filepath.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		source, err := os.ReadFile(b.source(name))
		if err != nil {
			return err
		}
		if b.files[name], err = forwardCalls(name, source); err != nil {
			return err
		}
	}
	b.files[filepath.Join(folder, forwarderFile)] = fmt.Sprintf(forwarder, filepath.Base(folder))
	return err
}

// forwardCalls starts each exported function with a call of the forwarder. It adds no line.
func forwardCalls(name string, source []byte) (string, error) {
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, name, source, parser.SkipObjectResolution)
	if err != nil {
		return "", err
	}
	for _, declaration := range slices.Backward(file.Decls) {
		f, is := declaration.(*ast.FuncDecl)
		if !is || f.Recv != nil || f.Body == nil || !f.Name.IsExported() {
			continue
		}
		call := fmt.Sprintf("fencepostCall(%q", file.Name.Name+"."+f.Name.Name)
		for _, field := range f.Type.Params.List {
			for _, parameter := range field.Names {
				if parameter.Name == "_" {
					call += ", nil"
				} else {
					call += ", " + parameter.Name
				}
			}
		}
		if call += ")"; f.Type.Results == nil {
			call = "if " + call + " { return }"
		}
		source = slices.Insert(source, set.Position(f.Body.Lbrace).Offset+1, []byte(" "+call+";")...)
	}
	return string(source), nil
}

// ImportsAntithesis reports whether the tests in the working directory import the SDK. It is for a
// binary without the overlay, in which the SDK's empty functions leave no trace.
var ImportsAntithesis = sync.OnceValue(func() bool {
	for folder, _ := os.Getwd(); ; folder = filepath.Dir(folder) {
		if text, err := os.ReadFile(filepath.Join(folder, "go.mod")); err == nil {
			if !bytes.Contains(text, []byte(antithesis.Module)) {
				return false // without the cost of the go command
			}
			imports, err := goOutput("list", "-e", "-deps", "-test", ".")
			return err != nil || slices.ContainsFunc(strings.Fields(string(imports)), antithesis.Owns)
		}
		if folder == filepath.Dir(folder) {
			return false
		}
	}
})
