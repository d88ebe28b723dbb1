package operate_test

// Guarded handlers that repair a paused topic, and then resume it.

import (
	"context"
	"errors"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/testutil/outage"
)

// touch writes a subscription as discovery does. Its transaction does not wait for a lock.
func (s shop) touch(scope operate.Scope) (isLocked bool) {
	const codeWriteConflict = 112
	session := must(s.database.Client().StartSession())
	defer session.EndSession(s.Context())
	must(0, session.StartTransaction())
	inside := mongo.NewSessionContext(s.Context(), session)
	_, err := s.collection("subscriptions").UpdateOne(inside, scope, bson.M{"$inc": bson.M{"traffic": 1}})
	if server, ok := errors.AsType[mongo.ServerError](err); ok && server.HasErrorCode(codeWriteConflict) {
		return true
	}
	must(0, err)
	must(0, session.CommitTransaction(s.Context()))
	return false
}

func TestAResumeCommitsWithTheRepairBeforeIt(t *testing.T) {
	for _, c := range []struct {
		name   string
		scope  operate.Scope
		runs   int
		repair func(context.Context, shop) (operate.Result, error)
	}{
		{"skip", outage.Ledger, 1, func(ctx context.Context, s shop) (operate.Result, error) {
			return s.Client.Skip(ctx, billing(s.Entries[0]), request)
		}},
		{"end a backoff", outage.Ledger, 1, func(ctx context.Context, s shop) (operate.Result, error) {
			return s.Client.Retry(ctx, billing(s.Entries[0]), request)
		}},
		{"retry", outage.Billing, 1, func(ctx context.Context, s shop) (operate.Result, error) {
			return s.Client.Retry(ctx, billing(s.Orders[0]), request)
		}},
		{"pause again and skip", outage.Ledger, 2, func(ctx context.Context, s shop) (operate.Result, error) {
			s.changes(0, 1)(s.Client.Pause(ctx, outage.Ledger, request))
			return s.Client.Skip(ctx, billing(s.Entries[0]), request)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			inShop(t, func(ctx context.Context, s shop) {
				s.Shop.Close()
				s.changes(1, 0)(s.Client.Pause(ctx, c.scope, request))
				for _, end := range []error{errAborted, nil} {
					err := s.guardedWithin(c.runs, func(inside context.Context) error {
						s.changes(1, 0)(c.repair(inside, s))
						if err := unwrapped(inside, s.Client.Resume, c.scope); err != nil {
							return err
						}
						if !s.isPaused(ctx, c.scope) {
							s.Error("the topic runs before its repair has committed")
						}
						return end
					})
					if paused := s.isPaused(ctx, c.scope); !errors.Is(err, end) || paused != (end != nil) {
						s.Fatalf("a handler that ends with %v: got %v, and the topic is paused: %t", end, err, paused)
					}
				}
			})
		})
	}
}

func TestAGuardedHandlerEndsItsOwnPauseAtOnceAfterASkip(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		must(0, s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Pause(inside, outage.Ledger, request))
			s.changes(0, 1)(s.Client.Pause(ctx, outage.Ledger, request)) // a second repair overlaps
			s.changes(1, 0)(s.Client.Skip(inside, billing(s.Entries[0]), request))
			s.changes(1, 0)(s.Client.Resume(inside, outage.Ledger, request))
			if s.isPaused(ctx, outage.Ledger) {
				s.Error("the end of the pause waits for the commit")
			}
			return nil
		}))
	})
}

func TestAResumeAfterASkipFinishesUnderTraffic(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.Shop.Close()
		s.changes(1, 0)(s.Client.Pause(ctx, outage.Ledger, request))
		runs := 0
		err := s.guardedWithin(3, func(inside context.Context) error {
			runs++
			if isLocked := s.touch(outage.Ledger); isLocked != (runs == 3) || s.touch(outage.Billing) {
				s.Errorf("run %d has begun with the wrong locks", runs)
			}
			s.changes(1, 0)(s.Client.Skip(inside, billing(s.Entries[0]), request))
			return unwrapped(inside, s.Client.Resume, outage.Ledger)
		})
		if err != nil || s.isPaused(ctx, outage.Ledger) {
			s.Errorf("not resumed after %d runs: %v", runs, err)
		}
		if must(s.collection("subscriptions").CountDocuments(ctx, bson.M{"transactionLock": true})) > 0 {
			s.Error("the lock is stored")
		}
	})
}
