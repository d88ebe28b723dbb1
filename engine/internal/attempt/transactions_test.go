package attempt

import (
	"context"
	"errors"
	"testing"
	"time"
)

var errConflict = errors.New("conflict")

// slowSession has writes of 5 s, and aborts unless it is told to expect that.
type slowSession struct{ Session }

func (slowSession) Conflict() error { return errConflict }

func (slowSession) Await(slowest time.Duration, write func()) time.Duration {
	write()
	if slowest < 5*time.Second {
		return 5 * time.Second
	}
	return 0
}

func TestASlowWriteCostsAnEventOnlyOneAttempt(t *testing.T) {
	var all Transactions
	key := Key{Event: "retire"}
	for _, want := range []error{errConflict, nil, nil} {
		transaction := all.Begin(t.Context(), key, slowSession{})
		err := transaction.Run(t.Context(), func(context.Context) error {
			err := transaction.BeginRemoval(Subscription{Group: "old"})
			transaction.Try(func() {})
			return err
		})
		if !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
		if err := all.Fail(t.Context(), key, transaction); err != nil {
			t.Fatal(err)
		}
	}
}
