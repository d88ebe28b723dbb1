package operate_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/outage"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

func TestActionsTakeEffectOnlyIfTheirTransactionCommits(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		c, head := s.Client, billing(s.Entries[0])
		session := must(s.database.Client().StartSession())
		defer session.EndSession(ctx)
		for _, step := range []struct {
			end     error
			actions int
		}{{errAborted, 0}, {nil, 2}} {
			_, err := session.WithTransaction(ctx, func(ctx context.Context) (any, error) {
				if _, err := c.Skip(ctx, head, request); err != nil {
					return nil, err
				}
				if _, err := c.Retry(ctx, head, request); err != nil { // it must see the skip
					return nil, err
				}
				if _, err := c.Overview(ctx, operate.Scope{}); err != nil { // it must not abort
					return nil, err
				}
				return nil, step.end
			})
			if actions := must(c.Show(ctx, head)).Actions; !errors.Is(err, step.end) || len(actions) != step.actions {
				s.Errorf("a transaction that ends with %v: got %v, and the actions %+v", step.end, err, actions)
			}
		}
	})
}

func TestActionsRunBesideTheTransactionOfAnotherClient(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		ctx, database := t.Context(), testmongo.Database(t, uri)
		s := must(outage.Start(ctx, mongostore.New(database)))
		defer s.Close()
		head := billing(s.Entries[0])
		session := must(testmongo.Database(t, uri).Client().StartSession())
		defer session.EndSession(ctx)
		_, err := session.WithTransaction(ctx, func(ctx context.Context) (any, error) {
			if _, err := s.Client.Show(ctx, head); err != nil {
				return nil, err
			}
			if _, err := s.Client.Skip(ctx, head, request); err != nil {
				return nil, err
			}
			return nil, errAborted
		})
		if actions := must(s.Client.Show(ctx, head)).Actions; !errors.Is(err, errAborted) || len(actions) != 1 {
			t.Errorf("got %v, and the actions %+v", err, actions)
		}
	})
}

var errAborted = errors.New("aborted")

// guarded runs a handler in the transaction of a guard. It fails the test at a rerun.
func (s shop) guarded(handle func(context.Context) error) error { return s.guardedWithin(1, handle) }

func (s shop) guardedWithin(maxRuns int, handle func(context.Context) error) error {
	guard := must(enginemongo.Init(s.Context(), s.database, enginemongo.Options{}))
	runs := 0
	handler := enginemongo.Handler(guard, func(ctx context.Context, _ engine.Event[int]) error {
		runs++
		if runs > maxRuns {
			return errors.New("the transaction has conflicted")
		}
		return handle(ctx)
	})
	ctx, cancel := context.WithTimeout(s.Context(), 30*time.Second) // it may wait for itself
	defer cancel()
	return handler(ctx, engine.Event[int]{ID: rand.Text(), Topic: "quotas", ConsumerGroup: "billing"})
}

func (s shop) isPaused(ctx context.Context, scope operate.Scope) bool {
	return must(s.Client.Overview(ctx, scope))[0].Paused
}

func TestPauseAndResumeDoNotJoinTheTransactionOfAGuard(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		head := billing(s.Entries[0])
		scope := must(s.Client.Show(ctx, head)).Scope
		err := s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Pause(inside, scope, request))
			if !s.isPaused(inside, scope) {
				s.Error("the handler does not see its pause")
			}
			s.changes(1, 0)(s.Client.Skip(inside, head, request))
			return errAborted
		})
		if !errors.Is(err, errAborted) || !s.isPaused(ctx, scope) {
			s.Errorf("the pause has not outlasted the handler, which ended with %v", err)
		}
		if actions := must(s.Client.Show(ctx, head)).Actions; len(actions) != 0 {
			s.Errorf("the skip has outlasted the transaction: %+v", actions)
		}

		err = s.guarded(func(inside context.Context) error {
			// Discovery writes the subscription likewise.
			must(s.collection("subscriptions").UpdateMany(ctx, bson.M{}, bson.M{"$inc": bson.M{"traffic": 1}}))
			_, err := s.Client.Resume(inside, scope, request)
			return err
		})
		if err != nil || s.isPaused(ctx, scope) {
			s.Errorf("not resumed under traffic: %v", err)
		}
	})
}

func TestPauseJoinsATransactionThatAGuardedHandlerStarts(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		scope := must(s.Client.Show(ctx, billing(s.Entries[0]))).Scope
		session := must(s.database.Client().StartSession())
		defer session.EndSession(ctx)
		err := s.guarded(func(inside context.Context) error {
			_, err := session.WithTransaction(inside, func(own context.Context) (any, error) {
				if _, err := s.Client.Pause(own, scope, request); err != nil {
					return nil, err
				}
				return nil, errAborted
			})
			return err
		})
		if !errors.Is(err, errAborted) || s.isPaused(ctx, scope) {
			s.Errorf("the pause has outlasted its transaction, which ended with %v", err)
		}
	})
}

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
				if _, err := s.Client.Skip(inside, head, request); err != nil { // the removal deletes that
					return err
				}
				for _, action := range []scopedAction{s.Client.Pause, s.Client.Remove} {
					if err := unwrapped(inside, action, outage.Billing); err != nil {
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

func TestAGuardedHandlerPausesASuccessorAroundARemoval(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.Shop.Close()
		successor := s.subscribe("successor", engine.SubscribeOptions{Replaces: outage.Billing.Group})
		err := s.guardedWithin(2, func(inside context.Context) error {
			if err := unwrapped(inside, s.Client.Pause, successor); err != nil {
				return err
			}
			if err := unwrapped(inside, s.Client.Remove, outage.Billing); err != nil {
				return err
			}
			return unwrapped(inside, s.Client.Resume, successor)
		})
		if err != nil || s.exists(ctx, outage.Billing) || s.isPaused(ctx, successor) {
			s.Errorf("the handler's actions have not all taken effect: %v", err)
		}
	})
}

func TestAHandlerThatRemovesStartsOverOnlyOnce(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.Shop.Close()
		groups := []operate.Scope{outage.Billing, s.subscribe("other", engine.SubscribeOptions{})}
		err := s.guardedWithin(2, func(inside context.Context) error {
			for _, scope := range groups {
				s.changes(1, 0)(s.Client.Pause(inside, scope, request)) // also in the rerun
				s.changes(0, 1)(s.Client.Pause(inside, scope, request))
				must(s.Client.Remove(inside, scope, request))
				if s.exists(inside, scope) {
					s.Error("the handler does not see its removal")
				}
			}
			return nil
		})
		if err != nil || s.exists(ctx, groups[0]) || s.exists(ctx, groups[1]) {
			s.Errorf("the groups are not both removed: %v", err)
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
				must(s.Client.Pause(inside, outage.Billing, request))
				_, err := s.Client.Remove(inside, outage.Billing, request)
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

func TestAPauseAroundTheRemovalOfAnotherGroupBypassesTheTransaction(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		other := s.subscribe("other", engine.SubscribeOptions{})
		s.Shop.Close()
		s.changes(1, 0)(s.Client.Pause(ctx, outage.Billing, request))
		err := s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Pause(inside, other, request))
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			if s.exists(inside, outage.Billing) || !s.isPaused(inside, other) {
				s.Error("the handler does not see its own actions")
			}
			s.changes(1, 0)(s.Client.Resume(inside, other, request))
			return errAborted
		})
		if !errors.Is(err, errAborted) || !s.exists(ctx, outage.Billing) || s.isPaused(ctx, other) {
			s.Errorf("the handler has ended with %v, and should have left nothing behind", err)
		}
	})
}

func TestAGuardedRerunDoesNotClaimThePauseOfAnotherOperator(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.Shop.Close()
		isFirst := true
		must(0, s.guardedWithin(2, func(inside context.Context) error {
			if !isFirst {
				s.changes(0, 1)(s.Client.Pause(inside, outage.Billing, request))
				return nil
			}
			isFirst = false
			s.changes(1, 0)(s.Client.Pause(inside, outage.Billing, request))
			s.changes(0, 1)(s.Client.Pause(ctx, outage.Billing, request))
			return errTransient
		}))
	})
}

var errTransient = mongo.CommandError{Labels: []string{"TransientTransactionError"}}

func TestAGuardedRerunThatFailsStillEndsThePauseOfAnEarlierRun(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		other := s.subscribe("other", engine.SubscribeOptions{})
		s.Shop.Close()
		s.changes(1, 0)(s.Client.Pause(ctx, outage.Billing, request))
		err := s.guardedWithin(2, func(inside context.Context) error {
			if !s.isPaused(inside, other) {
				s.changes(1, 0)(s.Client.Pause(inside, other, request))
				return errTransient
			}
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			must(s.Client.Resume(inside, other, request))
			return errAborted
		})
		if !errors.Is(err, errAborted) || s.isPaused(ctx, other) {
			s.Errorf("the handler has ended with %v, and has left its pause", err)
		}
	})
}

func TestAResumeThatHasJoinedOutlastsTheFailureOfItsGuardedHandler(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		other := s.subscribe("other", engine.SubscribeOptions{})
		s.Shop.Close()
		s.changes(1, 0)(s.Client.Pause(ctx, outage.Billing, request))
		s.changes(1, 0)(s.Client.Pause(ctx, other, request)) // as an earlier attempt may have
		err := s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			s.changes(1, 0)(s.Client.Resume(inside, other, request))
			return errAborted
		})
		if !errors.Is(err, errAborted) || !s.exists(ctx, outage.Billing) || s.isPaused(ctx, other) {
			s.Errorf("only the end of the pause should outlast the handler, which ended with %v", err)
		}
	})
}

func TestAGuardRepeatsACleanupAfterADatabaseErrorAndGivesWayToAnOperator(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		other := s.subscribe("other", engine.SubscribeOptions{})
		s.Shop.Close()
		s.changes(1, 0)(s.Client.Pause(ctx, outage.Billing, request))
		orders := s.database.Collection("orders")
		must(orders.InsertOne(ctx, bson.M{"_id": 1}))
		err := s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			s.changes(1, 0)(s.Client.Pause(inside, other, request))
			defer s.Client.Resume(inside, other, request)
			_, err := orders.InsertOne(inside, bson.M{"_id": 1})
			return err
		})
		if !mongo.IsDuplicateKeyError(err) || s.isPaused(ctx, other) {
			s.Fatalf("the handler has ended with %v, and has left its pause", err)
		}

		isFirst := true
		err = s.guardedWithin(2, func(inside context.Context) error {
			if !isFirst {
				s.changes(1, 0)(s.Client.Pause(ctx, other, request))
				return errAborted
			}
			isFirst = false
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			s.changes(0, 1)(s.Client.Resume(inside, other, request))
			return errTransient
		})
		if !errors.Is(err, errAborted) || !s.isPaused(ctx, other) {
			s.Errorf("the handler has ended with %v, and the operator's pause is gone", err)
		}
	})
}

func TestAGuardDoesNotRepeatAResumeThatWasCancelledOrOverruled(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		other := s.subscribe("other", engine.SubscribeOptions{})
		s.Shop.Close()
		s.changes(1, 0)(s.Client.Pause(ctx, outage.Billing, request))
		s.changes(1, 0)(s.Client.Pause(ctx, other, request))
		err := s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			late, cancel := context.WithCancel(inside)
			cancel()
			_, err := s.Client.Resume(late, other, request)
			return err
		})
		if !errors.Is(err, context.Canceled) || !s.isPaused(ctx, other) {
			s.Fatalf("the handler has ended with %v, and its cancelled Resume has taken effect", err)
		}

		isFirst := true
		err = s.guardedWithin(2, func(inside context.Context) error {
			if !isFirst {
				s.changes(0, 1)(s.Client.Pause(ctx, other, request))
				return errAborted
			}
			isFirst = false
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			s.changes(1, 0)(s.Client.Resume(inside, other, request))
			return errTransient
		})
		if !errors.Is(err, errAborted) || !s.isPaused(ctx, other) {
			s.Errorf("the handler has ended with %v, and the operator's later pause is gone", err)
		}
	})
}

func TestAGuardRepeatsTheCleanupOfAGroupWhoseRemovalIsRolledBack(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.Shop.Close()
		err := s.guardedWithin(2, func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Pause(inside, outage.Billing, request))
			defer s.Client.Resume(inside, outage.Billing, request)
			if _, err := s.Client.Remove(inside, outage.Billing, request); err != nil {
				return err
			}
			return errAborted
		})
		if !errors.Is(err, errAborted) || s.isPaused(ctx, outage.Billing) {
			s.Errorf("the handler has ended with %v, and has left its pause", err)
		}
	})
}

func TestAGuardedRerunCountsEveryRealChange(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.Shop.Close()
		end := error(errTransient)
		must(0, s.guardedWithin(2, func(inside context.Context) error {
			defer func() { end = nil }()
			s.changes(1, 0)(s.Client.Pause(inside, outage.Billing, request))
			s.changes(0, 1)(s.Client.Pause(ctx, outage.Billing, request))
			s.changes(1, 0)(s.Client.Resume(inside, outage.Billing, request))
			return end
		}))
	})
}

func TestAGuardDoesNotRepeatAPauseThatHasFailed(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		other := s.subscribe("other", engine.SubscribeOptions{})
		s.Shop.Close()
		s.changes(1, 0)(s.Client.Pause(ctx, outage.Billing, request))
		err := s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			s.changes(1, 0)(s.Client.Pause(inside, other, request))
			s.changes(1, 0)(s.Client.Resume(inside, other, request))
			late, cancel := context.WithCancel(inside)
			cancel()
			_, err := s.Client.Pause(late, other, request)
			return err
		})
		if !errors.Is(err, context.Canceled) || s.isPaused(ctx, other) {
			s.Errorf("the handler has ended with %v, and has left a pause", err)
		}
	})
}
