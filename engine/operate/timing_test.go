package operate_test

import (
	"context"
	"errors"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/outage"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

func (s shop) inOwnTransaction(run func(context.Context) error) error {
	session := must(s.database.Client().StartSession())
	defer session.EndSession(s.Context())
	_, err := session.WithTransaction(s.Context(), func(ctx context.Context) (any, error) { return nil, run(ctx) })
	return err
}

// timedAction is an action, and how others see that it has taken effect.
type timedAction struct {
	name   string
	act    func(context.Context) (operate.Result, error)
	isDone func() bool
}

// everyAction returns a sequence in which each action changes something.
func (s shop) everyAction() []timedAction {
	ctx := s.Context()
	head := billing(s.Entries[0])
	ofTopic := func(action scopedAction) func(context.Context) (operate.Result, error) {
		return func(ctx context.Context) (operate.Result, error) { return action(ctx, outage.Billing, request) }
	}
	hasActions := func(n int) func() bool {
		return func() bool { return len(must(s.Client.Show(ctx, head)).Actions) == n }
	}
	pause := timedAction{"Pause", ofTopic(s.Client.Pause), func() bool { return s.isPaused(ctx, outage.Billing) }}
	return []timedAction{
		{"Skip", func(ctx context.Context) (operate.Result, error) { return s.Client.Skip(ctx, head, request) }, hasActions(1)},
		{"Retry", func(ctx context.Context) (operate.Result, error) { return s.Client.Retry(ctx, head, request) }, hasActions(2)},
		pause,
		{"Resume", ofTopic(s.Client.Resume), func() bool { return !pause.isDone() }},
		pause,
		{"Remove", ofTopic(s.Client.Remove), func() bool { return !s.exists(ctx, outage.Billing) }},
	}
}

type transactionRunner func(shop, func(context.Context) error) error

func inEachKindOfTransaction(t *testing.T, test func(shop, transactionRunner, timedAction)) {
	for name, transact := range map[string]transactionRunner{"guard": shop.guarded, "own": shop.inOwnTransaction} {
		t.Run(name, func(t *testing.T) {
			inShop(t, func(_ context.Context, s shop) {
				s.Shop.Close()
				for _, action := range s.everyAction() {
					test(s, transact, action)
				}
			})
		})
	}
}

func TestABareActionInATransactionIsRefused(t *testing.T) {
	inEachKindOfTransaction(t, func(s shop, transact transactionRunner, action timedAction) {
		must(0, transact(s, func(inside context.Context) error {
			s.fails(operate.ErrInvalid, "operate.OnCommit")(action.act(inside))
			s.fails(operate.ErrInvalid, "operate.OnCommit")(s.Client.RetryAll(inside, operate.Filter{}, request))
			return nil
		}))
		s.changes(1, 0)(action.act(s.Context()))
	})
}

func TestImmediatelyActsAtOnceAndOutlastsAnAbort(t *testing.T) {
	inEachKindOfTransaction(t, func(s shop, transact transactionRunner, action timedAction) {
		err := transact(s, func(inside context.Context) error {
			inside = operate.Immediately(operate.OnCommit(inside))
			s.changes(1, 0)(action.act(inside))
			if !action.isDone() {
				s.Errorf("%s has not taken effect", action.name)
			}
			must(s.collection("notes").InsertOne(inside, bson.M{}))
			return errAborted
		})
		if !errors.Is(err, errAborted) || !action.isDone() {
			s.Errorf("%s has not outlasted its transaction, which ended with %v", action.name, err)
		}
		if must(s.collection("notes").CountDocuments(s.Context(), bson.M{})) > 0 {
			s.Error("the caller's own write has left the transaction")
		}
	})
}

func TestOnCommitActsIfAndOnlyIfTheTransactionCommits(t *testing.T) {
	inEachKindOfTransaction(t, func(s shop, transact transactionRunner, action timedAction) {
		for _, end := range []error{errAborted, nil} {
			err := transact(s, func(inside context.Context) error {
				s.changes(1, 0)(action.act(operate.OnCommit(operate.Immediately(inside))))
				if action.isDone() {
					s.Errorf("%s has taken effect before the commit", action.name)
				}
				return end
			})
			if !errors.Is(err, end) || action.isDone() != (end == nil) {
				s.Errorf("%s in a transaction that ends with %v: got %v, done: %v", action.name, end, err, action.isDone())
			}
		}
	})
}

func TestOnCommitNeedsATransactionOfTheStoresClient(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		s := shop{T: t, database: testmongo.Database(t, uri)}
		own := mongostore.New(s.database)
		pause := func(ctx context.Context, on store.Store) (operate.Result, error) {
			return must(operate.New(operate.Options{Store: on})).Pause(operate.OnCommit(ctx), outage.Billing, request)
		}
		s.fails(operate.ErrInvalid, "no open transaction")(pause(t.Context(), own))
		must(0, s.guarded(func(inside context.Context) error {
			s.fails(operate.ErrInvalid, "the store's client")(pause(inside, mongostore.New(testmongo.Database(t, uri))))
			s.fails(operate.ErrInvalid, "store.Transactional")(pause(inside, struct{ store.Store }{own}))
			return nil
		}))
	})
}

func TestAnImmediatePauseCanEndOnCommit(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.Shop.Close()
		runs := 0
		err := s.guardedWithin(3, func(inside context.Context) error {
			runs++
			must(s.Client.Pause(operate.Immediately(inside), outage.Billing, request))
			if runs < 3 { // discovery writes likewise, until the guard locks the subscription
				must(s.collection("subscriptions").UpdateMany(ctx, bson.M{}, bson.M{"$inc": bson.M{"traffic": 1}}))
			}
			err := unwrapped(operate.OnCommit(inside), s.Client.Resume, outage.Billing)
			if !s.isPaused(ctx, outage.Billing) {
				s.Error("resumed before the commit")
			}
			return err
		})
		if err != nil || s.isPaused(ctx, outage.Billing) {
			s.Errorf("not resumed: %v", err)
		}

		err = s.guardedWithin(2, func(inside context.Context) error {
			must(s.Client.Pause(operate.Immediately(inside), outage.Billing, request))
			return unwrapped(operate.OnCommit(inside), s.Client.Remove, outage.Billing)
		})
		if err != nil || s.exists(ctx, outage.Billing) {
			s.Errorf("not removed: %v", err)
		}
	})
}

func TestImmediatelyDoesNotWaitForItsOwnTransaction(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.Shop.Close()
		must(s.Client.Pause(ctx, outage.Billing, request))
		must(0, s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(s.Client.Resume(operate.OnCommit(inside), outage.Billing, request))
			for _, action := range []scopedAction{s.Client.Resume, s.Client.Remove} {
				s.fails(operate.ErrRefused, "has locked")(action(operate.Immediately(inside), outage.Billing, request))
			}
			return nil
		}))
	})
}

// Another handler's commit can end the pause just before the guard locks the subscription.
func TestTheLockOfARerunGivesWayToAnImmediateCall(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.Shop.Close()
		runs := 0
		err := s.guardedWithin(5, func(inside context.Context) error {
			runs++
			if err := unwrapped(operate.Immediately(inside), s.Client.Pause, outage.Billing); err != nil {
				return err
			}
			if !s.isPaused(ctx, outage.Billing) {
				s.Errorf("run %d has not paused", runs)
			}
			if runs == 2 {
				must(s.Client.Resume(ctx, outage.Billing, request))
			}
			return unwrapped(operate.OnCommit(inside), s.Client.Resume, outage.Billing)
		})
		if err != nil || s.isPaused(ctx, outage.Billing) {
			s.Errorf("not resumed after %d runs: %v", runs, err)
		}
	})
}
