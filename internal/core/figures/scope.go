package figures

import (
	"go/ast"
	"go/token"
	"slices"
)

// around returns the innermost node above the given one that matches, or nil.
func (f *flow) around(node ast.Node, matches func(ast.Node) bool) ast.Node {
	above := f.parents[node]
	for above != nil && !matches(above) {
		above = f.parents[above]
	}
	return above
}

func (f *flow) functionAround(node ast.Node) ast.Node { return f.around(node, isFunction) }

func isFunction(node ast.Node) bool {
	switch node.(type) {
	case *ast.FuncDecl, *ast.FuncLit:
		return true
	}
	return false
}

func isRange(node ast.Node) bool {
	_, ok := node.(*ast.RangeStmt)
	return ok
}

func isScope(node ast.Node) bool {
	switch node.(type) {
	case *ast.BlockStmt, *ast.IfStmt, *ast.ForStmt, *ast.SwitchStmt, *ast.TypeSwitchStmt, *ast.CaseClause, *ast.CommClause:
		return true
	}
	return isFunction(node)
}

// declarationOf returns the name in the declaration of a local variable, or else nil.
func (f *flow) declarationOf(use *ast.Ident) (declared *ast.Ident) {
	for _, node := range f.nodes {
		name, ok := node.(*ast.Ident)
		if !ok || name.Name != use.Name || name.Pos() > use.Pos() || !f.isDeclared(name) {
			continue
		}
		if scope := f.around(name, isScope); scope != nil && use.End() <= scope.End() {
			declared = name
		}
	}
	return declared
}

func (f *flow) isDeclared(name *ast.Ident) bool {
	switch parent := f.parents[name].(type) {
	case *ast.Field:
		signature := f.parents[f.parents[parent]]
		return slices.Contains(parent.Names, name) && isFunction(f.parents[signature])
	case *ast.ValueSpec:
		return slices.Contains(parent.Names, name)
	case *ast.AssignStmt:
		return parent.Tok == token.DEFINE && slices.Contains(parent.Lhs, ast.Expr(name))
	}
	return false
}

// resultsOf returns the names of a function's results.
func resultsOf(function ast.Node) (names []string) {
	var results *ast.FieldList
	switch function := function.(type) {
	case *ast.FuncDecl:
		results = function.Type.Results
	case *ast.FuncLit:
		results = function.Type.Results
	}
	if results == nil {
		return nil
	}
	for _, result := range results.List {
		for _, name := range result.Names {
			names = append(names, name.Name)
		}
	}
	return names
}
