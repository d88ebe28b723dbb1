package durable_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable/pgconsumer"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginepg"
	"github.com/fencepost-sim/fencepost/internal/enginetest/pgsim"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

var delivered = engine.Event[string]{ID: "E1", Topic: "orders", ConsumerGroup: "billing", Attempt: 2}

// counting returns a handler that writes an effect and counts its calls.
func counting(c *durable.Consumer, calls *int) engine.Handler[string] {
	return pgconsumer.Handler(c, func(ctx context.Context, tx pgport.Tx, _ engine.Event[string]) error {
		*calls++
		return write(ctx, tx)
	})
}

func TestAttemptWaitsForOpenTransaction(t *testing.T) {
	for _, commit := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			server, client, h := newModel()
			c, calls := consumer(t, client, durable.Options{Host: h}), 0
			holder, err := client.Begin(t.Context(), "")
			if err != nil {
				t.Fatal(err)
			}
			if claimed, err := pgconsumer.Claim(t.Context(), holder, pgconsumer.EventOf(delivered)); err != nil || !claimed {
				t.Fatal(claimed, err)
			}
			ended := make(chan error)
			go func() { ended <- counting(c, &calls)(t.Context(), delivered) }()
			time.Sleep(10 * time.Second) // many times lock_timeout
			end := holder.Rollback
			if commit {
				end = holder.Commit
			}
			if err := end(t.Context()); err != nil {
				t.Error(err)
			}
			want := 1
			if commit {
				want = 0 // a duplicate
			}
			if err := <-ended; err != nil || calls != want || server.Effects(delivered.ID) != want {
				t.Errorf("commit %v: %d calls, %v", commit, calls, err)
			}
		})
	}
}

func TestAttemptRetriesOutageUntilHandlerIsCalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client, h := newModel()
		reported := 0
		c, calls := consumer(t, client, durable.Options{Host: h, OnError: func(error) { reported++; panic("a mistake of the user's") }}), 0
		lost := map[string]int{"begin": 1, pgport.LockTimeout.Name: 1, pgport.Claim.Name: 1, pgsim.PointCommit: 1}
		client.Strike = func(point string) pgsim.Fault {
			if lost[point] == 0 {
				return pgsim.NoFault
			}
			lost[point]--
			return pgsim.LoseReply
		}
		if err := counting(c, &calls)(t.Context(), delivered); !errors.Is(err, pgport.ErrUnknownOutcome) || calls != 1 || reported != 2 {
			t.Errorf("%d calls, %v, %d reports", calls, err, reported)
		}
		if err := counting(c, &calls)(t.Context(), delivered); err != nil || calls != 1 || server.Effects(delivered.ID) != 1 {
			t.Errorf("redelivery: %d calls, %v, %d effects", calls, err, server.Effects(delivered.ID))
		}
	})
}

func TestBackgroundErrorsAreLogged(t *testing.T) {
	before, logged := slog.Default(), &bytes.Buffer{}
	slog.SetDefault(slog.New(slog.NewTextHandler(logged, nil)))
	defer slog.SetDefault(before)
	synctest.Test(t, func(t *testing.T) {
		_, client, h := newModel()
		c, calls, injected := consumer(t, client, durable.Options{Host: h}), 0, false
		client.Strike = func(string) pgsim.Fault {
			if injected {
				return pgsim.NoFault
			}
			injected = true
			return pgsim.LoseReply
		}
		if err := counting(c, &calls)(t.Context(), delivered); err != nil || logged.Len() == 0 {
			t.Errorf("%v; the log has %q", err, logged)
		}
	})
}

func TestPermanentServerErrorFailsAttempt(t *testing.T) {
	_, client, h := newModel()
	c, err := pgconsumer.New(client, durable.Options{Host: h}) // not migrated
	if err != nil {
		t.Fatal(err)
	}
	calls := 0
	if err := counting(c, &calls)(t.Context(), delivered); !pgport.HasCode(err, "42P01") || calls != 0 {
		t.Errorf("%d calls, %v", calls, err)
	}
}

// rejectingDB fails the first few transactions with a server error.
type rejectingDB struct {
	pgport.DB
	code  string
	times int
}

func (r *rejectingDB) Begin(ctx context.Context, isolation pgport.Isolation) (pgport.Tx, error) {
	if r.times--; r.times >= 0 {
		return nil, &pgport.Error{Code: r.code, Message: "not now"}
	}
	return r.DB.Begin(ctx, isolation)
}

func TestAttemptWaitsOutTransientServerErrors(t *testing.T) {
	for code, waits := range map[string]bool{
		"08006": true, "53300": true, "57P01": true, "25006": true, "26000": true, "42P05": true, "42501": false,
	} {
		synctest.Test(t, func(t *testing.T) {
			_, client, h := newModel()
			consumer(t, client, durable.Options{Host: h}) // creates the table
			server := &rejectingDB{client, code, 2}
			c, err := pgconsumer.New(server, durable.Options{Host: h})
			if err != nil {
				t.Fatal(err)
			}
			calls := 0
			if err := counting(c, &calls)(t.Context(), delivered); (err == nil && calls == 1) != waits {
				t.Errorf("%s: %d calls, %v", code, calls, err)
			}
			server.times = 2
			withPgx := enginepg.PgxHandler(&durable.Executor{Consumer: c}, func(context.Context, pgx.Tx, engine.Event[string]) error {
				return errors.New("it was handled before")
			})
			if err := withPgx(t.Context(), delivered); (err == nil) != waits {
				t.Errorf("%s, with pgx: %v", code, err)
			}
		})
	}
}

func testHandler(t *testing.T, pool *pgxpool.Pool) {
	x, err := durable.NewPgxExecutor(pool, durable.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := x.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	handler := enginepg.PgxHandler(x, func(ctx context.Context, tx pgx.Tx, event engine.Event[string]) error {
		_, err := tx.Exec(ctx, "INSERT INTO effects (id) VALUES ($1)", event.ID)
		return err
	})
	mail := delivered
	mail.ConsumerGroup = "mail"
	for _, event := range []engine.Event[string]{delivered, delivered, mail} {
		if err := handler(t.Context(), event); err != nil {
			t.Error(err)
		}
	}
	if n := effects(t, pool, delivered.ID); n != 2 {
		t.Errorf("%d effects; want one for each of two groups", n)
	}
}

func TestOldOrIncompleteEventFailsImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, client, h := newModel()
		c := consumer(t, client, durable.Options{Host: h, RefuseOlder: true})
		handler := pgconsumer.Handler(c, func(context.Context, pgport.Tx, engine.Event[string]) error { return nil })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start, days := time.Now(), 24*time.Hour
		for _, row := range []struct {
			event engine.Event[string]
			want  error
		}{
			{engine.Event[string]{ID: "young", Topic: "t", ConsumerGroup: "g", CreatedAt: start.Add(-30 * days)}, nil},
			{engine.Event[string]{ID: "old", Topic: "t", ConsumerGroup: "g", CreatedAt: start.Add(-30*days - 1)}, durable.ErrTooOld},
			{engine.Event[string]{ID: "nobody's", Topic: "t", CreatedAt: start}, idempotency.ErrConfiguration},
		} {
			if err := handler(ctx, row.event); !errors.Is(err, row.want) || time.Since(start) != 0 {
				t.Errorf("%s: %v after %v", row.event.ID, err, time.Since(start))
			}
		}
	})
}
