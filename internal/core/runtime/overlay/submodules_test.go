//go:build fencepost_integration && unix

package overlay

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/revision"
)

// withSubmodule makes a repository whose tag v1 has the old version of its submodule lib.
const withSubmodule = `git init && git init lib
	echo generated.go | tee .gitignore > lib/.gitignore
	touch main.go generated.go lib/generated.go
	echo old > lib/lib.go && save lib && save . && git tag v1`

func inRepository(t *testing.T, root, script string) {
	t.Helper()
	const save = `save() {
		git -C $1 add --all
		git -C $1 -c user.name=test -c user.email=test@shop.example -c commit.gpgSign=false commit --allow-empty -m change
	}; `
	command := exec.Command("sh", "-ec", save+script)
	command.Dir = root
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

func checkedOut(t *testing.T, root string, c cache) *oldVersion {
	t.Helper()
	old := &oldVersion{Linked: revision.Linked{Root: root, Commit: "v1"}}
	if err := old.checkOut(c); err != nil {
		t.Fatal(err)
	}
	return old
}

func TestRevisionHasItsOwnSubmodules(t *testing.T) {
	root := t.TempDir()
	c := cache(filepath.Join(t.TempDir(), "overlay"))
	inRepository(t, root, withSubmodule+"; echo new > lib/lib.go; save lib; save .; mv lib/.git away; git init lib")
	if notes := checkedOut(t, root, c).Notes; len(notes) != 1 || !strings.Contains(notes[0], "submodule lib lacks") {
		t.Errorf("without the commit, the notes are %q", notes)
	}

	inRepository(t, root, "rm -rf lib/.git; mv away lib/.git")
	old := checkedOut(t, root, c)
	if text, err := os.ReadFile(old.Checkout + "/lib/lib.go"); string(text) != "old\n" || len(old.Notes) > 0 {
		t.Errorf("the file has %q (%v), and the notes are %q", text, err, old.Notes)
	}
	ignored, err := old.compareSources([]string{"lib/lib.go", "lib/generated.go", "main.go", "generated.go"})
	if !slices.Equal(ignored, []string{"generated.go", "lib/generated.go"}) {
		t.Errorf("git ignores %q: %v", ignored, err)
	}

	inRepository(t, root, "echo damaged > .git/index")
	if _, err := revision.Repository(root).Ignored([]string{"generated.go"}); err == nil {
		t.Error("git's error is dropped")
	}
}

func TestRevisionKnowsIfItIsTheWorkingTree(t *testing.T) {
	for change, want := range map[string]bool{
		"touch main.go report.html":   true,
		"save .":                      true,
		"echo new > main.go":          false,
		"touch untracked.go":          false,
		"touch migration.sql; save .": false,
		"echo new > lib/lib.go":       false,
	} {
		root := t.TempDir()
		inRepository(t, root, withSubmodule+"; "+change)
		old := checkedOut(t, root, cache(filepath.Join(t.TempDir(), "overlay")))
		sources, _ := fs.Glob(os.DirFS(root), "*.go") // the pattern is valid
		if _, err := old.compareSources(sources); err != nil || old.IsWorkingTree != want {
			t.Errorf("after %s: %t, %v", change, old.IsWorkingTree, err)
		}
	}
}
