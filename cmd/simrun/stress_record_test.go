//go:build fencepost_integration

package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// recordedCause matches a row of the track record of stress: a module, a test and a line.
var recordedCause = regexp.MustCompile("(?m)^\\| `(\\S+)@(\\S+)` \\| `(Test\\S+)` \\| `(\\S+)`")

var firstIsConfirmed = regexp.MustCompile(`\n 1\. (in the code|code or test), confirmed: `)

// The modules stay in the module cache, so this also confirms findings in a dependency.
func TestStressFindsAndConfirmsItsTrackRecord(t *testing.T) {
	long.Only(t)
	record, err := os.ReadFile("../../tests/thirdparty/README.md")
	rows := recordedCause.FindAllStringSubmatch(string(record), -1)
	if len(rows) == 0 {
		t.Fatal("the track record has no row:", err)
	}
	for _, row := range rows {
		module, version, test, line := row[1], row[2], row[3], row[4]
		t.Chdir(t.TempDir())
		for _, arguments := range [][]string{{"mod", "init", "example.com/record"}, {"get", "-t", module + "@" + version}} {
			if out, err := exec.Command("go", arguments...).CombinedOutput(); err != nil {
				t.Fatal(err, string(out))
			}
		}
		exit, out, stderr := simrun("stress", "--no-race", "--budget=10m", "--timeout=3m", "-failfast", "-run", "^"+test+"$", module)
		if exit != exitViolated || !firstIsConfirmed.MatchString(out) || !strings.Contains(out, " at "+line+", in ") {
			t.Errorf("%s: want a confirmed cause at %s, got exit %d:\n%s%s", module, line, exit, out, stderr)
		}
	}
}
