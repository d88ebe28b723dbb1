package confirm

// Inserting delays into source files. No edit adds a line, so a failure names the same lines.

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// delay sleeps in the window of a hold, at some visits of its line.
type delay struct {
	finding.Hold
	first, last int // visits, from 1
	span        time.Duration
}

// insertion puts text before an offset of a file.
type insertion struct {
	offset int
	text   string
}

// sources has the content of files by their paths.
type sources map[string]string

// edited returns the files with their delays, and a new file for each package that has one.
func edited(delays []delay) (sources, error) {
	files, insertions := sources{}, map[string][]insertion{}
	for number, d := range delays {
		path := filepath.FromSlash(d.At().Path)
		content, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("the source of %s is missing", d.At())
		}
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, path, content, parser.SkipObjectResolution)
		if err != nil {
			return nil, fmt.Errorf("%s does not parse", d.At().File())
		}
		call := fmt.Sprintf("%d, %d, %d, %d", number, d.first, d.last, d.span.Milliseconds())
		more, passes := place(positions.File(file.Pos()), file, d.Hold, call)
		if more == nil {
			return nil, fmt.Errorf("no delay fits at %s", d.At())
		}
		files[path], insertions[path] = string(content), append(insertions[path], more...)
		helper := filepath.Join(filepath.Dir(path), "fencepost_delay.go")
		if strings.HasSuffix(file.Name.Name, "_test") {
			helper = filepath.Join(filepath.Dir(path), "fencepost_delay_test.go")
		}
		if files[helper] == "" {
			files[helper] = fmt.Sprintf(delayFunction, file.Name.Name, len(delays))
		}
		if passes && !strings.HasSuffix(files[helper], passFunction) {
			files[helper] += passFunction
		}
	}
	for path, all := range insertions {
		slices.SortStableFunc(all, func(a, b insertion) int { return b.offset - a.offset })
		for _, in := range all {
			files[path] = files[path][:in.offset] + in.text + files[path][in.offset:]
		}
	}
	return files, nil
}

const delayFunction = `package %s

import (
	"sync/atomic"
	"time"
)

var fencepostVisits [%d]int32

// fencepostDelay sleeps from the first to the last visit of a line. It changes no logic.
func fencepostDelay(line, first, last int32, milliseconds time.Duration) {
	if visit := atomic.AddInt32(&fencepostVisits[line], 1); first <= visit && visit <= last {
		time.Sleep(milliseconds * time.Millisecond)
	}
}
`

const passFunction = `
// fencepostPass is fencepostDelay in the middle of an expression.
func fencepostPass[T any](value T, line, first, last int32, milliseconds time.Duration) T {
	fencepostDelay(line, first, last, milliseconds)
	return value
}
`

// place returns the insertions that call a delay with the given arguments, or nil. passes says that
// they call fencepostPass.
func place(lines *token.File, file *ast.File, h finding.Hold, arguments string) (_ []insertion, passes bool) {
	call, at := "fencepostDelay("+arguments+")", func(p token.Pos) int { return lines.Offset(p) }
	candidates := statementsAt(lines, file, h.At().Line)
	if len(candidates) == 0 {
		return nil, false
	}
	switch branch := laterBranch(lines, candidates[0], h.To.Line).(type) {
	case *ast.IfStmt:
		return []insertion{{at(branch.Pos()), "{ " + call + "; "}, {at(branch.End()), " }"}}, false
	case ast.Expr:
		return []insertion{{at(branch.Pos()), "fencepostPass(true, " + arguments + ") && ("}, {at(branch.End()), ")"}}, true
	}
	if h.To.Line == 0 { // it never got to another line
		return after(lines, candidates, call), false
	}
	// A hold has no column. If its window begins on the same line, it ends at the second operation.
	oneLine := h.From.Path == h.To.Path && h.From.Line == h.To.Line
	candidates = slices.DeleteFunc(candidates, func(s ast.Stmt) bool { return len(candidates) > 1 && containsAny(s, candidates) })
	statement := candidates[0]
	if oneLine && h.From.Function == h.To.Function && len(candidates) > 1 {
		statement = candidates[1]
	} else if inner := innerOperation(statement); oneLine && inner != nil {
		return []insertion{{at(inner.Pos()), "fencepostPass("}, {at(inner.End()), ", " + arguments + ")"}}, true
	}
	switch s := statement.(type) {
	case *ast.DeferStmt:
		return []insertion{{at(s.End()), "; defer " + call}}, false
	case *ast.RangeStmt, *ast.ForStmt: // each round runs the header anew, so the body ends with a delay too
		return []insertion{{at(s.Pos()), call + "; "}, {at(s.End() - 1), "; " + call + " "}}, false
	}
	return []insertion{{at(statement.Pos()), call + "; "}}, false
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
func after(lines *token.File, candidates []ast.Stmt, call string) (all []insertion) {
	switch s := candidates[0].(type) {
	case *ast.GoStmt:
		if literal, is := s.Call.Fun.(*ast.FuncLit); is {
			return []insertion{{lines.Offset(literal.Body.Lbrace) + 1, " " + call + ";"}}
		}
	case *ast.SelectStmt:
		for _, clause := range s.Body.List {
			all = append(all, insertion{lines.Offset(clause.(*ast.CommClause).Colon) + 1, " " + call + ";"})
		}
	case *ast.RangeStmt:
		return []insertion{{lines.Offset(s.Body.Lbrace) + 1, " " + call + ";"}, {lines.Offset(s.End()), "; " + call}}
	case *ast.ExprStmt, *ast.AssignStmt, *ast.SendStmt:
		return []insertion{{lines.Offset(s.End()), "; " + call}}
	}
	return all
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
				return inner == nil
			})
		}
	}
	return inner
}
