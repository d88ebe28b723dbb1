package operators

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strings"
)

// wakeUps are name prefixes of functions that wake other tasks.
var wakeUps = []string{"broadcast", "wake", "suspect", "signal", "notify"}

// statements skips each statement. It stays in the source, so that its variables are still used.
func statements(f *file, node ast.Node, parents []ast.Node) {
	list := listOf(node)
	if len(list) == 1 && isSoleBranch(node, parents) {
		return // the same as skipping the whole if statement
	}
	for i, statement := range list {
		kind := "skip"
		switch s := statement.(type) {
		case *ast.DeclStmt, *ast.EmptyStmt, *ast.LabeledStmt:
			continue
		case *ast.CaseClause, *ast.CommClause:
			f.add(kind, f.of(s), f.replace(s, ""))
			f.requireBody(bodyOf(s))
			continue
		case *ast.AssignStmt:
			if s.Tok == token.DEFINE {
				f.skipDefiningCall(s)
				continue
			}
		case *ast.ReturnStmt:
			if i == len(list)-1 && (len(parents) == 0 || f.endsFunction(parents[len(parents)-1])) {
				continue // the function would not compile
			}
		case *ast.DeferStmt:
			kind = "no"
		case *ast.ExprStmt:
			if isWakeUp(s.X) {
				kind = "no wake-up"
			}
		}
		f.add(kind, f.of(statement), f.replace(statement, "if false { "+f.of(statement)+" }"))
		f.requireBody(bodyOf(statement))
	}
	if conditional, ok := node.(*ast.IfStmt); ok {
		if s, ok := conditional.Init.(*ast.AssignStmt); ok && s.Tok == token.DEFINE {
			f.skipDefiningCall(s)
		}
	}
}

// bodyOf returns the body of a statement that has no effect unless its body runs.
func bodyOf(statement ast.Stmt) []ast.Stmt {
	switch s := statement.(type) {
	case *ast.IfStmt:
		if s.Init == nil && s.Else == nil {
			return s.Body.List
		}
	case *ast.CaseClause:
		return s.Body
	case *ast.CommClause:
		return s.Body
	}
	return nil
}

// isSoleBranch reports whether the block is the body of an if without an else.
func isSoleBranch(block ast.Node, parents []ast.Node) bool {
	if len(parents) == 0 {
		return false
	}
	conditional, ok := parents[len(parents)-1].(*ast.IfStmt)
	return ok && conditional.Else == nil && conditional.Body == block
}

func (f *file) endsFunction(parent ast.Node) bool {
	_, literal := parent.(*ast.FuncLit)
	return literal
}

func isWakeUp(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return false
	}
	name := ""
	switch function := call.Fun.(type) {
	case *ast.SelectorExpr:
		name = function.Sel.Name
	case *ast.Ident:
		name = function.Name
	}
	for _, beginning := range wakeUps {
		if strings.HasPrefix(strings.ToLower(name), beginning) {
			return true
		}
	}
	return false
}

// skipDefiningCall skips the call of a short variable declaration. Its results are zero.
func (f *file) skipDefiningCall(s *ast.AssignStmt) {
	if len(s.Rhs) == 1 {
		f.skipCall(s.Rhs[0])
	}
}

// isPureConstructor reports whether the call only builds an error or a string.
func (f *file) isPureConstructor(call ast.Expr) bool {
	function, ok := call.(*ast.CallExpr).Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	made := f.types.Uses[function.Sel]
	return made != nil && made.Pkg() != nil && slices.Contains([]string{"errors", "fmt"}, made.Pkg().Path())
}

// skipCall replaces a call with zero values.
func (f *file) skipCall(call ast.Expr) {
	returned, ok := f.called(call)
	if !ok || len(returned) == 0 || f.isPureConstructor(call) {
		return
	}
	if texts, ok := f.write(returned...); ok {
		results := "_ " + strings.Join(texts, ", _ ")
		f.add("skip", f.of(call), f.replace(call, fmt.Sprintf("func() (%s) { if false { return %s }; return }()", results, f.of(call))))
	}
}

// swaps swaps adjacent statements that both have side effects, if one of them makes a call.
func swaps(f *file, node ast.Node, _ []ast.Node) {
	list := listOf(node)
	for i := 1; i < len(list); i++ {
		first, second := list[i-1], list[i]
		if f.hasSideEffects(first) && f.hasSideEffects(second) && (f.calls(first) || f.calls(second)) {
			f.add("swap", f.of(first)+" <> "+f.of(second), f.replace(first, f.of(second)), f.replace(second, f.of(first)))
		}
	}
}

func (f *file) hasSideEffects(statement ast.Stmt) bool {
	switch s := statement.(type) {
	case *ast.ExprStmt, *ast.DeferStmt, *ast.GoStmt, *ast.SendStmt:
		return true
	case *ast.IncDecStmt:
		return !isLocal(s.X)
	case *ast.AssignStmt:
		return f.calls(s) || s.Tok != token.DEFINE && !isLocal(s.Lhs[0])
	case *ast.IfStmt:
		return f.calls(s)
	}
	return false
}

func isLocal(e ast.Expr) bool {
	_, name := e.(*ast.Ident)
	return name
}
