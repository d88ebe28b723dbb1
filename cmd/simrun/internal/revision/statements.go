package revision

// Go source as a list of statements, which neither formatting nor comments change.

import (
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
)

// statement is the tokens up to a semicolon or a brace. So it is a simple statement, the head of a
// compound one, or a closing brace, at which deferred calls run.
type statement struct {
	function function
	text     string
	// names has the identifiers in text.
	names []string
	// file is relative to the root of its side.
	file     string
	from, to int
}

// function identifies a function, or a variable with a function in its value, whichever file of its
// folder has it.
type function struct{ folder, name string }

// sourceFile is a parsed file.
type sourceFile struct {
	statements []statement
	// functions has the lines of those that can have a probe.
	functions []finding.Lines
}

// parseFile returns nothing for a file that is missing, or whose package will not build.
func parseFile(root, name string) sourceFile {
	text, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		return sourceFile{}
	}
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
	if err != nil {
		return sourceFile{}
	}
	var parsed sourceFile
	add := func(declared string, node ast.Node) {
		start, end := positions.Position(node.Pos()), positions.Position(node.End())
		for _, s := range split(text[start.Offset:end.Offset], start.Line) {
			s.function = function{folder: filepath.Dir(name), name: declared}
			s.file = name
			parsed.statements = append(parsed.statements, s)
		}
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			add(nameOf(node), node)
		case *ast.ValueSpec:
			add(node.Names[0].Name, node)
		default:
			return true
		}
		return false
	})
	for _, f := range overlay.Functions(file) {
		lines := finding.Lines{From: positions.Position(f.Pos).Line, To: positions.Position(f.Body.End()).Line}
		parsed.functions = append(parsed.functions, lines)
	}
	return parsed
}

func nameOf(declaration *ast.FuncDecl) string {
	if declaration.Recv == nil || len(declaration.Recv.List) == 0 {
		return declaration.Name.Name
	}
	receiver := strings.TrimPrefix(types.ExprString(declaration.Recv.List[0].Type), "*")
	return receiver + "." + declaration.Name.Name
}

// split divides source text that begins at the given line.
func split(text []byte, firstLine int) []statement {
	file := token.NewFileSet().AddFile("", -1, len(text))
	var tokens scanner.Scanner
	tokens.Init(file, text, nil, 0)
	var statements []statement
	var current statement
	end := func() {
		if current.text != "" {
			statements = append(statements, current)
			current = statement{}
		}
	}
	for position, kind, literal := tokens.Scan(); kind != token.EOF; position, kind, literal = tokens.Scan() {
		if kind == token.SEMICOLON || kind == token.RBRACE {
			end()
		}
		if kind == token.SEMICOLON || kind == token.COMMA { // a line break adds or removes one
			continue
		}
		current.to = firstLine + file.Line(position) - 1
		if current.text == "" {
			current.from = current.to
		}
		current.text += kind.String() + literal + " "
		if kind == token.IDENT {
			current.names = append(current.names, literal)
		}
		if kind == token.LBRACE {
			end()
		}
	}
	end()
	return statements
}

// goFiles returns the names of the Go files in any of the folders.
func goFiles(folders ...string) []string {
	var names []string
	for _, folder := range folders {
		entries, _ := os.ReadDir(folder) // one side may lack it
		for _, entry := range entries {
			if strings.HasSuffix(entry.Name(), ".go") && !entry.IsDir() {
				names = append(names, entry.Name())
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
