package mongostore_test

import (
	"errors"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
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
