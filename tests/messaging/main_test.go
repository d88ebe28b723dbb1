// Package messaging tests simkafka, simsmtp, and flows by gRPC and GraphQL. It is a module of its
// own, or users would get its versions of the clients.
package messaging

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

func TestMain(m *testing.M) { simtest.Main(m) }

type mainFunc = func(context.Context, *simtest.Process) error

var tableOnly = simtest.Options{Runs: simtest.NoRuns, Isolate: true}

// only leaves out the columns that a test does not look at.
func only(kinds ...faults.Kind) simtest.Options {
	options := tableOnly
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		if !slices.Contains(kinds, entry.Kind) {
			options.Without = append(options.Without, entry.Kind)
		}
	}
	return options
}

func explore(plan string, build func(*simtest.World)) (*simtest.Report, error) {
	return simtest.Explore(simtest.Options{Plan: plan + "\n", Isolate: true}, func(w *simtest.World) {
		w.Finally("the run ends", func() error { return nil })
		build(w)
	})
}

// play runs one plan, whose faults must fire and break nothing.
func play(t *testing.T, plan string, build func(*simtest.World)) {
	t.Helper()
	report, err := explore(plan, build)
	if err != nil {
		t.Fatal(err)
	}
	if len(report.Failures)+len(report.NotTriggered)+len(report.NotSimulated) > 0 {
		t.Fatalf("failures %v, not triggered %v, not simulated %q", report.Failures, report.NotTriggered, report.NotSimulated)
	}
}

// once adds a process that is not restarted for its error. The result has that error after the run.
func once(w *simtest.World, run func(context.Context) error) *error {
	result := errors.New("the process has not returned")
	w.Go("app", func(ctx context.Context, _ *simtest.Process) error {
		result = run(ctx)
		return nil
	})
	return &result
}

// recorder collects the output of a Check that is expected to fail.
type recorder struct {
	testing.TB
	text strings.Builder
}

func (r *recorder) Error(values ...any)                 { fmt.Fprintln(&r.text, values...) }
func (r *recorder) Errorf(format string, values ...any) { r.Error(fmt.Sprintf(format, values...)) }
func (r *recorder) Log(values ...any)                   { r.Error(values...) }
