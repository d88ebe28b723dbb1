package confirm

// Where in a file the delay of a hold goes.

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// insertion puts text before an offset of a file, in place of some bytes.
type insertion struct {
	offset, replaces int
	text             string
}

func (f *editedFile) at(position token.Pos, text string) insertion {
	return insertion{offset: f.lines.Offset(position), text: text}
}

// place returns the insertions that put a call into the window of a hold, or nil.
func (f *editedFile) place(h finding.Hold, call string) []insertion {
	candidates := statementsAt(f.lines, f.syntax, h.At().Line)
	if len(candidates) == 0 {
		return nil
	}
	switch branch := laterBranch(f.lines, candidates[0], h.To.Line).(type) {
	case *ast.IfStmt:
		return []insertion{f.at(branch.Pos(), "{ "+call+"; "), f.at(branch.End(), " }")}
	case ast.Expr:
		return []insertion{f.at(branch.Pos(), "func() bool { "+call+"; return true }() && ("), f.at(branch.End(), ")")}
	}
	if h.To.Line == 0 { // the goroutine never got to another line
		return f.after(candidates[0], call)
	}
	// A hold has no column. If its window begins on the same line, it ends at the second operation.
	oneLine := h.From.Path == h.To.Path && h.From.Line == h.To.Line
	all := slices.Clone(candidates)
	candidates = slices.DeleteFunc(candidates, func(s ast.Stmt) bool { return containsAny(s, all) })
	statement := candidates[0]
	if oneLine && h.From.Function == h.To.Function && len(candidates) > 1 {
		statement = candidates[1]
	} else if inner := innerOperation(statement); oneLine && inner != nil && f.mayHoist {
		return append(f.hoist(statement, inner), f.at(statement.Pos(), call+"; "))
	}
	switch s := statement.(type) {
	case *ast.DeferStmt:
		return []insertion{f.at(s.End(), "; defer "+call)}
	case *ast.RangeStmt, *ast.ForStmt: // each round runs the header anew, so the body ends with a delay too
		return []insertion{f.at(s.Pos(), call+"; "), f.at(s.End()-1, "; "+call+" ")}
	}
	return []insertion{f.at(statement.Pos(), call+"; ")}
}

// hoist evaluates a part of a statement first, so that delays fit between that part and the rest.
// It returns nil if an earlier delay has done so.
func (f *editedFile) hoist(statement ast.Stmt, part ast.Expr) []insertion {
	if slices.Contains(f.hoisted, part) {
		return nil
	}
	variable := fmt.Sprint("delayed", len(f.hoisted))
	f.hoisted = append(f.hoisted, part)
	from, to := f.lines.Offset(part.Pos()), f.lines.Offset(part.End())
	return []insertion{
		f.at(statement.Pos(), variable+" := "+f.content[from:to]+"; "),
		{offset: from, replaces: to - from, text: variable},
	}
}

// laterBranch returns the else if, or the condition of a case, that a statement has on a line, or
// nil. A delay before the whole statement would miss the window after its earlier conditions.
func laterBranch(lines *token.File, statement ast.Stmt, line int) ast.Node {
	switch s := statement.(type) {
	case *ast.IfStmt:
		if next, is := s.Else.(*ast.IfStmt); is && lines.Line(next.Pos()) == line {
			return next
		}
		return laterBranch(lines, s.Else, line)
	case *ast.SwitchStmt:
		for _, clause := range s.Body.List {
			if list := clause.(*ast.CaseClause).List; s.Tag == nil && list != nil && lines.Line(clause.Pos()) == line {
				return list[0]
			}
		}
	}
	return nil
}

// after delays what follows an operation: the start of a goroutine, or the return from a wait.
func (f *editedFile) after(statement ast.Stmt, call string) []insertion {
	switch s := statement.(type) {
	case *ast.GoStmt:
		if literal, ok := s.Call.Fun.(*ast.FuncLit); ok {
			return []insertion{f.at(literal.Body.Lbrace+1, " "+call+";")}
		}
		return f.delayCall(s.Call, call)
	case *ast.SelectStmt:
		var all []insertion
		for _, clause := range s.Body.List {
			all = append(all, f.at(clause.(*ast.CommClause).Colon+1, " "+call+";"))
		}
		return all
	case *ast.RangeStmt:
		return []insertion{f.at(s.Body.Lbrace+1, " "+call+";"), f.at(s.End(), "; "+call)}
	case *ast.ExprStmt, *ast.AssignStmt, *ast.SendStmt:
		return []insertion{f.at(s.End(), "; "+call)}
	}
	return nil
}

// delayCall wraps the call of a go statement in a function literal. That evaluates the operands
// later, so it returns nil unless they are plain names, outside any loop.
func (f *editedFile) delayCall(started *ast.CallExpr, call string) []insertion {
	isPlain := true
	for _, operand := range append([]ast.Expr{started.Fun}, started.Args...) {
		ast.Inspect(operand, func(node ast.Node) bool {
			switch node.(type) {
			case nil, *ast.Ident, *ast.SelectorExpr, *ast.BasicLit:
			default:
				isPlain = false
			}
			return isPlain
		})
	}
	if !isPlain || f.isInLoop(started) {
		return nil
	}
	return []insertion{f.at(started.Pos(), "func() { "+call+"; "), f.at(started.End(), " }()")}
}

func (f *editedFile) isInLoop(inner ast.Node) bool {
	found := false
	ast.Inspect(f.syntax, func(node ast.Node) bool {
		switch node.(type) {
		case *ast.ForStmt, *ast.RangeStmt:
			found = found || (node.Pos() <= inner.Pos() && inner.End() <= node.End())
		}
		return !found
	})
	return found
}

// statementsAt returns the statements of blocks that begin on a line, in order. If there is none,
// it returns the innermost one that spans the line.
func statementsAt(lines *token.File, file *ast.File, line int) (beginning []ast.Stmt) {
	var innermost []ast.Stmt
	ast.Inspect(file, func(node ast.Node) bool {
		var list []ast.Stmt
		switch block := node.(type) {
		case *ast.BlockStmt:
			list = block.List
		case *ast.CaseClause:
			list = block.Body
		case *ast.CommClause:
			list = block.Body
		}
		for _, s := range list {
			_, isCase := s.(*ast.CaseClause)
			_, isComm := s.(*ast.CommClause)
			switch first, last := lines.Line(s.Pos()), lines.Line(s.End()); {
			case isCase || isComm:
			case first == line:
				beginning = append(beginning, s)
			case first < line && line <= last:
				innermost = []ast.Stmt{s}
			}
		}
		return true
	})
	if len(beginning) == 0 {
		return innermost
	}
	slices.SortFunc(beginning, func(a, b ast.Stmt) int { return int(a.Pos() - b.Pos()) })
	return beginning
}

// containsAny reports whether one of the others is in a function literal of the statement.
func containsAny(s ast.Stmt, others []ast.Stmt) (contains bool) {
	ast.Inspect(s, func(node ast.Node) bool {
		if literal, is := node.(*ast.FuncLit); is {
			contains = contains || slices.ContainsFunc(others, func(o ast.Stmt) bool { return literal.Pos() < o.Pos() && o.End() <= literal.End() })
		}
		return !contains
	})
	return contains
}

// innerOperation returns the first call that is part of an argument, as in n.Store(n.Load() + 1).
func innerOperation(s ast.Stmt) (inner ast.Expr) {
	statement, is := s.(*ast.ExprStmt)
	if !is {
		return nil
	}
	if outer, is := statement.X.(*ast.CallExpr); is {
		for _, argument := range outer.Args {
			ast.Inspect(argument, func(node ast.Node) bool {
				if call, is := node.(*ast.CallExpr); is && inner == nil {
					inner = call
				}
				_, isLiteral := node.(*ast.FuncLit)
				return inner == nil && !isLiteral
			})
		}
	}
	return inner
}
