package operators

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strings"
)

// wakeUps are the beginnings of the names of functions that tell others that there is something to
// do.
var wakeUps = []string{"broadcast", "wake", "suspect", "signal", "notify"}

// statements leaves out each statement. What it uses stays in use, since the compiler would
// complain.
func statements(f *file, node ast.Node, parents []ast.Node) {
	list := listOf(node)
	if len(list) == 1 && isAlone(node, parents) {
		return // without it, the whole condition is in vain
	}
	for i, statement := range list {
		kind := "skip"
		switch s := statement.(type) {
		case *ast.DeclStmt, *ast.EmptyStmt, *ast.LabeledStmt:
			continue
		case *ast.CaseClause, *ast.CommClause:
			f.add(kind, f.of(s), f.replace(s, ""))
			f.onlyWith(bodyOf(s))
			continue
		case *ast.AssignStmt:
			if s.Tok == token.DEFINE {
				f.uncalled(s)
				continue
			}
		case *ast.ReturnStmt:
			if i == len(list)-1 && (len(parents) == 0 || f.endsFunction(parents[len(parents)-1])) {
				continue // there is no function without it
			}
		case *ast.DeferStmt:
			kind = "no"
		case *ast.ExprStmt:
			if isWakeUp(s.X) {
				kind = "no wake-up"
			}
		}
		f.add(kind, f.of(statement), f.replace(statement, "if false { "+f.of(statement)+" }"))
		f.onlyWith(bodyOf(statement))
	}
	if conditional, ok := node.(*ast.IfStmt); ok {
		if s, ok := conditional.Init.(*ast.AssignStmt); ok && s.Tok == token.DEFINE {
			f.uncalled(s)
		}
	}
}

// bodyOf is what is left out with the statement, if it is one that may do nothing else.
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

// isAlone tells whether the block is all that follows from a condition.
func isAlone(block ast.Node, parents []ast.Node) bool {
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

// uncalled does not make the call whose results are given names: they are zero.
func (f *file) uncalled(s *ast.AssignStmt) {
	if len(s.Rhs) == 1 {
		f.notCalled(s.Rhs[0])
	}
}

// onlyMakes tells whether the call makes an error, and does nothing else.
func (f *file) onlyMakes(call ast.Expr) bool {
	function, ok := call.(*ast.CallExpr).Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	made := f.types.Uses[function.Sel]
	return made != nil && made.Pkg() != nil && slices.Contains([]string{"errors", "fmt"}, made.Pkg().Path())
}

// notCalled puts zero values in the place of a call.
func (f *file) notCalled(call ast.Expr) {
	returned, ok := f.called(call)
	if !ok || len(returned) == 0 || f.onlyMakes(call) {
		return
	}
	if texts, ok := f.write(returned...); ok {
		results := "_ " + strings.Join(texts, ", _ ")
		f.add("skip", f.of(call), f.replace(call, fmt.Sprintf("func() (%s) { if false { return %s }; return }()", results, f.of(call))))
	}
}

// neighbours swaps statements that follow each other, if both do something that others can see, and
// something can happen between them.
func neighbours(f *file, node ast.Node, _ []ast.Node) {
	list := listOf(node)
	for i := 1; i < len(list); i++ {
		first, second := list[i-1], list[i]
		if f.does(first) && f.does(second) && (f.calls(first) || f.calls(second)) {
			f.add("swap", f.of(first)+" <> "+f.of(second), f.replace(first, f.of(second)), f.replace(second, f.of(first)))
		}
	}
}

func (f *file) does(statement ast.Stmt) bool {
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
