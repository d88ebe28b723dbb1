//go:build fencepost_integration

package main

import (
	"os"
	"os/exec"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// The real libraries write the logs, and then run in the simulation.
func TestTheLogsAndFailuresOfCommonRunnersAreUnderstood(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/runners")
	for name, want := range map[string][]string{
		"specs":    {"failure of TestSpecs", "specs_test.go:22: Expected <int>: 0 to equal <int>: 1", "-ginkgo.focus="},
		"matchers": {"failure of TestMatchers", "matchers_test.go:14: Expected"},
		"suites":   {"failure of TestSuite/TestJobs", "suites_test.go:17: Not equal"},
		"mocks":    {"failure of TestMocks", "missing call(s) to *mocks.mockJob.Do()"},
		"leaks":    {"failure of TestLeaks", "found unexpected goroutines"},
	} {
		for _, format := range []string{"-count=1", "-v", "-json"} {
			t.Run(name+format, func(t *testing.T) {
				command := exec.CommandContext(t.Context(), "go", "test", "-vet=off", format, "./"+name)
				command.Env = append(command.Environ(), "LATE=1")
				log, failed := command.CombinedOutput()
				if err := os.WriteFile("ci.log", log, 0o600); err != nil || failed == nil {
					t.Fatal(err, string(log))
				}
				out := stressOutputOf(t, exitViolated, "--from=ci.log", "--no-real-runs", "--budget=1m")
				wantParts(t, out, append(want, "reproduced in run ", "at count.go:")...)
				wantNone(t, out, "is another")
			})
		}
	}
	out := stressOutputOf(t, exitViolated, "-failfast", "./specs")
	wantInOrder(t, out, "specs_test.go:22: Expected", "counts (all) jobs", "confirmed with the stock Go runtime")
	// Release 0.8 has reported every failed spec at this line of Ginkgo.
	out = stressOutputOf(t, exitViolated, "--failure=core_dsl.go:323", "--no-real-runs", "./specs")
	wantInOrder(t, out, "reproduced in run ", "specs_test.go:22: Expected")
}

func TestASpecThatNeedsAnEarlierOneCanBeFixed(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/runners")
	command := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "./ordered")
	command.Env = append(command.Environ(), "LATE=1")
	log, _ := command.CombinedOutput() // stress rejects a log without a failure
	tree{"ci.log": string(log)}.write(t)
	wantParts(t, stressOutputOf(t, exitViolated, "--from=ci.log", "--no-real-runs", "--budget=1m"), "at count.go:")
	tree{"count/count.go": "package count; func Jobs() int { return 1 }"}.write(t)
	wantParts(t, stressOutputOf(t, exitHolds, "--from=ci.log", "--budget=2s"), "not reproduced", "only the whole suite")
}
