package traffic

// The generated workloads of a service.

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// The values of the field "after", which relates a request to the last one.
const (
	duringLast = iota
	afterLast
	withLast
	afterLease
)

// Grammar has the given numbers of different requests and of replicas.
func Grammar(requests, replicas int, hasHost bool) crashtable.Grammar {
	return crashtable.Grammar{Name: "send", Fields: []crashtable.Field{
		{Name: "request", Small: int64(min(1, requests-1)), Most: int64(requests - 1), Relative: true},
		{Name: "to", Small: int64(min(1, replicas-1)), Most: int64(replicas - 1), Relative: true},
		{Name: "after", Small: withLast, Most: afterLease, Relative: true},
		// The client hangs up on its first try.
		{Name: "gives-up", Small: 1, Most: 1},
		// The outside host declines the effect once.
		crashtable.Field{Name: "fails", Most: 1}.When(hasHost),
	}}
}

var timings = map[int]scene.Timing{
	duringLast: scene.DuringLast, afterLast: scene.InTurn, withLast: scene.WithLast, afterLease: scene.AfterLease,
}

// Generated returns the workload that the plan of a run lists.
func Generated(run *crashtable.Run) (sends scene.Actions, err error) {
	ops, err := run.GeneratedOps()
	for _, op := range ops {
		sends = append(sends, scene.Action{
			When: timings[op["after"]], Step: op["request"], Replica: op["to"], GivesUp: op["gives-up"] > 0, IsDeclined: op["fails"] > 0,
		})
	}
	return sends, err
}

// ReleaseNext releases the first action, which is a Send, and those that overlap it. It returns how
// many it has released.
func (t *Traffic) ReleaseNext(actions scene.Actions, deliveryOf func(scene.Action) *Delivery) int {
	if actions[0].When == scene.AfterLease && t.Run.Now <= t.Active+t.Recovery {
		return 0
	}
	var wait time.Duration
	for i, send := range actions {
		switch {
		case i == 0, send.When == scene.WithLast:
		case send.When == scene.DuringLast:
			wait += instant
		default:
			return i
		}
		d := deliveryOf(send)
		d.BeginAt(send.Replica)
		d.wait = wait
		d.Insists = send.Insists
		d.TriesOnce = send.TriesOnce
		d.GivesUp = send.GivesUp
		d.Request.Fails = d.Request.Fails || (send.IsDeclined && len(d.Request.Deliveries) == 0)
		t.Release(d)
	}
	return len(actions)
}
