// Package suite gets the tests of Go's own race detector from .ci/race-suite, which also lists them
// in the variable all.
package suite

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

func TestMain(m *testing.M) { simtest.Main(m) }

// missed are the races that a simulation does not have, or does not see.
var missed = map[string]string{
	"TestRaceFin":             "finalizers never run",
	"TestRaceBetweenCleanups": "cleanups never run",
	"TestRaceNestedArrayCopy": "only the start of a copy is watched",
	"TestRaceIssue82771":      "the runtime reads time.Local as it fires a ticker, which is not watched",
}

// hasRace runs one of Go's tests as a process. Some panic at some seeds, on purpose.
func hasRace(t *testing.T, test func(*testing.T), seed uint64) bool {
	options := simtest.Options{Plan: "\n", Seed: seed, Isolate: true, AllowPanics: strings.Contains(t.Name(), "/TestRace")}
	report, err := simtest.Explore(options, func(w *simtest.World) {
		ended := false
		w.Go("app", func(context.Context, *simtest.Process) error {
			defer func() { ended = true }()
			if err := os.WriteFile("mop_test.go", make([]byte, 100), 0o600); err != nil { // two tests read it
				return err
			}
			test(new(testing.T))
			time.Sleep(time.Second)
			return nil
		})
		w.Until(func() bool { return ended })
		w.Finally("nothing else matters", func() error { return nil })
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, failure := range report.Failures {
		if failure.Violation.Property != "no process has a data race" {
			t.Fatal(failure.Violation)
		}
	}
	return len(report.Failures) > 0
}

func TestSuite(t *testing.T) {
	const seeds = 4
	count := map[[2]bool]int{} // by whether a test has a race, and whether one is reported
	for name, test := range all {
		t.Run(name, func(t *testing.T) {
			racy, found := strings.HasPrefix(name, "TestRace"), false
			for seed := range uint64(seeds) {
				found = hasRace(t, test, seed+1) || found
			}
			if count[[2]bool{racy, found}]++; found != (racy && missed[name] == "") {
				t.Errorf("a race is reported: %t", found)
			}
		})
	}
	t.Logf("with a race: %d found, %d missed; without one: %d accused, %d not",
		count[[2]bool{true, true}], count[[2]bool{true, false}], count[[2]bool{false, true}], count[[2]bool{false, false}])
}
