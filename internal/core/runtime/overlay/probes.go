package overlay

// Probes tell which tests run the functions that a change has touched. A probe is no visit, so a
// run is the same without it.

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strings"
)

const (
	probePackage = stdHarness + "/probe"
	// probeSource has a plain variable, since an atomic one would be a visit of its caller.
	probeSource = `package probe

var reached bool

//go:norace
//go:noinline
func Mark() { reached = true }

//go:norace
func Reached() bool { return reached }
`
	// Neither of these adds a line to the user's file.
	importProbe = `; import fencepostprobe "` + probePackage + `"`
	callProbe   = " fencepostprobe.Mark();"
)

// Probes has the first lines of some functions, by the path of their file.
type Probes map[string][]int

func (b *build) addProbes(probes Probes) error {
	for path, lines := range probes {
		if b.downloaded(path) {
			continue // the module cache is inside the checkout
		}
		text, replaced := b.files[path]
		if !replaced {
			content, err := os.ReadFile(path)
			if err != nil {
				return fmt.Errorf("reading a changed file: %w", err)
			}
			text = string(content)
		}
		b.files[path] = withProbes(text, lines)
	}
	return nil
}

// Function is a declared function, or a literal in the value of a package variable.
type Function struct {
	Pos  token.Pos
	Body *ast.BlockStmt
}

// Functions returns those of a file that can have a probe, in their order.
func Functions(file *ast.File) []Function {
	var functions []Function
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			if node.Body != nil {
				functions = append(functions, Function{node.Pos(), node.Body})
			}
		case *ast.FuncLit:
			functions = append(functions, Function{node.Pos(), node.Body})
		default:
			return true
		}
		return false
	})
	return functions
}

// withProbes adds a probe to each function that begins at one of the lines. It leaves a file that
// does not parse to the compiler.
func withProbes(text string, lines []int) string {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, "", text, parser.SkipObjectResolution)
	if err != nil {
		return text
	}
	var bodies []int
	for _, function := range Functions(file) {
		if slices.Contains(lines, positions.Position(function.Pos).Line) {
			bodies = append(bodies, positions.Position(function.Body.Lbrace).Offset+1)
		}
	}
	if len(bodies) == 0 {
		return text
	}
	var edited strings.Builder
	copied := positions.Position(file.Name.End()).Offset
	edited.WriteString(text[:copied] + importProbe)
	for _, body := range bodies {
		edited.WriteString(text[copied:body] + callProbe)
		copied = body
	}
	edited.WriteString(text[copied:])
	return edited.String()
}
