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
	// Watched lets edits call MarkCall. Programs that have this package ask Marked; tests write the
	// numbers into the file that MarksFile names.
	Watched bool
	// Go, if set, returns the go command to build with, up to its build flags. It may add to the
	// overlay, which maps source files to their replacements.
	Go func(ctx context.Context, overlay map[string]string) (*exec.Cmd, error)
}

// Problem is a mutation that cannot be built.
type Problem struct {
	Mutation string
	What     string // with file and line of the source as it is
}

// Problems are all mutations that cannot be built. Without them the others can.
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

// Build makes a program that has all the mutations. It needs the go command. An error of the type
// Problems says which mutations do not fit their source, or do not compile.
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
	rosters, flags, err := overlay(target, scratch, mutations, replaced)
	if err != nil {
		return err
	}
	command.Args = append(append(command.Args, flags...), "-buildvcs=false", "-ldflags=-s -w -X "+importPath+".built=yes", "-o", target.Output, target.Package)
	command.Dir = target.Root
	said, err := command.CombinedOutput()
	if err == nil || ctx.Err() != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	if problems := rosters.problems(string(said)); len(problems) > 0 {
		return problems
	}
	return fmt.Errorf("go %s: %w\n%s", command.Args[1], err, said)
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

// importPath is the import path of this package.
const importPath = "github.com/fencepost-sim/fencepost/internal/mutation/rewrite"

// marker begins the paths by which the compiler calls the source of mutations.
const marker = "mutation"

var complaint = regexp.MustCompile(`(?m)` + marker + `/(\d+)/(.+?):(.+)$`)

// rosters number the mutations of each package by themselves, by its folder: where one of another
// package is left out, this one need not be compiled again.
type rosters map[string][]string

// number gives the mutation its number in the folder, from 1.
func (r rosters) number(folder, mutation string) int {
	if n := len(r[folder]); n > 0 && r[folder][n-1] == mutation {
		return n
	}
	r[folder] = append(r[folder], mutation)
	return len(r[folder])
}

// problems finds the mutations of which the compiler complains, and its first words about each.
func (r rosters) problems(said string) (problems Problems) {
	for _, match := range complaint.FindAllStringSubmatch(said, -1) {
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

// overlay writes what takes the place of source files into a folder, and returns the flags that
// tell the go command.
func overlay(target Target, folder string, mutations []Mutation, replaced map[string]string) (rosters rosters, flags []string, err error) {
	files, rosters, err := changed(target.Root, mutations)
	if err != nil {
		return nil, nil, err
	}
	write := func(name, text string) error {
		at := filepath.Join(folder, strconv.Itoa(len(replaced))+".go")
		replaced[filepath.Join(target.Root, filepath.FromSlash(name))] = at
		return os.WriteFile(at, []byte(text), 0o600)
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
			if err := write(in+"/fencepost_mutation.go", choice(f.tree.Name.Name, rosters[in], target)); err != nil {
				return nil, nil, err
			}
			flags = append(flags, "-gcflags=./"+in+"=-e") // all complaints, not the first ten
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		return nil, nil, err
	}
	at := filepath.Join(folder, "overlay.json")
	return rosters, append(flags, "-overlay="+at), os.WriteFile(at, list, 0o600)
}

// changed reads the files that mutations change.
func changed(root string, mutations []Mutation) (files []*file, numbered rosters, err error) {
	var problems Problems
	numbered = rosters{}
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

// chosen is the variable, in each package with mutations, that has the number of the one that the
// process has.
const chosen = "chosenMutation"

// choice is the file that declares it.
func choice(packageName string, mutations []string, target Target) string {
	var b strings.Builder
	fmt.Fprintf(&b, "package %s\n\nimport environment \"os\"\n", packageName)
	switch {
	case target.Watched && target.Test:
		fmt.Fprintf(&b, markingTests, MarkCall, mostMarks, MarksFile)
	case target.Watched:
		fmt.Fprintf(&b, "import marks %q\n\nvar %s = marks.Mark\n", importPath, MarkCall)
	}
	fmt.Fprintf(&b, "\nvar %s = func() int {\n\tswitch environment.Getenv(%q) {\n", chosen, Switch)
	for i, mutation := range mutations {
		fmt.Fprintf(&b, "\tcase %q:\n\t\treturn %d\n", mutation, i+1)
	}
	b.WriteString("\t}\n\treturn 0\n}()\n")
	return b.String()
}
