package crashtable

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// faultsOfStep plans an application's step that calls one host so many times, and polls another.
func faultsOfStep(effort Effort, calls int) (all []faults.Fault) {
	r := record("in-order", "in worker")
	began := r.at(0)
	r.call(time.Second, "poll")
	for range calls {
		r.call(time.Second, "mail")
	}
	idle := r.at(2 * time.Second)
	r.call(3*time.Second, "poll")
	r.Spans = []Span{
		{Window: "in worker", Shape: Working, Process: "worker", From: began, To: idle, Effort: effort, Later: true},
		{Shape: Idle, From: idle, To: r.at(4 * time.Second)},
	}
	subject := &Subject{
		Rules:   history.Rules{Recovery: 8 * time.Second},
		Workers: [][]string{{"worker"}},
		Scenes:  []Scene{r.Scene},
		Learn:   func(Player) error { return nil },
	}
	scope := Scope{Permits: permitAll, Applies: func(faults.Kind, search.Site) bool { return false }}
	for _, plan := range NewPlanner(subject, scope, []Baseline{r.Baseline}, Recovery{}).Thorough() {
		all = append(all, plan.Faults...)
	}
	return all
}

func TestALoopGetsFaultsAtItsFirstTurnsAndItsLastButAPollGetsNone(t *testing.T) {
	all := faultsOfStep(Thorough, 20)
	for _, kind := range []faults.Kind{faults.Crash, faults.Stall, faults.LoseReply} {
		var turns []int
		for _, fault := range all {
			if fault.Kind == kind {
				turns = append(turns, fault.Occurrence)
			}
		}
		slices.Sort(turns)
		if got := fmt.Sprint(slices.Compact(turns)); got != "[1 2 3 4 5 6 7 20]" {
			t.Errorf("%s hits the turns %s", kind, got)
		}
	}
	if slices.ContainsFunc(all, func(f faults.Fault) bool { return f.Point == "http.poll" }) {
		t.Error("a poll gets a fault")
	}
}

func TestAHangUpOnlyHoldsItsCallBriefly(t *testing.T) {
	got := faultsOfStep(HangUps, 1)
	if len(got) != 1 || got[0].Kind != faults.Stall || got[0].Point != "http.mail" || got[0].Span != history.BriefStall {
		t.Errorf("got %v", got)
	}
}
