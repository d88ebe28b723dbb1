// Package operators generates the mutants of a package: a filter without a condition, a skipped
// statement, a swallowed error. Package rewrite builds them.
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

// Mutant is a mutation with its kind and location.
type Mutant struct {
	// The name consists of package, function and change, so it survives unrelated edits.
	rewrite.Mutation
	Kind string
	File string // slash-separated, from the module's root
	Line int
	// Statement indexes Source.Statements: the statement that must run for the mutant to matter.
	// For a skipped statement with a body, it is the first statement of the body.
	Statement int
	inside    int // the offset of that first statement
}

// Source is a set of packages with their mutants.
type Source struct {
	Root       string // folder of the module
	Packages   []Package
	Mutants    []Mutant
	Statements []Statement
}

// Package is a package of the Source.
type Package struct {
	Path   string // import path
	Folder string // slash-separated, from the module's root
}

// Only returns the part of the source that is in the wanted packages.
func (s *Source) Only(wanted func(Package) bool) *Source {
	part := &Source{Root: s.Root, Statements: s.Statements}
	for _, p := range s.Packages {
		if wanted(p) {
			part.Packages = append(part.Packages, p)
		}
	}
	for _, m := range s.Mutants {
		if part.has(m.File) {
			part.Mutants = append(part.Mutants, m)
		}
	}
	return part
}

// Has reports whether the source has a mutant of that name.
func (s *Source) Has(name string) bool {
	return slices.ContainsFunc(s.Mutants, func(m Mutant) bool { return m.Name == name })
}

func (s *Source) has(file string) bool {
	return slices.ContainsFunc(s.Packages, func(p Package) bool { return p.Folder == path.Dir(file) })
}

// Statement is the unit of coverage: its mutants matter only if it runs.
type Statement struct {
	File         string
	Line, Column int
	start, end   int
}

// Read loads the packages that the go command's patterns match in a folder. They must belong to
// that folder's module.
func Read(folder string, patterns ...string) (*Source, error) {
	mode := packages.NeedName | packages.NeedFiles | packages.NeedCompiledGoFiles | packages.NeedSyntax |
		packages.NeedTypes | packages.NeedTypesInfo | packages.NeedImports | packages.NeedModule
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

// isText reports whether the function only formats text.
func isText(d *ast.FuncDecl) bool {
	return d.Recv != nil && (d.Name.Name == "Error" || d.Name.Name == "String")
}

// function generates the mutants of one function.
func (f *file) function(d *ast.FuncDecl) {
	f.declaration = d
	first, statements := len(f.Mutants), len(f.Statements)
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
		for _, find := range mutators {
			find(f, node, parents)
		}
		parents = append(parents, node)
		return true
	})
	made := f.Mutants[first:]
	slices.SortStableFunc(made, func(a, b Mutant) int { return cmp.Compare(a.Edits[0].Start, b.Edits[0].Start) })
	for i := range made {
		m := &made[i]
		m.Statement = statements + innermost(f.Statements[statements:], max(m.inside, m.Edits[0].Start))
	}
}

// mutators are the mutation operators. Each adds the mutants of one node.
var mutators = []func(f *file, node ast.Node, parents []ast.Node){
	elements, statements, swaps, results, conditions, comparisons, numbers, clocks,
}

// listOf returns the statements directly inside a node.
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

// file is a source file being mutated.
type file struct {
	*Source
	typing
	name        string
	text        string
	positions   *token.File
	declaration *ast.FuncDecl // the current function
}

func (f *file) at(position token.Pos) int { return f.positions.Offset(position) }

func (f *file) of(node ast.Node) string { return f.text[f.at(node.Pos()):f.at(node.End())] }

func (f *file) replace(node ast.Node, text string) rewrite.Edit {
	return rewrite.Edit{File: f.name, Start: f.at(node.Pos()), End: f.at(node.End()), Text: text}
}

// add records a mutant, and gives it a unique name.
func (f *file) add(kind string, what string, edits ...rewrite.Edit) {
	name := fmt.Sprintf("%s %s: %s %s", path.Dir(f.name), functionName(f.declaration), kind, short(what))
	for n, plain := 2, name; slices.ContainsFunc(f.Mutants, func(m Mutant) bool { return m.Name == name }); n++ {
		name = fmt.Sprintf("%s #%d", plain, n)
	}
	f.Mutants = append(f.Mutants, Mutant{
		Mutation: rewrite.Mutation{Name: name, Edits: edits}, Kind: kind,
		File: f.name, Line: f.positions.Line(f.positions.Pos(edits[0].Start)),
	})
}

// requireBody notes that the last mutant added matters only if the body runs.
func (f *file) requireBody(body []ast.Stmt) {
	if len(body) > 0 {
		f.Mutants[len(f.Mutants)-1].inside = f.at(body[0].Pos())
	}
}

// functionName includes the receiver's type.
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

// maxExcerpt bounds the source text in a mutant's name, in runes.
const maxExcerpt = 80

// short abbreviates source text to one line.
func short(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if runes := []rune(text); len(runes) > maxExcerpt {
		return string(runes[:maxExcerpt]) + "…"
	}
	return text
}
