package mongostore_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/calltimeout"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
	"github.com/fencepost-sim/fencepost/mongotest"
)

func TestTheLimitComesAfterTheClientsTimeout(t *testing.T) {
	database := testmongo.Database(t, mongotest.Start(t)) // with a timeout of one minute
	if got := mongostore.New(database).Limit(); got != 3*time.Minute {
		t.Errorf("got %v", got)
	}
}

// A simulation has no stall for these commands.
func TestAStreamIsGivenUpIfMongoDBNeverAnswers(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		s := mongostore.New(testmongo.Swallowing(t, uri, "getMore", "killCursors"))
		stream, err := s.Watch(t.Context(), store.Watch{Collection: "events"})
		if err != nil {
			t.Fatal(err)
		}
		mongostore.SetLimit(stream, 50*time.Millisecond)
		if _, err := stream.Next(t.Context()); !errors.Is(err, store.ErrUnknownOutcome) {
			t.Errorf("Next: got %v", err)
		}
		_ = stream.Close(t.Context()) // it must return

		stream, err = s.Watch(t.Context(), store.Watch{Collection: "events"})
		if err != nil {
			t.Fatal(err)
		}
		mongostore.SetLimit(stream, 50*time.Millisecond)
		if err := stream.Close(t.Context()); !errors.Is(err, store.ErrUnknownOutcome) {
			t.Errorf("Close: got %v", err)
		}
	})
}

func TestTheLimitDoesNotUndercutTheCaller(t *testing.T) {
	s := mongostore.New(testmongo.Swallowing(t, mongotest.Start(t), "unanswered"))
	s.SetLimit(time.Millisecond)
	isGivenUp := func(ctx context.Context, point store.Point) bool {
		_, err := s.Run(ctx, store.Command{Point: point, Kind: store.Find, Collection: "unanswered"})
		return errors.Is(err, calltimeout.ErrNoAnswer)
	}
	if !isGivenUp(t.Context(), protocol.SubscriptionFind) {
		t.Error("a command without a deadline was not given up")
	}

	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if isGivenUp(ctx, protocol.SubscriptionFind) {
		t.Error("a command was given up before its caller's deadline")
	}

	ctx, cancel = context.WithCancel(t.Context())
	time.AfterFunc(100*time.Millisecond, cancel)
	if isGivenUp(ctx, protocol.HistoryFind) {
		t.Error("the query of History was given up")
	}
}

// A replica's context has no deadline, so a step without a limit could stop it for good.
func TestEveryStepOfAReplicaIsGivenUp(t *testing.T) {
	s := mongostore.New(testmongo.Swallowing(t, mongotest.Start(t), "unanswered"))
	s.SetLimit(time.Millisecond)
	for _, step := range protocol.Steps() {
		if step.Point == protocol.Publish || step.Point == protocol.HistoryFind { // only users send these
			continue
		}
		ctx, cancel := context.WithCancel(t.Context())
		timer := time.AfterFunc(10*time.Second, cancel)
		_, err := s.Run(ctx, store.Command{Point: step.Point, Kind: store.Find, Collection: "unanswered"})
		timer.Stop()
		if !errors.Is(err, calltimeout.ErrNoAnswer) {
			t.Errorf("%s: got %v", step.Point, err)
		}
	}
}
