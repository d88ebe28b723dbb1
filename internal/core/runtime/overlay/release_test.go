//go:build fencepost_integration

package overlay

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const ownPackage = harness + "/internal/core/runtime/overlay"

const mixedTest = `package mixed

import (
	"testing"

	_ "` + ownPackage + `"
	"` + ownPackage + `/hooks"
)

func TestMixed(t *testing.T) { t.Log("runtime:", hooks.Runtime != nil, word) }
`

// The other release differs only in the type of its hooks, by a field that nobody uses.
func TestASimrunAndAHarnessOfDifferentReleasesKeepTheRuntime(t *testing.T) {
	enterApp(t)
	t.Setenv("GOWORK", "off")
	t.Chdir("../fencepost")
	for name, text := range map[string]string{
		"go.mod":              "module " + harness + "\n\ngo 1.26.0\n",
		"simtest/simtest.go":  "package simtest\n",
		"mixed/mixed_test.go": mixedTest,
		"mixed/word.go":       "package mixed\n\nconst word = \"on disk\"\n",
		"own.txt":             "package mixed\n\nconst word = \"overlaid\"\n",
		"own.json":            `{"Replace": {"mixed/word.go": "own.txt"}}`,
	} {
		must(t, os.MkdirAll(filepath.Dir(name), 0o700))
		must(t, os.WriteFile(name, []byte(text), 0o600))
	}
	const types = "internal/core/runtime/overlay/hooks/types.go"
	text, err := os.ReadFile(types)
	must(t, err)
	other := strings.Replace(string(text), "type SimHooks = struct {", "type SimHooks = struct { Other bool;", 1)
	must(t, os.WriteFile(types, []byte(other), 0o600))
	arguments := []string{"-v", "-overlay=own.json", "./mixed"}

	// An earlier simrun builds with its own patch, whatever the module requires.
	b, err := prepare(arguments, allPackages, io.Discard)
	must(t, err)
	var progress strings.Builder
	earlier := b.test(t.Context(), arguments)
	expect(t, earlier, "the test is built again", "runtime: true overlaid")

	command, err := Test(t.Context(), arguments, &progress)
	must(t, err)
	out, err := command.CombinedOutput()
	if text := progress.String() + string(out); err != nil || !strings.Contains(text, "runtime: true overlaid") || strings.Contains(text, "another release") {
		t.Errorf("%v:\n%s", err, text)
	}

	// As simrun mutate builds.
	var index overlayIndex
	index.Replace = map[string]string{}
	command, err = Compile(t.Context(), index.Replace)
	must(t, err)
	file, err := b.cache.index(index)
	must(t, err)
	program := filepath.Join(t.TempDir(), "mixed.exe")
	command.Args = append(command.Args, "-overlay="+file, "-o", program, "./mixed")
	expect(t, command)
	run := exec.Command(program, "-test.v")
	run.Env = append(os.Environ(), NoRebuild)
	expect(t, run, "runtime: true on disk")
}
