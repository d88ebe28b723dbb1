// Package durable de-duplicates events in PostgreSQL: claim, business writes and COMMIT are one
// transaction, so an event has its effect exactly once whatever crashes, as long as the effect is a
// write in that transaction.
//
//	x, err := durable.NewPgxExecutor(pool, durable.Options{})
//	err = x.Migrate(ctx)
//	...
//	outcome, err := x.Consume(ctx, durable.Event{ID: e.ID, Topic: e.Topic}, func(ctx context.Context, tx pgx.Tx) error {
//		_, err := tx.Exec(ctx, "UPDATE accounts SET …", …)
//		return err
//	})
//
// Acknowledge the event if and only if err is nil: also when the reply to COMMIT was lost, the
// redelivery finds the row, or does not, and is right in both cases.
//
// # What is promised, and what is not
//
// Unlike a claim in Redis, a row survives a flush, an eviction and a failover of Redis. It does not
// survive the loss of PostgreSQL's own last commits (a failover to an asynchronous replica): then
// the business writes of that transaction are lost with it. A redelivery repairs both; an event
// that was acknowledged before the failover is not delivered again. What the function does outside
// of its transaction can happen again. Claims are deleted after the retention: an event that is
// redelivered later is consumed again (see Options.RefuseOlder).
//
// The table has no column for the consumer. If more than one consumes a topic in one database, each
// appends its name to the topic: "orders#billing".
package durable

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/pgport"
)

var (
	// ErrRetry means that the transaction lost against another one and can be made again:
	// serialization failure or deadlock.
	ErrRetry = errors.New("durable: transaction must be retried")
	// ErrTooOld means that an event is older than its claim would have been kept, so that nobody
	// knows whether it was consumed.
	ErrTooOld = errors.New("durable: event is older than the retention of claims")
	// ErrShape means that the table is there and is not what this package needs.
	ErrShape = errors.New("durable: table consumed_events has an unexpected schema")
)

// Event names an event.
type Event struct {
	ID    string
	Topic string    // or "topic#subscriber", if more than one consumer shares the database
	Time  time.Time // when it was published; only for Options.RefuseOlder
	// Wait lets Consume ask again every LockTimeout, as long as its context lasts, when another
	// transaction holds the event, or PostgreSQL cannot be reached to claim it. It holds no
	// connection meanwhile. Once the function was called, Consume ends.
	Wait bool
}

func (e Event) check() error {
	switch {
	case e.ID == "":
		return &idempotency.ConfigurationError{Field: "Event.ID", Value: e.ID, Allowed: "a non-empty string"}
	case e.Topic == "":
		return &idempotency.ConfigurationError{Field: "Event.Topic", Value: e.Topic, Allowed: "a non-empty string"}
	}
	return nil
}

// Outcome tells what became of an event.
type Outcome uint8

// The outcomes. Both are to be acknowledged, if there is no error.
const (
	Consumed  Outcome = iota + 1 // the function ran, and its writes are committed
	Duplicate                    // it was consumed before: the function did not run
)

// Options configures a Consumer. The zero value is the default.
type Options struct {
	// LockTimeout is how long a claim waits for another transaction that consumes the same event;
	// then the error is ErrInFlight. A waiting claim holds a connection. The function's own
	// statements wait as long as the database's lock_timeout lets them. Default 1 s, at most 1
	// minute.
	LockTimeout time.Duration
	// Isolation of the transactions. Default: the database's.
	Isolation pgport.Isolation
	// Tries is how often a transaction is made that fails with a serialization failure or a
	// deadlock. Default 3.
	Tries int
	// Retention is how long claims are kept. It must exceed the time after which the broker stops
	// redelivering. Default 30 days.
	Retention time.Duration
	// RefuseOlder makes Consume refuse events whose Time is older than Retention, with ErrTooOld.
	RefuseOlder bool
	// OnError gets every error of the sweeper, and errors for which a Handler waits. It must not
	// block. Default: slog.Default gets them.
	OnError func(error)
	// Host is the machine. Default host.New.
	Host host.Host
}

func (o Options) withDefaults() (Options, error) {
	if o.LockTimeout == 0 {
		o.LockTimeout = time.Second
	}
	if o.Tries == 0 {
		o.Tries = 3
	}
	if o.Retention == 0 {
		o.Retention = 30 * 24 * time.Hour
	}
	if o.OnError == nil {
		o.OnError = func(err error) { slog.Default().Error("fencepost: durable", slog.Any("error", err)) }
	}
	if o.Host == nil {
		o.Host = host.New(host.Options{})
	}
	switch {
	case o.LockTimeout < time.Millisecond || o.LockTimeout > time.Minute:
		return o, &idempotency.ConfigurationError{Field: "Options.LockTimeout", Value: o.LockTimeout, Allowed: "1ms to 1m"}
	case o.Tries < 1 || o.Tries > 100:
		return o, &idempotency.ConfigurationError{Field: "Options.Tries", Value: o.Tries, Allowed: "1 to 100"}
	case o.Retention < time.Hour || o.Retention > 10*366*24*time.Hour:
		return o, &idempotency.ConfigurationError{Field: "Options.Retention", Value: o.Retention, Allowed: "1h to 10 years"}
	}
	switch o.Isolation {
	case "", pgport.ReadCommitted, pgport.RepeatableRead, pgport.Serializable:
		return o, nil
	}
	return o, &idempotency.ConfigurationError{Field: "Options.Isolation", Value: o.Isolation, Allowed: "empty, read committed, repeatable read or serializable"}
}

// Consumer consumes events over a port. NewPgxExecutor makes one for pgx. It is safe for concurrent
// use.
type Consumer struct {
	db      pgport.DB
	options Options
	host    host.Host
	topics  map[string]bool
	changed host.Signal
	stop    context.CancelCauseFunc
	running bool
	closed  bool
}

// Over returns a consumer over a port.
func Over(db pgport.DB, options Options) (*Consumer, error) {
	options, err := options.withDefaults()
	if err != nil {
		return nil, err
	}
	if db == nil {
		return nil, &idempotency.ConfigurationError{Field: "db", Value: nil, Allowed: "a database"}
	}
	return &Consumer{db: db, options: options, host: options.Host, topics: map[string]bool{}, changed: options.Host.NewSignal()}, nil
}

// Consume claims the event, runs the function and commits, in one transaction. A duplicate is no
// error.
//
// The function runs again, in a new transaction, when its transaction failed with a serialization
// failure or a deadlock. Its error, and its panic, roll everything back. It must not end the
// transaction itself, least of all by ROLLBACK AND CHAIN, which nobody notices. ErrInFlight means
// that another transaction consumes the event: do not acknowledge. So does every other error.
func (c *Consumer) Consume(ctx context.Context, e Event, function func(ctx context.Context, tx pgport.Tx) error) (outcome Outcome, err error) {
	if function == nil {
		return 0, noFunction()
	}
	if e.Wait {
		return c.persist(ctx, e, function)
	}
	return c.consume(ctx, e, function)
}

func noFunction() error {
	return &idempotency.ConfigurationError{Field: "function", Value: nil, Allowed: "a function"}
}

// consume is Consume, and claims only if there is no function.
func (c *Consumer) consume(ctx context.Context, e Event, function func(ctx context.Context, tx pgport.Tx) error) (outcome Outcome, err error) {
	if err := c.admit(e); err != nil {
		return 0, err
	}
	for try := 1; ; try++ {
		outcome, err = c.consumeOnce(ctx, e, function)
		if !errors.Is(err, ErrRetry) || try == c.options.Tries {
			return outcome, err
		}
	}
}

func (c *Consumer) consumeOnce(ctx context.Context, e Event, function func(ctx context.Context, tx pgport.Tx) error) (Outcome, error) {
	tx, err := c.db.Begin(ctx, c.options.Isolation)
	if err != nil {
		return 0, fmt.Errorf("durable: begin: %w", err)
	}
	// after an error, a duplicate, a panic or runtime.Goexit; after Commit it does nothing
	defer func() { _ = tx.Rollback(context.WithoutCancel(ctx)) }()
	claimed, err := c.claim(ctx, tx, e)
	if err != nil {
		return 0, err
	}
	if !claimed {
		return Duplicate, nil
	}
	if function != nil {
		if err := function(ctx, tx); err != nil {
			return 0, retryable(err)
		}
	}
	if err := tx.Commit(ctx); err != nil {
		return 0, classify(fmt.Errorf("durable: commit: %w", err))
	}
	return Consumed, nil
}

// claim claims within the transaction, waiting for others no longer than LockTimeout. The function
// waits as it would without a claim: a table that somebody alters must not fail its events.
func (c *Consumer) claim(ctx context.Context, tx pgport.Tx, e Event) (claimed bool, err error) {
	timeout := strconv.FormatInt(c.options.LockTimeout.Milliseconds(), 10)
	before, err := tx.Text(ctx, pgport.LockTimeout, timeout)
	if err != nil {
		return false, classify(fmt.Errorf("durable: lock timeout: %w", err))
	}
	return inserted(tx.Exec(ctx, pgport.ClaimAndRestore, e.ID, e.Topic, before))
}

// Claim claims the event within the caller's transaction: it is claimed if and only if that
// transaction commits. It is false if the event was consumed before. ErrInFlight if another
// transaction holds the event for longer than lock_timeout; ErrRetry if the transaction's snapshot
// is older than the other's commit.
func Claim(ctx context.Context, tx pgport.Executor, e Event) (claimed bool, err error) {
	if err := e.check(); err != nil {
		return false, err
	}
	return inserted(tx.Exec(ctx, pgport.Claim, e.ID, e.Topic))
}

func inserted(rows int64, err error) (claimed bool, _ error) {
	if err != nil {
		return false, classify(fmt.Errorf("durable: claim: %w", err))
	}
	return rows == 1, nil
}

// classify adds what an error of the server means that comes from a step of the claim.
func classify(err error) error {
	if pgport.HasCode(err, pgport.LockNotAvailable) {
		return fmt.Errorf("%w: %w", idempotency.ErrInFlight, err)
	}
	return retryable(err)
}

// retryable marks what a new transaction may not meet again. That a function waited too long for a
// lock of its own says nothing about the event.
func retryable(err error) error {
	if pgport.HasCode(err, pgport.SerializationFailure, pgport.DeadlockDetected) {
		return fmt.Errorf("%w: %w", ErrRetry, err)
	}
	return err
}

// ConsumeAtMostOnce commits the claim alone, and then runs the function. If the process dies in
// between, or the function fails, the event is lost: its redelivery is a duplicate. Use it only
// where running twice is worse than not at all, and the effect cannot be part of a transaction.
func (c *Consumer) ConsumeAtMostOnce(ctx context.Context, e Event, function func(ctx context.Context) error) (Outcome, error) {
	if function == nil {
		return 0, noFunction()
	}
	outcome, err := c.consume(ctx, e, nil)
	if err != nil || outcome == Duplicate {
		return outcome, err
	}
	return outcome, function(ctx)
}

func (c *Consumer) admit(e Event) error {
	if err := e.check(); err != nil {
		return err
	}
	if !c.options.RefuseOlder {
		return nil
	}
	if e.Time.IsZero() {
		return &idempotency.ConfigurationError{Field: "Event.Time", Allowed: "a time, since Options.RefuseOlder is set"}
	}
	var now time.Time
	c.host.Enter(func() { now = c.host.Now() })
	if age := now.Sub(e.Time); age > c.options.Retention {
		return fmt.Errorf("%w: %s of %s is %v old", ErrTooOld, e.ID, e.Topic, age)
	}
	return nil
}

// Worker registers the only function for a topic with this Consumer and returns what consumes its
// events. Two functions under one topic would take each other's events for duplicates: the second
// gets an error. So make one Consumer for a database; what another Consumer, another process or a
// Handler consumes is not seen here.
func (c *Consumer) Worker(topic string, function func(ctx context.Context, tx pgport.Tx, e Event) error) (func(ctx context.Context, e Event) (Outcome, error), error) {
	if topic == "" {
		return nil, &idempotency.ConfigurationError{Field: "topic", Value: topic, Allowed: "a non-empty name"}
	}
	if function == nil {
		return nil, noFunction()
	}
	taken := false
	c.host.Enter(func() {
		taken = c.topics[topic]
		c.topics[topic] = true
	})
	if taken {
		return nil, &idempotency.ConfigurationError{Field: "topic", Value: topic, Allowed: `a topic without a consumer; write "topic#subscriber" if there are more`}
	}
	return func(ctx context.Context, e Event) (Outcome, error) {
		if e.Topic != topic {
			return 0, &idempotency.ConfigurationError{Field: "Event.Topic", Value: e.Topic, Allowed: topic}
		}
		return c.Consume(ctx, e, func(ctx context.Context, tx pgport.Tx) error { return function(ctx, tx, e) })
	}, nil
}
