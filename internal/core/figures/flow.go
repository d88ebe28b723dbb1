package figures

import (
	"go/ast"
	"go/token"
	"slices"
)

// flow follows figures through one top-level declaration. It goes by names and ignores the order of
// statements, which can only make it find too much.
type flow struct {
	sourceFile
	reach *Reach
	path  string

	nodes   []ast.Node // of the declaration, in source order
	parents map[ast.Node]ast.Node
	// function is the innermost one around the call that gives the figures.
	function ast.Node
	// isTestFunction says that go test has called function.
	isTestFunction bool
	// isInRange says that the call is in a loop whose body an iterator may call.
	isInRange bool
	// variables hold figures. isCaptured says that one is declared outside function.
	variables  []string
	isCaptured bool
	// returns says that function returns a figure.
	returns bool
}

// newFlow returns nil if it cannot read the line.
func newFlow(line Line, reach *Reach) *flow {
	f := &flow{sourceFile: parse(line.Path), reach: reach, path: line.Path, parents: map[ast.Node]ast.Node{}}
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
		f.useInCall(node, parent)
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
		f.noteFatal(parent.Body, parent.Else)
	case *ast.ExprStmt:
		f.mark(parent)
	case *ast.ReturnStmt:
		f.mark(parent)
		f.returnFrom(f.functionAround(parent))
	default:
		f.require(false)
	}
}

func (f *flow) useInCall(operand ast.Node, call *ast.CallExpr) {
	f.require(operand != call.Fun)
	if f.isReport(call) {
		return // the figure only changes a message
	}
	f.require(isPure(call) || f.isAssertion(call))
	f.noteFatal(call.Fun)
	f.use(call)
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
		f.require(ok)
		if !ok || name.Name == "_" {
			continue
		}
		declared := f.declarationOf(name)
		f.require(declared != nil)
		if declared == nil {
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
