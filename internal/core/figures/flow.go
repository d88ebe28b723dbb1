package figures

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"
)

// flow follows figures through one top-level declaration. It goes by names and ignores the order of
// statements, which can only make it find too much.
type flow struct {
	sourceFile
	reach *Reach
	path  string
	// test names the test that runs. Any other function may have got a fake *testing.T.
	test string

	nodes   []ast.Node // of the declaration, in source order
	parents map[ast.Node]ast.Node
	// function is the innermost one around the call that gives the figures.
	function ast.Node
	// hasCaller says that the user's code has called function, so that is no test.
	hasCaller bool
	// isInRange says that the call is in a loop whose body an iterator may call.
	isInRange bool
	// variables hold figures. isCaptured says that one is declared outside function.
	variables  []string
	isCaptured bool
	// returns says that function returns a figure.
	returns bool
}

// newFlow returns nil if it cannot read the line.
func newFlow(test string, line Line, reach *Reach) *flow {
	f := &flow{sourceFile: parse(line.Path), reach: reach, path: line.Path, test: test, parents: map[ast.Node]ast.Node{}}
	if f.syntax == nil {
		return nil
	}
	for _, declaration := range f.syntax.Decls {
		if line.Number < f.lineOf(declaration.Pos()) || f.lineOf(declaration.End()) < line.Number {
			continue
		}
		ast.PreorderStack(declaration, nil, func(node ast.Node, stack []ast.Node) bool {
			f.nodes = append(f.nodes, node)
			if len(stack) > 0 {
				f.parents[node] = stack[len(stack)-1]
			}
			return true
		})
	}
	return f
}

// begin reports whether the line has a call that gives figures. In a caller's line, any call may be
// the one.
func (f *flow) begin(line Line, isReading bool) (found bool) {
	for _, node := range f.nodes {
		call, ok := node.(*ast.CallExpr)
		if !ok || f.lineOf(call.Lparen) != line.Number || isPure(call) {
			continue
		}
		fills := isReadMemStats(call)
		if isReading && !fills && nameOf(call) != "testing.AllocsPerRun" {
			continue
		}
		if found && f.function != f.functionAround(call) {
			return false
		}
		found = true
		f.function = f.functionAround(call)
		f.isInRange = f.isInRange || f.around(call, isRange) != nil
		if isReading && fills {
			f.fill(call)
		} else {
			f.use(call)
		}
	}
	return found
}

func isReadMemStats(call *ast.CallExpr) bool {
	return nameOf(call) == "runtime.ReadMemStats" && len(call.Args) == 1
}

// fill follows the argument of ReadMemStats.
func (f *flow) fill(call *ast.CallExpr) {
	switch argument := call.Args[0].(type) {
	case *ast.UnaryExpr:
		f.assign(argument.X)
	case *ast.CallExpr:
		f.require(nameOf(argument) == "new")
	default:
		f.require(false)
	}
}

func (f *flow) follow() {
	for i := 0; i < len(f.variables); i++ { // a use may add variables
		for _, node := range f.nodes {
			if name, ok := node.(*ast.Ident); ok && name.Name == f.variables[i] {
				f.use(name)
			}
		}
	}
	f.require(!f.returns || !f.isCaptured) // or a later call may return it without a reading
	f.require(!f.returns || !f.isInRange)  // or the next line of the stack may not get the result
}

func (f *flow) require(isHarmless bool) { f.reach.Everything = f.reach.Everything || !isHarmless }

var assignmentsWithoutPanic = []token.Token{token.DEFINE, token.ASSIGN, token.ADD_ASSIGN, token.SUB_ASSIGN}

// use follows an expression whose value depends on figures.
func (f *flow) use(node ast.Node) {
	switch parent := f.parents[node].(type) {
	case *ast.Field: // a declaration
	case *ast.ParenExpr:
		f.use(parent)
	case *ast.SelectorExpr:
		if node == parent.X {
			f.use(parent)
		}
	case *ast.IndexExpr:
		f.require(node == parent.X)
		f.use(parent)
	case *ast.UnaryExpr:
		f.useInUnary(parent)
	case *ast.BinaryExpr:
		f.useInBinary(node, parent)
	case *ast.CallExpr:
		f.require(node != parent.Fun && (isPure(parent) || f.isReport(parent)))
		f.use(parent)
	case *ast.AssignStmt:
		f.mark(parent)
		if slices.ContainsFunc(parent.Rhs, func(value ast.Expr) bool { return value == node }) {
			f.require(slices.Contains(assignmentsWithoutPanic, parent.Tok))
			f.assign(parent.Lhs...)
		}
	case *ast.ValueSpec:
		f.mark(parent)
		for _, name := range parent.Names {
			f.assign(name)
		}
	case *ast.IfStmt:
		f.mark(parent)
		f.require(f.onlyReports(parent.Body) && f.onlyReports(parent.Else))
	case *ast.ExprStmt:
		f.mark(parent)
	case *ast.ReturnStmt:
		f.mark(parent)
		f.returnFrom(f.functionAround(parent))
	default:
		f.require(false)
	}
}

func (f *flow) useInUnary(unary *ast.UnaryExpr) {
	call, isArgument := f.parents[unary].(*ast.CallExpr)
	if isArgument && isReadMemStats(call) {
		return
	}
	f.require(unary.Op != token.AND && unary.Op != token.ARROW)
	f.use(unary)
}

func (f *flow) useInBinary(operand ast.Node, binary *ast.BinaryExpr) {
	switch binary.Op {
	case token.LAND, token.LOR:
		f.require(operand == binary.Y || !hasEffects(binary.Y))
	case token.QUO, token.REM, token.SHL, token.SHR: // the right operand may cause a panic
		conversion, isCall := binary.Y.(*ast.CallExpr)
		f.require(operand == binary.X || (isCall && nameOf(conversion) == "float64"))
	}
	f.use(binary)
}

func (f *flow) returnFrom(function ast.Node) {
	f.require(function == f.function)
	f.returns = true
	for _, result := range resultsOf(function) { // a deferred function may read them
		f.addVariable(result)
	}
}

func (f *flow) addVariable(name string) {
	if name != "_" && !slices.Contains(f.variables, name) {
		f.variables = append(f.variables, name)
	}
}

func (f *flow) mark(statement ast.Node) {
	for number := f.lineOf(statement.Pos()); number <= f.lineOf(statement.End()); number++ {
		f.reach.lines = append(f.reach.lines, Line{f.path, number})
	}
}

// assign accepts only local variables.
func (f *flow) assign(targets ...ast.Expr) {
	for _, target := range targets {
		name, ok := target.(*ast.Ident)
		if f.require(ok); !ok || name.Name == "_" {
			continue
		}
		declared := f.declarationOf(name)
		if f.require(declared != nil); declared == nil {
			continue
		}
		function := f.functionAround(declared)
		f.isCaptured = f.isCaptured || function != f.function
		if slices.Contains(resultsOf(function), name.Name) {
			f.returnFrom(function)
		}
		f.addVariable(name.Name)
	}
}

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
		return ok && f.isReport(call) && !slices.ContainsFunc(call.Args, func(e ast.Expr) bool { return hasEffects(e) })
	}
	return false
}

var reportingMethods = strings.Fields("Log Logf Error Errorf Fatal Fatalf Fail FailNow")

// isReport recognizes the methods of a test, and testify's assertions on it. What goes to any other
// log may be read back.
func (f *flow) isReport(call *ast.CallExpr) bool {
	left, method, isSelector := strings.Cut(nameOf(call), ".")
	if !isSelector {
		return false
	}
	if left == "assert" || left == "require" {
		return len(call.Args) > 0 && f.isTest(call.Args[0])
	}
	return f.isTest(call.Fun.(*ast.SelectorExpr).X) && slices.Contains(reportingMethods, method)
}
