//go:build fencepost_integration

package testmodule

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// withMattn returns the folders of an application and of its test module.
func withMattn(t *testing.T, directives string) (root, own, output string) {
	root = withFiles(t, map[string]string{"go.mod": "module example.com/app\n\ngo 1.24\n\n" + directives + "\n"})
	if err := os.CopyFS(root, os.DirFS("testdata/sqlite")); err != nil {
		t.Fatal(err)
	}
	mustGo(t, root, "mod", "tidy")
	var out strings.Builder
	for range 2 { // an update must replace the first stand-in
		out.Reset()
		if err := Write(t.Context(), root, &out); err != nil {
			t.Fatal(err)
		}
	}
	return root, filepath.Join(root, Folder), out.String()
}

func withStandIn(t *testing.T, version string) (root, own string) {
	root, own, output := withMattn(t, "require "+mattn+" "+version)
	if !strings.Contains(output, "SQLite in pure Go") {
		t.Fatal(output)
	}
	return root, own
}

func TestAProgramWithTheCDriverOfSQLiteIsSimulated(t *testing.T) {
	root, own := withStandIn(t, "v1.14.32")
	if err := os.Rename(filepath.Join(root, "twins.txt"), filepath.Join(own, "twins_test.go")); err != nil {
		t.Fatal(err)
	}
	command := exec.Command("go", "tool", "simtest")
	command.Dir = own
	if out, err := command.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	if _, err := os.Stat(filepath.Join(own, "app.db")); err == nil {
		t.Error("the database is in the test's folder")
	}

	// An update must not blame the stand-in for a mistake in a test.
	if err := os.WriteFile(filepath.Join(own, "typo_test.go"), []byte("package simulation\n\nvar _ = typo\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err := Write(t.Context(), root, &out)
	if err == nil || !strings.Contains(err.Error(), "undefined: typo") || strings.Contains(out.String(), "no stand-in") {
		t.Error(err, &out)
	}
	if built := mustGo(t, own, "list", "-f={{.Dir}}", mattn); !strings.HasPrefix(built, own) {
		t.Errorf("the driver is now %s", built)
	}
}

func TestAReplacedDriverOfSQLiteIsKept(t *testing.T) {
	const driver = mattn + " v1.14.32"
	_, own, output := withMattn(t, "require "+driver+"\nreplace "+mattn+" => "+driver)
	if !strings.Contains(output, "gets no stand-in") || strings.HasPrefix(mustGo(t, own, "list", "-f={{.Dir}}", mattn), own) {
		t.Error(output)
	}
}

func TestTheStandInAgreesWithTheRealSQLiteDriver(t *testing.T) {
	long.Only(t)
	for _, version := range []string{"v1.14.22", "v1.14.55"} {
		t.Run(version, func(t *testing.T) {
			root, own := withStandIn(t, version)
			probe := func(folder string, more ...string) string {
				run := []string{"run", "-tags=sqlite_fts5,sqlite_foreign_keys", "example.com/app/probe", t.TempDir()}
				return mustGo(t, folder, append(run, more...)...)
			}
			if got := probe(own, "lacking"); !strings.Contains(got, "lacks the module fts4") || !strings.Contains(got, "lacks loadable extensions") {
				t.Error(got)
			}
			_, err := goIn(t.Context(), own, "build", "-tags=sqlite_vtable", mattn)
			if err == nil || !strings.Contains(err.Error(), "lacks the option vtable") {
				t.Error(err)
			}
			mustGo(t, own, "build", "-tags=sqlite_trace,sqlite_preupdate_hook,sqlite_column_metadata", mattn)

			got := strings.Split(probe(own), "\n")
			t.Setenv("CGO_ENABLED", "1")  // .ci/long turns it off
			t.Setenv("CGO_CFLAGS", "-O0") // optimizing SQLite takes a minute
			want := strings.Split(probe(root), "\n")
			if len(got) != len(want) {
				t.Errorf("got %d lines, want %d", len(got), len(want))
			}
			for i := range min(len(got), len(want)) {
				if got[i] != want[i] {
					t.Errorf("line %d:\n got %s\nwant %s", i+1, got[i], want[i])
				}
			}
		})
	}
}

func TestTheStandInRaisesOnlyWhatIsBelowItsFloor(t *testing.T) {
	long.Only(t)
	const sys = "golang.org/x/sys"
	root := withFiles(t, map[string]string{
		"go.mod":  "module example.com/app\n\ngo 1.24\n\nrequire " + mattn + " v1.14.32\nrequire " + sys + " v0.19.0\n",
		"main.go": "package main\n\nimport _ \"" + mattn + "\"\nimport _ \"" + sys + "/unix\"\n\nfunc main() {}\n",
	})
	mustGo(t, root, "mod", "tidy")
	var out strings.Builder
	err := Write(t.Context(), root, &out)
	const want = sys + " (v0.22.0, not v0.19.0), since the stand-in for SQLite needs"
	if err != nil || !strings.Contains(out.String(), want) || strings.Contains(out.String(), "Raising") {
		t.Error(err, &out)
	}
}
