package operate_test

// Guarded handlers that remove a group, and pause or resume too.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/outage"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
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

// replaceBilling leaves outage.Billing paused. Its removal writes the successor's subscription.
func (s shop) replaceBilling() (successor operate.Scope) {
	s.Shop.Close()
	return s.subscribe("successor", engine.SubscribeOptions{Replaces: outage.Billing.Group})
}

func TestAGuardedHandlerPausesASuccessorAroundARemoval(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := s.replaceBilling()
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

func TestAGuardedHandlerRemovesAndPausesUnderTraffic(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := s.replaceBilling()
		err := s.guardedWithin(5, func(inside context.Context) error {
			s.touch(successor)
			s.touch(outage.Mail)
			if err := unwrapped(inside, s.Client.Remove, outage.Billing); err != nil {
				return err
			}
			return unwrapped(inside, s.Client.Pause, outage.Mail)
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
		must(s.Client.Resume(mongo.NewSessionContext(ctx, session), outage.Mail, request))
		err := s.guardedWithin(2, func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			_, err := s.Client.Pause(inside, outage.Mail, request)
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

func TestTheRerunForARemovalSeesTheStateBeforeItsOwnPause(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := s.replaceBilling()
		must(0, s.guardedWithin(2, func(inside context.Context) error {
			if s.isPaused(inside, successor) {
				s.Error("the handler takes its pause for that of another operator")
			}
			s.changes(1, 0)(s.Client.Pause(inside, successor, operate.Request{DryRun: true}))
			s.changes(1, 0)(s.Client.Pause(inside, successor, request))
			if !s.isPaused(inside, successor) {
				s.Error("the handler does not see its pause")
			}
			return unwrapped(inside, s.Client.Remove, outage.Billing)
		}))
	})
}

func TestTheRerunForARemovalStillOwnsAPauseThatAnotherHasRepeated(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := s.replaceBilling()
		overlap := sync.OnceFunc(func() { s.changes(0, 1)(s.Client.Pause(ctx, successor, request)) })
		must(0, s.guardedWithin(2, func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Pause(inside, successor, request))
			overlap()
			return unwrapped(inside, s.Client.Remove, outage.Billing)
		}))
	})
}

func TestTheRerunOfARollbackStillSeesTheSuccessor(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := s.replaceBilling()
		actions := len(must(s.Client.Overview(ctx, outage.Billing))[0].Actions)
		must(0, s.guardedWithin(2, func(inside context.Context) error {
			replacedBy := must(s.Client.Show(inside, billing(s.Orders[0]))).ReplacedBy
			seen := must(s.Client.Overview(inside, outage.Billing))[0].Actions
			if replacedBy != successor.Group || len(seen) != actions {
				s.Errorf("the handler sees the successor %q, and the actions %+v", replacedBy, seen)
			}
			s.changes(1, 0)(s.Client.Pause(inside, successor, request))
			if r := s.changes(1, 0)(s.Client.Resume(inside, outage.Billing, request)); len(r.Warnings) != 1 {
				s.Errorf("the rollback has the warnings %q", r.Warnings)
			}
			return unwrapped(inside, s.Client.Remove, successor)
		}))
		if s.exists(ctx, successor) || s.isPaused(ctx, outage.Billing) {
			s.Error("the rollback is incomplete")
		}
	})
}

func TestTheRerunForARemovalDoesNotEndALaterPause(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := s.replaceBilling()
		s.changes(1, 0)(s.Client.Pause(ctx, successor, request))
		emergency := operate.Request{By: "monitor", Reason: "it fails"}
		overrule := sync.OnceFunc(func() { s.changes(1, 0)(s.Client.Pause(ctx, successor, emergency)) })
		must(0, s.guardedWithin(2, func(inside context.Context) error {
			s.changes(0, 1)(s.Client.Pause(inside, successor, request))
			s.changes(1, 0)(s.Client.Resume(inside, successor, request))
			overrule()
			return unwrapped(inside, s.Client.Remove, outage.Billing)
		}))
		if !s.isPaused(ctx, successor) {
			s.Error("the operator's pause is gone")
		}
	})
}

func TestARemovalThroughAnotherClientNeedsNoRerun(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		started := must(outage.Start(t.Context(), mongostore.New(testmongo.Database(t, uri))))
		started.Close()
		s := shop{started, t, testmongo.Database(t, uri)} // the guard's client
		must(0, s.guarded(func(inside context.Context) error {
			for _, scope := range []operate.Scope{outage.Billing, outage.Mail} {
				s.changes(1, 0)(s.Client.Pause(inside, scope, request))
				s.changes(1, 0)(s.Client.Remove(inside, scope, request))
				if s.exists(t.Context(), scope) {
					s.Error("the removal waits for the commit")
				}
			}
			return nil
		}))
	})
}

func TestAFailedRerunEndsThePausesOfItsFirstRun(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		other := s.subscribe("other", engine.SubscribeOptions{})
		s.Shop.Close()
		err := s.guardedWithin(2, func(inside context.Context) error {
			for _, scope := range []operate.Scope{other, outage.Billing} {
				if !s.isPaused(inside, scope) {
					s.changes(1, 0)(s.Client.Pause(inside, scope, request))
				}
			}
			if _, err := s.Client.Remove(inside, outage.Billing, request); err != nil {
				return err
			}
			s.changes(1, 0)(s.Client.Resume(inside, other, request))
			s.fails(operate.ErrNotFound, "no subscription")(s.Client.Resume(inside, outage.Billing, request))
			return errAborted
		})
		if !errors.Is(err, errAborted) || s.isPaused(ctx, outage.Billing) || s.isPaused(ctx, other) {
			s.Errorf("the handler has ended with %v, and its cleanup has not taken effect", err)
		}
	})
}

func TestAGuardDoesNotResumeWhatItsHandlerHasOnlyRemoved(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.replaceBilling()
		err := s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			s.fails(operate.ErrNotFound, "no subscription")(s.Client.Resume(inside, outage.Billing, request))
			return errAborted
		})
		if !errors.Is(err, errAborted) || !s.isPaused(ctx, outage.Billing) {
			s.Errorf("the handler has ended with %v, and the group runs again", err)
		}
	})
}

func TestAGuardedRerunThatFailsStillEndsThePauseOfAnEarlierRun(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := s.replaceBilling()
		err := s.guardedWithin(2, func(inside context.Context) error {
			if !s.isPaused(inside, successor) {
				s.changes(1, 0)(s.Client.Pause(inside, successor, request))
				return errTransient
			}
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			must(s.Client.Resume(inside, successor, request))
			return errAborted
		})
		if !errors.Is(err, errAborted) || s.isPaused(ctx, successor) {
			s.Errorf("the handler has ended with %v, and has left its pause", err)
		}
	})
}

func TestAResumeThatHasJoinedOutlastsTheFailureOfItsGuardedHandler(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := s.replaceBilling()
		s.changes(1, 0)(s.Client.Pause(ctx, successor, request)) // as an earlier attempt may have
		err := s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			s.changes(1, 0)(s.Client.Resume(inside, successor, request))
			return errAborted
		})
		if !errors.Is(err, errAborted) || !s.exists(ctx, outage.Billing) || s.isPaused(ctx, successor) {
			s.Errorf("only the end of the pause should outlast the handler, which ended with %v", err)
		}
	})
}

func TestAGuardRepeatsACleanupAfterADatabaseErrorAndGivesWayToAnOperator(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := s.replaceBilling()
		orders := s.database.Collection("orders")
		must(orders.InsertOne(ctx, bson.M{"_id": 1}))
		err := s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			s.changes(1, 0)(s.Client.Pause(inside, successor, request))
			defer s.Client.Resume(inside, successor, request)
			_, err := orders.InsertOne(inside, bson.M{"_id": 1})
			return err
		})
		if !mongo.IsDuplicateKeyError(err) || s.isPaused(ctx, successor) {
			s.Fatalf("the handler has ended with %v, and has left its pause", err)
		}

		isFirst := true
		err = s.guardedWithin(2, func(inside context.Context) error {
			if !isFirst {
				s.changes(1, 0)(s.Client.Pause(ctx, successor, request))
				return errAborted
			}
			isFirst = false
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			s.changes(0, 1)(s.Client.Resume(inside, successor, request))
			return errTransient
		})
		if !errors.Is(err, errAborted) || !s.isPaused(ctx, successor) {
			s.Errorf("the handler has ended with %v, and the operator's pause is gone", err)
		}
	})
}

func TestAGuardDoesNotRepeatAResumeThatWasCancelledOrOverruled(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := s.replaceBilling()
		s.changes(1, 0)(s.Client.Pause(ctx, successor, request))
		err := s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			late, cancel := context.WithCancel(inside)
			cancel()
			_, err := s.Client.Resume(late, successor, request)
			return err
		})
		if !errors.Is(err, context.Canceled) || !s.isPaused(ctx, successor) {
			s.Fatalf("the handler has ended with %v, and its cancelled Resume has taken effect", err)
		}

		isFirst := true
		err = s.guardedWithin(2, func(inside context.Context) error {
			if !isFirst {
				s.changes(0, 1)(s.Client.Pause(ctx, successor, request))
				return errAborted
			}
			isFirst = false
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			s.changes(1, 0)(s.Client.Resume(inside, successor, request))
			return errTransient
		})
		if !errors.Is(err, errAborted) || !s.isPaused(ctx, successor) {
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

func TestAGuardDoesNotRepeatAPauseThatHasFailed(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		successor := s.replaceBilling()
		err := s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Remove(inside, outage.Billing, request))
			s.changes(1, 0)(s.Client.Pause(inside, successor, request))
			s.changes(1, 0)(s.Client.Resume(inside, successor, request))
			late, cancel := context.WithCancel(inside)
			cancel()
			_, err := s.Client.Pause(late, successor, request)
			return err
		})
		if !errors.Is(err, context.Canceled) || s.isPaused(ctx, successor) {
			s.Errorf("the handler has ended with %v, and has left a pause", err)
		}
	})
}
