package servicetest

// The generated workloads of a service.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

// The values of the field "after", which relates a request to the last one.
const (
	duringLast = iota
	afterLast
	withLast
	afterLease
)

// grammar has the given numbers of different requests and of replicas.
func grammar(requests, replicas int, hasHost bool) crashtable.Grammar {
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

// releaseOps releases the first of the ops, and those that do not wait for its end. It is called
// while no request waits, and returns the rest.
func (t *traffic) releaseOps(ops []crashtable.Op, deliveryOf func(crashtable.Op) *delivery) []crashtable.Op {
	if ops[0]["after"] == afterLease && t.run.Now <= t.active+t.recovery {
		return ops
	}
	var wait time.Duration
	for i, op := range ops {
		switch {
		case i == 0, op["after"] == withLast:
		case op["after"] == duringLast:
			wait += instant
		default:
			return ops[i:]
		}
		d := deliveryOf(op)
		first := op["to"] % len(d.replicas)
		d.replicas = slices.Concat(d.replicas[first:], d.replicas[:first])
		d.wait = wait
		d.givesUp = op["gives-up"] > 0
		d.request.fails = d.request.fails || (op["fails"] > 0 && len(d.request.deliveries) == 0)
		t.release(d)
	}
	return nil
}
