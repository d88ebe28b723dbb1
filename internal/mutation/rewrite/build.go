package rewrite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Target is what to build.
type Target struct {
	Root    string // of the module
	Package string // as for go build, from the root
	Test    bool   // its tests, as by go test -c
	Output  string // the path of the program
	// Watched lets edits call MarkCall. A program reads the marks with Marked; a test binary writes
	// them to the file that MarksFile names.
	Watched bool
	// Go, if set, returns the go command to build with, up to its build flags. It may add to the
	// overlay, which maps source files to their replacements.
	Go func(ctx context.Context, overlay map[string]string) (*exec.Cmd, error)
}

// Problem is a mutation that cannot be built.
type Problem struct {
	Mutation string
	What     string // with the file and line in the original source
}

// Problems lists the mutations that cannot be built. The others can, once these are removed.
type Problems []Problem

func (p Problems) Error() string {
	var b strings.Builder
	for i, problem := range p {
		if i > 0 {
			b.WriteString("\n")
		}
		fmt.Fprintf(&b, "mutation %s: %s", problem.Mutation, problem.What)
	}
	return b.String()
}

// Build builds one program with all the mutations. It needs the go command. An error of type
// Problems names the mutations that do not apply or do not compile.
func Build(ctx context.Context, target Target, mutations []Mutation) error {
	scratch, err := os.MkdirTemp("", "fencepost-rewrite-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	replaced := map[string]string{}
	command, err := target.command(ctx, replaced)
	if err != nil {
		return err
	}
	numbering, flags, err := overlay(target, scratch, mutations, replaced)
	if err != nil {
		return err
	}
	command.Args = append(append(command.Args, flags...), "-buildvcs=false", "-ldflags=-s -w -X "+importPath+".built=yes",
		"-o", target.Output, target.Package)
	command.Dir = target.Root
	output, err := command.CombinedOutput()
	if err == nil || ctx.Err() != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	if problems := numbering.problems(string(output)); len(problems) > 0 {
		return problems
	}
	return fmt.Errorf("go %s: %w\n%s", command.Args[1], err, output)
}

func (t Target) command(ctx context.Context, overlay map[string]string) (*exec.Cmd, error) {
	switch {
	case t.Go != nil:
		return t.Go(ctx, overlay)
	case t.Test:
		return exec.CommandContext(ctx, "go", "test", "-c"), nil
	}
	return exec.CommandContext(ctx, "go", "build"), nil
}

const importPath = "github.com/fencepost-sim/fencepost/internal/mutation/rewrite"

// marker starts the paths in //line directives, by which compiler errors name a mutation.
const marker = "mutation"

var compilerError = regexp.MustCompile(`(?m)` + marker + `/(\d+)/(.+?):(.+)$`)

// numbering numbers the mutations separately for each folder, so that removing one recompiles only
// its package.
type numbering map[string][]string

// number returns the mutation's number in the folder, from 1.
func (r numbering) number(folder, mutation string) int {
	if n := len(r[folder]); n > 0 && r[folder][n-1] == mutation {
		return n
	}
	r[folder] = append(r[folder], mutation)
	return len(r[folder])
}

// problems returns the first compiler error of each mutation.
func (r numbering) problems(output string) (problems Problems) {
	for _, match := range compilerError.FindAllStringSubmatch(output, -1) {
		number, err := strconv.Atoi(match[1])
		known := r[path.Dir(match[2])]
		if err != nil || number < 1 || number > len(known) {
			continue
		}
		name := known[number-1]
		if !slices.ContainsFunc(problems, func(p Problem) bool { return p.Mutation == name }) {
			problems = append(problems, Problem{name, match[2] + ":" + match[3]})
		}
	}
	return problems
}

// overlay writes the mutated files into a folder, and returns the build flags that use them.
func overlay(
	target Target, folder string, mutations []Mutation, replaced map[string]string,
) (numbering numbering, flags []string, err error) {
	files, numbering, err := changed(target.Root, mutations)
	if err != nil {
		return nil, nil, err
	}
	write := func(name, text string) error {
		at := filepath.Join(folder, strconv.Itoa(len(replaced)), path.Base(name)) // the rewriter goes by the name
		replaced[filepath.Join(target.Root, filepath.FromSlash(name))] = at
		return errors.Join(os.Mkdir(filepath.Dir(at), 0o700), os.WriteFile(at, []byte(text), 0o600))
	}
	var packages []string
	for _, f := range files {
		text, err := f.mutated()
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", f.path, err)
		}
		if err := write(f.path, text); err != nil {
			return nil, nil, err
		}
		if in := path.Dir(f.path); !slices.Contains(packages, in) {
			packages = append(packages, in)
			if err := write(in+"/fencepost_mutation.go", activationFile(f.tree.Name.Name, numbering[in], target)); err != nil {
				return nil, nil, err
			}
			flags = append(flags, "-gcflags=./"+in+"=-e") // report all errors, not the first ten
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		return nil, nil, err
	}
	at := filepath.Join(folder, "overlay.json")
	return numbering, append(flags, "-overlay="+at), os.WriteFile(at, list, 0o600)
}

// changed reads the files that mutations change.
func changed(root string, mutations []Mutation) (files []*file, numbered numbering, err error) {
	var problems Problems
	numbered = numbering{}
	for _, mutation := range mutations {
		for _, edit := range mutation.Edits {
			at := slices.IndexFunc(files, func(f *file) bool { return f.path == edit.File })
			if at < 0 {
				f, err := read(root, edit.File)
				if err != nil {
					return nil, nil, err
				}
				at, files = len(files), append(files, f)
			}
			if err := files[at].add(numbered.number(path.Dir(edit.File), mutation.Name), edit); err != nil {
				problems = append(problems, Problem{mutation.Name, err.Error()})
				break
			}
		}
	}
	if len(problems) > 0 {
		return nil, nil, problems
	}
	return files, numbered, nil
}

func read(root, name string) (*file, error) {
	source, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
	if err != nil {
		return nil, err
	}
	positions := token.NewFileSet()
	tree, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	return &file{path: name, source: string(source), tree: tree, positions: positions.File(tree.Package)}, nil
}

// activeVariable holds the number of the active mutation in each mutated package.
const activeVariable = "chosenMutation"

// activationFile returns the source file that declares that variable.
func activationFile(packageName string, mutations []string, target Target) string {
	var b strings.Builder
	fmt.Fprintf(&b, "package %s\n\nimport environment \"os\"\n", packageName)
	switch {
	case target.Watched && target.Test:
		fmt.Fprintf(&b, markingTests, MarkCall, maxMarks, MarksFile)
	case target.Watched:
		fmt.Fprintf(&b, "import marks %q\n\nvar %s = marks.Mark\n", importPath, MarkCall)
	}
	fmt.Fprintf(&b, "\nvar %s = func() int {\n\tswitch environment.Getenv(%q) {\n", activeVariable, Switch)
	for i, mutation := range mutations {
		fmt.Fprintf(&b, "\tcase %q:\n\t\treturn %d\n", mutation, i+1)
	}
	b.WriteString("\t}\n\treturn 0\n}()\n")
	return b.String()
}
