package check

import (
	"fmt"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/reports"
)

// orderRun returns a run that leaves an order with some fields, after a number of charges.
func orderRun(fields string, charges int) *history.Run {
	record := state.New(state.Document, "orders")
	record.Set("", `{"_id": 1, "customer": "ada", "currency": "eur", "status": "paid"`+fields+`}`)
	run := &history.Run{Settled: true}
	run.Data.Records = []state.Record{record}
	for range charges {
		run.Trace = append(run.Trace, history.Step{Kind: history.Call, Name: "POST pay.example/charges", Writes: true})
	}
	return run
}

func TestOnlyAControlOrTheUsersWordVouchesForBookkeeping(t *testing.T) {
	for _, c := range []struct {
		correction string
		charges    int
		recurring  []string
		want       string // whether it fails, what is left out, what of that is a guess, and what time changes
	}{
		{"lease=1s", 1, nil, "false [orders.note] [] []"},
		{"lease=1s", 2, nil, "false [orders.note] [orders.note] []"},
		{"bookkeeping=orders.note", 2, nil, "false [orders.note] [] []"},
		{"bookkeeping=", 1, nil, "true [] [] []"},
		{"bookkeeping=", 1, []string{"orders.note"}, "false [] [] [orders.note]"},
	} {
		q := &queue.Description{Foreign: "it polls orders", Jobs: "orders", Collections: []string{"orders"}}
		if err := q.Given.Add(c.correction); err != nil {
			t.Fatal(err)
		}
		plain := orderRun("", 1)
		want := NewReference([]*history.Run{plain, plain, plain}, nil, q, &history.Names{})
		v := Judge(rows.Trial{}, orderRun(`, "note": "again"`, c.charges), q, want, c.recurring)
		if got := fmt.Sprint(slices.ContainsFunc(v.Checks, IsViolated), v.Bookkeeping, v.Presumed, v.Recurring); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestAnUnfinishedJobIsExplainedByItsCause(t *testing.T) {
	published := history.Step{Process: history.Publisher, Collection: "tasks", Changes: true}
	printed := history.Step{Process: "worker-1", Kind: history.Output, Name: "no such customer"}
	for want, trace := range map[string]history.Trace{
		"the publisher has exited without writing":                    nil,
		"has written to tasks, but the workers, which poll jobs":      {published},
		`"find jobs" of worker-1 fails with (2) unknown operator`:     {published, {Process: "worker-1", Name: "find jobs", Fails: true, Result: "(2) unknown operator"}},
		`keep sending "claim", as they do if the job fails each time`: traceOf("a claim, a claim"),
		"worker-1 keeps exiting":                                      {{Process: "worker-1", Incarnation: 1}, {Process: "worker-1", Incarnation: 11}},
		"worker-1 has printed: no such customer":                      {published, printed},
	} {
		wantAll(t, WhyUnfinished(trace, jobLife), want)
	}
}

func TestARecurringJobThatKeepsTheWorkersBusyBreaksNoGuarantee(t *testing.T) {
	plain := orderRun("", 1)
	want := NewReference([]*history.Run{plain, plain, plain}, nil, jobLife, &history.Names{})
	want.unsteady = []string{"reports"}
	for collection, isRecurring := range map[string]bool{"reports": true, "jobs": false} {
		run := orderRun("", 1)
		run.Settled = false
		run.Trace = append(run.Trace, history.Step{Process: "worker-1", Collection: collection, Writes: true, Changes: true})
		v := Judge(rows.Trial{}, run, jobLife, want, nil)
		if slices.ContainsFunc(v.Checks, IsViolated) == isRecurring || slices.Contains(v.Recurring, collection) != isRecurring {
			t.Errorf("writes to %s without end: got %+v", collection, v)
		}
	}
}

func TestAWriteThatAStuckJobLacksGetsTheFixOfConvergence(t *testing.T) {
	lost := reports.Check{Name: Lost + inCollection + "ledger", Statement: DataStatement}
	for want, convergence := range map[string]reports.Check{Convergence: New(Convergence, "no attempt follows"), Lost: {Name: Convergence}} {
		if got := FixOf(&lost, []reports.Check{lost, convergence}, &history.Run{}, true); got != fixes[want] {
			t.Errorf("want the fix of %q, got %q", want, got)
		}
	}
}
