package operate_test

// Guarded handlers that remove a group, and pause or resume too.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/outage"
)

func (s shop) exists(ctx context.Context, scope operate.Scope) bool {
	_, err := s.Client.Overview(ctx, scope)
	if err != nil && !errors.Is(err, operate.ErrNotFound) {
		s.Fatal(err)
	}
	return err == nil
}

type scopedAction func(context.Context, operate.Scope, operate.Request) (operate.Result, error)

// unwrapped runs an action, and does not wrap its error, which the guard must not need.
func unwrapped(ctx context.Context, action scopedAction, scope operate.Scope) error {
	if _, err := action(ctx, scope, request); err != nil {
		return fmt.Errorf("%s: %v", scope.Group, err)
	}
	return nil
}

func TestARemovalAfterAPauseCommitsWithItsGuardedHandler(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		head := billing(s.Entries[0])
		s.Shop.Close()
		for _, end := range []error{errAborted, nil} {
			err := s.guardedWithin(2, func(inside context.Context) error {
				if _, err := s.Client.Skip(operate.OnCommit(inside), head, request); err != nil { // the removal deletes that
					return err
				}
				for _, action := range []scopedAction{s.Client.Pause, s.Client.Remove} {
					if err := unwrapped(operate.OnCommit(inside), action, outage.Billing); err != nil {
						return err
					}
				}
				return end
			})
			if exists := s.exists(ctx, outage.Billing); !errors.Is(err, end) || exists != (end != nil) {
				s.Fatalf("a handler that ends with %v: got %v, and the group exists: %t", end, err, exists)
			}
		}
	})
}

// subscribe leaves a subscription to the topic of outage.Billing, without a replica.
func (s shop) subscribe(group string, options engine.SubscribeOptions) operate.Scope {
	replica := must(engine.Open(s.Context(), engine.Options{Store: mongostore.New(s.database), ConsumerGroup: group, Logger: slog.New(slog.DiscardHandler)}))
	defer replica.Close(s.Context())
	topic := engine.NewTopic[any](outage.Billing.Topic)
	must(topic.Subscribe(s.Context(), replica, options, func(context.Context, engine.Event[any]) error { return nil }))
	return operate.Scope{Group: group, Topic: outage.Billing.Topic}
}

// replaceBilling leaves outage.Billing paused. Its removal writes the successor's subscription.
func (s shop) replaceBilling() (successor operate.Scope) {
	s.Shop.Close()
	return s.subscribe("successor", engine.SubscribeOptions{Replaces: outage.Billing.Group})
}

func TestAGuardedHandlerPausesASuccessorAroundARemoval(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := s.replaceBilling()
		err := s.guardedWithin(2, func(inside context.Context) error {
			if err := unwrapped(operate.OnCommit(inside), s.Client.Pause, successor); err != nil {
				return err
			}
			if err := unwrapped(operate.OnCommit(inside), s.Client.Remove, outage.Billing); err != nil {
				return err
			}
			return unwrapped(operate.OnCommit(inside), s.Client.Resume, successor)
		})
		if err != nil || s.exists(ctx, outage.Billing) || s.isPaused(ctx, successor) {
			s.Errorf("the handler's actions have not all taken effect: %v", err)
		}
	})
}

func TestAHandlerWithTimeForOneRunRemovesItsGroupInTheNextAttempt(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.Shop.Close()
		guard := must(enginemongo.Init(ctx, s.database, enginemongo.Options{}))
		attempt := func(id string, end error) error {
			ctx, expire := context.WithCancel(ctx)
			defer expire()
			return enginemongo.Handler(guard, func(inside context.Context, _ engine.Event[int]) error {
				must(s.Client.Pause(operate.Immediately(inside), outage.Billing, request))
				_, err := s.Client.Remove(operate.OnCommit(inside), outage.Billing, request)
				if err != nil {
					expire()
					return err
				}
				return end
			})(ctx, engine.Event[int]{ID: id, Topic: "quotas", ConsumerGroup: "billing"})
		}
		for _, id := range []string{"first", "another"} { // one event says nothing about another
			if err := attempt(id, nil); !errors.Is(err, context.Canceled) || !s.exists(ctx, outage.Billing) {
				s.Fatalf("event %s should have had to start over: %v", id, err)
			}
		}
		for _, end := range []error{errAborted, nil} {
			err := attempt("first", end)
			if exists := s.exists(ctx, outage.Billing); !errors.Is(err, end) || exists != (end != nil) {
				s.Fatalf("a retry that ends with %v: got %v, and the group exists: %t", end, err, exists)
			}
		}
	})
}

func TestAGuardedHandlerRemovesAndPausesUnderTraffic(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := s.replaceBilling()
		err := s.guardedWithin(5, func(inside context.Context) error {
			s.touch(successor)
			s.touch(outage.Mail)
			if err := unwrapped(operate.OnCommit(inside), s.Client.Remove, outage.Billing); err != nil {
				return err
			}
			return unwrapped(operate.OnCommit(inside), s.Client.Pause, outage.Mail)
		})
		if err != nil || s.exists(ctx, outage.Billing) || !s.isPaused(ctx, outage.Mail) {
			s.Errorf("the handler's actions have not all taken effect: %v", err)
		}
	})
}

func TestAHandlerThatRemovesDoesNotWaitForAnotherTransaction(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.replaceBilling()
		session := must(s.database.Client().StartSession())
		defer session.EndSession(ctx)
		must(0, session.StartTransaction())
		must(s.Client.Resume(operate.OnCommit(mongo.NewSessionContext(ctx, session)), outage.Mail, request))
		err := s.guardedWithin(2, func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Remove(operate.OnCommit(inside), outage.Billing, request))
			_, err := s.Client.Pause(operate.OnCommit(inside), outage.Mail, request)
			if err != nil {
				must(0, session.AbortTransaction(ctx))
			}
			return err
		})
		if err != nil || s.exists(ctx, outage.Billing) || !s.isPaused(ctx, outage.Mail) {
			s.Errorf("the handler's actions have not all taken effect: %v", err)
		}
	})
}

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
