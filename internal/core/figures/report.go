package figures

// The statements that only print or fail the test. A figure may end in those.

import (
	"go/ast"
	"slices"
	"strconv"
	"strings"
)

// onlyReports reports whether a branch can do no more than print, and fail the test. It may be nil.
func (f *flow) onlyReports(branch ast.Stmt) bool {
	switch branch := branch.(type) {
	case nil:
		return true
	case *ast.BlockStmt:
		return !slices.ContainsFunc(branch.List, func(s ast.Stmt) bool { return !f.onlyReports(s) })
	case *ast.IfStmt:
		return branch.Init == nil && !hasEffects(branch.Cond) && f.onlyReports(branch.Body) && f.onlyReports(branch.Else)
	case *ast.ExprStmt:
		call, ok := branch.X.(*ast.CallExpr)
		if !ok || slices.ContainsFunc(call.Args, func(e ast.Expr) bool { return hasEffects(e) }) {
			return false
		}
		return f.isReport(call) || f.isAssertion(call)
	}
	return false
}

// noteFatal sets Reach.EndsTest if one of the reports that a figure decides on does that.
func (f *flow) noteFatal(reports ...ast.Node) {
	for _, report := range reports {
		if report != nil && slices.ContainsFunc(slices.Collect(ast.Preorder(report)), isFatal) {
			f.reach.EndsTest = true
		}
	}
}

func isFatal(node ast.Node) bool {
	function, ok := node.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	name := strings.TrimSuffix(function.Sel.Name, "f")
	return name == "Fatal" || name == "FailNow" || isNamed(function.X, "require")
}

var reportingMethods = strings.Fields("Log Logf Error Errorf Fatal Fatalf Fail FailNow")

// isReport recognizes the methods of the test. What goes to any other log may be read back.
func (f *flow) isReport(call *ast.CallExpr) bool {
	method, ok := call.Fun.(*ast.SelectorExpr)
	return ok && f.isTest(method.X) && slices.Contains(reportingMethods, method.Sel.Name)
}

// comparisons are those of testify's assertions that call none of the user's code on numbers.
var comparisons = strings.Fields(`Equal EqualValues Exactly NotEqual NotEqualValues Less LessOrEqual
	Greater GreaterOrEqual InDelta InEpsilon Zero NotZero Positive Negative True False Fail FailNow`)

// isAssertion recognizes testify's comparisons on the test.
func (f *flow) isAssertion(call *ast.CallExpr) bool {
	from, function, _ := strings.Cut(nameOf(call), ".")
	if !slices.Contains(comparisons, strings.TrimSuffix(function, "f")) || len(call.Args) == 0 {
		return false
	}
	return f.namesPackage(from, "github.com/stretchr/testify/"+from) && f.isTest(call.Args[0])
}

// namesPackage reports whether a name stands for an imported package in the whole declaration.
func (f *flow) namesPackage(name, path string) bool {
	isIt := func(spec *ast.ImportSpec) bool { return spec.Name == nil && spec.Path.Value == strconv.Quote(path) }
	hidesIt := func(node ast.Node) bool {
		_, isSelected := f.parents[node].(*ast.SelectorExpr)
		return isNamed(node, name) && !isSelected
	}
	return slices.ContainsFunc(f.syntax.Imports, isIt) && !slices.ContainsFunc(f.nodes, hidesIt)
}

// isTest reports whether an expression is the *testing.T that go test has passed to the function.
// Any other may be a fake, whose failure the test expects.
func (f *flow) isTest(expression ast.Expr) bool {
	name, ok := expression.(*ast.Ident)
	if !ok || !f.isTestFunction || !f.isOnlyRead(name.Name) {
		return false
	}
	parameter, ok := f.parents[f.declarationOf(name)].(*ast.Field)
	return ok && f.functionAround(parameter) == f.function
}

// isOnlyRead reports whether a name always has the value of a parameter.
func (f *flow) isOnlyRead(name string) bool {
	mayChangeIt := func(node ast.Node) bool {
		switch f.parents[node].(type) {
		case *ast.Field, *ast.SelectorExpr, *ast.CallExpr, *ast.KeyValueExpr, *ast.CompositeLit:
			return false
		}
		return isNamed(node, name)
	}
	return !slices.ContainsFunc(f.nodes, mayChangeIt)
}

func isNamed(node ast.Node, name string) bool {
	identifier, ok := node.(*ast.Ident)
	return ok && identifier.Name == name
}
