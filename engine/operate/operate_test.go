package operate_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/internal/testutil/outage"
)

func TestAnOutageIsRetriedOnceAndForOneGroup(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		c, first := s.Client, billing(s.Orders[0])
		s.changes(1, 0)(c.Retry(ctx, first, dryRun))
		var changed atomic.Int64
		var operators sync.WaitGroup
		for range 8 {
			operators.Go(func() { changed.Add(int64(must(c.Retry(ctx, first, request)).Changed)) })
		}
		operators.Wait()
		s.await(outage.Billing, operate.Succeeded, 1)
		d := must(c.Show(ctx, first))
		if changed.Load() != 1 || len(d.Attempts) != 3 || d.Error != nil || len(d.Actions) != 1 ||
			d.Actions[0].By != request.By || d.Actions[0].Reason != request.Reason {
			s.Errorf("%d operators retried: %+v", changed.Load(), d)
		}

		must(s.collection("events").DeleteOne(ctx, bson.M{"_id": s.Orders[1]}))
		s.fails(operate.ErrRefused, "expired")(c.Retry(ctx, billing(s.Orders[1]), request))
		s.changes(0, 0)(c.RetryAll(ctx, operate.Filter{ErrorContains: ".*"}, request))
		s.changes(0, 0)(c.RetryAll(ctx, operate.Filter{Until: time.Now().Add(-time.Hour)}, request))
		s.changes(1, 0)(c.RetryAll(ctx, operate.Filter{ErrorContains: "ORDER 1043"}, request))
		r := s.changes(outage.Orders-3, 0)(c.RetryAll(ctx, operate.Filter{}, request))
		if len(r.Refused) != 2 || len(r.Warnings) != 0 {
			s.Errorf("want the expired and the at-most-once one left out: %+v", r)
		}
		s.await(outage.Billing, operate.Succeeded, outage.Orders-1)
		if n := must(s.collection("history").CountDocuments(ctx, bson.M{"consumerGroup": "mail"})); n != outage.Orders {
			s.Errorf("the other group has %d attempts", n)
		}
	})
}

func TestSkipUnblocksATopicAndRetryUndoesIt(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		c, head := s.Client, billing(s.Entries[0])
		s.changes(1, 0)(c.Skip(ctx, head, dryRun))
		s.changes(1, 0)(c.Skip(ctx, head, request))
		s.changes(0, 1)(c.Skip(ctx, head, request))
		s.await(outage.Ledger, operate.Succeeded, outage.Orders-1)
		s.changes(0, 0)(c.RetryAll(ctx, operate.Filter{Scope: outage.Ledger}, request))

		s.changes(1, 0)(c.Pause(ctx, outage.Ledger, request))
		head.Attempt = 2
		r := s.changes(1, 0)(c.Retry(ctx, head, request))
		if text := fmt.Sprint(r.Warnings); !strings.Contains(text, "paused") || !strings.Contains(text, "ordered") {
			s.Errorf("warnings: %s", text)
		}
		s.changes(0, 1)(c.Retry(ctx, head, request))
		s.fails(operate.ErrRefused, "not 2")(c.Skip(ctx, head, request))
		if a := must(c.Show(ctx, head)).Actions; len(a) != 2 || a[0].Kind != "skip" || a[1].Kind != "retry" {
			s.Errorf("actions: %+v", a)
		}
	})
}

func TestADismissedDeliveryIsListedByTheTimeOfItsDismissal(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		c, ref := s.Client, billing(s.Orders[0])
		failedAt := must(c.Show(ctx, ref)).EndedAt.Add(-time.Hour)
		must(s.collection("deliveries").UpdateMany(ctx, bson.M{"eventId": ref.EventID},
			bson.M{"$set": bson.M{"endedAt": failedAt}}))
		s.changes(1, 0)(c.Dismiss(ctx, ref, request))
		at := must(c.Show(ctx, ref)).Actions[0].At
		for _, bounds := range []struct {
			since, until time.Time
			want         int
		}{
			{since: at, want: 1}, {since: at.Add(time.Millisecond)},
			{until: at.Add(time.Millisecond), want: 1}, {until: at},
		} {
			f := operate.Filter{State: operate.Dismissed, Since: bounds.since, Until: bounds.until}
			listed := must(c.List(ctx, operate.Query{Filter: f})).Deliveries
			count := must(c.Summarize(ctx, f)).Count
			if len(listed) != bounds.want || count != bounds.want || (count > 0 && !listed[0].EndedAt.Equal(at)) {
				s.Errorf("dismissed at %v, %+v: counted %d, listed %+v", at, bounds, count, listed)
			}
		}
	})
}

func TestShowOmitsWhatIsAbsent(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		ref, events := billing(s.Orders[0]), s.collection("events")
		wantOmitted := func(field string) {
			text := string(must(json.Marshal(must(s.Client.Show(ctx, ref)))))
			if strings.Contains(text, `"`+field+`":`) || strings.Contains(text, ":null") {
				s.Errorf("want no %s and no null in %s", field, text)
			}
		}
		// MongoDB's driver for Node stores an undefined field as null.
		must(events.UpdateByID(ctx, ref.EventID, bson.M{"$set": bson.M{"headers": nil}}))
		wantOmitted("headers")
		must(events.UpdateByID(ctx, ref.EventID, bson.M{"$unset": bson.M{"data": 1}}))
		wantOmitted("data")
		must(events.DeleteOne(ctx, bson.M{"_id": ref.EventID}))
		wantOmitted("event")
	})
}

func TestRefusalsAndWarningsNameTheirCause(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		c, order := s.Client, billing(s.Orders[0])
		refused, invalid := operate.ErrRefused, operate.ErrInvalid
		s.fails(refused, "at-most-once")(c.Retry(ctx, operate.Ref{Group: "mail", EventID: s.Orders[0]}, request))
		s.fails(refused, "queued")(c.Retry(ctx, billing(s.Entries[1]), request))
		s.fails(refused, "already failed")(c.Skip(ctx, order, request))
		s.fails(refused, "not paused")(c.Remove(ctx, outage.Billing, request))
		s.fails(invalid, `["billing" "mail"]`)(c.Retry(ctx, operate.Ref{EventID: s.Orders[0]}, request))
		s.fails(invalid, "reason")(c.Retry(ctx, order, operate.Request{By: "oncall", Reason: " "}))
		s.fails(invalid, "topic")(c.Pause(ctx, operate.Scope{Group: "billing"}, request))
		s.fails(invalid, "succeeded")(c.RetryAll(ctx, operate.Filter{State: operate.Succeeded}, request))
		s.fails(invalid, "by its event ID")(c.RetryAll(ctx, operate.Filter{State: operate.Queued}, request))
		s.fails(operate.ErrNotFound, "nope")(c.Retry(ctx, billing("nope"), request))
		order.Attempt = 7
		s.fails(refused, "not 7")(c.Retry(ctx, order, request))

		for age, warnings := range map[time.Duration]int{time.Minute: 1, 2 * time.Hour: 0} {
			must(s.collection("history").UpdateMany(ctx, bson.M{"eventId": s.Orders[0]},
				bson.M{"$set": bson.M{"lockOwner": "old", "startedAt": time.Now().Add(-age)}}))
			if r := must(c.Pause(ctx, outage.Billing, dryRun)); len(r.Warnings) != warnings {
				s.Errorf("an old replica claimed %v ago: %q", age, r.Warnings)
			}
		}
	})
}

func TestOverviewCountsLateEventsWithoutADelivery(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		must(0, s.Close())
		now, topic := uint32(time.Now().Unix()), outage.Ledger.Topic
		old, fresh := bson.Timestamp{T: now - 3600, I: 1}, bson.Timestamp{T: now + 1, I: 1}
		must(s.collection("events").InsertMany(ctx, []bson.M{
			{"_id": "committed late", "topic": topic, "sequence": bson.Timestamp{T: now - 600}, "unsettled": true},
			{"_id": "restamped", "topic": topic, "sequence": fresh, "firstSequence": old},
			{"_id": "new", "topic": topic, "sequence": fresh, "unsettled": true},
		}))
		// These two have deliveries.
		for i, fields := range []bson.M{{"unsettled": true}, {"sequence": fresh, "firstSequence": old}} {
			must(s.collection("events").UpdateByID(ctx, s.Entries[i], bson.M{"$set": fields}))
		}
		if l := must(s.Client.Overview(ctx, outage.Ledger))[0]; l.Undiscovered != 3 || l.OldestAge < 3599 {
			s.Errorf("want 3 undiscovered events, the oldest of an hour: %+v", l)
		}
	})
}

func TestOverviewAndPagesAgreeWithoutWorkers(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		must(0, s.Close())
		publisher := must(engine.Open(ctx, engine.Options{
			Store: mongostore.New(s.database), ConsumerGroup: "shop", Logger: slog.New(slog.DiscardHandler),
		}))
		defer publisher.Close(ctx)
		must(engine.NewTopic[int](outage.Ledger.Topic).Publish(ctx, publisher, 1))
		for i, lease := range []time.Duration{time.Hour, -time.Hour} {
			must(s.collection("history").UpdateOne(ctx, bson.M{"eventId": s.Entries[1+i]},
				bson.M{"$set": bson.M{"lockToken": "t", "lockedUntil": time.Now().Add(lease)}}))
		}
		// As Pulse stores them: no sequence, and none of Fencepost's indexes.
		must(s.collection("deliveries").UpdateMany(ctx,
			bson.M{"eventId": bson.M{"$in": append(s.Orders[:3:3], s.Entries[0])}},
			bson.M{"$unset": bson.M{"eventSequence": ""}, "$set": bson.M{"eventCreatedAt": time.Now().Add(-time.Hour)}}))
		must(0, s.collection("history").Indexes().DropOne(ctx, lifecycle.IndexFirst))
		must(0, s.collection("history").Indexes().DropOne(ctx, lifecycle.IndexRetries))

		l := must(s.Client.Overview(ctx, outage.Ledger))[0]
		counts := []int{l.Undiscovered, l.Queued, l.Running, l.Abandoned, l.Retrying, l.Failed}
		if !slices.Equal(counts, []int{1, 4, 1, 1, 1, 0}) || l.Head != s.Entries[0] || l.OldestAge < 3599 {
			s.Errorf("overview: %+v", l)
		}
		for state, want := range map[operate.State][]string{
			operate.Failed: append(slices.Clone(s.Orders), s.Orders[0]), operate.Succeeded: s.Orders[1:],
			operate.Pending: s.Entries, operate.Retrying: s.Entries[:1], operate.Running: s.Entries[1:2],
			operate.Abandoned: s.Entries[2:3], operate.Queued: s.Entries[3:], operate.Skipped: nil,
		} {
			for _, limit := range []int{1, 2, 50} {
				got := listAll(ctx, s.Client, operate.Filter{State: state}, limit)
				if state == operate.Queued { // in the order of their attempts, which replicas race to create
					slices.Sort(got)
				}
				if !slices.Equal(got, want) {
					s.Errorf("%s in pages of %d: got %q, want %q", state, limit, got, want)
				}
			}
		}
	})
}

func TestARetryOutlivesItsOperatorAndItsEarlierAttempts(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		dying, die := context.WithCancel(ctx)
		defer die()
		committed := false
		c := must(operate.New(operate.Options{Store: mutated{mongostore.New(s.database), func(c *store.Command) {
			if committed {
				die()
			} else if committed = c.Point == protocol.RetryReopen; committed {
				must(s.collection("history").DeleteMany(ctx, bson.M{"eventId": s.Orders[0]}))
			}
		}}}))
		if r, err := c.Retry(dying, billing(s.Orders[0]), request); err == nil || r.Changed != 1 {
			s.Fatalf("got %+v, %v; want an error after the change", r, err)
		}
		s.await(outage.Billing, operate.Succeeded, 1)
		if d := must(s.Client.Show(ctx, billing(s.Orders[0]))); len(d.Attempts) != 1 || d.Attempt != 3 {
			s.Errorf("want only attempt 3: %+v", d)
		}
	})
}

func TestOverviewShowsWorkThatItCannotClassify(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		must(0, s.Close())
		must(s.collection("history").DeleteMany(ctx, bson.M{}))
		late := bson.M{"topic": outage.Ledger.Topic, "sequence": bson.Timestamp{T: 1}, "unsettled": true}
		must(s.collection("events").InsertMany(ctx, slices.Repeat([]bson.M{late}, 1005)))
		if l := must(s.Client.Overview(ctx, outage.Ledger))[0]; l.Queued != len(s.Entries) || l.Undiscovered != 1001 {
			s.Errorf("want the deliveries without attempts as queued, and 1001 undiscovered: %+v", l)
		}
	})
}

func TestSummaryCountsMatchesAndGroupsErrors(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		failed := must(s.Client.Summarize(ctx, operate.Filter{}))
		if failed.Count != outage.Orders+1 || len(failed.Errors) != 2 {
			s.Fatalf("got %+v", failed)
		}
		top := failed.Errors[0]
		if top.Count != outage.Orders || !strings.HasPrefix(top.Message, "charging order …: ") || !strings.Contains(top.Message, "503") {
			s.Errorf("the most frequent error: %+v", top)
		}
		if found := must(s.Client.Summarize(ctx, operate.Filter{ErrorKey: top.Key})); found.Count != top.Count {
			s.Errorf("%q finds %+v", top.Key, found)
		}
		if queued := must(s.Client.Summarize(ctx, operate.Filter{State: operate.Queued})); queued.Count != outage.Orders-1 || queued.Errors != nil {
			s.Errorf("queued: %+v", queued)
		}
	})
}

func TestAWaitingDeliveryRunsNowOrNever(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		c, head := s.Client, billing(s.Entries[0])
		s.changes(1, 0)(c.Skip(ctx, billing(s.Entries[2]), request)) // behind the head
		s.await(outage.Ledger, operate.Skipped, 1)

		head.Attempt = must(c.Show(ctx, head)).Attempt
		s.changes(1, 0)(c.Pause(ctx, outage.Ledger, request))
		must(0, s.Close())
		stale := head
		stale.Attempt--
		s.fails(operate.ErrRefused, "the latest attempt is")(c.Retry(ctx, stale, request))
		s.changes(1, 0)(c.Retry(ctx, head, dryRun))
		if r := s.changes(1, 0)(c.Retry(ctx, head, request)); !strings.Contains(fmt.Sprint(r.Warnings), "paused") {
			s.Errorf("warnings: %q", r.Warnings)
		}
		s.changes(0, 1)(c.Retry(ctx, head, request))
		if d := must(c.Show(ctx, head)); d.DueAt.After(time.Now()) || d.Attempt != head.Attempt || len(d.Actions) != 1 {
			s.Errorf("want the same attempt, due now: %+v", d)
		}
	})
}

func TestRemoveDeletesOneSubscriptionAndCanBeRepeated(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		must(0, s.Close())
		count := func(topic any) (n int64) {
			for _, name := range []string{"subscriptions", "deliveries", "history"} {
				n += must(s.collection(name).CountDocuments(ctx, bson.M{"topic": topic, "consumerGroup": bson.M{"$exists": true}}))
			}
			return n
		}
		others := count(outage.Billing.Topic)
		s.changes(1, 0)(s.Client.Pause(ctx, outage.Ledger, request))
		if r := s.changes(1, 0)(s.Client.Remove(ctx, outage.Ledger, dryRun)); !strings.Contains(fmt.Sprint(r.Warnings), "unfinished events (7)") {
			s.Errorf("warnings: %q", r.Warnings)
		}
		dying, die := context.WithCancel(ctx)
		defer die()
		c := must(operate.New(operate.Options{Store: mutated{mongostore.New(s.database), func(c *store.Command) {
			if c.Point == protocol.RemoveHistory && strings.HasSuffix(c.Collection, ".history") {
				die()
			}
		}}}))
		s.fails(context.Canceled, "remove")(c.Remove(dying, outage.Ledger, request))
		s.fails(operate.ErrRefused, "partly removed")(s.Client.Resume(ctx, outage.Ledger, request))
		laterBatches := 0
		table := &sizes.Table{Small: map[string]int{string(sizes.RemoveBatch): 2}, OnCrossed: func(sizes.Name) { laterBatches++ }}
		c = must(operate.New(operate.Options{Store: mongostore.New(s.database), Host: sizedHost{host.New(host.Options{}), table}}))
		s.changes(1, 0)(c.Remove(ctx, outage.Ledger, request))
		if laterBatches == 0 {
			s.Errorf("the history fitted into one batch")
		}
		s.fails(operate.ErrNotFound, "no subscription")(s.Client.Remove(ctx, outage.Ledger, request))
		events := must(s.collection("events").CountDocuments(ctx, bson.M{}))
		if left := count(outage.Ledger.Topic); left != 0 || count(outage.Billing.Topic) != others || events != 2*outage.Orders {
			s.Errorf("%d of its documents are left, %d of %d others, and %d events", left, count(outage.Billing.Topic), others, events)
		}
	})
}

type sizedHost struct {
	host.Host
	table *sizes.Table
}

func (h sizedHost) Sizes() *sizes.Table { return h.table }

// failingAt is a store that refuses the commands of one step.
type failingAt struct {
	store.Store
	step store.Point
}

func (f failingAt) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	if command.Point == f.step {
		return store.Reply{}, errors.New("unavailable")
	}
	return f.Store.Run(ctx, command)
}

func TestAGroupCannotBeRemovedDuringItsTakeover(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := must(engine.Open(ctx, engine.Options{
			Store:         failingAt{mongostore.New(s.database), protocol.SubscriptionCreate},
			ConsumerGroup: "billing-2", Logger: slog.New(slog.DiscardHandler),
		}))
		_, err := engine.NewTopic[any](outage.Billing.Topic).Subscribe(ctx, successor, engine.SubscribeOptions{Replaces: "billing"},
			func(context.Context, engine.Event[any]) error { return nil })
		if must(0, successor.Close(ctx)); err == nil || !must(s.Client.Overview(ctx, outage.Billing))[0].Paused {
			s.Fatalf("the takeover did not stop between its pause and its end: %v", err)
		}
		s.fails(operate.ErrRefused, "yet to take over")(s.Client.Remove(ctx, outage.Billing, request))
		if r := s.changes(1, 0)(s.Client.Resume(ctx, outage.Billing, request)); !strings.Contains(fmt.Sprint(r.Warnings), "billing-2") {
			s.Errorf("warnings: %q", r.Warnings)
		}
		s.changes(1, 0)(s.Client.Pause(ctx, outage.Billing, request))
		s.changes(1, 0)(s.Client.Remove(ctx, outage.Billing, dryRun))
	})
}
