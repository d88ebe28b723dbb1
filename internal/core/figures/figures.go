// Package figures finds the statements of a test that depend on a reading of memory statistics.
//
// The simulation cannot give the figures of real Go, and no run shows whether a failure compares
// them: the comparison may hold for a single value. So this package reads the source. It knows a
// few harmless uses of a figure, and answers that any other use may affect every line.
package figures

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"sync"
)

// Line is a line of a source file.
type Line struct {
	Path   string
	Number int
}

// Reach is what readings may affect. The zero value is nothing.
type Reach struct {
	// Everything says that a figure goes where it cannot be followed.
	Everything bool
	// EndsTest says that a figure decides on a call like t.Fatal.
	EndsTest bool
	// TrustsHelpers takes no helper's *testing.T for a fake. Set it before Add.
	TrustsHelpers bool
	lines         []Line
}

// Includes reports whether a line may behave differently with other figures.
func (r *Reach) Includes(line Line) bool { return r.Everything || slices.Contains(r.lines, line) }

// Add follows the figures of a call of runtime.ReadMemStats or testing.AllocsPerRun. stack has the
// line of that call, and then those of its callers. endsInTest says that go test has called the
// last of them, whose *testing.T is therefore no fake.
func (r *Reach) Add(stack []Line, endsInTest bool) {
	defer func() {
		if recover() != nil { // on source that we have not foreseen, which must not end a search
			r.Everything = true
		}
	}()
	for i, line := range stack {
		f := newFlow(line, r)
		if f == nil {
			break
		}
		f.isTestFunction = r.TrustsHelpers || (endsInTest && i == len(stack)-1)
		if !f.begin(line, i == 0) {
			break
		}
		f.follow()
		if !f.returns {
			return
		}
	}
	r.Everything = true
}

type sourceFile struct {
	positions *token.FileSet
	syntax    *ast.File // nil if it cannot be parsed
}

var files sync.Map // sourceFile by path

func parse(path string) sourceFile {
	if known, cached := files.Load(path); cached {
		return known.(sourceFile)
	}
	file := sourceFile{positions: token.NewFileSet()}
	if syntax, err := parser.ParseFile(file.positions, path, nil, parser.SkipObjectResolution); err == nil {
		file.syntax = syntax
	}
	files.Store(path, file)
	return file
}

func (s sourceFile) lineOf(pos token.Pos) int { return s.positions.PositionFor(pos, false).Line }

// nameOf returns the name of a function as it is called, such as "min" or "fmt.Sprint".
func nameOf(call *ast.CallExpr) string { return qualifiedName(call.Fun) }

func qualifiedName(expression ast.Expr) string {
	switch name := expression.(type) {
	case *ast.Ident:
		return name.Name
	case *ast.SelectorExpr:
		if left, ok := name.X.(*ast.Ident); ok {
			return left.Name + "." + name.Sel.Name
		}
	}
	return ""
}

var pureFunctions = strings.Fields(`int int32 int64 uint uint32 uint64 float32 float64 min max
	time.Duration math.Abs math.Round fmt.Sprint fmt.Sprintf fmt.Sprintln`)

func isPure(call *ast.CallExpr) bool { return slices.Contains(pureFunctions, nameOf(call)) }

// hasEffects reports whether evaluating an expression may change anything.
func hasEffects(expression ast.Node) bool {
	for node := range ast.Preorder(expression) {
		if call, ok := node.(*ast.CallExpr); ok && !isPure(call) {
			return true
		}
		if unary, ok := node.(*ast.UnaryExpr); ok && unary.Op == token.ARROW {
			return true
		}
	}
	return false
}
