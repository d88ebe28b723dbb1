//go:build fencepost_integration

package overlay

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func writeFiles(t *testing.T, files map[string]string) {
	for name, text := range files {
		must(t, os.MkdirAll(filepath.Dir(name), 0o700))
		must(t, os.WriteFile(name, []byte(text), 0o600))
	}
}

// testWith returns a test that has the declarations, and prints which simtest it has got.
func testWith(declarations string) string {
	return `package p; import ("testing"; "` + simtest + `"); ` + declarations + `
func TestMain(m *testing.M) { simtest.Setup(); println("built:", simtest.Build) }`
}

func TestTheCoreTagIsSetWhereItChangesNothing(t *testing.T) {
	enterApp(t)
	const driver, without = `import _ "` + driverV2 + `/x/mongo/driver/topology"`, "//go:build !" + coreTag + "\n\n"
	writeFiles(t, map[string]string{
		"../fencepost/simtest/both.go":  `package simtest; import "` + harness + `/internal/core/runtime/overlay"; var Setup = overlay.Rebuild`,
		"../fencepost/simtest/core.go":  "//go:build " + coreTag + "\n\n" + `package simtest; const Build = "core"`,
		"../fencepost/simtest/whole.go": without + `package simtest; const Build, Engine = "whole", 0`,

		"plain/a_test.go":  "//go:build sim\n\n" + testWith(""),
		"names/a_test.go":  testWith("const _ = simtest.Engine"),
		"dials/a_test.go":  testWith(driver),
		"links/a_test.go":  testWith(`const ProgramPackage = "example.com/app/links/cmd"`),
		"links/cmd/cmd.go": "package main; " + driver + "; func main() {}",
		"loses/a_test.go":  testWith(""),
		"loses/b_test.go":  without + "package p",
		"wrong/a_test.go":  testWith("var _ = misspelled"),
		"doubt/a_test.go":  testWith("var _ = simtest.Misspelled"),
	})
	direct := func(packages ...string) *exec.Cmd {
		command, err := Test(t.Context(), append(packages, "-v", "-tags", "sim"), io.Discard)
		must(t, err)
		return command
	}
	expect(t, direct("./plain"), "built: core")
	for _, other := range []string{"./names", "./dials", "./links", "./loses", "./doubt"} {
		if command := direct("./plain", other); strings.Contains(command.String(), coreTag) {
			t.Error(command)
		}
	}
	expect(t, exec.Command("go", "test", "-vet=off", "-v", "-tags=sim", "./plain"), "built: core")
	if out, err := exec.Command("go", "test", "-vet=off", "-v", "./names").CombinedOutput(); !strings.HasPrefix(string(out), "built: whole") {
		t.Errorf("%v: %s", err, out)
	}
	expect(t, direct("./wrong"), "undefined: misspelled")
	if command := direct("./wrong"); !strings.Contains(command.String(), coreTag) {
		t.Errorf("an ordinary mistake makes it compile the engine: %s", command)
	}
	writeFiles(t, map[string]string{"../fencepost/simtest/whole.go": without + "package simtest; var _ = conflict"})
	expect(t, direct("./wrong"), "undefined: misspelled")
	expect(t, direct("./doubt"), "undefined: simtest.Misspelled")
}

func TestOnlyAMissingNameMayNeedTheEngine(t *testing.T) {
	for message, want := range map[string]bool{
		"undefined: simtest.MongoURI": true,
		"undefined: renamed.MongoURI": true,
		"undefined: MongoURI":         true,
		"w.Insert undefined (type *simtest.World has no field or method Insert)": true,
		"f.Core undefined (type *finding.Failure has no field or method Core)":   true,

		"undefined: client":        false,
		"declared and not used: w": false,
		"unknown field Recovry in struct literal of type servicetest.Service":     false,
		"syntax error: unexpected newline in composite literal; possibly missing": false,
	} {
		if got := MayNeedEngine("./a_test.go:7:3: " + message); got != want {
			t.Errorf("%s: got %t", message, got)
		}
	}
}

func TestPackagesOfACommandLine(t *testing.T) {
	for line, want := range map[string]string{
		"-v -run TestA ./a ./b -count 1": "./a ./b",
		"--timeout=1m ./... -seeds 3":    "./...",
		"-test.run -v -args ./a":         "",
	} {
		if got := packagesOf(strings.Fields(line)); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: %q", line, got)
		}
	}
}

func TestAUsersModfileDoesNotReplaceItsEditedCopy(t *testing.T) {
	b := &build{flags: []string{"-modfile=copy.mod"}}
	got := b.command(t.Context(), "test", strings.Fields("-modfile own.mod . -args -modfile")).Args[2:]
	if !slices.Equal(got, strings.Fields("-modfile=copy.mod . -args -modfile")) {
		t.Error(got)
	}
}
