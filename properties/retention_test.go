package properties_test

import (
	"testing"

	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestTheRetentionOfAServiceIsNotComparedWithOptionsThatAreUnknown(t *testing.T) {
	run := recorded(t, scenarios.Workload{CloseAt: 10 * lease, HistoryRetention: lease}, scenarios.Bug{})
	verdict := verdictOf(edited(run, unreported), "I10")
	if verdict.Checked == 0 || accusesOf(edited(run, unreported), "I10", "configured retention") {
		t.Errorf("want a deletion that is checked and accepted, got %+v", verdict)
	}
}
