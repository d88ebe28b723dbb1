package revision

// Which packages and functions a change can affect.

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
)

// Change is how the working tree differs from a revision.
type Change struct {
	// Packages has the import path of each package whose tests the change can affect.
	Packages []string
	// Functions has the lines of each function that was changed or added.
	Functions []finding.Lines
}

// listedPackage is a package as go list describes it.
type listedPackage struct {
	ImportPath, Dir                 string
	DepOnly                         bool
	ForTest                         string
	Deps                            []string
	TestGoFiles, XTestGoFiles       []string
	EmbedFiles                      []string
	TestEmbedFiles, XTestEmbedFiles []string
	Error                           *struct{ Err string }
}

// moduleFiles can affect every package.
var moduleFiles = []string{"go.mod", "go.sum", "go.work", "go.work.sum", "modules.txt"}

// sourceExtensions are those of the files that the go command compiles.
var sourceExtensions = []string{".go", ".s", ".S", ".c", ".h", ".cc", ".cpp", ".m", ".syso"}

// Change returns what the working tree changes for the packages that match the patterns.
func (r *Revision) Change(ctx context.Context, patterns, buildFlags []string) (Change, error) {
	modified, err := r.git(ctx, "diff", "--name-only", "--no-renames", "--ignore-submodules=dirty", "-z")
	if err != nil {
		return Change{}, err
	}
	added, err := r.git(ctx, "ls-files", "--others", "--exclude-standard", "-z")
	if err != nil {
		return Change{}, err
	}
	var change Change
	var files []string
	for _, name := range splitNames(modified + added) {
		files = append(files, filepath.Join(r.tree, name))
		change.addFunctions(filepath.Join(r.tree, name), r.hunks[name])
	}
	if len(files) == 0 {
		return change, nil
	}
	packages, err := listPackages(ctx, patterns, buildFlags)
	change.Packages = affected(packages, files)
	return change, err
}

func splitNames(list string) []string {
	return strings.FieldsFunc(filepath.FromSlash(list), func(r rune) bool { return r == 0 })
}

func listPackages(ctx context.Context, patterns, buildFlags []string) ([]listedPackage, error) {
	const fields = "-json=ImportPath,Dir,DepOnly,ForTest,Deps,TestGoFiles,XTestGoFiles,EmbedFiles,TestEmbedFiles,XTestEmbedFiles,Error"
	command := exec.CommandContext(ctx, "go", slices.Concat([]string{"list", "-e", "-deps", "-test", fields}, buildFlags, patterns)...)
	var problems bytes.Buffer
	command.Stderr = &problems
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w: %s", err, strings.TrimSpace(problems.String()))
	}
	var packages []listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		if real, err := filepath.EvalSymlinks(p.Dir); err == nil && p.Dir != "" {
			p.Dir = real // git reports real paths
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// affected returns the matched packages whose tests are built from one of the files, or read one.
// A package that go list cannot load counts, so that its error is reported.
func affected(packages []listedPackage, files []string) []string {
	changesAll := slices.ContainsFunc(files, func(file string) bool { return slices.Contains(moduleFiles, filepath.Base(file)) })
	changed := map[string]bool{}
	dependencies := map[string][]string{}
	for _, p := range packages {
		changed[p.ImportPath] = slices.ContainsFunc(files, p.isBuiltFrom)
		dependencies[p.ImportPath] = p.Deps
	}
	var tested []string
	for _, p := range packages {
		hasTests := len(p.TestGoFiles)+len(p.XTestGoFiles) > 0
		if p.DepOnly || p.ForTest != "" || (!hasTests && p.Error == nil) {
			continue
		}
		usesChange := slices.ContainsFunc(dependencies[p.ImportPath+".test"], func(name string) bool { return changed[name] })
		if changesAll || usesChange || changed[p.ImportPath] || p.Error != nil || slices.ContainsFunc(files, p.isTestedWith) {
			tested = append(tested, p.ImportPath)
		}
	}
	return tested
}

// isBuiltFrom goes by the folder and the extension, since a removed file is in no list.
func (p listedPackage) isBuiltFrom(file string) bool {
	relative, err := filepath.Rel(p.Dir, file)
	if err != nil || p.Dir == "" {
		return false
	}
	isSource := filepath.Dir(relative) == "." && slices.Contains(sourceExtensions, filepath.Ext(file))
	return (isSource && !strings.HasSuffix(file, "_test.go")) || slices.Contains(p.EmbedFiles, filepath.ToSlash(relative))
}

func (p listedPackage) isTestedWith(file string) bool {
	relative, err := filepath.Rel(p.Dir, file)
	if err != nil {
		return false
	}
	name := filepath.ToSlash(relative)
	isTest := filepath.Dir(relative) == "." && strings.HasSuffix(name, "_test.go")
	return isTest || strings.HasPrefix(name, "testdata/") || slices.Contains(p.TestEmbedFiles, name) || slices.Contains(p.XTestEmbedFiles, name)
}

// addFunctions adds the functions of a file that hunks touch. A file without hunks is new.
func (c *Change) addFunctions(path string, hunks []hunk) {
	if filepath.Ext(path) != ".go" {
		return
	}
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
	if err != nil {
		return // the file was removed, or its package will not build
	}
	for _, function := range overlay.Functions(file) {
		lines := finding.Lines{File: filepath.ToSlash(asBuilt(path)), From: positions.Position(function.Pos).Line, To: positions.Position(function.Body.End()).Line}
		touches := func(h hunk) bool {
			return h.after.first <= lines.To && lines.From <= h.after.first+max(0, h.after.count-1)
		}
		if len(hunks) > 0 && !slices.ContainsFunc(hunks, touches) {
			continue
		}
		c.Functions = append(c.Functions, lines)
	}
}

// asBuilt spells a real path, as git reports it, in the way of the go command. That starts from the
// working directory, which may be reached through a symbolic link.
func asBuilt(path string) string {
	here, _ := os.Getwd() // without it, Rel fails
	real, _ := filepath.EvalSymlinks(here)
	relative, err := filepath.Rel(real, path)
	if err != nil {
		return path
	}
	return filepath.Join(here, relative)
}
