// Package projection maintains a read model of account balances. It must apply the events of a
// topic in order, and each exactly once.
//
// An ordered topic guarantees the order, but not exactly-once delivery: if a worker crashes after
// its write, the handler runs again. So each balance stores the number of the last change applied,
// and the handler skips duplicates.
//
// Its test runs the handler through every crash window. It also runs a faulty twin without that
// check, which counts changes twice.
package projection

import (
	"context"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine"
)

// Change is the payload of the topic "account.changed". Each account's changes are numbered from 1.
type Change struct {
	Account string
	Number  int
	Cents   int
}

// Balance is a row of the read model.
type Balance struct {
	Number int // of the last change applied
	Cents  int
}

// Store holds the read model. Update changes one row atomically.
type Store interface {
	Update(ctx context.Context, account string, change func(Balance) (Balance, error)) error
}

// Handler applies changes. It needs an ordered subscription.
func Handler(store Store) engine.Handler[Change] {
	return func(ctx context.Context, event engine.Event[Change]) error {
		change := event.Data
		return store.Update(ctx, change.Account, func(b Balance) (Balance, error) {
			switch {
			case change.Number <= b.Number:
				// Already applied by an earlier attempt, or from a duplicate publication.
				return b, nil
			case change.Number > b.Number+1:
				return b, fmt.Errorf("change %d of account %s comes after change %d", change.Number, change.Account, b.Number)
			}
			return Balance{change.Number, b.Cents + change.Cents}, nil
		})
	}
}
