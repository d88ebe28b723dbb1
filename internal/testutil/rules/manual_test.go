package rules

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var environmentVariable = regexp.MustCompile(`\bFENCEPOST_[A-Z0-9_]+`)

func TestTheTableOfEnvironmentVariablesIsComplete(t *testing.T) {
	const page, title = "docs/options.md or CONTRIBUTING.md", "\n## Environment variables\n"
	repository := os.DirFS("../../..")
	forUsers, err := fs.ReadFile(repository, "docs/options.md")
	if err != nil {
		t.Fatal(err)
	}
	text, err := fs.ReadFile(repository, "CONTRIBUTING.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(text), title)
	if !found {
		t.Fatalf("CONTRIBUTING.md lacks the heading %q", title)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	listed := environmentVariable.FindAllString(string(forUsers)+section, -1)
	used := environmentVariablesIn(t, repository)
	for _, name := range slices.Sorted(maps.Keys(used)) {
		if !slices.Contains(listed, name) {
			t.Errorf("%s uses %s: want a row for it in %s, got none", used[name], name, page)
		}
	}
	for _, name := range listed {
		if used[name] == "" {
			t.Errorf("%s lists %s: want a source file or a script that uses it, got none", page, name)
		}
	}
}

// environmentVariablesIn maps each variable to a file that names it. It leaves out test files,
// whose own variables only pass values to their child processes.
func environmentVariablesIn(t *testing.T, repository fs.FS) map[string]string {
	t.Helper()
	used := map[string]string{}
	err := fs.WalkDir(repository, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && (entry.Name() == ".git" || entry.Name() == "testdata") {
			return fs.SkipDir
		}
		isSource := isScript(file) || slices.Contains([]string{".go", ".c", ".sh", ".yml", ".yaml"}, path.Ext(file))
		if entry.IsDir() || !isSource || strings.HasSuffix(file, "_test.go") {
			return nil
		}
		text, err := fs.ReadFile(repository, file)
		if err != nil {
			return err
		}
		for _, name := range environmentVariable.FindAllString(string(text), -1) {
			used[name] = file
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return used
}

// The page promises that plain go test runs these tests, so one behind a build tag does not count.
func TestThePageOnCompatibilityNamesExistingTests(t *testing.T) {
	const page = "docs/engine/compatibility.md"
	repository := os.DirFS("../../..")
	text, err := fs.ReadFile(repository, page)
	if err != nil {
		t.Fatal(err)
	}
	var existing []string
	for _, folder := range []string{"engine", "properties"} {
		err := fs.WalkDir(repository, folder, func(file string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(file, "_test.go") {
				return err
			}
			source, err := fs.ReadFile(repository, file)
			if linuxBuilds(file, source) {
				existing = append(existing, captures(regexp.MustCompile(`(?m)^func (Test\w+)\(`), string(source))...)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	named := captures(regexp.MustCompile("`(Test\\w+)`"), string(text))
	if len(named) == 0 {
		t.Fatalf("%s names no test, want one for each guarantee without an invariant", page)
	}
	for _, name := range named {
		if !slices.Contains(existing, name) {
			t.Errorf("%s names %s: want a plain test of that name in engine/... or properties/..., got none", page, name)
		}
	}
}
