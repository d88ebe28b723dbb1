//go:build fencepost_integration

package revision

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// files maps paths to their texts. An empty text removes the file.
type files map[string]string

func (f files) write(t *testing.T) {
	for path, text := range f {
		if text != "" {
			write(t, path, text)
		} else if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAChangeAffectsThePackagesWhoseTestsAreBuiltFromIt(t *testing.T) {
	const all = "m/api m/store m/tool"
	embedding := files{
		"api/pages.go": "package api\n\nimport \"embed\"\n\n//go:embed pages\nvar Pages embed.FS\n",
		"api/pages/a":  "a", "api/pages/b": "b",
	}
	outside := files{
		"../lib/go.mod": "module lib\n", "../lib/lib.go": "package lib\n",
		"go.mod":     "module m\n\ngo 1.26\n\nrequire lib v0.0.0\n\nreplace lib => ../lib\n",
		"api/lib.go": "package api\n\nimport _ \"lib\"\n",
	}
	for name, c := range map[string]struct {
		committed, changed files
		want               string
	}{
		"a text":                  {nil, files{"README.md": "new"}, ""},
		"untested code":           {nil, files{"untested/code.go": "package untested // new\n"}, ""},
		"a dependency":            {nil, files{"store/store.go": store + "// new\n"}, all},
		"a new file":              {nil, files{"api/new.go": "package api\n"}, "m/api m/tool"},
		"a test":                  {nil, files{"api/api_test.go": "package api // new\n"}, "m/api"},
		"testdata":                {nil, files{"store/testdata/input": "new"}, "m/store"},
		"the language":            {nil, files{"go.mod": "module m\n\ngo 1.26.0\n"}, all},
		"a GODEBUG":               {nil, files{"go.mod": "module m\n\ngo 1.26\n\ngodebug panicnil=1\n"}, all},
		"a comment in go.mod":     {nil, files{"go.mod": "module m // new\n\ngo 1.26\n"}, ""},
		"an unused replace":       {nil, files{"go.mod": "module m\n\ngo 1.26\n\nreplace lib => ../lib\n"}, all},
		"another build's package": {nil, files{"only/a_test.go": "//go:build second\n\npackage only\n"}, ""},
		"a workspace":             {nil, files{"go.work": "go 1.26\n\nuse .\n"}, all},
		"a removed dependency":    {nil, files{"store": ""}, "m/api m/tool"},
		"a removed embed":         {embedding, files{"api/pages/b": ""}, "m/api m/tool"},
		"an ignored file":         {files{".gitignore": "made.go"}, files{"api/made.go": "package api\n"}, "m/api m/tool"},
		"assembly":                {files{"api/api.s": "\n"}, files{"include.h": "new"}, "m/api m/tool"},
		"a module outside":        {outside, files{"README.md": "new"}, ""},
		"another build":           {nil, files{"api/new.go": "//go:build second\n\npackage api\n"}, "m/api m/tool"},
	} {
		t.Run(name, func(t *testing.T) {
			inRepository(t)
			c.committed.write(t)
			git(t, "add .", commit+" --allow-empty")
			c.changed.write(t)
			if got := strings.Join(changeOf(t, []string{"-tags=second"}).Packages, " "); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestAChangeNamesTheFilesThatNoTestIsKnownToRead(t *testing.T) {
	inRepository(t)
	files{"fixtures/größe.txt": "new", "store/testdata/input": "new", "api/api_test.go": ""}.write(t)
	if change := changeOf(t); !slices.Equal(change.OtherFiles, []string{"fixtures/größe.txt"}) || !slices.Equal(change.LeftOut, []string{"m/tool"}) {
		t.Errorf("%+v", change)
	}
}

func TestTheCopyHasEachSubmoduleAtItsOwnCommit(t *testing.T) {
	inRepository(t)
	write(t, "../data/input", "old")
	git(t, "-C ../data init -q", "-C ../data add .", "-C ../data "+commit)
	data, _ := filepath.Abs("../data")
	git(t, "-c protocol.file.allow=always submodule -q add "+data+" store/testdata/suite", commit)
	if change := changeOf(t); len(change.Packages) > 0 {
		t.Errorf("nothing has changed: %+v", change)
	}

	write(t, "store/testdata/suite/input", "new")
	git(t, "-C store/testdata/suite add .", "-C store/testdata/suite "+commit)
	if change := changeOf(t); !slices.Equal(change.Packages, []string{"m/store"}) || len(change.Lacks) > 0 {
		t.Errorf("the submodule has moved on: %+v", change)
	}

	files{"store/testdata/suite/.git": ""}.write(t)
	if change := changeOf(t); change.Lacks["m/store"] != "store/testdata/suite/input" {
		t.Errorf("the submodule has lost its commit: %+v", change)
	}
}

func TestACopyThatIsBuiltFromTheWorkingTreeIsNoRevision(t *testing.T) {
	inRepository(t)
	lib, _ := filepath.Abs("lib")
	files{
		"lib/go.mod": "module lib\n", "lib/lib.go": "package lib\n",
		"go.mod":    "module m\n\ngo 1.26\n\nrequire lib v0.0.0\n\nreplace lib => " + lib + "\n",
		"tool/t.go": "package tool\n\nimport _ \"lib\"\n",
	}.write(t)
	git(t, "add .", commit)
	write(t, "lib/README.md", "new")
	if change := changeOf(t); len(change.Borrows) > 0 || !slices.Equal(change.Shared, []string{filepath.Join("lib", "lib.go")}) {
		t.Errorf("both sides have the same module: %+v", change)
	}
	write(t, "lib/lib.go", "package lib // new\n")
	if change := changeOf(t); !slices.Equal(change.Packages, []string{"m/tool"}) || change.Borrows["m/tool"] != "lib/lib.go" {
		t.Errorf("%+v", change)
	}
}

func TestAChangeNamesThePackagesWhoseTestsNeedAnotherBuild(t *testing.T) {
	inRepository(t)
	const tag = "//go:build second\n\n"
	files{"only/a_test.go": tag + "package only\n", "untested/a_test.go": tag + "package untested\n"}.write(t)
	change := changeOf(t, []string{"-tags=second"})
	if !slices.Equal(change.OfOtherBuilds, []string{"m/untested", "m/only"}) || !slices.Equal(change.Untested, []string{"m/untested"}) {
		t.Errorf("%+v", change)
	}
}

func TestTheCopyGetsTheIgnoredInputsThatCompileThere(t *testing.T) {
	inRepository(t)
	files{".gitignore": "made*", "api/use.go": "package api; var _ = Made"}.write(t)
	git(t, "add .", commit)
	files{
		"api/made.go": "package api; const Made = 1", "api/made.log": "no input",
		"api/new.go": "package api; type New int", "api/made_mock.go": "package api; var _ New",
	}.write(t)
	r := openHead(t)
	change, err := r.Change(t.Context(), []string{"./api"}, nil)
	if err != nil || !slices.Equal(change.Shared, []string{filepath.Join("api", "made.go")}) {
		t.Errorf("%+v, %v", change, err)
	}
	if err := r.Inside(exec.Command("go", "build", "./api").Run); err != nil {
		t.Error("the copy does not build:", err)
	}
}

func TestACommittedFileThatGitignoreMatchesBelongsToTheChange(t *testing.T) {
	inRepository(t)
	files{".gitignore": "made*"}.write(t)
	git(t, "add .", commit)
	files{"api/made.go": "package api", "api/testdata/made/case.txt": "new", "api/testdata/made/local.txt": "local"}.write(t)
	git(t, "add -f api/made.go api/testdata/made/case.txt")
	change := changeOf(t)
	want := []string{filepath.Join("api", "testdata", "made", "local.txt")}
	if !slices.Equal(change.Shared, want) || !slices.Contains(change.Packages, "m/api") {
		t.Errorf("got the shared files %q and the packages %q, want %q and m/api", change.Shared, change.Packages, want)
	}
}

func TestOnlyAPackageThatTheChangeBreaksIsNewlyBroken(t *testing.T) {
	inRepository(t)
	write(t, "old/old.go", "package old\n\nvar _ = missing\n")
	git(t, "add .", commit)
	files{"untested/code.go": "package untested\n\nvar _ = typo\n", "old/more.go": "package old\n"}.write(t)
	broken, err := openHead(t).NewlyBroken(t.Context(), changeOf(t).Untested, nil)
	if err != nil || len(broken) != 1 || !strings.Contains(broken["m/untested"], "undefined: typo") {
		t.Error(broken, err)
	}
}
