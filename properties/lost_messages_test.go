package properties_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// TestEveryCommandToleratesALostRequestOrReply fails the command of every call site.
func TestEveryCommandToleratesALostRequestOrReply(t *testing.T) {
	onlyInWholeSearch(t)
	requests, err := explore.LostRequests()
	replies, failure := explore.LostReplies()
	all := append(requests, replies...)
	if err = errors.Join(err, failure); err != nil || len(all) < 400 {
		t.Fatalf("%d cases, %v", len(all), err)
	}
	all = slices.DeleteFunc(all, losesTheReplyOfARead)
	err = explore.Each(len(all), func(i int) error {
		run, err := all[i].Base.Workload.Run(all[i].Plan(), 1, scenarios.Bug{})
		if err != nil {
			return err
		}
		defer run.Journal.Recycle()
		if slices.Contains(run.Unstruck, all[i].Fault) {
			t.Errorf("base %q: %s was not triggered", all[i].Base.Name, all[i].Fault)
		}
		for _, violation := range explore.Judge(run).Violations {
			t.Errorf("base %q with %s: %s", all[i].Base.Name, all[i].Fault, violation)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// losesTheReplyOfARead reports whether the case equals the one that loses the request: the caller
// gets an unknown outcome, and the database is unchanged.
func losesTheReplyOfARead(d explore.Disturbed) bool {
	isRead := func(step protocol.Step) bool { return string(step.Point) == d.Fault.Point && !step.Write }
	return d.Fault.Kind == faults.LoseReply && slices.ContainsFunc(protocol.Steps(), isRead)
}
