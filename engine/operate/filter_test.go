package operate_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/operate"
)

// wantListed checks the pages and the count of a filter.
func (s shop) wantListed(f operate.Filter, want ...string) {
	s.Helper()
	got, count := listAll(s.Context(), s.Client, f, 1), must(s.Client.Summarize(s.Context(), f)).Count
	if !slices.Equal(got, want) || count != len(want) {
		s.Errorf("%+v: listed %q and counted %d, want %q", f, got, count, want)
	}
}

func TestARetryingDeliveryIsSelectedByItsLatestFailure(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		head := s.Entries[0]
		failedAt := must(s.Client.Show(ctx, billing(head))).Attempts[0].EndedAt
		later := failedAt.Add(time.Millisecond)
		s.wantListed(operate.Filter{State: operate.Retrying, ErrorContains: "IS CLOSED"}, head)
		s.wantListed(operate.Filter{State: operate.Retrying, ErrorContains: "handler_err"}, head)
		s.wantListed(operate.Filter{State: operate.Retrying, ErrorContains: "503"})
		s.wantListed(operate.Filter{State: operate.Retrying, Since: failedAt, Until: later}, head)
		s.wantListed(operate.Filter{State: operate.Retrying, Since: later})
		s.wantListed(operate.Filter{State: operate.Retrying, Until: failedAt})
		summary := must(s.Client.Summarize(ctx, operate.Filter{State: operate.Retrying}))
		if len(summary.Errors) != 1 || summary.Errors[0].Message != "account … is closed" ||
			len(summary.Messages) != 1 || summary.Messages[0].Message != "account 4400 is closed" {
			s.Fatalf("got %+v", summary)
		}
		s.wantListed(operate.Filter{State: operate.Retrying, ErrorKey: summary.Errors[0].Key}, head)
		s.wantListed(operate.Filter{State: operate.Retrying, ErrorKey: summary.Messages[0].Key}, head)
	})
}

func TestARepeatedBulkRetryDoesNotEndALaterWait(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		f := operate.Filter{State: operate.Retrying}
		for must(s.Client.RetryAll(ctx, f, dryRun)).Changed == 0 { // until the failure's millisecond is over
			time.Sleep(time.Millisecond)
		}
		f.Until = s.changes(1, 0)(s.Client.RetryAll(ctx, f, request)).Until
		for must(s.Client.Show(ctx, billing(s.Entries[0]))).Attempt < 3 {
			time.Sleep(20 * time.Millisecond)
		}
		s.changes(0, 0)(s.Client.RetryAll(ctx, f, request))
	})
}

func TestAnOrderingKeySelectsItsDeliveriesInEachState(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		must(0, s.Close())
		s.changes(1, 0)(s.Client.Dismiss(ctx, billing(s.Orders[2]), request))
		setKey := func(collection, field string, events ...string) {
			must(s.collection(collection).UpdateMany(ctx, bson.M{"eventId": bson.M{"$in": events}},
				bson.M{"$set": bson.M{field: "k"}}))
		}
		setKey("deliveries", "orderingKey", s.Orders[1], s.Orders[2], s.Entries[0], s.Entries[3])
		setKey("history", "orderingKey", s.Orders[1], s.Orders[2], s.Entries[0], s.Entries[3])
		setKey("deliveries", "queuedKey", s.Orders[1], s.Entries[0], s.Entries[3])
		for state, want := range map[operate.State][]string{
			operate.Failed: {s.Orders[1]}, operate.Dismissed: {s.Orders[2]}, operate.Succeeded: {s.Orders[1], s.Orders[2]},
			operate.Retrying: {s.Entries[0]}, operate.Queued: {s.Entries[3]}, operate.Pending: {s.Entries[0], s.Entries[3]},
		} {
			s.wantListed(operate.Filter{State: state, OrderingKey: "k"}, want...)
			s.wantListed(operate.Filter{State: state, OrderingKey: "other"})
		}
		must(s.collection("events").UpdateByID(ctx, s.Orders[1], bson.M{"$set": bson.M{"orderingKey": "k"}}))
		if event := must(s.Client.Event(ctx, s.Orders[1])); event.OrderingKey != "k" {
			s.Errorf("the event lacks its key: %+v", event)
		}
	})
}
