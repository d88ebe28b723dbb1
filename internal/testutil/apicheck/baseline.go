package main

// A baseline is a gzipped txtar archive of a release's declarations, without function bodies.
// Source stays readable by every toolchain, and is a fraction of the size of export data.

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/txtar"
)

func record(file, source string) error {
	config := &packages.Config{Dir: source, Mode: packages.NeedName | packages.NeedFiles}
	loaded, err := packages.Load(config, "work")
	if err != nil {
		return err
	}
	var archive txtar.Archive
	for _, p := range loaded {
		if p.Name == "main" {
			continue
		}
		for _, name := range p.GoFiles {
			text, err := declarations(name)
			if err != nil {
				return err
			}
			name = path.Join(p.PkgPath, filepath.Base(name))
			archive.Files = append(archive.Files, txtar.File{Name: name, Data: text})
		}
	}
	var packed bytes.Buffer
	out := gzip.NewWriter(&packed)
	_, err = out.Write(txtar.Format(&archive))
	return errors.Join(err, out.Close(), os.WriteFile(file, packed.Bytes(), 0o666))
}

func declarations(name string) ([]byte, error) {
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
	if err != nil {
		return nil, err
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.BlockStmt:
			n.List = nil
		case *ast.CompositeLit:
			if array, is := n.Type.(*ast.ArrayType); !is || array.Len == nil {
				n.Elts = nil
			}
		}
		return true
	})
	var text bytes.Buffer
	err = format.Node(&text, token.NewFileSet(), file)
	return text.Bytes(), err
}

// baseline type-checks a release's packages on demand, against today's dependencies.
type baseline struct {
	positions *token.FileSet
	files     map[string][]*ast.File
	checked   map[string]*types.Package
}

// read returns the public packages of a baseline.
func read(file, source string) (public []*types.Package, err error) {
	archive, err := unpack(file)
	if err != nil {
		return nil, err
	}
	b := &baseline{token.NewFileSet(), map[string][]*ast.File{}, map[string]*types.Package{}}
	var dependencies []string
	for _, f := range archive.Files {
		parsed, err := parser.ParseFile(b.positions, f.Name, f.Data, 0)
		if err != nil {
			return nil, err
		}
		b.files[path.Dir(f.Name)] = append(b.files[path.Dir(f.Name)], parsed)
		for _, spec := range parsed.Imports {
			if name := strings.Trim(spec.Path.Value, `"`); !strings.HasPrefix(name, module) {
				dependencies = append(dependencies, name)
			}
		}
	}
	loaded, err := packages.Load(withTypes(source), dependencies...)
	if err != nil {
		return nil, err
	}
	for _, p := range loaded {
		b.checked[p.PkgPath] = p.Types
	}
	for name := range b.files {
		if !strings.Contains(name, "/internal/") {
			p, err := b.Import(name)
			if err != nil {
				return nil, err
			}
			public = append(public, p)
		}
	}
	return public, nil
}

// newerName matches the use of a name that today's lower version of a dependency lacks. If the API
// depends on it, the declaration is invalid and shows as a change.
var newerName = regexp.MustCompile(`: undefined: \w+\.\w+$`)

// Import implements types.Importer.
func (b *baseline) Import(name string) (p *types.Package, err error) {
	if b.checked[name] == nil {
		config := types.Config{Importer: b, IgnoreFuncBodies: true, Error: func(problem error) {
			if err == nil && !newerName.MatchString(problem.Error()) {
				err = problem
			}
		}}
		if b.checked[name], _ = config.Check(name, b.positions, b.files[name], nil); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return b.checked[name], nil
}

func unpack(file string) (*txtar.Archive, error) {
	packed, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	in, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(in)
	return txtar.Parse(text), err
}
