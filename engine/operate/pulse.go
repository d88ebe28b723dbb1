package operate

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// This file has what only a fleet with Pulse needs.

const (
	// sampledAttempts is how many running and ended attempts are searched for claims of Pulse.
	sampledAttempts = 50
	// upgradeGrace is how long after their last claim replicas of Pulse count as gone.
	upgradeGrace = time.Hour
)

// warnOfPulse adds a warning if the topic's latest attempts were claimed by Pulse, which knows no
// actions. Replicas do not register, so their claims are the only evidence.
func (c *Client) warnOfPulse(ctx context.Context, s subscription, r *Result, risk string) error {
	var newest, newestOld time.Time
	for _, query := range []store.Command{
		{Filter: s.match(is("status", statusPending), is("lockToken", doc("$gt", ""))), Hint: lifecycle.IndexClaimable},
		{Filter: s.match(is("status", doc("$in", bson.A{statusSuccess, statusError}))), Hint: lifecycle.IndexDue},
	} {
		query.Collection, query.Projection = c.history, ascending("lockOwner", "startedAt")
		query.Sort, query.Limit = descending("nextAttemptAt"), sampledAttempts
		attempts, err := read[Attempt](ctx, c, query)
		if err != nil {
			return err
		}
		for _, a := range attempts {
			if a.StartedAt.After(newest) {
				newest = a.StartedAt
			}
			if a.StartedAt.After(newestOld) && !lifecycle.IsOfEngine(a.Worker) {
				newestOld = a.StartedAt
			}
		}
	}
	switch {
	case newest.IsZero():
		r.warn(s, "has no running or finished attempts, which would show what its replicas run: Pulse "+risk)
	case newest.Sub(newestOld) < upgradeGrace:
		at := newestOld.UTC().Format(time.RFC3339)
		r.warn(s, "was handled by Pulse at "+at+": such a replica "+risk)
	}
	return nil
}
