//go:build fencepost_integration

package runtime

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

const subjectVariable = "EVERYDAY_SUBJECT"

// threeChecks is a user's test, whose second Check fails after a crash.
func threeChecks(t *testing.T) {
	for _, name := range []string{"first", "second", "third"} {
		simtest.Check(t, simtest.Options{Runs: simtest.NoRuns}, func(w *simtest.World) {
			w.Never("nothing else")
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				if fmt.Println("printed by", name, p.Life()); name == "second" && p.Life() > 1 {
					t.Fatal("a second life")
				}
				_, _ = simmongo.Database(p).Collection("notes").InsertOne(ctx, bson.M{})
				return nil
			})
		})
	}
}

// inSubprocess runs this test binary with the arguments of a shell command line.
func inSubprocess(arguments string) (output string, failed bool) {
	command := exec.Command("sh", "-c", `"$0" `+arguments, os.Args[0])
	command.Env = append(os.Environ(), subjectVariable+"=1", "FENCEPOST_KEEP=", "FENCEPOST_REPORT=", "FENCEPOST_NOTES=", "FENCEPOST_LAUNCHER=")
	out, err := command.CombinedOutput()
	return string(out), err != nil
}

func TestTheReproduceLineRunsOneCheckOnce(t *testing.T) {
	if twins.NeedRuntime(t); os.Getenv(subjectVariable) != "" {
		threeChecks(t)
		return
	}
	inputs := filepath.Join(t.TempDir(), "inputs")
	out, failed := inSubprocess("-test.run " + t.Name() + " -test.testlogfile '" + inputs + "'")
	line := regexp.MustCompile(`reproduce go test \S+ (?:-race=true )?-tags=fencepost_integration -(run .*)`).FindStringSubmatch(out)
	if !failed || line == nil || strings.Count(out, "a second life") > 2 || strings.Count(out, "violated: ") != 1 {
		t.Fatalf("want one failure, with a reproduce line:\n%s", out)
	}
	if log, err := os.ReadFile(inputs); err != nil || !strings.Contains(string(log), "getenv FENCEPOST_OVERLAY\n") {
		t.Errorf("go test would reuse this result with the runtime turned off, and the reverse: %v", err)
	}

	out, failed = inSubprocess("-test." + line[1])
	contains(t, out, "a second life", "printed by second 1\nprinted by second 2\n", "faults tried: ")
	if !failed || strings.Count(out, "│ printed by") != 2 || strings.Count(out, "printed by") != 4 || strings.Contains(out, "unknown process") {
		t.Errorf("want the output of one run of one Check:\n%s", out)
	}
	out, failed = inSubprocess("-test." + line[1] + " -simtest.check=4")
	if !failed || !strings.Contains(out, "-simtest.check=4 selects nothing; it must be from 1 to 3") {
		t.Errorf("a replay of no Check must fail:\n%s", out)
	}
}
