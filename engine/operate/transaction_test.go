package operate_test

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/protocol"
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
				if _, err := c.Skip(operate.OnCommit(ctx), head, request); err != nil {
					return nil, err
				}
				if _, err := c.Retry(operate.OnCommit(ctx), head, request); err != nil { // it must see the skip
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
			if _, err := s.Client.Skip(operate.Immediately(ctx), head, request); err != nil {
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

func TestPauseJoinsATransactionThatAGuardedHandlerStarts(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		scope := must(s.Client.Show(ctx, billing(s.Entries[0]))).Scope
		session := must(s.database.Client().StartSession())
		defer session.EndSession(ctx)
		err := s.guarded(func(inside context.Context) error {
			_, err := session.WithTransaction(inside, func(own context.Context) (any, error) {
				if _, err := s.Client.Pause(operate.OnCommit(own), scope, request); err != nil {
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

// beforeResume calls a function before each write of a Resume.
type beforeResume struct {
	store.Store
	call func()
}

func (b beforeResume) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	if command.Point == protocol.TopicResume {
		b.call()
	}
	return b.Store.Run(ctx, command)
}

func TestAGuardedResumeTriesAgainIfAnotherOperatorGetsInBetween(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.changes(1, 0)(s.Client.Pause(ctx, outage.Billing, request))
		overtake := sync.OnceFunc(func() { s.changes(0, 1)(s.Client.Pause(ctx, outage.Billing, request)) })
		client := must(operate.New(operate.Options{Store: beforeResume{mongostore.New(s.database), overtake}}))
		must(0, s.guarded(func(inside context.Context) error {
			s.changes(1, 0)(client.Resume(operate.Immediately(inside), outage.Billing, request))
			return nil
		}))
		if s.isPaused(ctx, outage.Billing) {
			s.Error("the topic is still paused")
		}
	})
}

// countingReads counts the occurrences of the point that kept plans name.
type countingReads struct {
	store.Store
	reads int
}

func (c *countingReads) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	if command.Point == protocol.OperatorRead {
		c.reads++
	}
	return c.Store.Run(ctx, command)
}

func TestAGuardShiftsNoOccurrenceOfAnOperatorsRead(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		s.Shop.Close()
		counter := &countingReads{Store: mongostore.New(s.database)}
		client := must(operate.New(operate.Options{Store: counter}))
		act := func(ctx context.Context) error {
			must(client.Pause(operate.Immediately(ctx), outage.Ledger, request))
			must(client.Overview(ctx, outage.Ledger))
			must(client.Resume(operate.Immediately(ctx), outage.Ledger, request))
			return nil
		}
		must(0, act(ctx))
		plain := counter.reads
		must(0, s.guarded(act))
		if guarded := counter.reads - plain; guarded != plain || plain == 0 {
			s.Errorf("%d reads under a guard, and %d without", guarded, plain)
		}
	})
}
