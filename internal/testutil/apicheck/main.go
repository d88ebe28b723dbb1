// Command apicheck compares the exported API with that of each release, using apidiff.
//
// releases/NAME.api holds a release's types. releases/NAME.accepted, if present, lists the
// incompatible changes that docs/upgrading.md explains. Any other one fails the check.
package main

import (
	"errors"
	"flag"
	"fmt"
	"go/types"
	"io/fs"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

const module = "github.com/fencepost-sim/fencepost"

func main() {
	source := flag.String("source", "../../..", "`folder` of the module")
	release := flag.String("record", "", "record the API as the baseline with this `name`")
	flag.Parse()
	log.SetFlags(0)
	if err := run(*source, *release); err != nil {
		log.Fatal(err)
	}
}

func run(source, release string) error {
	folder, err := os.MkdirTemp("", "apicheck")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	if err := enterWorkspace(filepath.Join(folder, "go.work"), source); err != nil {
		return err
	}
	if release != "" {
		return record(filepath.Join("releases", release+".api"), source)
	}
	return checkAll(source)
}

// enterWorkspace makes later go commands see the modules that users import as one, so that they
// share their types. The pattern "work" then matches all of their packages.
func enterWorkspace(file, source string) error {
	if err := os.Setenv("GOWORK", file); err != nil {
		return err
	}
	create := exec.Command("go", "work", "init", ".", "simtest/simkafka", "simtest/simsmtp")
	create.Dir = source
	create.Stderr = os.Stderr
	return create.Run()
}

// load returns the packages that users can import.
func load(folder string) (public []*types.Package, err error) {
	loaded, err := packages.Load(withTypes(folder), "work")
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			return nil, p.Errors[0]
		}
		if p.Name != "main" && !strings.Contains(p.PkgPath, "/internal/") {
			public = append(public, p.Types)
		}
	}
	return public, err
}

func withTypes(folder string) *packages.Config {
	return &packages.Config{Dir: folder, Mode: packages.NeedName | packages.NeedTypes}
}

func checkAll(source string) error {
	current, err := load(source)
	if err != nil {
		return err
	}
	baselines, err := filepath.Glob("releases/*.api")
	if len(baselines) == 0 {
		return errors.New("no baseline in releases/")
	}
	for _, file := range baselines {
		err = errors.Join(err, check(strings.TrimSuffix(file, ".api"), source, current))
	}
	return err
}

func check(release, source string, current []*types.Package) error {
	released, err := read(release+".api", source)
	if err != nil {
		return fmt.Errorf("%s: %w", release, err)
	}
	list, err := os.ReadFile(release + ".accepted")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	accepted := strings.FieldsFunc(string(list), func(r rune) bool { return r == '\n' })
	broken := incompatible(released, current)
	var problems []error
	for _, message := range broken {
		if !slices.Contains(accepted, message) {
			problems = append(problems, fmt.Errorf("%s: incompatible: %s", release, message))
		}
	}
	for _, line := range accepted {
		if !slices.Contains(broken, line) {
			problems = append(problems, fmt.Errorf("%s.accepted: stale: %s", release, line))
		}
	}
	fmt.Printf("%s: %d packages, %d incompatible changes, %d accepted\n",
		release, len(released), len(broken), len(accepted))
	return errors.Join(problems...)
}

// incompatible lists the changes that can break a program.
func incompatible(released, current []*types.Package) (messages []string) {
	report := apidiff.ModuleChanges(
		&apidiff.Module{Path: module, Packages: released},
		&apidiff.Module{Path: module, Packages: current})
	moved, members := movedTypes(released, current)
	internal := followInternal(released, current, moved)
	for _, change := range slices.Concat(report.Changes, members, internal) {
		if !change.Compatible && !moved.explain(change) {
			messages = append(messages, change.Message)
		}
	}
	return messages
}
