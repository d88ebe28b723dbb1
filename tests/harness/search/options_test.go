//go:build fencepost_integration

package search

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

// planted is a world in which each worker repeats a call that is not idempotent, or gives up on one
// that must happen. The words of its messages vary with wording.
type planted struct {
	repeats   []bool // by worker; otherwise it gives up
	shared    bool   // the workers' bugs break one invariant, with different subjects
	drivers   []string
	faultless []string // workers whose bug shows in every run, where it could hide the other
	mayLose   bool
}

var workers = []string{"left", "right"}

func (g planted) invariant(i int) string {
	return map[bool]string{true: "both", false: workers[i]}[g.shared]
}

func (g planted) build(wording string) func(*simtest.World) {
	return func(w *simtest.World) {
		w.Driver(g.drivers...)
		w.Go("bystander", func(context.Context, *simtest.Process) error { post("api"); return nil })
		if w.Serve("api", http.NotFoundHandler()); g.mayLose {
			w.MayLose(1, "bystander")
		}
		for i, repeats := range g.repeats {
			name, calls := workers[i], 0
			w.Serve(name+".example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { calls++ }))
			w.Go(name, func(ctx context.Context, _ *simtest.Process) error {
				if slices.Contains(g.faultless, name) {
					post(name + ".example")
				}
				for post(name+".example") != http.StatusOK && repeats && ctx.Err() == nil {
					time.Sleep(time.Second)
				}
				return nil
			})
			check := map[bool]func(string, func() error){true: w.Always, false: w.Finally}[repeats]
			check(g.invariant(i), func() error {
				if repeats && calls > 1 || !repeats && calls == 0 {
					return simtest.About(name, fmt.Errorf(wording, calls, w.Now()))
				}
				return nil
			})
		}
	}
}

// randomCase also returns the workers whose bugs are neither accepted nor excluded.
func randomCase(r *rand.Rand) (g planted, o simtest.Options, open []string) {
	oneIn := func(n int) bool { return r.IntN(n) == 0 }
	g = planted{shared: oneIn(2), mayLose: oneIn(3)}
	o = simtest.Options{Seed: 1 + r.Uint64N(100), KeepGoing: oneIn(2), Runs: []int{simtest.NoRuns, 4}[r.IntN(2)], Budget: time.Hour}
	for i := range 1 + r.IntN(2) {
		g.repeats = append(g.repeats, oneIn(2))
		accepted := simtest.Finding{Invariant: g.invariant(i), Reason: "known"}
		switch name := workers[i]; r.IntN(7) {
		case 0:
			g.drivers = append(g.drivers, name)
		case 1:
			o.Exclude = append(o.Exclude, simtest.Exclusion{Process: name})
		case 2:
			accepted.Subject = name
			if g.repeats[i] {
				g.faultless = append(g.faultless, name)
			}
			o.Accept = append(o.Accept, accepted)
		case 3: // which leaves the other faults that lead to the bug
			accepted.Fault = faults.Crash
			o.Accept, open = append(o.Accept, accepted), append(open, name)
		default:
			open = append(open, name)
		}
	}
	if oneIn(4) {
		o.Prepare = func(w *simtest.World) {
			w.Go("bystander", func(context.Context, *simtest.Process) error { return nil })
		}
	}
	if oneIn(6) {
		o.Budget = time.Nanosecond
	}
	return g, o, open
}

func subjects(report *simtest.Report) (all []string) {
	for _, failure := range report.Failures {
		all = append(all, failure.Violation.Subject)
	}
	return all
}

func TestABugThatIsNeitherAcceptedNorExcludedIsNeverACompletePass(t *testing.T) {
	for seed := range uint64(150) {
		r := rand.New(rand.NewPCG(seed, 0))
		g, options, open := randomCase(r)
		var found []string
		complete, shards := true, 1+r.IntN(3)
		for shard := range shards {
			options.Shard = fmt.Sprintf("%d/%d", shard, shards)
			report, err := simtest.Explore(options, g.build("%d calls after %v"))
			if errors.Is(err, simtest.ErrNothingHappens) && options.Budget == time.Nanosecond {
				complete = false
				continue
			} else if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			found, complete = append(found, subjects(report)...), complete && report.Cut == ""
		}
		slices.Sort(found)
		found = slices.Compact(found)
		switch wrong := slices.ContainsFunc(found, func(name string) bool { return !slices.Contains(open, name) }); {
		case wrong, complete && len(open) > 0 && len(found) == 0, complete && options.KeepGoing && !slices.Equal(found, open):
			t.Errorf("seed %d: found %q, want %q, in %+v with %+v", seed, found, open, g, options)
		}
	}
}

func TestRewordingMessagesChangesNoVerdictAndNoSearch(t *testing.T) {
	for seed := range uint64(20) {
		g, options, _ := randomCase(rand.New(rand.NewPCG(seed, 1)))
		options.KeepGoing, options.Budget = true, time.Hour
		result := func(wording string) string {
			report := explore(t, options, g.build(wording))
			text := fmt.Sprint(report.Status, report.Runs, report.FirstFailure, report.Tried, subjects(report))
			for _, failure := range report.Failures {
				text += failure.Shrink().Outcome.Plan.String()
			}
			return text
		}
		if one, other := result("%d calls after %v"), result("at x.go:%d, %x saw it"); one != other {
			t.Errorf("seed %d:\n%s\n%s", seed, one, other)
		}
	}
}
