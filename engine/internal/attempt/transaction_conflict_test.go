package attempt

import (
	"context"
	"errors"
	"testing"
)

type conflictingSession struct{ Session }

func (conflictingSession) IsConflict(error) bool { return true }

func TestAHandlerThatAlwaysConflictsWithItselfIsRefusedInTheEnd(t *testing.T) {
	errConflict := errors.New("conflict")
	errRefused := errors.New("refused")
	var s Subscription
	transaction := new(Transactions).Begin(t.Context(), Key{}, conflictingSession{})
	refusals := 0
	handle := func(context.Context) error {
		if transaction.HasLocked(s) {
			refusals++
			transaction.Yield(s)
			return errRefused
		}
		return transaction.Write(s, func(context.Context) error { return nil }, func() error { return errConflict })
	}
	err := errConflict
	for run := 0; err == errConflict && run < 100; run++ {
		err = transaction.Run(t.Context(), handle)
	}
	if err != errRefused || refusals != maxYields+1 {
		t.Errorf("got %v after %d refusals", err, refusals)
	}
}
