//go:build fencepost_integration

package programs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

const probe = "github.com/fencepost-sim/fencepost/tests/harness/programs/internal/cmd/probe"

// once runs a world without faults.
func once(t *testing.T, o simtest.Options, build func(*simtest.World)) *simtest.Report {
	t.Helper()
	twins.NeedRuntime(t)
	o.Plan += "\n"
	report, err := simtest.Explore(o, build)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func probes(mode string, names ...string) func(*simtest.World) {
	return func(w *simtest.World) {
		for _, name := range names {
			w.Exec(name, simtest.Program{Package: probe, Args: []string{"-name", name}, Env: []string{"MODE=" + mode}})
		}
	}
}

func count(j *journal.Journal, kind journal.Kind) (n int) {
	for _, event := range j.Events {
		if event.Kind == kind {
			n++
		}
	}
	return n
}

func TestEveryIncarnationStartsFresh(t *testing.T) {
	report := once(t, simtest.Options{Limit: 5 * time.Second}, probes("fail", "a", "b"))
	j := report.Journal
	if starts := count(j, journal.ProcessStarted); starts < 6 || len(j.Output) < 12 || report.NotSimulated != nil {
		t.Fatalf("%d starts, %d lines, not simulated: %q", starts, len(j.Output), report.NotSimulated)
	}
	for _, output := range j.Output {
		want := fmt.Sprintf("hello probe %s [HOSTNAME=%[1]s MODE=fail] 1 3 0s unknown mode\n", j.ProcessName(output.Process))
		if output.Text != want && output.Text != freshState+"\n" {
			t.Errorf("got %q, want %q or %q", output.Text, want, freshState)
		}
	}
	if os.Getenv("CHANGED") != "" {
		t.Error("a program changed the test's environment")
	}
}

func TestAProgramThatSucceedsIsNotRestarted(t *testing.T) {
	j := once(t, simtest.Options{}, probes("succeed", "a")).Journal
	if starts := count(j, journal.ProcessStarted); starts != 1 {
		t.Errorf("%d starts", starts)
	}
}

func TestSIGTERMEndsAProgramWithoutAHandler(t *testing.T) {
	j := once(t, simtest.Options{Limit: time.Minute}, probes("wait", "a")).Journal
	if end := j.Events[len(j.Events)-1].Time; end > time.Minute+time.Second {
		t.Errorf("it ran until %v", end)
	}
}

func TestAPanicInInitIsTheProcesses(t *testing.T) {
	failures := once(t, simtest.Options{}, probes("panic", "a")).Failures
	if len(failures) != 1 || !strings.Contains(failures[0].Violation.What, "a panics: bad settings\n    settings.go:29") {
		t.Errorf("got %v", failures)
	}
}

func TestAProgramReachesMongoDB(t *testing.T) {
	main := func() {
		client, err := mongo.Connect(options.Client().ApplyURI(os.Getenv("URI")))
		if err == nil {
			_, err = client.Database(sim.Database).Collection("notes").InsertOne(context.Background(), bson.M{})
		}
		fmt.Print(err)
	}
	j := once(t, simtest.Options{}, func(w *simtest.World) {
		w.Exec("a", simtest.Program{Main: main, Env: []string{"URI=" + simmongo.ProgramURI}})
	}).Journal
	if count(j, journal.Wrote) != 1 {
		t.Errorf("nothing was written: %.500v", fmt.Sprint(j.Output))
	}
}

func TestAProgramThatCannotRunIsRefusedWithTheCause(t *testing.T) {
	twins.NeedRuntime(t)
	const library = "github.com/fencepost-sim/fencepost/tests/harness/programs/internal/state"
	for want, program := range map[string]simtest.Program{
		"exactly one of":                        {},
		"Env[1] is not of the form":             {Package: probe, Env: []string{"A=b", "secret"}},
		"not part of this test binary":          {Package: probe + "x"},
		"is not a main package":                 {Package: library},
		"│ 2026/01/01 00:00:09 MODE is not set": {Package: probe},
	} {
		_, err := simtest.Explore(simtest.Options{Limit: 9500 * time.Millisecond}, func(w *simtest.World) {
			w.Exec("a", program)
			w.Never("anything")
		})
		refused := slices.ContainsFunc([]error{simtest.ErrInvalid, simtest.ErrNothingHappens}, func(e error) bool {
			return errors.Is(err, e)
		})
		if !refused || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
