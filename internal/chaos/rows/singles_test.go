package rows

import (
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
)

func TestTheUsualFreezeFollowsTheClaimAndOutlastsTheMeasuredLease(t *testing.T) {
	q := &queue.Description{Foreign: "it polls jobs", Claims: []string{"claim"}, Lease: 10 * time.Minute}
	plain := &history.Run{Lease: queue.AssumedLease, Visits: []history.Visit{
		{Point: "claim", IsCommand: true, IsEffective: true, Writes: true},
		{Point: "end", IsCommand: true, IsEffective: true, Writes: true},
	}}
	freezes := slices.DeleteFunc(SingleFaults(q, Scenes(q, 2, 0)[:1], []*history.Run{plain}), func(trial Trial) bool {
		return !IsUsual(q, trial) || trial.Faults[0].Kind != faults.Freeze
	})
	if len(freezes) != 1 || freezes[0].Faults[0].Point != "claim" || freezes[0].Faults[0].Span <= q.Lease {
		t.Errorf("got %+v", freezes)
	}
}
