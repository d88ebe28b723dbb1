package checkers_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/properties/internal/invariant"
	"github.com/fencepost-sim/fencepost/scenarios"
)

const (
	lease = 30 * time.Second // of engines and guards
	tick  = time.Millisecond
	slack = time.Second
)

// bound is one use of an excuse: a run that misbehaves, and causes on both sides of the bound.
type bound struct {
	id, reason      string
	run             *journal.Journal
	violation       string // a part of its text
	inside, outside []edit
}

type edits = []edit

// violationIn returns the first violation with the text.
func violationIn(t *testing.T, j *journal.Journal, id, text string) properties.Violation {
	t.Helper()
	v := searchtest.VerdictOf(j, id)
	i := slices.IndexFunc(v.Violations, func(v properties.Violation) bool { return strings.Contains(v.What, text) })
	if i < 0 {
		t.Fatalf("%s does not report %q: %v, %v", id, text, v.Exercise(), v.Violations)
	}
	return v.Violations[i]
}

func (b bound) check(t *testing.T) {
	first := violationIn(t, b.run, b.id, b.violation)
	same := func(v properties.Violation) bool { return v.What == first.What && v.Time == first.Time }
	if len(b.inside) == 0 || len(b.outside) == 0 {
		t.Error("a bound has two sides")
	}
	for i, cause := range b.inside {
		v := searchtest.VerdictOf(edited(b.run, cause), b.id)
		if slices.ContainsFunc(v.Violations, same) || !slices.Contains(v.Excuses, b.reason) {
			t.Errorf("inside[%d] does not excuse %v: %v", i, first, v.Exercise())
		}
	}
	for i, cause := range b.outside {
		if v := searchtest.VerdictOf(edited(b.run, cause), b.id); !slices.ContainsFunc(v.Violations, same) {
			t.Errorf("outside[%d] hides %v: %v", i, first, v.Exercise())
		}
	}
}

func TestEveryExcuseEndsAtItsBound(t *testing.T) {
	rows := map[string]int{"I15 step limit": 1} // TestOnlyAnExhaustedSearchExcusesAContradiction
	for _, b := range slices.Concat(
		lostLeaseBounds(t), lateStartBounds(t), errorBounds(t), closingBounds(t), releaseBounds(t), progressBounds(t),
		lossBounds(t), optionBounds(t), changeBounds(t), orderBounds(t), claimBounds(t), overlapBounds(t), effectBounds(t),
		healthBounds(t),
	) {
		rows[b.id+" "+b.reason]++
		t.Run(fmt.Sprintf("%s %s, %s", b.id, b.reason, b.violation), b.check)
	}
	uses := usesOfExcuses(t)
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(uses)), slices.Sorted(maps.Keys(rows))) {
		if uses[key] != rows[key] {
			t.Fatalf("%s: the source has %d such excuses, and the table %d", key, uses[key], rows[key])
		}
	}
}

func TestEveryExcuseQuotesTheManual(t *testing.T) {
	for _, excuse := range invariant.Excuses {
		page, err := os.ReadFile(filepath.Join("../..", excuse.Page))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(strings.Join(strings.Fields(string(page)), " "), excuse.Sentence) {
			t.Errorf("%s does not say %q, which allows the excuse %q", excuse.Page, excuse.Sentence, excuse.Name)
		}
	}
}

// usesOfExcuses counts the excuses in the source, by invariant and reason.
func usesOfExcuses(t *testing.T) map[string]int {
	find := func(pattern, file string) [][]string {
		source, err := os.ReadFile(filepath.Join("..", file))
		if err != nil {
			t.Fatal(err)
		}
		return regexp.MustCompile(pattern).FindAllStringSubmatch(string(source), -1)
	}
	reasons, uses := map[string]string{}, map[string]int{}
	owners := map[string]string{}
	for _, match := range find(`(by\w+) += excuse\("(.+?)"`, "internal/invariant/excuses.go") {
		reasons[match[1]] = match[2]
	}
	for _, match := range find(`(by\w+) += "(.+?)"`, "guards/guards.go") {
		reasons[match[1]] = match[2]
	}
	for _, p := range properties.Everything() {
		owners[definingFile(t, p)] = p.ID
	}
	for _, file := range sources("*.go") {
		if filepath.Base(file) == "exercise.go" || filepath.Base(file) == "guards.go" { // they only pass excuses on
			continue
		}
		for _, match := range find(`\.(?:[eE]xcused|checkedUnless)\(\s*([^,]+),`, file) {
			uses[owners[file]+" "+reasons[match[1]]]++
		}
	}
	return uses
}

func TestAStallNamesOnlyTheProcessesWithRunnableTasks(t *testing.T) {
	w := scenarios.Workload{Replicas: 2, Topics: []scenarios.TopicLoad{{Events: 20, Pause: time.Second}}}
	run, err := w.Run(faults.Plan{Schedule: faults.Slow}, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	j, single := run.Journal, 0
	for i, e := range j.Events {
		advance, is := e.Data.(*journal.Advance)
		if !is {
			continue
		}
		named := advance.Stalled
		if stalls := advance.Ready > 0 && advance.Span > 0; stalls != (len(named) > 0) || len(named) > advance.Ready {
			t.Errorf("%+v names %v", advance, named)
		}
		if len(named) == 1 {
			single++
		}
		for _, process := range named { // it runs before the world is next idle
			next := slices.IndexFunc(j.Events[i+1:], func(e journal.Event) bool {
				advance, is := e.Data.(*journal.Advance)
				return is && advance.Ready == 0 || e.Kind == journal.Resumed && j.ProcessName(e.Process) == process
			})
			if j.Events[i+1+next].Kind != journal.Resumed {
				t.Errorf("step %d names %s, which had nothing to run", e.Step, process)
			}
		}
	}
	if single == 0 {
		t.Error("no stall touched a single process")
	}
}

func TestVerdictsTellHeldExcusedAndNotExercisedApart(t *testing.T) {
	healthy := recorded(t, lateEvent, scenarios.Bug{})
	if v := searchtest.VerdictOf(healthy, "I5"); v.Status() != properties.Held || v.Checked != 2 {
		t.Errorf("two events were handled at most once: %+v", v)
	}
	if v := searchtest.VerdictOf(healthy, "I7"); v.Status() != properties.NotExercised {
		t.Errorf("no topic is ordered: %+v", v)
	}
	crashed := recorded(t, lateEvent, scenarios.Bug{}, faults.Fault{
		Kind: faults.SlowDatabase, Process: faults.AnyProcess, Point: string(protocol.Publish),
		Position: faults.Before, Occurrence: 2, Span: 100 * time.Millisecond,
	}, faults.Fault{
		Kind: faults.Crash, Process: faults.AnyProcess, Point: string(protocol.AttemptClaim),
		Position: faults.Before, Occurrence: 1, Span: time.Second,
	})
	if v := searchtest.VerdictOf(crashed, "I19"); v.Status() != properties.Excused || v.Exercise().String() != "1 excused (fault)" {
		t.Errorf("the database was slow after a crash: %+v", v)
	}
}
