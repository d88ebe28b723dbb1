//go:build fencepost_integration

package revision

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

const store = "package store\n\nfunc Get() {\n}\n\nfunc Put() {\n\tGet()\n}\n"

// inRepository commits a module in which api imports store, and the tests of tool import api.
func inRepository(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "repository")
	write(t, filepath.Join(folder, "README.md"), "")
	t.Chdir(folder)
	for path, text := range map[string]string{
		"go.mod":              "module m\n\ngo 1.26\n",
		"store/store.go":      store,
		"store/store_test.go": "package store\n",
		"api/api.go":          "package api\n\nimport _ \"m/store\"\n",
		"api/api_test.go":     "package api\n",
		"tool/tool_test.go":   "package tool\n\nimport _ \"m/api\"\n",
		"untested/code.go":    "package untested\n",
	} {
		write(t, path, text)
	}
	git(t, "init -q", "add .", commit)
}

const commit = "-c user.name=test -c user.email=test@example.com commit -qm change"

func git(t *testing.T, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if out, err := exec.Command("git", strings.Fields(line)...).CombinedOutput(); err != nil {
			t.Fatal(err, string(out))
		}
	}
}

func changeOf(t *testing.T, builds ...[]string) Change {
	t.Helper()
	change, err := openHead(t).Change(t.Context(), []string{"./..."}, append([][]string{nil}, builds...)...)
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(change.Packages)
	return change
}

func openHead(t *testing.T) *Revision {
	t.Helper()
	r, err := Open(t.Context(), "HEAD")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

// snapshot returns every file under the current folder, those of git too.
func snapshot(t *testing.T) map[string]string {
	files := map[string]string{}
	err := filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestTheRevisionIsExportedWithoutTouchingTheRepository(t *testing.T) {
	inRepository(t)
	write(t, "store/store.go", "package store\n")
	before := snapshot(t)
	r := openHead(t)
	var old []byte
	err := r.Inside(func() (err error) {
		old, err = os.ReadFile("store/store.go")
		return err
	})
	if err != nil || string(old) != store {
		t.Errorf("%q, %v", old, err)
	}
	r.Close()
	if _, err := os.Stat(r.Root); err == nil || !maps.Equal(before, snapshot(t)) {
		t.Error("the export is left behind, or the repository has changed")
	}
}

func TestTheRevisionDoesNotUseTheWorkspaceOfTheWorkingTree(t *testing.T) {
	inRepository(t)
	write(t, "go.work", "go 1.26\n\nuse .\n")
	r := openHead(t)
	t.Setenv("GOWORK", filepath.Join(r.tree, "go.work"))
	var folder []byte
	err := r.Inside(func() (err error) {
		folder, err = exec.Command("go", "list", "-f={{.Dir}}", "m/store").Output()
		return err
	})
	if err != nil || !strings.HasPrefix(string(folder), r.Root) {
		t.Errorf("%s, %v", folder, err)
	}
}

func TestAnUnknownRevisionIsNamed(t *testing.T) {
	inRepository(t)
	for _, name := range []string{"missing", "--output=file"} {
		if _, err := Open(t.Context(), name); err == nil || !strings.Contains(err.Error(), name+": the repository has no such commit") {
			t.Error(err)
		}
	}
}
