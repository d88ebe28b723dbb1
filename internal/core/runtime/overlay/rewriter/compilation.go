package main

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	goversion "go/version"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// compilation is one call of the compiler.
type compilation struct {
	flags, files  []string
	path          string // of the package
	isolatesTests bool
}

func parseCompilation(arguments []string) *compilation {
	first := len(arguments)
	for first > 0 && strings.HasSuffix(arguments[first-1], ".go") {
		first--
	}
	c := &compilation{flags: arguments[:first], files: arguments[first:]}
	c.path = c.flag("-p")
	return c
}

func (c *compilation) flag(name string) string {
	for i, argument := range c.flags {
		if value, assigned := strings.CutPrefix(argument, name+"="); assigned {
			return value
		} else if argument == name && i+1 < len(c.flags) {
			return c.flags[i+1]
		}
	}
	return ""
}

// generics is the newest language version whose loops mean the same as in all older ones.
const generics = "go1.21"

// arguments writes the new sources into the go command's work folder, and returns the compiler's
// arguments. The generated file comes first, so that its initialization does too.
func (c *compilation) arguments(generated string, replaced map[string]string) ([]string, error) {
	arguments := slices.Clone(c.flags)
	if language := c.flag("-lang"); language != "" && goversion.Compare(language, generics) < 0 {
		arguments = append(arguments, "-lang="+generics)
	}
	folder := filepath.Join(filepath.Dir(c.flag("-o")), "fencepost")
	err := os.MkdirAll(folder, 0o700)
	write := func(name, text string) string {
		path := filepath.Join(folder, name)
		err = errors.Join(err, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	arguments = append(arguments, write("_sim.go", generated))
	for i, name := range c.files {
		if text, changed := replaced[name]; changed {
			name = write(fmt.Sprint(i, "_", filepath.Base(name)), text)
		}
		arguments = append(arguments, name)
	}
	return arguments, err
}

// source is a type-checked package.
type source struct {
	*compilation
	policy
	set   *token.FileSet
	files []*file
	pkg   *types.Package
	info  *types.Info
}

func load(c *compilation) (*source, error) {
	s := &source{compilation: c, policy: policyFor(c), set: token.NewFileSet(), info: &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{},
		Uses: map[*ast.Ident]types.Object{}, Selections: map[*ast.SelectorExpr]*types.Selection{},
	}}
	var trees []*ast.File
	for _, name := range c.files {
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		absolute, err := filepath.Abs(name)
		if err != nil {
			return nil, err
		}
		tree, err := parser.ParseFile(s.set, absolute, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		trees = append(trees, tree)
		s.files = append(s.files, &file{name: name, tree: tree, token: s.set.File(tree.Package), text: text})
	}
	s.renameCoveredMain()
	imports, err := readImports(s.set, c.flag("-importcfg"))
	if err != nil {
		return nil, err
	}
	config := types.Config{
		Importer: imports, GoVersion: c.flag("-lang"),
		Sizes: types.SizesFor("gc", cmp.Or(os.Getenv("GOARCH"), runtime.GOARCH)),
	}
	s.pkg, err = config.Check(c.path, s.set, trees, s.info)
	return s, err
}

// renameCoveredMain repeats the overlay's renaming of a linked main package. The coverage tool
// reads the original files.
func (s *source) renameCoveredMain() {
	if !slices.ContainsFunc(s.files, func(f *file) bool { return f.tree.Name.Name == linkedMain }) {
		return
	}
	for _, f := range s.files {
		if name := f.tree.Name; name.Name == "main" {
			f.edits = append(f.edits, edit{name.Pos(), name.End(), linkedMain})
			name.Name = linkedMain
		}
	}
}

// folder returns where the package's source is. The compiler may be given copies: from the overlay,
// which -trimpath maps back, or from cgo and the coverage tool, which have line directives.
func (s *source) folder() (folder string) {
	rules := ";" + s.flag("-trimpath")
	for _, f := range s.files {
		name := s.set.Position(f.tree.Package).Filename
		if _, rest, overlaid := strings.Cut(rules, ";"+name+"=>"); overlaid {
			original, _, _ := strings.Cut(rest, ";")
			folder = filepath.Dir(original)
		} else if filepath.Dir(name) != filepath.Dir(s.flag("-o")) && !isToolFile(f.name) {
			return filepath.Dir(name)
		}
	}
	return folder
}

// imports reads the export data that the go command has listed for the compiler.
type imports struct {
	types.Importer
	vendored map[string]string
}

func (i imports) Import(path string) (*types.Package, error) {
	return i.Importer.Import(cmp.Or(i.vendored[path], path))
}

func readImports(set *token.FileSet, name string) (types.Importer, error) {
	text, err := os.ReadFile(name)
	tables := map[string]map[string]string{"packagefile": {}, "importmap": {}}
	for line := range strings.Lines(string(text)) {
		kind, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		if key, value, _ := strings.Cut(rest, "="); tables[kind] != nil {
			tables[kind][key] = value
		}
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(tables["packagefile"][path]) }
	return imports{importer.ForCompiler(set, "gc", open), tables["importmap"]}, err
}
