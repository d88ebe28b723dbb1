package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// accesses records where a package may change package variables.
type accesses struct {
	writes    map[ast.Expr]bool   // the uses of a variable through which something is written
	written   map[*types.Var]bool // it, or an element or field of it, is assigned
	addressed map[*types.Var]bool
	methods   map[*types.Var][]*types.Func // that are selected on it
}

// mutators are the methods of sync.Map and the atomic types that write.
var mutators = []string{
	"Add", "And", "Or", "Store", "Swap", "CompareAndSwap", "CompareAndDelete", "Delete", "Clear",
	"LoadOrStore", "LoadAndDelete",
}

func (s *source) findAccesses() accesses {
	a := accesses{map[ast.Expr]bool{}, map[*types.Var]bool{}, map[*types.Var]bool{}, map[*types.Var][]*types.Func{}}
	write := func(targets ...ast.Expr) {
		for _, target := range targets {
			if use, v := s.root(target); v != nil {
				a.writes[use], a.written[v] = true, true
			}
		}
	}
	address := func(operand ast.Expr) {
		if _, v := s.root(operand); v != nil {
			a.addressed[v] = true
		}
	}
	for _, f := range s.files {
		for node := range ast.Preorder(f.tree) {
			switch n := node.(type) {
			case *ast.AssignStmt:
				write(n.Lhs...)
			case *ast.IncDecStmt:
				write(n.X)
			case *ast.RangeStmt:
				write(n.Key, n.Value)
			case *ast.CallExpr:
				write(s.writtenBy(n))
			case *ast.UnaryExpr:
				if n.Op == token.AND {
					address(n.X)
				}
			case *ast.SliceExpr:
				if _, array := s.info.TypeOf(n.X).Underlying().(*types.Array); array {
					address(n.X)
				}
			case *ast.SelectorExpr:
				if s.takesAddress(n) {
					address(n.X)
				}
				if method, is := s.object(n).(*types.Func); is && s.packageVariable(n.X) != nil {
					a.methods[s.packageVariable(n.X)] = append(a.methods[s.packageVariable(n.X)], method)
				}
			}
		}
	}
	return a
}

// takesAddress reports whether a selector is a pointer method of a value.
func (s *source) takesAddress(selector *ast.SelectorExpr) bool {
	selection := s.info.Selections[selector]
	if selection == nil || selection.Kind() != types.MethodVal {
		return false
	}
	_, needed := types.Unalias(selection.Obj().(*types.Func).Signature().Recv().Type()).(*types.Pointer)
	_, given := selection.Recv().Underlying().(*types.Pointer)
	return needed && !given
}

// writtenBy returns the operand that a built-in or atomic operation writes, or nil.
func (s *source) writtenBy(call *ast.CallExpr) ast.Expr {
	switch callee := s.object(call.Fun).(type) {
	case *types.Builtin:
		if name := callee.Name(); name == "delete" || name == "clear" || name == "copy" {
			return call.Args[0]
		}
	case *types.Func:
		selector, is := ast.Unparen(call.Fun).(*ast.SelectorExpr)
		path := pathOf(callee)
		switch {
		case !is || path != "sync/atomic" && path != "sync":
		case callee.Signature().Recv() != nil:
			if slices.Contains(mutators, callee.Name()) && callee.FullName() != "(*sync.WaitGroup).Add" {
				return selector.X
			}
		case len(call.Args) > 1:
			if pointer, is := call.Args[0].(*ast.UnaryExpr); is {
				return pointer.X
			}
		}
	}
	return nil
}

// root returns the package variable of which an expression is a part, and its use.
func (s *source) root(e ast.Expr) (ast.Expr, *types.Var) {
	for e != nil {
		if v := s.packageVariable(e); v != nil {
			return e, v
		}
		e = whole(e)
	}
	return nil, nil
}

// whole returns the operand of which an expression selects a part, or nil.
func whole(e ast.Expr) ast.Expr {
	switch part := e.(type) {
	case *ast.ParenExpr:
		return part.X
	case *ast.SelectorExpr:
		return part.X
	case *ast.IndexExpr:
		return part.X
	case *ast.SliceExpr:
		return part.X
	case *ast.StarExpr:
		return part.X
	}
	return nil
}

// object returns what an identifier or a selector names, or nil.
func (s *source) object(e ast.Expr) types.Object {
	switch e := e.(type) {
	case *ast.Ident:
		return s.info.Uses[e]
	case *ast.SelectorExpr:
		return s.info.Uses[e.Sel]
	}
	return nil
}

func (s *source) packageVariable(e ast.Expr) *types.Var {
	if v, is := s.object(e).(*types.Var); is && v.Pkg() != nil && v.Parent() == v.Pkg().Scope() {
		return v
	}
	return nil
}

func pathOf(object types.Object) string {
	if object.Pkg() == nil {
		return ""
	}
	return object.Pkg().Path()
}
