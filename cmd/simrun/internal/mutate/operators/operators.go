// Package operators makes the mistakes that a tired engineer could make in a package, one after the
// other: a condition that a filter lacks, a statement that is not there, an error that nobody hears
// of. Each is a mutation of the source, for package rewrite to build.
package operators

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"

	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
)

// Mistake is a mutation, and what people want to know of it.
type Mistake struct {
	// The name is made of package, function and what is changed. It stays as long as these do.
	rewrite.Mutation
	Kind string
	File string // by slashes, from the root of the module
	Line int
	// Statement is the number of the statement in which it lies; see Source. Of one that leaves out
	// a statement with a body, it is the first in there: where that does not run, nothing is
	// missing.
	Statement int
	inside    int // where that is
}

// Source is what was read, with all its mistakes.
type Source struct {
	Root       string // folder of the module
	Packages   []Package
	Mistakes   []Mistake
	Statements []Statement
}

// Package is one that was read.
type Package struct {
	Path   string // for import
	Folder string // by slashes, from the root of the module
}

// Only is the part of the source that is in some packages.
func (s *Source) Only(wanted func(Package) bool) *Source {
	part := &Source{Root: s.Root, Statements: s.Statements}
	for _, p := range s.Packages {
		if wanted(p) {
			part.Packages = append(part.Packages, p)
		}
	}
	for _, m := range s.Mistakes {
		if part.has(m.File) {
			part.Mistakes = append(part.Mistakes, m)
		}
	}
	return part
}

// Has tells whether the mistake is one of the source's.
func (s *Source) Has(name string) bool {
	return slices.ContainsFunc(s.Mistakes, func(m Mistake) bool { return m.Name == name })
}

func (s *Source) has(file string) bool {
	return slices.ContainsFunc(s.Packages, func(p Package) bool { return p.Folder == path.Dir(file) })
}

// Statement is one in which mistakes lie. Where it does not run, none of them matters.
type Statement struct {
	File         string
	Line, Column int
	start, end   int
}

// Read reads packages, which are named as for the go command, from a folder. They must be of the
// module in which that folder is.
func Read(folder string, patterns ...string) (*Source, error) {
	mode := packages.NeedName | packages.NeedFiles | packages.NeedCompiledGoFiles | packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo |
		packages.NeedImports | packages.NeedModule
	loaded, err := packages.Load(&packages.Config{Mode: mode, Dir: folder}, patterns...)
	if err != nil {
		return nil, err
	}
	source := &Source{}
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			return nil, fmt.Errorf("%s: %w", p.PkgPath, p.Errors[0])
		}
		if p.Module == nil || !p.Module.Main {
			return nil, fmt.Errorf("%s is not in the module of the current folder: name packages that are", p.PkgPath)
		}
		source.Root = p.Module.Dir
		folder, err := filepath.Rel(p.Module.Dir, p.Dir)
		if err != nil {
			return nil, err
		}
		source.Packages = append(source.Packages, Package{p.PkgPath, filepath.ToSlash(folder)})
		for _, tree := range p.Syntax {
			if err := source.read(p, tree); err != nil {
				return nil, err
			}
		}
	}
	return source, nil
}

func (s *Source) read(p *packages.Package, tree *ast.File) error {
	where := p.Fset.Position(tree.Package).Filename
	name, err := filepath.Rel(s.Root, where)
	if err != nil {
		return err
	}
	if ast.IsGenerated(tree) {
		return nil
	}
	text, err := os.ReadFile(where)
	if err != nil {
		return err
	}
	f := &file{
		Source: s, typing: typing{types: p.TypesInfo, scope: p.Types, tree: tree},
		name: filepath.ToSlash(name), text: string(text), positions: p.Fset.File(tree.Package),
	}
	for _, declaration := range tree.Decls {
		if d, ok := declaration.(*ast.FuncDecl); ok && d.Body != nil && !rewrite.Recovers(d.Body) && !isText(d) {
			f.function(d)
		}
	}
	return nil
}

// isText tells whether the function only says something to people.
func isText(d *ast.FuncDecl) bool {
	return d.Recv != nil && (d.Name.Name == "Error" || d.Name.Name == "String")
}

// function makes the mistakes of one function.
func (f *file) function(d *ast.FuncDecl) {
	f.declaration = d
	first, statements := len(f.Mistakes), len(f.Statements)
	var parents []ast.Node
	ast.Inspect(d.Body, func(node ast.Node) bool {
		if node == nil {
			parents = parents[:len(parents)-1]
			return true
		}
		for _, statement := range listOf(node) {
			switch statement.(type) {
			case *ast.CaseClause, *ast.CommClause:
				continue
			}
			at := f.positions.Position(statement.Pos())
			f.Statements = append(f.Statements, Statement{f.name, at.Line, at.Column, f.at(statement.Pos()), f.at(statement.End())})
		}
		for _, find := range kinds {
			find(f, node, parents)
		}
		parents = append(parents, node)
		return true
	})
	made := f.Mistakes[first:]
	slices.SortStableFunc(made, func(a, b Mistake) int { return cmp.Compare(a.Edits[0].Start, b.Edits[0].Start) })
	for i := range made {
		m := &made[i]
		m.Statement = statements + innermost(f.Statements[statements:], max(m.inside, m.Edits[0].Start))
	}
}

// kinds make the mistakes at a node.
var kinds = []func(f *file, node ast.Node, parents []ast.Node){
	elements, statements, neighbours, results, conditions, comparisons, numbers, clocks,
}

// listOf is the list of statements that the node has.
func listOf(node ast.Node) []ast.Stmt {
	switch n := node.(type) {
	case *ast.BlockStmt:
		return n.List
	case *ast.CaseClause:
		return n.Body
	case *ast.CommClause:
		return n.Body
	}
	return nil
}

func innermost(statements []Statement, at int) (number int) {
	smallest := -1
	for i, s := range statements {
		if s.start <= at && at < s.end && (smallest < 0 || s.end-s.start < smallest) {
			number, smallest = i, s.end-s.start
		}
	}
	return number
}

// file is a source file whose mistakes are made.
type file struct {
	*Source
	typing
	name        string
	text        string
	positions   *token.File
	declaration *ast.FuncDecl // the function that is read
}

func (f *file) at(position token.Pos) int { return f.positions.Offset(position) }

func (f *file) of(node ast.Node) string { return f.text[f.at(node.Pos()):f.at(node.End())] }

// replace is the edit that puts a text in the place of a node.
func (f *file) replace(node ast.Node, text string) rewrite.Edit {
	return rewrite.Edit{File: f.name, Start: f.at(node.Pos()), End: f.at(node.End()), Text: text}
}

// add takes a mistake in. What it is is said in a few words that begin with the kind.
func (f *file) add(kind string, what string, edits ...rewrite.Edit) {
	name := fmt.Sprintf("%s %s: %s %s", path.Dir(f.name), functionName(f.declaration), kind, short(what))
	for n, plain := 2, name; slices.ContainsFunc(f.Mistakes, func(m Mistake) bool { return m.Name == name }); n++ {
		name = fmt.Sprintf("%s #%d", plain, n)
	}
	f.Mistakes = append(f.Mistakes, Mistake{
		Mutation: rewrite.Mutation{Name: name, Edits: edits}, Kind: kind, File: f.name, Line: f.positions.Line(f.positions.Pos(edits[0].Start)),
	})
}

// onlyWith says that the mistake that was added last matters only where the first of these runs.
func (f *file) onlyWith(body []ast.Stmt) {
	if len(body) > 0 {
		f.Mistakes[len(f.Mistakes)-1].inside = f.at(body[0].Pos())
	}
}

// functionName is its name, with the receiver's type if there is one.
func functionName(d *ast.FuncDecl) string {
	if d.Recv == nil {
		return d.Name.Name
	}
	receiver := d.Recv.List[0].Type
	for {
		switch t := receiver.(type) {
		case *ast.StarExpr:
			receiver = t.X
		case *ast.IndexExpr:
			receiver = t.X
		case *ast.IndexListExpr:
			receiver = t.X
		case *ast.Ident:
			return t.Name + "." + d.Name.Name
		default:
			return d.Name.Name
		}
	}
}

// longest is how much of a piece of source is in a name.
const longest = 80

// short is a piece of source on one line.
func short(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if runes := []rune(text); len(runes) > longest {
		return string(runes[:longest]) + "…"
	}
	return text
}
