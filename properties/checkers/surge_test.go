package checkers_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// givesUp is the store of a replica that claims nothing more after an error.
type givesUp struct {
	store.Store
	failed bool
}

func (s *givesUp) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if s.failed && c.Point == protocol.AttemptClaim {
		return store.Reply{}, nil
	}
	reply, err := s.Store.Run(ctx, c)
	s.failed = s.failed || (err != nil && c.Point == protocol.AttemptClaim)
	return reply, err
}

func TestOnlyASurgeFindsAReplicaThatHasLostItsCapacity(t *testing.T) {
	plan := faults.Plan{Faults: []faults.Fault{{
		Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.AttemptClaim),
		Position: faults.Before, Occurrence: 1,
	}}}
	bug := scenarios.Bug{Decorate: func(_ string, inner store.Store) store.Store { return &givesUp{Store: inner} }}
	for name, c := range map[string]struct {
		surge, found bool
		bug          scenarios.Bug
	}{
		"correct":          {surge: true},
		"faulty":           {surge: true, bug: bug, found: true},
		"faulty, no surge": {bug: bug},
	} {
		w := scenarios.Workload{
			Replicas: 2, JoinAt: time.Second, Surge: c.surge,
			Topics: []scenarios.TopicLoad{{Options: engine.SubscribeOptions{Unordered: true}}},
		}
		run, err := w.Run(plan, 1, c.bug)
		if err != nil {
			t.Fatal(err)
		}
		found := false
		for _, v := range properties.Violations(run.Journal) {
			switch {
			case v.Property == "I8 recovery" && strings.Contains(v.What, "4 of its slots stayed free"):
				found = true
			case c.bug.Decorate != nil && strings.HasPrefix(v.Property, "I15 "): // it sees the faked replies
			default:
				t.Errorf("%s: %s", name, v)
			}
		}
		if found != c.found {
			t.Errorf("%s: the lost capacity is reported: %t, want %t", name, found, c.found)
		}
	}
}
