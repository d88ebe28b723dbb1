package properties_test

import (
	"flag"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/calls"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// callsSeed is opt-in: go test ./properties -run GeneratedCalls -calls-seed 2
var callsSeed = flag.Int("calls-seed", 1, "the seed of the generated workloads")

// draw gives rapid its seed directly. The seed of rapid.Check is a flag, which belongs to the
// tests of the three guarantees.
func draw[T any](seed int, generate func(calls.Source) T) T {
	return rapid.Custom(func(t *rapid.T) T { return generate(evenSource{t}) }).Example(seed)
}

func seedOf(script int) int { return *callsSeed<<20 + script }

// scripts are drawn until all combinations have occurred.
var scripts = sync.OnceValue(func() (all []calls.Script) {
	for g := calls.NewGenerator(); !g.Complete(); {
		all = append(all, draw(seedOf(len(all)), g.Draw))
	}
	return all
})

// caseOf returns the run of a script without faults.
func caseOf(script calls.Script, seed uint64) explore.Case {
	return explore.Case{Workload: scenarios.Workload{Calls: script.Lines(), CloseAt: time.Hour}, Seed: seed}
}

// mishap is the faults that one command meets, in order.
type mishap []faults.Fault

var slowRequest = faults.Fault{Kind: faults.Stall, Position: faults.Before, Span: 7 * time.Second}

// The model reads the documents before and after a call, so it needs faults that are over for the
// database when the call returns. The sweep and the random plans have the others.
var mishaps = []mishap{
	{{Kind: faults.LoseCall, Position: faults.Before}},
	{{Kind: faults.LoseReply, Position: faults.Unanswered}},
	{{Kind: faults.Crash, Position: faults.Unanswered, Span: 2 * time.Second}},
	{slowRequest},
	// Nothing sends a refused command again, so the call is slow and then fails for good.
	{slowRequest, {Kind: faults.Refuse, Position: faults.Before, Span: 500 * time.Millisecond}},
}

func (m mishap) at(site search.Site) (aimed []faults.Fault) {
	for _, kind := range m {
		fault := site.Fault(kind.Kind, kind.Position)
		fault.Span = kind.Span
		aimed = append(aimed, fault)
	}
	return aimed
}

// ofCalls returns the commands with which the caller publishes, operates and ends its transactions.
func ofCalls(sites []search.Site) []search.Site {
	return slices.DeleteFunc(slices.Clone(sites), func(site search.Site) bool {
		return site.Process != calls.Caller || site.Point == string(protocol.OperatorRead) || strings.HasPrefix(site.Point, "startup.")
	})
}

// drawFaults aims at the commands of a run without faults, and mostly at the writes of its calls.
func drawFaults(s calls.Source, sites []search.Site) (drawn []faults.Fault) {
	for _, among := range [][]search.Site{ofCalls(sites), ofCalls(sites), sites} {
		site := among[s.Below(len(among), "site")]
		drawn = append(drawn, mishaps[s.Below(len(mishaps), "fault")].at(site)...)
	}
	return drawn
}

// everyMishap returns a plan for each mishap at each step of a script's last call.
func everyMishap(script calls.Script, sites []search.Site) (plans [][]faults.Fault) {
	// An operator's call publishes only to get its target.
	done := map[string]bool{string(protocol.Publish): script[len(script)-1].Kind.Name != "publish"}
	for _, site := range slices.Backward(ofCalls(sites)) {
		if done[site.Point] {
			continue
		}
		done[site.Point] = true
		for _, m := range mishaps {
			plans = append(plans, m.at(site))
		}
	}
	return plans
}

// plansOf returns every mishap for a solo or a sequel, and random faults for every fifth of the
// drawn scripts. The quick run has only the second kind.
func plansOf(i int, script calls.Script, sites []search.Site) [][]faults.Fault {
	switch {
	case i >= len(scripts()) && !*searchtest.Whole:
		return nil
	case i >= len(scripts()):
		return everyMishap(script, sites)
	case i%5 == 0:
		return [][]faults.Fault{draw(seedOf(i), func(s calls.Source) []faults.Fault { return drawFaults(s, sites) })}
	}
	return nil
}

// trialOf runs a script without faults, and then with its plans.
func trialOf(i int, script calls.Script) explore.Trial {
	c := caseOf(script, uint64(seedOf(i)))
	if i%2 == 1 {
		c.Plan.Schedule = faults.Seeded
	}
	return explore.Trial{Case: c, Then: func(o *explore.Outcome, _ *explore.Result) (next []explore.Trial) {
		for _, aimed := range plansOf(i, script, search.Calls(o.Journal.Core())) {
			next = append(next, explore.Trial{Case: c.With(aimed...)})
		}
		return next
	}}
}

// outcomes are those that the model must have checked, so that no call is only ever refused.
var outcomes = map[string]string{
	"publish":     "stored aborted failed",
	"subscribe":   "created joined upgraded adopted took-over refused",
	"retry":       "changed unchanged refused not-found invalid",
	"skip":        "changed unchanged refused not-found invalid",
	"retry-all":   "changed unchanged invalid",
	"dismiss":     "changed refused not-found",
	"dismiss-all": "changed unchanged",
	"pause":       "changed unchanged not-found invalid",
	"resume":      "changed unchanged invalid",
	"remove":      "changed refused not-found invalid",
	"list":        "answered invalid",
	"show":        "answered not-found invalid",
	"overview":    "answered",
	"history":     "answered",
	"backlog":     "answered",
	"misuse":      "invalid not-found",
}

// quickScripts is how many scripts the quick run tries. Only all of them reach every outcome.
const quickScripts = 30

func TestGeneratedCallsKeepEveryInvariant(t *testing.T) {
	t.Parallel()
	all := slices.Concat(scripts(), calls.Solos(scripts()), calls.Sequels())
	if !*searchtest.Whole {
		all = all[:quickScripts]
	}
	var trials []explore.Trial
	for i, script := range all {
		trials = append(trials, trialOf(i, script))
	}
	judged, planned, fired := map[string]int{}, 0, 0
	searchtest.Require(t, explore.Once(trials...), func(o *explore.Outcome) {
		planned += len(o.Plan.Faults)
		fired += len(o.Plan.Faults) - len(o.Unstruck)
		for _, event := range o.Journal.Events {
			if remark, ok := event.Data.(*journal.Remark); ok && remark.Text == calls.Judged {
				judged[remark.Detail]++
			}
		}
	})
	t.Logf("%d scripts; %d of %d faults have fired; the model has checked %v", len(all), fired, planned, judged)
	if fired <= planned/2 {
		t.Errorf("only %d of %d faults have fired", fired, planned)
	}
	if !*searchtest.Whole {
		return
	}
	for _, kind := range calls.Kinds {
		for outcome := range strings.FieldsSeq(outcomes[kind.Name]) {
			if judged[kind.Name+" "+outcome] == 0 {
				t.Errorf("the model has checked no %s that ended as %s", kind.Name, outcome)
			}
		}
	}
}
