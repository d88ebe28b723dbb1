//go:build fencepost_integration

package main

// Each release's own test modules, taken from the Git history, run under today's stress. A line of
// the ratchet is
//
//	stress RELEASE FOLDER MODE PACKAGE TEST
//
// for a test that the release's own simrun reported as FAIL there.

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/ratchet"
)

// ratchetModes has the flags of each MODE. A test that always fails needs a real run to be a FAIL.
var ratchetModes = map[string][]string{
	"plain":  {"--no-real-runs"},
	"faults": {"--no-real-runs", "--faults"},
	"real":   nil,
	"whole":  nil, // the failure needs the other tests of its package
}

func TestStressStillFailsWhatItsReleasesFailed(t *testing.T) {
	long.Only(t)
	folders := map[string]string{} // by Git's name of the tree
	var seen []string
	for _, line := range ratchet.Released(t, ratchet.Stress) {
		words := strings.Fields(line)
		if len(words) != 6 {
			t.Fatalf("%q must have six words", line)
		}
		tree := words[1] + ":" + words[2]
		if folders[tree] == "" {
			folders[tree] = extractTree(t, tree)
		}
		t.Run(line, func(t *testing.T) {
			t.Chdir(folders[tree])
			if stressFails(t, words[3], words[4], words[5]) {
				seen = append(seen, line)
			}
		})
	}
	ratchet.Require(t, seen, ratchet.Stress)
}

func extractTree(t *testing.T, tree string) string {
	folder := t.TempDir()
	extract := exec.Command("sh", "-c", `git archive "$1" | tar -xC "$2"`, "sh", tree, folder)
	extract.Dir = "../.."
	if out, err := extract.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return folder
}

// stressFails reports whether the test is a FAIL, and the status is 1.
func stressFails(t *testing.T, mode, pkg, test string) bool {
	selection := []string{"-failfast", "-run=^" + test + "$", pkg}
	if mode == "whole" {
		selection = []string{pkg}
	}
	flags := []string{"stress", "--no-race", "--budget=10h", "--timeout=10m"}
	exit, out, stderr := simrun(slices.Concat(flags, ratchetModes[mode], selection)...)
	if exit != exitViolated || !strings.Contains(out, "--- FAIL: "+pkg+" "+test+" ") {
		t.Logf("exit %d\n%s%s", exit, out, stderr)
		return false
	}
	return true
}
