// Package unreached says what a passing test never did to its subject. It reads Go's own coverage
// profile, which adds up all the runs of a search, or the source of a workload.
package unreached

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Summary is about the packages of one profile.
type Summary struct {
	Uncalled []string // exported functions and methods, such as "cache.Cache.Close"
	// ErrorBranches counts the statements like "if err != nil", and Reached those that were taken.
	ErrorBranches, Reached int
}

// block is a range of statements that run together.
type block struct {
	line, column int
	ran          bool
}

// Read summarizes a profile. folderOf returns where the source of a package is.
func Read(profile string, folderOf func(importPath string) (string, error)) (s Summary, err error) {
	files := map[string][]block{}
	for line := range strings.Lines(profile) {
		var b block
		var skipped, count int
		at := strings.LastIndexByte(line, ':')
		if _, err := fmt.Sscanf(line[at+1:], "%d.%d,%d.%d %d %d", &b.line, &b.column, &skipped, &skipped, &skipped, &count); err == nil && at > 0 {
			b.ran = count > 0
			files[line[:at]] = append(files[line[:at]], b)
		}
	}
	folders := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		importPath := path.Dir(name)
		if folders[importPath] == "" {
			if folders[importPath], err = folderOf(importPath); err != nil {
				return s, err
			}
		}
		public := !slices.Contains(strings.Split(importPath, "/"), "internal")
		if err := s.add(filepath.Join(folders[importPath], path.Base(name)), files[name], public); err != nil {
			return s, err
		}
	}
	return s, nil
}

func (s *Summary) add(name string, blocks []block, public bool) error {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	ran := func(body *ast.BlockStmt) bool {
		from, to := positions.Position(body.Lbrace), positions.Position(body.Rbrace)
		return slices.ContainsFunc(blocks, func(b block) bool {
			return b.ran && (b.line > from.Line || b.line == from.Line && b.column >= from.Column) &&
				(b.line < to.Line || b.line == to.Line && b.column <= to.Column)
		})
	}
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.FuncDecl:
			if name := exportedName(node); name != "" && public && node.Body != nil && !ran(node.Body) {
				s.Uncalled = append(s.Uncalled, file.Name.Name+"."+name)
			}
		case *ast.IfStmt:
			if !checksError(node.Cond) {
				continue
			}
			if s.ErrorBranches++; ran(node.Body) {
				s.Reached++
			}
		}
	}
	return nil
}

// exportedName returns "" unless both the function and its receiver are exported.
func exportedName(f *ast.FuncDecl) string {
	if !f.Name.IsExported() {
		return ""
	} else if f.Recv == nil {
		return f.Name.Name
	}
	for node := range ast.Preorder(f.Recv.List[0].Type) {
		if receiver, is := node.(*ast.Ident); is && receiver.IsExported() {
			return receiver.Name + "." + f.Name.Name
		} else if is {
			break
		}
	}
	return ""
}

func checksError(condition ast.Expr) bool {
	comparison, is := condition.(*ast.BinaryExpr)
	return is && comparison.Op == token.NEQ && fmt.Sprint(comparison.Y) == "nil" &&
		strings.HasSuffix(strings.ToLower(fmt.Sprint(comparison.X)), "err")
}

// String returns a line for each of the two findings.
func (s Summary) String() (text string) {
	if text = listing("no run called ", s.Uncalled); s.ErrorBranches > 0 {
		text += fmt.Sprintf("runs reached %d of %d error branches (%d%%)\n", s.Reached, s.ErrorBranches, 100*s.Reached/s.ErrorBranches)
	}
	return text
}

// listing returns "" if there is no name.
func listing(start string, names []string) string {
	const maxNames = 40
	if n := len(names); n > maxNames {
		return fmt.Sprintf("%s%s, and %d more\n", start, strings.Join(names[:maxNames], ", "), n-maxNames)
	} else if n > 0 {
		return start + strings.Join(names, ", ") + "\n"
	}
	return ""
}
