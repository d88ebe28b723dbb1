//go:build fencepost_integration

package durable_test

import (
	"context"
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
	"github.com/fencepost-sim/fencepost/internal/testutil/testserver"
)

func TestPartitionedSweepKeepsFreshClaimsWithDocumentedGrants(t *testing.T) {
	ctx, address := t.Context(), testserver.Postgres(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	manual, err := os.ReadFile("../../../docs/engine/idempotency.md")
	check(err)
	admin, err := pgx.Connect(ctx, address)
	check(err)
	defer admin.Close(ctx)
	_, err = admin.Exec(ctx, `
		CREATE TABLE consumed_events (event_id text NOT NULL, topic text NOT NULL,
			consumed_at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (event_id, topic))
			PARTITION BY LIST (topic);
		CREATE TABLE mails PARTITION OF consumed_events FOR VALUES IN ('mails');
		CREATE TABLE others PARTITION OF consumed_events DEFAULT;
		INSERT INTO consumed_events
			SELECT n::text, 'mails', now() - interval '31 days' FROM generate_series(0, 9) n;
		CREATE ROLE billing LOGIN;`+string(regexp.MustCompile(`GRANT .*`).Find(manual)))
	check(err)
	pool, err := pgxpool.New(ctx, address+"&user=billing")
	check(err)
	defer pool.Close()
	executor, err := durable.NewPgxExecutor(pool, durable.Options{})
	check(err)
	check(executor.Migrate(ctx))

	charges := 0
	deliver := func() {
		for i := range 10 {
			event := durable.Event{ID: strconv.Itoa(i), Topic: "payments"}
			_, err := executor.Consume(ctx, event, func(context.Context, pgx.Tx) error { charges++; return nil })
			check(err)
		}
	}
	deliver()
	swept, err := executor.Sweep(ctx, 30*24*time.Hour, 3)
	check(err)
	deliver()
	if swept != 10 || charges != 10 {
		t.Errorf("swept %d claims and charged %d times, want 10 and 10", swept, charges)
	}
}
