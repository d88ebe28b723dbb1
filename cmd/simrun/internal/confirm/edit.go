package confirm

// Adding delays to source files.

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/tools/go/ast/astutil"
)

// sources has the content of files by their paths.
type sources map[string]string

// change is the files with their delays, in two forms that behave alike.
type change struct {
	// compact adds no line to a file, so a real failure names the same lines as the simulated one.
	compact sources
	// formatted is for people. It has a comment at each delay.
	formatted sources
}

// editedFile is a source file, with the edits that it is going to get.
type editedFile struct {
	content string
	syntax  *ast.File
	lines   *token.File
	edits   []insertion
	// hoisted has the expressions that the edits move into variables. mayHoist allows that.
	hoisted  []ast.Expr
	mayHoist bool
	// time is the name under which the delays reach package time. needsImport says that they do,
	// and that the file does not import it under that name.
	time        string
	needsImport bool
}

// edit returns the files with their delays, and a new file for each package that counts visits.
// mayHoist lets a delay go between the parts of an expression.
func edit(delays []delay, mayHoist bool) (change, error) {
	c := change{compact: sources{}, formatted: sources{}}
	files := map[string]*editedFile{}
	for _, number := range latestVisitFirst(delays) {
		d := delays[number]
		path := filepath.FromSlash(d.At().Path)
		if files[path] == nil {
			file, err := readFile(path)
			if err != nil {
				return c, err
			}
			file.mayHoist = mayHoist
			files[path] = file
		}
		if err := files[path].add(number, d); err != nil {
			return c, err
		}
		if !d.isBare() {
			name, content := counterFile(files[path].syntax.Name.Name, len(delays))
			c.compact[filepath.Join(filepath.Dir(path), name)] = content
			c.formatted[filepath.Join(filepath.Dir(path), name)] = content
		}
	}
	for path, file := range files {
		c.compact[path] = file.compact()
		c.formatted[path] = file.formatted(delays)
	}
	return c, nil
}

// latestVisitFirst returns the numbers of the delays. Two at one line count its visits separately,
// so a goroutine must pass the counter of the later one before it sleeps, and is overtaken.
func latestVisitFirst(delays []delay) []int {
	numbers := make([]int, len(delays))
	for i := range numbers {
		numbers[i] = i
	}
	slices.SortStableFunc(numbers, func(a, b int) int { return delays[b].first - delays[a].first })
	return numbers
}

func readFile(path string) (*editedFile, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("the source of %s is missing", filepath.Base(path))
	}
	positions := token.NewFileSet()
	syntax, err := parser.ParseFile(positions, path, content, parser.SkipObjectResolution)
	if err != nil {
		return nil, fmt.Errorf("%s does not parse", filepath.Base(path))
	}
	file := &editedFile{content: string(content), syntax: syntax, lines: positions.File(syntax.Pos()), time: "time"}
	if declares(syntax, "time") {
		file.time = "stdtime"
	}
	return file, nil
}

// declares reports whether a file uses a name other than as the qualifier of a package.
func declares(file *ast.File, name string) bool {
	found := false
	ast.Inspect(file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.SelectorExpr:
			_, isQualified := n.X.(*ast.Ident)
			return !isQualified
		case *ast.Ident:
			found = found || n.Name == name
		}
		return true
	})
	return found
}

func (f *editedFile) importsTime() bool {
	return f.time == "time" && slices.ContainsFunc(f.syntax.Imports, func(spec *ast.ImportSpec) bool {
		return spec.Name == nil && spec.Path.Value == `"time"`
	})
}

func (f *editedFile) add(number int, d delay) error {
	call := fmt.Sprintf("fencepostDelay(%d, %d, %d, %d)", number, d.first, d.last, d.span.Milliseconds())
	if d.isBare() {
		call = fmt.Sprintf("%s.Sleep(%d * %[1]s.Millisecond)", f.time, d.span.Milliseconds())
		f.needsImport = !f.importsTime()
	}
	edits := f.place(d.Hold, fmt.Sprintf("%s /*fencepost %d*/", call, number))
	if edits == nil {
		return fmt.Errorf("no delay fits at %s", d.At())
	}
	f.edits = append(f.edits, edits...)
	return nil
}

// marker follows each delay, so that formatted can find it.
var marker = regexp.MustCompile(` ?/\*fencepost (\d+)\*/`)

// apply returns the content with the edits. It applies the last first, which keeps the offsets of
// the others valid. Those at one offset stand in the order in which they were made.
func (f *editedFile) apply(edits []insertion) string {
	edits = slices.Clone(edits)
	slices.Reverse(edits)
	slices.SortStableFunc(edits, func(a, b insertion) int { return b.offset - a.offset })
	content := f.content
	for _, e := range edits {
		content = content[:e.offset] + e.text + content[e.offset+e.replaces:]
	}
	return content
}

func (f *editedFile) compact() string {
	edits := f.edits
	if f.needsImport {
		name := strings.TrimPrefix(f.time+" ", "time ")
		edits = append(slices.Clip(edits), insertion{offset: f.lines.Offset(f.syntax.Name.End()), text: "; import " + name + `"time"`})
	}
	return marker.ReplaceAllString(f.apply(edits), "")
}

// formatted leaves a file compact if gofmt would also change lines that have no delay.
func (f *editedFile) formatted(delays []delay) string {
	original, err := format.Source([]byte(f.content))
	if err != nil || string(original) != f.content {
		return f.compact()
	}
	positions := token.NewFileSet()
	syntax, err := parser.ParseFile(positions, "", f.apply(f.edits), parser.ParseComments)
	if err != nil {
		return f.compact()
	}
	if f.needsImport {
		astutil.AddNamedImport(positions, syntax, strings.TrimPrefix(f.time, "time"), "time")
	}
	var marked bytes.Buffer
	if err := format.Node(&marked, positions, syntax); err != nil {
		return f.compact()
	}
	explained, err := format.Source([]byte(explain(marked.String(), delays)))
	if err != nil {
		return f.compact()
	}
	return string(explained)
}

// explain replaces each marker with a comment above its line.
func explain(content string, delays []delay) string {
	var text strings.Builder
	for line := range strings.Lines(content) {
		if match := marker.FindStringSubmatch(line); match != nil {
			number, _ := strconv.Atoi(match[1]) // it has only digits
			text.WriteString("// " + delays[number].purpose() + "\n")
		}
		text.WriteString(marker.ReplaceAllString(line, ""))
	}
	return text.String()
}

func (d delay) purpose() string {
	if d.Span > short {
		return "This delay stands for a slow machine. It changes no logic."
	}
	return "This delay lets other goroutines run here, as the scheduler may. It changes no logic."
}

// counterFile returns the name and the content of a file for delays that count their visits. It
// uses nothing that an old go line would refuse.
func counterFile(pkg string, delays int) (name, content string) {
	name = "fencepost_delay.go"
	if strings.HasSuffix(pkg, "_test") {
		name = "fencepost_delay_test.go"
	}
	return name, fmt.Sprintf(delayFunction, pkg, delays)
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
