// Package pgtest is the contract test suite for the database behavior that package durable relies
// on. It is the guards' own; users want [durable].
//
// The suite runs on the model in internal/enginetest/pgsim and on a real PostgreSQL. A test that
// the real server fails is wrong; one that only the model fails shows a bug in the model.
package pgtest

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable/pgconsumer"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

// Subject is a database under test. It must not have the claims table yet.
type Subject struct {
	DB   pgport.DB
	Host host.Host
	// Effect is a business write: it inserts a row for the key $1.
	Effect *pgport.Statement
	// Effects counts the committed rows of a key.
	Effects func(key string) int
}

// Contract runs the suite. Each test calls open for an empty database.
func Contract(t *testing.T, open func(t *testing.T) Subject) {
	for _, test := range contract {
		t.Run(test.name, func(t *testing.T) {
			f := &fixture{T: t, Subject: open(t)}
			f.consumer = f.newConsumer(durable.Options{})
			f.must(f.consumer.Migrate(t.Context()))
			test.check(f)
		})
	}
}

type fixture struct {
	*testing.T
	Subject
	consumer *durable.Consumer
}

func (f *fixture) newConsumer(options durable.Options) *durable.Consumer {
	f.Helper()
	options.Host = f.Host
	c, err := pgconsumer.New(f.DB, options)
	f.must(err)
	return c
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

var event = durable.Event{ID: "E1", Topic: "orders"}

func (f *fixture) begin(isolation pgport.Isolation) pgport.Tx {
	f.Helper()
	tx, err := f.DB.Begin(f.Context(), isolation)
	f.must(err)
	f.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	return tx
}

func (f *fixture) wantClaim(tx pgport.Tx, e durable.Event, want bool) {
	f.Helper()
	if claimed, err := pgconsumer.Claim(f.Context(), tx, e); err != nil || claimed != want {
		f.Fatalf("claim of %v: %v, %v; want %v", e, claimed, err, want)
	}
}

// effect is a consumer function that writes one row.
func (f *fixture) effect(ctx context.Context, tx pgport.Tx) error {
	_, err := tx.Exec(ctx, f.Effect, event.ID)
	return err
}

func (f *fixture) wantConsume(c *durable.Consumer, want durable.Outcome) {
	f.Helper()
	if outcome, err := c.Consume(f.Context(), event, f.effect); err != nil || outcome != want {
		f.Fatalf("consume: %v, %v; want %v", outcome, err, want)
	}
}

func (f *fixture) wantEffects(want int) {
	f.Helper()
	if got := f.Effects(event.ID); got != want {
		f.Fatalf("%d effects, want %d", got, want)
	}
}

// hourAheadDB sweeps as if the database's clock were an hour ahead.
type hourAheadDB struct{ pgport.DB }

func (db hourAheadDB) Begin(ctx context.Context, isolation pgport.Isolation) (pgport.Tx, error) {
	tx, err := db.DB.Begin(ctx, isolation)
	return hourAheadTx{tx}, err
}

type hourAheadTx struct{ pgport.Tx }

func (tx hourAheadTx) Exec(ctx context.Context, statement *pgport.Statement, args ...any) (int64, error) {
	if statement == pgport.Sweep {
		args = []any{args[0].(int64) - time.Hour.Microseconds(), args[1]}
	}
	return tx.Tx.Exec(ctx, statement, args...)
}

// presetTimeoutDB sets a lock_timeout before durable sets its own.
type presetTimeoutDB struct{ pgport.DB }

const presetTimeout = "70000"

func (db presetTimeoutDB) Begin(ctx context.Context, isolation pgport.Isolation) (pgport.Tx, error) {
	tx, err := db.DB.Begin(ctx, isolation)
	if err == nil {
		_, err = tx.Text(ctx, pgport.LockTimeout, presetTimeout)
	}
	return tx, err
}

var contract = []struct {
	name  string
	check func(f *fixture)
}{
	{"an ID or a topic of any bytes is claimed once", anyKey},
	{"a long ID that is stored whole counts", longRow},
	{"repeated and concurrent migrations change nothing", func(f *fixture) {
		failures := make(chan error, 8)
		for range cap(failures) {
			go func() { failures <- f.newConsumer(durable.Options{}).Migrate(f.Context()) }()
		}
		for range cap(failures) {
			if err := <-failures; err != nil {
				f.Error(err)
			}
		}
	}},
	{"the first claim is true and later ones are false", func(f *fixture) {
		first := f.begin("")
		f.wantClaim(first, event, true)
		f.wantClaim(first, event, false)
		f.must(first.Commit(f.Context()))
		f.wantClaim(f.begin(""), event, false)
	}},
	{"one event on two topics is claimed on both", func(f *fixture) {
		tx := f.begin("")
		f.wantClaim(tx, event, true)
		f.wantClaim(tx, durable.Event{ID: event.ID, Topic: "orders#billing"}, true)
	}},
	{"a rolled-back claim leaves no trace", func(f *fixture) {
		tx := f.begin("")
		f.wantClaim(tx, event, true)
		f.must(tx.Rollback(f.Context()))
		f.must(tx.Rollback(f.Context()))
		f.wantClaim(f.begin(""), event, true)
	}},
	{"a claim waits for the holder no longer than lock_timeout", func(f *fixture) {
		f.wantClaim(f.begin(""), event, true)
		second := f.begin("")
		_, err := second.Text(f.Context(), pgport.LockTimeout, "30")
		f.must(err)
		if _, err := pgconsumer.Claim(f.Context(), second, event); !errors.Is(err, idempotency.ErrInFlight) {
			f.Fatalf("got %v", err)
		}
		if _, err := pgconsumer.Claim(f.Context(), second, event); !pgport.HasCode(err, pgport.InFailedTransaction) {
			f.Errorf("the failed transaction goes on: %v", err)
		}
		if err := second.Commit(f.Context()); err == nil || errors.Is(err, pgport.ErrUnknownOutcome) {
			f.Errorf("the failed transaction commits: %v", err)
		}
	}},
	{"a claim that waited sees how the holder ended", func(f *fixture) {
		for name, commit := range map[string]bool{"committed": true, "rolled-back": false} {
			e := durable.Event{ID: name, Topic: "t"}
			holder, second := f.begin(""), f.begin("")
			f.wantClaim(holder, e, true)
			claimed := make(chan bool)
			go func() {
				got, err := pgconsumer.Claim(f.Context(), second, e)
				if err != nil {
					f.Error(err)
				}
				claimed <- got
			}()
			if commit {
				f.must(holder.Commit(f.Context()))
			} else {
				f.must(holder.Rollback(f.Context()))
			}
			if got := <-claimed; got == commit {
				f.Errorf("%s: claimed %v", name, got)
			}
			f.must(second.Rollback(f.Context()))
		}
	}},
	{"above read committed a commit behind the snapshot is a serialization failure and no duplicate", func(f *fixture) {
		for _, isolation := range []pgport.Isolation{pgport.RepeatableRead, pgport.Serializable} {
			e := durable.Event{ID: string(isolation), Topic: "t"}
			late, first := f.begin(isolation), f.begin("")
			_, err := late.Text(f.Context(), pgport.LockTimeout, "1000") // takes the snapshot
			f.must(err)
			f.wantClaim(first, e, true)
			f.must(first.Commit(f.Context()))
			if _, err := pgconsumer.Claim(f.Context(), late, e); !errors.Is(err, durable.ErrRetry) {
				f.Errorf("%s: got %v", isolation, err)
			}
			f.wantClaim(f.begin(isolation), e, false) // its snapshot shows the row
		}
	}},
	{"a deadlock fails exactly one transaction", func(f *fixture) {
		a, b := durable.Event{ID: "a", Topic: "t"}, durable.Event{ID: "b", Topic: "t"}
		one, other := f.begin(""), f.begin("")
		f.wantClaim(one, a, true)
		f.wantClaim(other, b, true)
		results := make(chan error, 2)
		finish := func(tx pgport.Tx, e durable.Event) {
			_, err := pgconsumer.Claim(f.Context(), tx, e)
			_ = tx.Rollback(f.Context()) // unblocks the other transaction
			results <- err
		}
		go finish(one, b)
		go finish(other, a)
		first, second := <-results, <-results
		if errors.Is(first, durable.ErrRetry) == errors.Is(second, durable.ErrRetry) {
			f.Errorf("got %v and %v, want one deadlock", first, second)
		}
	}},
	{"an event is consumed once, and its duplicate skips the function", func(f *fixture) {
		f.wantConsume(f.consumer, durable.Consumed)
		f.wantConsume(f.consumer, durable.Duplicate)
		f.wantEffects(1)
	}},
	{"the function waits for locks as long as it would without a claim", func(f *fixture) {
		f.DB = presetTimeoutDB{f.DB}
		_, err := f.newConsumer(durable.Options{}).Consume(f.Context(), event, func(ctx context.Context, tx pgport.Tx) error {
			got, err := tx.Text(ctx, pgport.LockTimeout, presetTimeout)
			f.must(err)
			want, err := tx.Text(ctx, pgport.LockTimeout, presetTimeout)
			if got != want {
				f.Errorf("lock_timeout is %s, want %s", got, want)
			}
			return err
		})
		f.must(err)
	}},
	{"an error of the function rolls claim and effect back", func(f *fixture) {
		failure := errors.New("no stock")
		_, err := f.consumer.Consume(f.Context(), event, func(ctx context.Context, tx pgport.Tx) error {
			return errors.Join(f.effect(ctx, tx), failure)
		})
		if !errors.Is(err, failure) {
			f.Errorf("got %v", err)
		}
		f.wantEffects(0)
		f.wantConsume(f.consumer, durable.Consumed)
		f.wantEffects(1)
	}},
	{"a panic of the function rolls back and propagates", func(f *fixture) {
		func() {
			defer func() {
				if value := recover(); value != "boom" {
					f.Errorf("recovered %v", value)
				}
			}()
			_, _ = f.consumer.Consume(f.Context(), event, func(ctx context.Context, tx pgport.Tx) error {
				f.must(f.effect(ctx, tx))
				panic("boom")
			})
		}()
		f.wantConsume(f.consumer, durable.Consumed)
		f.wantEffects(1)
	}},
	{"concurrent consumers of one event have one effect", func(f *fixture) {
		for i, isolation := range []pgport.Isolation{"", pgport.ReadCommitted, pgport.RepeatableRead, pgport.Serializable} {
			e := durable.Event{ID: fmt.Sprint("many", i), Topic: "t"}
			c := f.newConsumer(durable.Options{Isolation: isolation, Tries: 20, LockTimeout: 10 * time.Second})
			outcomes := make(chan durable.Outcome, 6)
			for range cap(outcomes) {
				go func() {
					outcome, err := c.Consume(f.Context(), e, func(ctx context.Context, tx pgport.Tx) error {
						_, err := tx.Exec(ctx, f.Effect, e.ID)
						return err
					})
					if err != nil {
						f.Errorf("%q: %v", isolation, err)
					}
					outcomes <- outcome
				}()
			}
			consumed := 0
			for range cap(outcomes) {
				if <-outcomes == durable.Consumed {
					consumed++
				}
			}
			if consumed != 1 || f.Effects(e.ID) != 1 {
				f.Errorf("%q: consumed %d times with %d effects", isolation, consumed, f.Effects(e.ID))
			}
		}
	}},
	{"at most once: a function that fails is not run again, and its event is lost", func(f *fixture) {
		runs, failure := 0, errors.New("no connection")
		for range 2 {
			_, err := f.consumer.ConsumeAtMostOnce(f.Context(), event, func(context.Context) error { runs++; return failure })
			if runs == 1 && err != nil && !errors.Is(err, failure) {
				f.Errorf("got %v", err)
			}
		}
		if runs != 1 {
			f.Errorf("%d runs", runs)
		}
	}},
	{"a sweep deletes old claims in batches and leaves young ones", func(f *fixture) {
		for i := range 7 {
			_, err := f.consumer.Consume(f.Context(), durable.Event{ID: fmt.Sprint(i), Topic: "t"}, noop)
			f.must(err)
		}
		f.DB = hourAheadDB{f.DB}
		consumer := f.newConsumer(durable.Options{})
		if deleted, err := consumer.Sweep(f.Context(), 2*time.Hour, 3); err != nil || deleted != 0 {
			f.Errorf("young claims: %d, %v", deleted, err)
		}
		if deleted, err := consumer.Sweep(f.Context(), time.Hour, 3); err != nil || deleted != 7 {
			f.Errorf("old claims: %d, %v", deleted, err)
		}
		if outcome, err := f.consumer.Consume(f.Context(), durable.Event{ID: "1", Topic: "t"}, noop); err != nil ||
			outcome != durable.Consumed {
			f.Errorf("a swept event: %v, %v", outcome, err)
		}
	}},
	{"two sweeps at once do not wait for each other", func(f *fixture) {
		f.wantConsume(f.consumer, durable.Consumed)
		first, second := f.begin(""), f.begin("")
		for i, tx := range []pgport.Tx{first, second} {
			rows, err := tx.Exec(f.Context(), pgport.Sweep, int64(0), int64(10))
			if err != nil || rows != int64(1-i) {
				f.Errorf("sweep %d: %d, %v", i, rows, err)
			}
		}
		f.must(first.Rollback(f.Context()))
		f.wantClaim(f.begin(""), event, false)
	}},
}

func noop(context.Context, pgport.Tx) error { return nil }

// noise returns text that PostgreSQL cannot compress.
func noise(length int) string {
	random := make([]byte, length)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random) // never fails
	return base64.StdEncoding.EncodeToString(random)[:length]
}

func anyKey(f *fixture) {
	names := []string{"a", "caf\xe9", "caf\xe8", "a\x00b", "a\x00c", noise(1341), noise(15_000) + "a", noise(15_000) + "b"}
	for length := 2670; length < 2710; length++ { // around the limit of an index entry
		names = append(names, noise(length))
	}
	for _, want := range []durable.Outcome{durable.Consumed, durable.Duplicate} {
		for i, name := range names {
			for _, e := range []durable.Event{{ID: name, Topic: "mail"}, {ID: "E1", Topic: name}, {ID: name, Topic: name}} {
				got, err := f.consumer.Consume(f.Context(), e, func(context.Context, pgport.Tx) error { return nil })
				if got != want || err != nil {
					f.Errorf("name %d: got %v, %v; want %v", i, got, err, want)
				}
			}
		}
	}
}

func longRow(f *fixture) {
	e, tx := durable.Event{ID: strings.Repeat("a", 10_000), Topic: "mail"}, f.begin("")
	_, err := tx.Exec(f.Context(), pgport.Claim, e.ID, e.Topic)
	f.must(errors.Join(err, tx.Commit(f.Context())))
	f.wantClaim(f.begin(""), e, false)
}
