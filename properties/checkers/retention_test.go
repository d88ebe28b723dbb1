package checkers_test

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestTheRetentionOfAServiceIsNotComparedWithOptionsThatAreUnknown(t *testing.T) {
	run := recorded(t, scenarios.Workload{CloseAt: 10 * lease, HistoryRetention: lease}, scenarios.Bug{})
	verdict := searchtest.VerdictOf(edited(run, unreported), "I10")
	if verdict.Checked == 0 || accusesOf(edited(run, unreported), "I10", "configured retention") {
		t.Errorf("want a deletion that is checked and accepted, got %+v", verdict)
	}
}

func TestAnEventThatIsNotDueAtTheEndOfARunIsNotLost(t *testing.T) {
	workload := scenarios.Workload{CloseAt: time.Minute, Topics: []scenarios.TopicLoad{{Delay: 24 * time.Hour}}}
	run := recorded(t, workload, scenarios.Bug{})
	if verdict := searchtest.VerdictOf(run, "I1"); verdict.Status() != properties.Held {
		t.Errorf("I1 is %s: %v", verdict.Status(), verdict.Violations)
	}
}
