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
	t.Chdir(t.TempDir())
	for path, text := range map[string]string{
		"go.mod":              "module m\n\ngo 1.26\n",
		"README.md":           "",
		"store/store.go":      store,
		"store/store_test.go": "package store\n",
		"api/api.go":          "package api\n\nimport _ \"m/store\"\n",
		"api/api_test.go":     "package api\n",
		"tool/tool_test.go":   "package tool\n\nimport _ \"m/api\"\n",
		"untested/code.go":    "package untested\n",
	} {
		write(t, path, text)
	}
	for _, line := range []string{"init -q", "add .", "-c user.name=test -c user.email=test@example.com commit -qm first"} {
		if out, err := exec.Command("git", strings.Fields(line)...).CombinedOutput(); err != nil {
			t.Fatal(err, string(out))
		}
	}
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

func TestAChangeAffectsThePackagesWhoseTestsAreBuiltFromIt(t *testing.T) {
	for _, c := range []struct{ path, text, want string }{
		{"README.md", "new", ""},
		{"untested/code.go", "package untested // new\n", ""},
		{"store/store.go", store + "// new\n", "m/api m/store m/tool"},
		{"api/new.go", "package api\n", "m/api m/tool"},
		{"api/api_test.go", "package api // new\n", "m/api"},
		{"store/testdata/input", "new", "m/store"},
		{"go.mod", "module m\n\ngo 1.26.0\n", "m/api m/store m/tool"},
	} {
		inRepository(t)
		write(t, c.path, c.text)
		change, err := openHead(t).Change(t.Context(), []string{"./..."}, nil)
		slices.Sort(change.Packages)
		if got := strings.Join(change.Packages, " "); err != nil || got != c.want {
			t.Errorf("%s: got %q, want %q: %v", c.path, got, c.want, err)
		}
	}
}

func TestLinesAreFollowedInBothDirections(t *testing.T) {
	inRepository(t)
	write(t, "store/store.go", strings.Replace(store, "Get() {\n", "Get() {\n\tprintln()\n\tprintln()\n", 1))
	r := openHead(t)
	if err := r.Inside(t.Context(), func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	for i, c := range []struct{ got, want Moved }{
		{r.ToTree(filepath.Join(r.Root, "store/store.go"), 7), Moved{From: 9, To: 9}},
		{r.ToTree("store.go", 7), Moved{From: 9, To: 9}},
		{r.ToTree("/a/dependency/store.go", 7), Moved{From: 7, To: 7}},
		{r.ToRevision(filepath.Join(r.tree, "store/store.go"), 9), Moved{From: 7, To: 7}},
		{r.ToRevision(filepath.Join(r.tree, "store/renamed.go"), 9), Moved{Lost: true}},
	} {
		if c.got != c.want {
			t.Errorf("case %d: got %+v, want %+v", i, c.got, c.want)
		}
	}
	change, err := r.Change(t.Context(), []string{"./..."}, nil)
	if functions := change.Functions; err != nil || len(functions) != 1 || functions[0].From != 3 || functions[0].To != 6 {
		t.Errorf("want only Get: %+v, %v", functions, err)
	}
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
	err := r.Inside(t.Context(), func() (err error) {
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
	err := r.Inside(t.Context(), func() (err error) {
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
