package operate_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/internal/testutil/outage"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

var backlog = flag.Int("deliveries", 10_000, "how many deliveries the profiled database has")

// fill stores deliveries with their events and attempts. Of each 100, 3 have failed, 3 are queued
// and 1 is running. The rest have succeeded.
func fill(ctx context.Context, s shop, n int) {
	now := time.Now().Add(-time.Minute)
	for from := 0; from < n; from += 5000 {
		stored := map[string][]bson.M{}
		for i := from; i < min(n, from+5000); i++ {
			id, sequence := fmt.Sprintf("e%07d", i), bson.Timestamp{T: uint32(now.Unix()), I: uint32(i + 1)}
			d := bson.M{"_id": id, "eventId": id, "consumerGroup": "billing", "topic": outage.Billing.Topic, "status": "pending"}
			if i%100 > 3 {
				maps.Copy(d, bson.M{"status": "success", "endedAt": now, "finalAttempt": 1})
			}
			if i%100 > 96 {
				maps.Copy(d, bson.M{"status": "error", "error": bson.M{"code": "handler_error", "message": "timeout"}})
			}
			a := bson.M{"deliveryId": id, "attempt": 1, "createdAt": now, "nextAttemptAt": now}
			if maps.Copy(a, d); i%100 > 2 {
				a["lockToken"], a["lockedUntil"] = id, now.Add(time.Hour)
			}
			d["eventSequence"], d["eventCreatedAt"] = sequence, now
			stored["deliveries"], stored["history"] = append(stored["deliveries"], d), append(stored["history"], a)
			stored["events"] = append(stored["events"], bson.M{"_id": id, "topic": d["topic"], "sequence": sequence})
		}
		for name, documents := range stored {
			must(s.collection(name).InsertMany(ctx, documents))
		}
	}
}

// profiled runs the call, and fails if a command scans a collection or examines more than limit.
// The limit also covers $lookup and $unionWith, whose plans the profiler does not name.
func (s shop) profiled(name string, limit int, call func()) {
	ctx, profile := s.Context(), s.database.Collection("system.profile")
	must(0, profile.Drop(ctx))
	must(0, s.database.CreateCollection(ctx, profile.Name(), options.CreateCollection().SetCapped(true).SetSizeInBytes(1<<27)))
	must(0, s.database.RunCommand(ctx, bson.M{"profile": 2}).Err())
	call()
	must(0, s.database.RunCommand(ctx, bson.M{"profile": 0}).Err())
	var entries []struct {
		Plan      string   `bson:"planSummary"`
		Keys      int      `bson:"keysExamined"`
		Documents int      `bson:"docsExamined"`
		Command   bson.Raw `bson:"command"`
	}
	must(0, must(profile.Find(ctx, bson.M{"planSummary": bson.M{"$exists": true}})).All(ctx, &entries))
	maxExamined := 0
	for _, e := range entries {
		if maxExamined = max(maxExamined, e.Keys, e.Documents); maxExamined > limit || strings.Contains(e.Plan, "COLLSCAN") {
			s.Errorf("%s: %s examines %d, limit %d: %.600s", name, e.Plan, maxExamined, limit, e.Command)
			return
		}
	}
	if len(entries) == 0 {
		s.Errorf("%s: the profiler saw nothing", name)
	}
	s.Logf("%s: %d plans, at most %d keys or documents in one", name, len(entries), maxExamined)
}

func TestEveryQueryUsesAnIndex(t *testing.T) {
	ctx, database := t.Context(), testmongo.Database(t, localmongo.URI(t))
	s := shop{must(outage.Start(ctx, mongostore.New(database))), t, database}
	must(0, s.Close())
	fill(ctx, s, *backlog)
	c, percent := s.Client, *backlog/100
	s.profiled("overview", 25*percent, func() {
		b := must(c.Overview(ctx, operate.Scope{}))[1]
		if b.Failed != 3*percent+outage.Orders || b.Queued != 3*percent || b.Running != percent {
			t.Errorf("overview: %+v", b)
		}
	})
	for _, state := range operate.States() {
		s.profiled("list "+string(state), 5*percent, func() {
			query := operate.Query{Filter: operate.Filter{State: state}}
			query.After = must(c.List(ctx, query)).Next
			must(c.List(ctx, query))
		})
	}
	s.profiled("summary", 5*percent, func() { must(c.Summarize(ctx, operate.Filter{})) })
	s.profiled("show", 20, func() { must(c.Show(ctx, operate.Ref{EventID: "e0000099"})) })
	since := time.Now().Add(-time.Second)
	s.changes(1, 0)(c.Dismiss(ctx, billing("e0000098"), request))
	s.profiled("list dismissed since", 20, func() {
		if got := listAll(ctx, c, operate.Filter{State: operate.Dismissed, Since: since}, 0); len(got) != 1 {
			t.Errorf("dismissed: %v", got)
		}
	})
	s.profiled("actions", 2*percent, func() {
		s.changes(1, 0)(c.Retry(ctx, billing("e0000099"), request))
		s.changes(1, 0)(c.Skip(ctx, billing(s.Entries[0]), request))
		s.changes(1, 0)(c.Pause(ctx, outage.Billing, request))
		s.changes(1, 0)(c.Resume(ctx, outage.Billing, request))
	})
	s.profiled("remove", 1000+percent, func() {
		s.changes(1, 0)(c.Pause(ctx, outage.Ledger, request))
		s.changes(1, 0)(c.Remove(ctx, outage.Ledger, request))
	})
	s.profiled("retry all", 1000+percent, func() {
		s.changes(3*percent-2, 0)(c.RetryAll(ctx, operate.Filter{ErrorContains: "timeout"}, request))
	})
}
