package operators

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"math/big"
	"slices"
	"strings"
)

// conditions negates conditions, and mutates && and ||.
func conditions(f *file, node ast.Node, parents []ast.Node) {
	negate := func(condition ast.Expr) {
		if condition != nil {
			f.add("not", f.of(condition), f.replace(condition, "!("+f.of(condition)+")"))
		}
	}
	switch n := node.(type) {
	case *ast.IfStmt:
		negate(n.Cond)
	case *ast.ForStmt:
		negate(n.Cond)
	case *ast.CaseClause:
		if s, ok := parents[len(parents)-2].(*ast.SwitchStmt); ok && s.Tag == nil {
			for _, condition := range n.List {
				negate(condition)
			}
		}
	case *ast.BinaryExpr:
		f.logicalOperands(n)
	}
}

// logicalOperands drops each operand of && and ||, and swaps the two operators. A dropped operand
// stays in the source, so that its variables are still used.
func (f *file) logicalOperands(n *ast.BinaryExpr) {
	x, y := f.of(n.X), f.of(n.Y)
	switch n.Op {
	case token.LAND:
		f.add("without", x+" &&", f.replace(n, fmt.Sprintf("((true || (%s)) && (%s))", x, y)))
		f.add("without", "&& "+y, f.replace(n, fmt.Sprintf("((%s) && (true || (%s)))", x, y)))
		f.add("|| for &&:", f.of(n), f.replace(n, fmt.Sprintf("((%s) || (%s))", x, y)))
	case token.LOR:
		f.add("without", x+" ||", f.replace(n, fmt.Sprintf("((false && (%s)) || (%s))", x, y)))
		f.add("without", "|| "+y, f.replace(n, fmt.Sprintf("((%s) || (false && (%s)))", x, y)))
		f.add("&& for ||:", f.of(n), f.replace(n, fmt.Sprintf("((%s) && (%s))", x, y)))
	}
}

// boundaries maps each comparison to the one that differs only for equal operands.
var boundaries = map[token.Token]token.Token{token.LSS: token.LEQ, token.LEQ: token.LSS, token.GTR: token.GEQ, token.GEQ: token.GTR}

// comparisons makes off-by-one errors at boundaries.
func comparisons(f *file, node ast.Node, _ []ast.Node) {
	n, ok := node.(*ast.BinaryExpr)
	if !ok || boundaries[n.Op] == 0 {
		return
	}
	other := boundaries[n.Op].String()
	f.add(other+" for "+n.Op.String()+":", f.of(n), f.replace(n, fmt.Sprintf("((%s) %s (%s))", f.of(n.X), other, f.of(n.Y))))
}

// numbers adds one to integer literals, and reverses sort orders.
func numbers(f *file, node ast.Node, parents []ast.Node) {
	literal, ok := node.(*ast.BasicLit)
	if !ok || literal.Kind != token.INT || len(parents) == 0 {
		return
	}
	value, ok := new(big.Int).SetString(strings.ReplaceAll(literal.Value, "_", ""), 0)
	if !ok {
		return
	}
	wrong := value.Add(value, big.NewInt(1)).String()
	switch parent := parents[len(parents)-1].(type) {
	case *ast.IndexExpr:
		return // it would panic
	case *ast.BinaryExpr:
		if parent.Op == token.MUL || parent.Op == token.QUO || parent.Op == token.REM || parent.Op == token.SHL || parent.Op == token.SHR {
			return // a unit or a scale
		}
	case *ast.CallExpr:
		if f.types.Types[parent.Fun].IsType() {
			if literal.Value != "1" || slices.ContainsFunc(parents, isProjection) {
				return
			}
			wrong = "-1"
		}
	}
	context := f.of(parents[len(parents)-1])
	f.add(wrong+" for "+literal.Value+":", context, f.replace(literal, wrong))
}

// isProjection reports whether the node is a projection, in which every nonzero number means the
// same.
func isProjection(node ast.Node) bool {
	pair, ok := node.(*ast.KeyValueExpr)
	if !ok {
		return false
	}
	name, ok := pair.Key.(*ast.Ident)
	return ok && name.Name == "Projection"
}

// clocks reads the wrong clock: wall instead of monotonic, the process's instead of the database's.
func clocks(f *file, node ast.Node, _ []ast.Node) {
	switch n := node.(type) {
	case *ast.CallExpr:
		method, ok := n.Fun.(*ast.SelectorExpr)
		if !ok || method.Sel.Name != "Monotonic" || !hasNow(f.types.TypeOf(method.X), f.scope) {
			return
		}
		// The time since 1900 or so, written without the package time, which the file may not
		// import.
		f.add("wall clock for", f.of(n), f.replace(n, fmt.Sprintf("%[1]s.Now().Sub(%[1]s.Now().Truncate(1<<62))", f.of(method.X))))
	case *ast.BasicLit:
		if n.Value != `"$$NOW"` {
			return
		}
		if clock := f.clock(); clock != "" {
			f.add("this process's clock for", "$$NOW", f.replace(n, fmt.Sprintf("bson.NewDateTimeFromTime(%s.Now())", clock)))
		}
	}
}

func hasNow(t types.Type, scope *types.Package) bool {
	if t == nil {
		return false
	}
	found, _, _ := types.LookupFieldOrMethod(t, true, scope, "Now")
	_, method := found.(*types.Func)
	return method
}

// clock returns the receiver's field that has a Now method, or "".
func (f *file) clock() string {
	if f.declaration.Recv == nil || len(f.declaration.Recv.List[0].Names) == 0 {
		return ""
	}
	receiver := f.declaration.Recv.List[0].Names[0]
	object := f.types.Defs[receiver]
	if object == nil {
		return ""
	}
	for _, field := range []string{"host", "clock"} {
		found, _, _ := types.LookupFieldOrMethod(object.Type(), true, f.scope, field)
		if found != nil && hasNow(found.Type(), f.scope) {
			return receiver.Name + "." + field
		}
	}
	return ""
}
