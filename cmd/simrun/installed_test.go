//go:build fencepost_integration

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/museum"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// install puts simrun on the PATH, and changes into a new module that requires Fencepost.
func install(t *testing.T) {
	root, _ := filepath.Abs("../..")
	bin := t.TempDir()
	t.Setenv("ROOT", root)
	t.Setenv("GOBIN", bin)
	t.Setenv("PATH", bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	t.Chdir(t.TempDir())
	if exit, out := sh(t, `set -e; M=github.com/fencepost-sim/fencepost
		cp "$ROOT"/go.mod "$ROOT"/go.sum "$ROOT"/cmd/simrun/testdata/user/* .
		go mod edit -module example.com/user -require $M@v0.0.0 -replace "$M=$ROOT"
		go -C "$ROOT" install ./cmd/simrun`); exit != 0 {
		t.Fatal(out)
	}
}

var reproduceLine = regexp.MustCompile(`(?m)(?:^\s*reproduce|Again:) (.*)$`)

func TestPrintedCommandsFailInTheSameWayWhenInstalled(t *testing.T) {
	long.Only(t)
	install(t)
	const bug = " --mutant publish-stores-nothing"
	const edited = `printf 'fencepost-replay 3\nscenario heartbeat-stall\nvariant at-least-once,ordered,3\nseed 7'`
	for _, c := range []struct {
		line, failure string
		exit          int
	}{
		{`simrun explore --runs 3 --save "it's here"` + bug, "FAIL  I", exitViolated},
		{`simrun report "it's here"` + bug + `; s=$?; cat "it's here/summary.md"; exit $s`, "I1", exitViolated},
		{"simrun explore --runs 3 --shard 0/1" + bug + " >0.json; simrun merge 0.json", "FAIL  I", exitViolated},
		{edited + " >'my plan'; simrun replay 'my plan'", "FAIL  handler starts: 1", exitViolated},
		{"simrun chaos --scenario crash-after-history-error --mutant failure-as-success", "FAIL", exitViolated},
		{"simrun test -run TestRestart", "charged twice", exitViolated},
		{"simrun gate --init && simrun gate", "charged twice", exitViolated},
		// These two demonstrate a duplicate or a known bug, so they exit with 0.
		{"simrun --scenario crash-after-side-effect", "side effects: 2", exitHolds},
		{"simrun museum " + museum.Exhibits[0].Name, "violated with seed", exitHolds},
	} {
		exit, out := sh(t, c.line)
		lines := reproduceLine.FindAllStringSubmatch(out, -1)
		if exit != c.exit || len(lines) == 0 || !strings.Contains(out, c.failure) || strings.Contains(out, ": connected") {
			t.Errorf("%s: exit %d\n%s", c.line, exit, out)
		}
		for _, line := range lines {
			if exit, again := sh(t, line[1]); exit != c.exit || !strings.Contains(again, c.failure) {
				t.Errorf("%s printed %s: exit %d\n%s", c.line, line[1], exit, again)
			}
		}
	}
}

func TestOversizedInputIsRefusedUnderAMemoryCap(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux enforces ulimit -d")
	}
	huge := planFile(t, "")
	if err := os.Truncate(huge, 4<<30); err != nil { // sparse
		t.Fatal(err)
	}
	replicas := planFile(t, "fencepost-replay 3\nworkload {\"Replicas\":100000000}\nseed 1")
	deep := strings.Repeat("[", 500_000)
	for want, lines := range map[string][][]string{
		"limit": {{"gate", huge}, {"replay", huge}, {"merge", huge}, {"serve", "--faults", huge}, {"replay", replicas}},
		"depth": {{"gate", planFile(t, deep)}, {"replay", planFile(t, "fencepost-replay 3\nworkload "+deep)}},
	} {
		for _, args := range lines {
			exit, out := sh(t, "ulimit -d 500000; "+shell.Quote(os.Args[0])+" "+shell.Join(args...))
			if exit != exitUsage || !strings.HasPrefix(out, "simrun: ") || !strings.Contains(out, want) {
				t.Errorf("%q: exit %d, %.300s", args, exit, out)
			}
		}
	}
}
