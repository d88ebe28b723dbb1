package properties_test

import (
	"flag"
	"fmt"
	"os"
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
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// callsSeed is opt-in: go test ./properties -run GeneratedCalls -calls-seed 2
var callsSeed = flag.Int("calls-seed", 1, "the seed of the generated workloads")

// evenSource draws bit by bit. Rapid's integers favour small values, which would starve the last
// values of each parameter.
type evenSource struct{ *rapid.T }

var bit = rapid.Bool()

func (s evenSource) Below(n int, name string) int {
	drawn := 0
	for span := 1; span < 8*n; span *= 2 {
		if bit.Draw(s.T, name) {
			drawn += span
		}
	}
	return drawn % n
}

// draw gives rapid its seed directly. The seed of rapid.Check is a flag, which the random plans
// change while they run in parallel.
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

// generatedCase is one run of a script.
type generatedCase struct {
	script calls.Script
	plan   faults.Plan
	seed   uint64
	bug    scenarios.Bug
}

func (c generatedCase) run() (*scenarios.Run, error) {
	return scenarios.Workload{Calls: c.script.Lines(), CloseAt: time.Hour}.Run(c.plan, c.seed, c.bug)
}

func (c generatedCase) violates(property string) bool {
	run, err := c.run()
	if err != nil {
		return false
	}
	defer run.Journal.Recycle()
	return violates(run, property)
}

// shrunk drops the faults, schedule, calls and arguments that a violation does not need.
func (c generatedCase) shrunk(property string) generatedCase {
	dropFaults := func() {
		c.plan = scenarios.ShrinkFaults(c.plan, func(plan faults.Plan) bool {
			return generatedCase{c.script, plan, c.seed, c.bug}.violates(property)
		})
	}
	dropFaults()
	if inOrder := (generatedCase{c.script, faults.Plan{Faults: c.plan.Faults}, c.seed, c.bug}); inOrder.violates(property) {
		c = inOrder
	}
	c.script = calls.Shrink(c.script, func(script calls.Script) bool {
		return generatedCase{script, c.plan, c.seed, c.bug}.violates(property)
	})
	dropFaults()
	return c
}

// explain saves the run in a folder, and returns its violations, its calls and how to replay it.
func (c generatedCase) explain(folder string) (string, error) {
	run, err := c.run()
	if err != nil {
		return "", err
	}
	var saved strings.Builder
	if err := savedrun.NewRegression(run).Write(&saved); err != nil {
		return "", err
	}
	file, err := os.CreateTemp(folder, "fencepost-calls-*.txt")
	if err != nil {
		return "", err
	}
	defer file.Close()
	if _, err := file.WriteString(saved.String()); err != nil {
		return "", err
	}
	var text strings.Builder
	for _, verdict := range properties.Check(run.Journal) {
		if len(verdict.Violations) > 0 {
			fmt.Fprintln(&text, explain(run.Journal, verdict.Violations[0]))
		}
	}
	fmt.Fprintf(&text, "the shrunk calls:\n\t%s\n", strings.Join(c.script.Lines(), "\n\t"))
	fmt.Fprintf(&text, "replay: go run ./cmd/simrun replay %s\nthat file has:\n%s", file.Name(), &saved)
	return text.String(), nil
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

// generatedResult is what the runs of one script have shown.
type generatedResult struct {
	judged         []string // the outcomes that the model has checked
	planned, fired int      // faults
	failed         generatedCase
	violation      *properties.Violation
}

// plansOf returns every mishap for a solo or a sequel, and random faults for every fifth of the
// drawn scripts. The quick run has only the second kind.
func plansOf(i int, script calls.Script, sites []search.Site) [][]faults.Fault {
	switch {
	case i >= len(scripts()) && !*whole:
		return nil
	case i >= len(scripts()):
		return everyMishap(script, sites)
	case i%5 == 0:
		return [][]faults.Fault{draw(seedOf(i), func(s calls.Source) []faults.Fault { return drawFaults(s, sites) })}
	}
	return nil
}

// tryScript runs a script without faults, and then with its plans, until a run fails.
func tryScript(i int, script calls.Script) (result generatedResult, err error) {
	c := generatedCase{script: script, seed: uint64(seedOf(i))}
	if i%2 == 1 {
		c.plan.Schedule = faults.Seeded
	}
	sites, err := result.try(c)
	if err != nil {
		return result, err
	}
	for _, aimed := range plansOf(i, script, sites) {
		if result.violation != nil {
			break
		}
		c.plan.Faults = aimed
		if _, err := result.try(c); err != nil {
			return result, err
		}
	}
	return result, nil
}

func (r *generatedResult) try(c generatedCase) ([]search.Site, error) {
	run, err := c.run()
	if err != nil {
		return nil, err
	}
	defer run.Journal.Recycle()
	r.planned += len(c.plan.Faults)
	r.fired += len(c.plan.Faults) - len(run.Unstruck)
	for _, event := range run.Journal.Events {
		if remark, ok := event.Data.(*journal.Remark); ok && remark.Text == calls.Judged {
			r.judged = append(r.judged, remark.Detail)
		}
	}
	if found := properties.Violations(run.Journal); len(found) > 0 {
		r.failed = c
		r.violation = &found[0]
	}
	return search.Calls(run.Journal.Core()), nil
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
	if !*whole {
		all = all[:quickScripts]
	}
	results := make([]generatedResult, len(all))
	err := explore.Each(len(all), func(i int) (err error) {
		results[i], err = tryScript(i, all[i])
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	judged, reported := map[string]int{}, map[string]bool{}
	var planned, fired, failing int
	for _, result := range results {
		planned += result.planned
		fired += result.fired
		for _, outcome := range result.judged {
			judged[outcome]++
		}
		if result.violation == nil {
			continue
		}
		failing++
		if property := result.violation.Property; !reported[property] {
			reported[property] = true
			text, err := result.failed.shrunk(property).explain(os.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			t.Error(text)
		}
	}
	if t.Failed() {
		t.Fatalf("%d of %d scripts fail; the first for each invariant is shown", failing, len(all))
	}
	t.Logf("%d scripts; %d of %d faults have fired; the model has checked %v", len(all), fired, planned, judged)
	if fired <= planned/2 {
		t.Errorf("only %d of %d faults have fired", fired, planned)
	}
	if !*whole {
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
