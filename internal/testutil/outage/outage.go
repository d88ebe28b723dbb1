// Package outage runs a small shop just after an outage of its payment provider. It is the fixture
// for the console's demo and for the tests of the operator tools.
package outage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// The shop's subscriptions.
var (
	// Billing has one failed delivery for each order. A manual retry succeeds.
	Billing = operate.Scope{Group: "billing", Topic: "order.placed"}
	// Mail is at-most-once, and has failed for the first order.
	Mail = operate.Scope{Group: "mail", Topic: "order.placed"}
	// Ledger is ordered. Its first event always fails, and blocks the others.
	Ledger = operate.Scope{Group: "billing", Topic: "ledger.entry"}
	// Payouts is ordered by key, and exists only after HoldKeys.
	Payouts = operate.Scope{Group: "billing", Topic: "payout.due"}
)

// Orders is how many events each topic has.
const Orders = 7

type order struct {
	Number int    `bson:"number"`
	Cents  int    `bson:"cents"`
	Note   string `bson:"note"`
}

const firstOrder = 1041

// Shop is the running fixture.
type Shop struct {
	Client *operate.Client
	// Orders and Entries are event IDs, in order.
	Orders, Entries []string

	engines []*engine.Engine
}

// Start starts the workers and publishes the events. It returns when the failures are stored.
func Start(ctx context.Context, database store.Store) (*Shop, error) {
	client, err := operate.New(operate.Options{Store: database})
	if err != nil {
		return nil, err
	}
	s := &Shop{Client: client}
	if err = s.subscribe(ctx, database); err == nil {
		err = s.publish(ctx)
	}
	if err == nil {
		err = s.awaitFailures(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func charge(_ context.Context, event engine.Event[order]) error {
	if event.Attempt > 2 {
		return nil
	}
	return fmt.Errorf("charging order %d: the payment provider answered <h1>503 Service Unavailable</h1>",
		event.Data.Number)
}

func failFirst(message string) engine.Handler[order] {
	return func(_ context.Context, event engine.Event[order]) error {
		if event.Data.Number == firstOrder {
			return errors.New(message)
		}
		return nil
	}
}

func (s *Shop) subscribe(ctx context.Context, database store.Store) error {
	for _, worker := range []struct {
		operate.Scope
		handler engine.Handler[order]
		options engine.SubscribeOptions
	}{
		{Billing, charge, engine.SubscribeOptions{Unordered: true, MaxRetries: 1, RetryDelay: time.Millisecond}},
		{Mail, failFirst("mailbox full"), engine.SubscribeOptions{Unordered: true, Delivery: engine.AtMostOnce}},
		{Ledger, failFirst("account 4400 is closed"), engine.SubscribeOptions{RetryDelay: time.Hour}},
	} {
		e, err := engine.Open(ctx, engine.Options{
			Store: database, ConsumerGroup: worker.Group, PollInterval: 200 * time.Millisecond,
			Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			return err
		}
		s.engines = append(s.engines, e)
		_, err = engine.NewTopic[order](worker.Topic).Subscribe(ctx, e, worker.options, worker.handler)
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Shop) publish(ctx context.Context) (err error) {
	messages := make([]engine.Message[order], Orders)
	for i := range messages {
		messages[i].Data = order{firstOrder + i, 1999 + 750*i, "Leave it <b>behind</b> the gate"}
		messages[i].Headers = map[string]string{"source": "checkout"}
	}
	s.Orders, err = engine.NewTopic[order](Billing.Topic).PublishAll(ctx, s.engines[0], messages)
	if err == nil {
		s.Entries, err = engine.NewTopic[order](Ledger.Topic).PublishAll(ctx, s.engines[0], messages)
	}
	return err
}

// HeldKeys is how many keys HoldKeys holds. One of them is that of the events without a key.
const HeldKeys = 12

// HoldKeys adds the topic Payouts. The first event of each key has failed, and a second one waits
// behind it. A manual retry succeeds.
func (s *Shop) HoldKeys(ctx context.Context) error {
	topic, billing := engine.NewTopic[order](Payouts.Topic), s.engines[0]
	_, err := topic.Subscribe(ctx, billing, engine.SubscribeOptions{OrderByKey: true}, func(_ context.Context, event engine.Event[order]) error {
		if event.Attempt == 1 && event.Data.Number < firstOrder+HeldKeys {
			return engine.Permanent(errors.New("the bank has refused the account"))
		}
		return nil
	})
	if err != nil {
		return err
	}
	messages := make([]engine.Message[order], 2*HeldKeys)
	for i := range messages {
		messages[i].Data = order{Number: firstOrder + i, Cents: 5000}
		if account := i % HeldKeys; account > 0 {
			messages[i].OrderingKey = fmt.Sprint("account-", account)
		}
	}
	if _, err := topic.PublishAll(ctx, billing, messages); err != nil {
		return err
	}
	return errors.Join(s.Await(ctx, Payouts, operate.Failed, HeldKeys), s.Await(ctx, Payouts, operate.Queued, HeldKeys))
}

func (s *Shop) awaitFailures(ctx context.Context) error {
	return errors.Join(
		s.Await(ctx, Billing, operate.Failed, Orders),
		s.Await(ctx, Mail, operate.Failed, 1), s.Await(ctx, Mail, operate.Succeeded, Orders-1),
		s.Await(ctx, Ledger, operate.Retrying, 1), s.Await(ctx, Ledger, operate.Queued, Orders-1),
	)
}

// Await waits until exactly want deliveries are in the state.
func (s *Shop) Await(ctx context.Context, scope operate.Scope, state operate.State, want int) error {
	query := operate.Query{Filter: operate.Filter{Scope: scope, State: state}}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		page, err := s.Client.List(ctx, query)
		if err != nil || len(page.Deliveries) == want {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%v has %d %s deliveries, want %d", scope, len(page.Deliveries), state, want)
		}
	}
}

// Close stops the workers.
func (s *Shop) Close() (err error) {
	for _, e := range s.engines {
		err = errors.Join(err, e.Close(context.Background()))
	}
	return err
}
