//go:build fencepost_integration

package durable_test

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginepg"
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/pgtest"
	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/internal/enginetest/pgsim"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
	"github.com/fencepost-sim/fencepost/internal/testutil/testserver"
)

func TestRealPostgresPassesContract(t *testing.T) {
	t.Parallel()
	connection := testserver.Postgres(t)
	pgtest.Contract(t, func(t *testing.T) pgtest.Subject {
		pool := database(t, connection+"&pool_max_conns=10")
		return pgtest.Subject{DB: durable.Port(pool), Effect: pgsim.Effect, Effects: func(key string) int { return effects(t, pool, key) }}
	})
}

func TestOnRealPostgres(t *testing.T) {
	t.Parallel()
	connection := testserver.Postgres(t)
	t.Run("claim and business write commit or roll back together", func(t *testing.T) {
		testBusinessWrite(t, database(t, connection+"&default_query_exec_mode=exec")) // as behind PgBouncer
	})
	t.Run("a schema mismatch fails Migrate", func(t *testing.T) { testSchemaMismatch(t, database(t, connection)) })
	t.Run("a service that does not own the table can start, and one without a database cannot", func(t *testing.T) {
		testNonOwner(t, connection)
	})
	t.Run("a duplicate with a pool of two does not stall", func(t *testing.T) {
		testSmallPool(t, database(t, connection+"&pool_max_conns=2"))
	})
	t.Run("a handler of the engine has one effect for each group", func(t *testing.T) { testHandler(t, database(t, connection)) })
	t.Run("a transaction that the function has ended is no success", func(t *testing.T) {
		testEndedTransaction(t, database(t, connection))
	})
	t.Run("a rejected COMMIT differs from an unknown outcome", func(t *testing.T) { testRefusedCommit(t, database(t, connection)) })
	t.Run("a hung server does not block its caller", func(t *testing.T) {
		t.Parallel() // it waits for the whole rollback timeout
		testSilentServer(t, connection)
	})
	t.Run("the server ends the transaction of a dead owner", func(t *testing.T) { testOwnersLimits(t, connection) })
	t.Run("manual sweep", func(t *testing.T) { testManualSweep(t, database(t, connection+"&default_query_exec_mode=exec")) })
}

func TestARerunGetsAFreshEventAndASecondHandlerFails(t *testing.T) {
	data, reports := []int{1000}, ""
	ctx := attempt.With[[]int](t.Context(), []reflect.Value{reflect.ValueOf(data)})
	pool, err := pgxpool.New(ctx, testserver.Postgres(t))
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	options := durable.Options{Isolation: pgport.RepeatableRead, OnError: func(err error) { reports += err.Error() }}
	x, err := durable.NewPgxExecutor(pool, options)
	second, secondErr := durable.NewPgxExecutor(pool, options)
	if err != nil || secondErr != nil {
		t.Fatal(err, secondErr)
	}
	if _, err := pool.Exec(ctx, "CREATE TABLE accounts AS SELECT 0 AS due"); errors.Join(err, x.Migrate(ctx)) != nil {
		t.Fatal("no tables:", err)
	}
	runs, due := 0, 0
	bill := func(ctx context.Context, tx pgx.Tx, e engine.Event[[]int]) (err error) {
		e.Data[0] -= 100
		if runs++; runs == 1 { // another service writes the account
			_, err = pool.Exec(ctx, "UPDATE accounts SET due = 1")
		}
		if err == nil {
			_, err = tx.Exec(ctx, "UPDATE accounts SET due = $1", e.Data[0])
		}
		return err
	}
	event := engine.Event[[]int]{ID: "E1", Topic: "orders", ConsumerGroup: "billing", Data: data}
	err = errors.Join(enginepg.PgxHandler(x, bill)(ctx, event), pool.QueryRow(ctx, "SELECT due FROM accounts").Scan(&due))
	if due != 900 || data[0] != 900 || runs != 2 || reports != "" || err != nil {
		t.Errorf("%d is due after %d runs: %v; reported %q", due, runs, err, reports)
	}
	if err := enginepg.PgxHandler(second, bill)(ctx, event); runs != 2 || err == nil || !strings.Contains(err.Error(), "has the same key") {
		t.Errorf("a second handler: %d runs, %v; reported %q", runs, err, reports)
	}
}

func testOwnersLimits(t *testing.T, connection string) {
	const show = `SELECT concat_ws(' ', current_setting('tcp_keepalives_idle'), current_setting('tcp_keepalives_interval'),
		current_setting('tcp_keepalives_count'), current_setting('idle_in_transaction_session_timeout'))`
	inAttempt := func(timeout time.Duration) context.Context {
		return attempt.WithLimits(t.Context(), attempt.Limits{Timeout: timeout, CheckRetention: func(time.Duration) error { return nil }})
	}
	for _, c := range []struct {
		ctx            context.Context
		settings, want string
	}{
		{t.Context(), "", "30 10 3 31min"},
		{inAttempt(2 * time.Hour), "", "30 10 3 121min"},
		{inAttempt(0), "", "30 10 3 0"},
		{t.Context(), "&tcp_keepalives_idle=5&idle_in_transaction_session_timeout=7s", "5 10 3 7s"},
	} {
		pool := database(t, connection+"&pool_max_conns=1"+c.settings)
		x, err := durable.NewPgxExecutor(pool, durable.Options{Isolation: pgport.Serializable})
		if err != nil {
			t.Fatal(err)
		}
		var before, inside, after string
		beforeErr := errors.Join(x.Migrate(c.ctx), pool.QueryRow(c.ctx, show).Scan(&before))
		_, err = x.Consume(c.ctx, durable.Event{ID: "1", Topic: "orders"}, func(ctx context.Context, tx pgx.Tx) error {
			return tx.QueryRow(ctx, show).Scan(&inside)
		})
		err = errors.Join(beforeErr, err, pool.QueryRow(c.ctx, show).Scan(&after))
		if err != nil || inside != c.want || after != before {
			t.Errorf("the limits are %q, want %q; outside %q and then %q; %v", inside, c.want, before, after, err)
		}
	}
}
