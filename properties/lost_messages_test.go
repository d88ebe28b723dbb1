package properties_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// TestEveryCommandToleratesALostRequestOrReply injects both faults at every call site.
func TestEveryCommandToleratesALostRequestOrReply(t *testing.T) {
	t.Parallel()
	requests, err := explore.LostRequests()
	replies, failure := explore.LostReplies()
	all := append(requests, replies...)
	if err = errors.Join(err, failure); err != nil || len(all) < 400 {
		t.Fatalf("%d cases, %v", len(all), err)
	}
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
