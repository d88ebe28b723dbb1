package window

// Windows of written traces. No test here runs a program.

import (
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// traceOf takes calls of the process api, as in "1 set order": a goroutine, a verb and a key. A
// fourth word is the call's error. Call number n has the task n, and the events from 10n on.
func traceOf(calls ...string) *Trace {
	t := &Trace{}
	visits := map[string]int{}
	for i, call := range calls {
		words := strings.Fields(call)
		point := "redis." + words[1]
		visits[point]++
		s := &step{
			Visit: search.Visit{Process: "api", Point: point, Occurrence: visits[point]}, Op: operation.At(point),
			task: i + 1, goroutine: uint64(words[0][0]), issued: 10 * (i + 1), text: words[1] + " " + words[2], object: words[2],
			lines: []finding.Source{{Path: words[1] + "_" + words[2] + ".go", Line: 1}},
		}
		s.Access = &operation.Access{Subject: s.object, Target: "redis:" + s.object, IsComplete: true, IsReadOnly: s.Verb == "get"}
		if len(words) > 3 {
			s.failure = words[3]
		} else {
			s.applied = s.issued + 2
			s.changes = s.mayChange()
		}
		t.steps = append(t.steps, s)
	}
	return t
}

// after returns a fault that fires once a call has had its effect.
func after(call int, kind faults.Kind) hit {
	return hit{kind: kind, event: 10*call + 5, task: call, process: "api"}
}

func wantWindow(t *testing.T, w Window, want ...string) {
	t.Helper()
	var got []string
	if !w.IsZero() {
		got = append(got, w.Title)
	}
	for _, c := range w.Calls {
		got = append(got, c.Text+": "+c.Fate)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

var twoWrites = traceOf("1 set order", "1 get price", "1 set parcel")

func TestCrashesBetweenTheSameWritesShareTheirWindow(t *testing.T) {
	early := compare(traceOf("1 set order"), twoWrites, Harm{}, after(1, faults.Crash))
	late := compare(traceOf("1 set order", "1 get price"), twoWrites, Harm{}, after(2, faults.Crash))
	wantWindow(t, early, "if api stops between", "set order: done", "set parcel: never sent")
	if early.Key != late.Key {
		t.Errorf("the keys are %q and %q", early.Key, late.Key)
	}
	wantWindow(t, compare(twoWrites, twoWrites, Harm{}, after(3, faults.Crash)))
}

func TestFailedCallShowsWhatItHasPrevented(t *testing.T) {
	wantWindow(t, compare(traceOf("1 set order", "1 get price EOF"), twoWrites, Harm{}, after(2, faults.LoseCall)),
		"if a call of api fails", "set order: done", "get price: fails: EOF", "set parcel: never sent")
}

func TestRaceShowsTheWriteInBetween(t *testing.T) {
	inTurn := traceOf("1 get count", "1 set count", "2 get count", "2 set count")
	raced := traceOf("1 get count", "2 get count", "2 set count", "1 set count")
	want := []string{"if another goroutine comes between two steps of api", "get count: done", "set count: by another goroutine", "set count: goes ahead"}
	wantWindow(t, compare(raced, inTurn, Harm{}, after(1, faults.Stall)), want...)
	wantWindow(t, raced.checkThenAct([2]string{}), want...)
	wantWindow(t, inTurn.checkThenAct([2]string{}))
}

func TestRepeatIsTheCallThatTheHarmIsAbout(t *testing.T) {
	twice := traceOf("1 set seen", "1 incr credit", "2 set seen", "2 incr credit")
	wantWindow(t, twice.Repeated(Harm{Subjects: []string{"redis:credit"}}),
		"without any fault, this call is made twice", "incr credit: done", "incr credit: sent again")
}

func TestWindowSkipsAWriteThatLeadsNowhereAndSaysThatTheProcessExits(t *testing.T) {
	usual := traceOf("1 set note", "2 exists muted", "3 set cache", "2 set notice")
	failing := traceOf("1 set note", "2 exists muted EOF")
	failing.lives = map[string]int{"api": 1}
	wantWindow(t, compare(failing, usual, Harm{Subjects: []string{"redis:notice"}, IsLoss: true}, after(2, faults.LoseCall)),
		"if a call of api fails, and api exits", "exists muted: fails: EOF", "set notice: never sent")
}

func TestRaceShowsAWriteThatItsRivalHasLeftWithoutEffect(t *testing.T) {
	inTurn := traceOf("1 get post", "1 get vote", "1 del vote", "2 get vote", "2 set vote")
	harm := Harm{Subjects: []string{"redis:vote"}, IsRace: true, Racers: [2]string{"a", "b"}}
	windowOf := func(held int, calls ...string) Window {
		raced := traceOf(calls...)
		late := raced.steps[len(calls)-1]
		late.changes = false
		late.Access.Add("vote", true)
		return compare(raced, inTurn, harm, after(held, faults.Stall))
	}
	wantWindow(t, windowOf(2, "1 get post", "1 get vote", "2 get vote", "2 del vote", "1 del vote"),
		"if b comes between two calls of a", "get vote: by a", "get vote: by b", "del vote: by b", "del vote: by a")
	wantWindow(t, windowOf(1, "1 get post", "1 get vote", "2 get vote", "1 del vote", "2 del vote"),
		"if a comes between two calls of b", "get vote: by a", "get vote: by b", "del vote: by a", "del vote: by b")
}

func TestACommandOfTheEngineIsNamedByItsStep(t *testing.T) {
	var trace Trace
	trace.read(&journal.Journal{Processes: []string{"worker"}, Events: []journal.Event{
		{Process: 1, Task: 1, Data: &journal.Command{Point: "attempt.succeed", Name: "update", Collection: "history"}},
		{Process: 1, Task: 2, Data: &journal.Command{Point: "driver.update", Name: "update", Collection: "orders"}},
	}})
	if engine, own := trace.steps[0].text, trace.steps[1].text; !strings.HasSuffix(engine, " (attempt.succeed)") || strings.Contains(own, "(") {
		t.Errorf("got %q for the engine's command, and %q for the program's", engine, own)
	}
}
