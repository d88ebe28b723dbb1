// Package pgconsumer is the part of package durable that needs no driver. The types of durable
// are aliases of these, and a program imports this package only for [EventOf].
//
// It stands apart so that a test in the simulator does not compile pgx.
package pgconsumer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/internal/lineage"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

var (
	// ErrRetry means that the transaction hit a serialization failure or a deadlock, and can be
	// retried.
	ErrRetry = errors.New("durable: transaction must be retried")
	// ErrTooOld means that an event is older than Options.Retention, so its claim may have been
	// deleted.
	ErrTooOld = idempotency.ErrTooOld
	// ErrSchema means that the claims table exists with an incompatible schema.
	ErrSchema = errors.New("durable: table consumed_events has an unexpected schema")
)

// Event identifies an event.
type Event struct {
	ID    string    // any bytes; one that does not fit the table is stored as its digest
	Topic string    // or "topic#subscriber", if more than one consumer shares the database
	Time  time.Time // when it was published; needed only for Options.RefuseOlder
	// Wait makes Consume retry every LockTimeout, until its context is done, while another
	// transaction holds the event or PostgreSQL is unreachable. It holds no connection between
	// tries. It stops waiting once the function has been called.
	Wait bool
	// Lineage is engine.Event.Lineage. If it is empty, the handler's context provides it.
	Lineage string `json:"-" bson:"-"`
}

// claimEach claims the event for its group and for those that the group has replaced. It reports
// whether all claims were new.
func (e Event) claimEach(ctx context.Context, claim func(topic string) (bool, error)) (claimed bool, err error) {
	var suffixes []string // as EventOf appends them
	for _, group := range lineage.Groups(ctx, e.Lineage) {
		suffixes = append(suffixes, "#"+group)
	}
	for _, topic := range lineage.Names(e.Topic, suffixes) {
		claimed, err = claim(topic)
		if !claimed || err != nil {
			break
		}
	}
	return claimed, err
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

// Outcome reports whether an event was consumed or skipped.
type Outcome uint8

// The outcomes. Acknowledge the event after either, if the error is nil.
const (
	Consumed  Outcome = iota + 1 // the function ran, and its writes are committed
	Duplicate                    // the event was already consumed; the function did not run
)

// Options configures a Consumer. Every field has a default.
type Options struct {
	// LockTimeout is how long a claim waits for another transaction that holds the same event,
	// before it fails with idempotency.ErrInFlight. A waiting claim holds a connection. The
	// function's own statements keep the database's lock_timeout. Default 1 s, at most 1 minute.
	LockTimeout time.Duration
	// Isolation is the isolation level of the transactions: "read committed", "repeatable read" or
	// "serializable". Default: the database's.
	Isolation pgport.Isolation
	// Tries is the maximum number of attempts at a transaction that hits a serialization failure or
	// a deadlock. Default 3.
	Tries int
	// Retention is how long claims are kept. It must exceed the broker's redelivery window. Default
	// 30 days.
	Retention time.Duration
	// RefuseOlder makes Consume return ErrTooOld for an event whose Time is older than Retention.
	// It is for other brokers: an event of the engine is always refused if it has run before that.
	RefuseOlder bool
	// OnError receives the sweeper's errors, and those that Event.Wait retries. It must not block.
	// Default: log them to slog.Default.
	OnError func(error)
	// Host provides time and tasks; simulations replace it. Default host.New.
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
	return o, &idempotency.ConfigurationError{
		Field: "Options.Isolation", Value: o.Isolation,
		Allowed: "empty, read committed, repeatable read or serializable",
	}
}

// Consumer consumes events through a [pgport.DB]. It is safe for concurrent use.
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

// New returns a Consumer that uses db.
func New(db pgport.DB, options Options) (*Consumer, error) {
	options, err := options.withDefaults()
	if err != nil {
		return nil, err
	}
	if db == nil {
		return nil, &idempotency.ConfigurationError{Field: "db", Value: nil, Allowed: "a database"}
	}
	return &Consumer{db: db, options: options, host: options.Host, topics: map[string]bool{}, changed: options.Host.NewSignal()}, nil
}

// Consume claims the event, runs function and commits, all in one transaction. For a duplicate it
// returns [Duplicate] and no error.
//
// After a serialization failure or a deadlock, function runs again in a new transaction. An error
// or a panic rolls everything back. The function must not end the transaction itself; ROLLBACK AND
// CHAIN in particular cannot be detected.
//
// Do not acknowledge the event after any error. [idempotency.ErrInFlight] means that another
// transaction is consuming it.
func (c *Consumer) Consume(
	ctx context.Context, e Event, function func(ctx context.Context, tx pgport.Tx) error,
) (outcome Outcome, err error) {
	if function == nil {
		return 0, nilFunctionError()
	}
	if e.Wait {
		return c.consumeWaiting(ctx, e, function)
	}
	return c.consume(ctx, e, function)
}

func nilFunctionError() error {
	return &idempotency.ConfigurationError{Field: "function", Value: nil, Allowed: "a function"}
}

// consume is Consume without waiting. With a nil function it only claims.
func (c *Consumer) consume(
	ctx context.Context, e Event, function func(ctx context.Context, tx pgport.Tx) error,
) (outcome Outcome, err error) {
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
	// Covers errors, duplicates, panics and runtime.Goexit. It is a no-op after Commit.
	defer func() { _ = tx.Rollback(context.WithoutCancel(ctx)) }()
	claimed, err := c.claim(ctx, tx, e)
	if err != nil {
		return 0, err
	}
	if !claimed {
		attempt.NoteRecord(ctx)
		return Duplicate, nil
	}
	if err := attempt.CheckRetention(ctx, c.options.Retention); err != nil {
		return 0, err
	}
	if function != nil {
		if err := function(ctx, tx); err != nil {
			return 0, retryable(err)
		}
	}
	attempt.NoteRecord(ctx) // even a commit that fails may have been applied
	if err := tx.Commit(ctx); err != nil {
		return 0, classify(fmt.Errorf("durable: commit: %w", err))
	}
	return Consumed, nil
}

// claim inserts the claim under LockTimeout, then restores the previous lock_timeout, so that a
// concurrent ALTER TABLE does not fail the function's statements.
func (c *Consumer) claim(ctx context.Context, tx pgport.Tx, e Event) (claimed bool, err error) {
	timeout := strconv.FormatInt(c.options.LockTimeout.Milliseconds(), 10)
	return e.claimEach(ctx, func(topic string) (bool, error) {
		before, err := tx.Text(ctx, pgport.LockTimeout, timeout)
		if err != nil {
			return false, classify(fmt.Errorf("durable: lock timeout: %w", err))
		}
		return insert(ctx, tx, pgport.ClaimAndRestore, e.ID, topic, before)
	})
}

// Claim is the part of durable.ClaimEvent that needs no driver.
func Claim(ctx context.Context, tx pgport.Executor, e Event) (claimed bool, err error) {
	if err := e.check(); err != nil {
		return false, err
	}
	return e.claimEach(ctx, func(topic string) (bool, error) { return insert(ctx, tx, pgport.Claim, e.ID, topic) })
}

// classify wraps a server error from a claim or commit in the matching sentinel error.
func classify(err error) error {
	if pgport.HasCode(err, pgport.LockNotAvailable) {
		return fmt.Errorf("%w: %w", idempotency.ErrInFlight, err)
	}
	return retryable(err)
}

// retryable wraps serialization failures and deadlocks in ErrRetry. Unlike classify it ignores lock
// timeouts: one in the user's function does not mean that the event is in flight.
func retryable(err error) error {
	if pgport.HasCode(err, pgport.SerializationFailure, pgport.DeadlockDetected) {
		return fmt.Errorf("%w: %w", ErrRetry, err)
	}
	return err
}

// ConsumeAtMostOnce commits the claim first, and then runs function. If the process crashes in
// between, or function fails, the event is lost: its redelivery counts as a duplicate. Use it only
// if the effect cannot be transactional and repeating it is worse than losing it.
func (c *Consumer) ConsumeAtMostOnce(ctx context.Context, e Event, function func(ctx context.Context) error) (Outcome, error) {
	if function == nil {
		return 0, nilFunctionError()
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

// Worker registers function for a topic, and returns a function that consumes the topic's events.
//
// Registering a topic twice is an error, because each function would see the other's events as
// duplicates. The check covers only this Consumer's workers, not other Consumers, other processes
// or [Handler]. Create one Consumer per database.
func (c *Consumer) Worker(
	topic string, function func(ctx context.Context, tx pgport.Tx, e Event) error,
) (func(ctx context.Context, e Event) (Outcome, error), error) {
	if topic == "" {
		return nil, &idempotency.ConfigurationError{Field: "topic", Value: topic, Allowed: "a non-empty name"}
	}
	if function == nil {
		return nil, nilFunctionError()
	}
	taken := false
	c.host.Enter(func() {
		taken = c.topics[topic]
		c.topics[topic] = true
	})
	if taken {
		return nil, &idempotency.ConfigurationError{
			Field: "topic", Value: topic,
			Allowed: `a topic without a consumer; write "topic#subscriber" if there are more`,
		}
	}
	return func(ctx context.Context, e Event) (Outcome, error) {
		if e.Topic != topic {
			return 0, &idempotency.ConfigurationError{Field: "Event.Topic", Value: e.Topic, Allowed: topic}
		}
		return c.Consume(ctx, e, func(ctx context.Context, tx pgport.Tx) error { return function(ctx, tx, e) })
	}, nil
}
