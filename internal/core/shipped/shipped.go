// Package shipped compares the dependencies with which a test builds a program to those of the
// program's own go.mod. They can differ if the test is in a module of its own.
package shipped

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// StandInFolder is where a test module has its translations of modules with C code. The name of
// each ends in the version that it was made from.
const StandInFolder = "standins"

const aFolder = "a folder"

// Patched is Difference.Shipped for a module that was edited in the vendor folder.
const Patched = "the edited copy in vendor"

type listedPackage struct {
	ImportPath, Dir, DefaultGODEBUG string
	GoFiles                         []string
	Module                          *module
}

type module struct {
	Path, Version, GoMod, Dir string
	Main                      bool
	Replace                   *module
}

// built is what a module stands for once it is replaced. Folders are taken to be equal.
func (m module) built() string {
	switch {
	case m.Main:
		return aFolder
	case m.Replace == nil:
		return m.Version
	case strings.HasPrefix(m.Replace.Path, "./"+StandInFolder+"/"):
		_, version, _ := strings.Cut(m.Replace.Path, "@")
		return version
	case m.Replace.Version == "":
		return aFolder
	case m.Replace.Path == m.Path:
		return m.Replace.Version
	}
	return m.Replace.Path + " " + m.Replace.Version
}

type goMod struct {
	Require []module
	Replace []struct{ Old, New module }
}

// Difference is a dependency that a test builds in another version than the program ships.
type Difference struct{ Path, Built, Shipped string }

func (d Difference) String() string {
	return fmt.Sprintf("%s (%s, not %s)", d.Path, d.Built, d.Shipped)
}

// Differences is Compare in words.
func Differences(folder string, programs []string) (all []string, err error) {
	differences, err := Compare(folder, programs)
	for _, d := range differences {
		all = append(all, d.String())
	}
	return all, err
}

// Compare looks at the dependencies of some main packages, as the go command in a folder builds
// them.
func Compare(folder string, programs []string) (all []Difference, err error) {
	for _, program := range programs {
		listed, err := run[listedPackage](folder, nil, "list", "-deps", "-json=Module,ImportPath,Dir,GoFiles", "--", program)
		if err != nil {
			return nil, err
		}
		own := listed[len(listed)-1].Module // a package follows its dependencies
		if own == nil || own.Main || own.GoMod == "" {
			continue
		}
		file, err := requirementsOf(folder, listed)
		if err != nil {
			return nil, err
		}
		for _, pkg := range listed {
			switch shipped, ok := file.selects(pkg.Module); {
			case !ok:
			case shipped.built() != pkg.Module.built():
				all = append(all, Difference{shipped.Path, pkg.Module.built(), shipped.built()})
			case pkg.differsFrom(filepath.Join(own.Dir, "vendor")):
				all = append(all, Difference{shipped.Path, pkg.Module.built(), Patched})
			}
		}
	}
	slices.SortFunc(all, func(a, b Difference) int { return strings.Compare(a.String(), b.String()) })
	return slices.Compact(all), nil
}

// requirementsOf takes a program after its dependencies. If the test takes one of those from a
// folder of which the program's go.mod knows nothing, a workspace may select the versions.
func requirementsOf(folder string, listed []listedPackage) (goMod, error) {
	program := listed[len(listed)-1]
	files, err := run[goMod](folder, nil, "mod", "edit", "-json", program.Module.GoMod)
	if err != nil {
		return goMod{}, err
	}
	isSibling := func(p listedPackage) bool {
		selected, _ := files[0].selects(p.Module)
		return p.Module != nil && p.Module.Path != program.Module.Path && p.Module.built() == aFolder && selected.Replace == nil
	}
	if !slices.ContainsFunc(listed, isSibling) {
		return files[0], nil
	}
	inWorkspace, err := run[listedPackage](program.Dir, []string{"GOWORK=", "GOPROXY=off"}, "list", "-deps", "-json=Module")
	if err != nil { // the program was never built there
		return files[0], nil
	}
	var selected goMod
	for _, p := range inWorkspace {
		if p.Module != nil {
			selected.Require = append(selected.Require, *p.Module)
		}
	}
	return selected, nil
}

// differsFrom ignores the line endings, which Git may have converted.
func (p listedPackage) differsFrom(vendor string) bool {
	if p.Module.Replace != nil && p.Module.Replace.Version == "" {
		return false
	}
	textOf := func(path ...string) string {
		text, _ := os.ReadFile(filepath.Join(path...)) // there may be no vendor folder
		return strings.ReplaceAll(string(text), "\r", "")
	}
	return slices.ContainsFunc(p.GoFiles, func(name string) bool {
		vendored := textOf(vendor, p.ImportPath, name)
		return vendored != "" && vendored != textOf(p.Dir, name)
	})
}

// selects returns the file's version of a module, which is nil for the standard library.
func (f goMod) selects(m *module) (_ module, required bool) {
	i := slices.IndexFunc(f.Require, func(r module) bool { return m != nil && r.Path == m.Path })
	if i < 0 {
		return module{}, false
	}
	selected := f.Require[i]
	for _, r := range f.Replace {
		if r.Old.Path == selected.Path && (r.Old.Version == "" || r.Old.Version == selected.Version) {
			selected.Replace = &r.New
		}
	}
	return selected, true
}

// run returns the one or more values that a go command prints.
func run[T any](folder string, env []string, arguments ...string) (values []T, err error) {
	var problem bytes.Buffer
	command := exec.Command("go", arguments...)
	command.Dir = folder
	command.Env = append(command.Environ(), env...)
	command.Stderr = &problem
	out, err := command.Output()
	for decoder := json.NewDecoder(bytes.NewReader(out)); err == nil && (len(values) == 0 || decoder.More()); {
		var value T
		err = decoder.Decode(&value)
		values = append(values, value)
	}
	if err != nil {
		return nil, fmt.Errorf("go %s: %w: %s", arguments[0], err, strings.TrimSpace(problem.String()))
	}
	return values, nil
}
