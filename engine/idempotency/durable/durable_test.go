package durable_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable/pgconsumer"
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/pgtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
	"github.com/fencepost-sim/fencepost/internal/enginetest/pgsim"
	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newModel() (*pgsim.Server, *pgsim.Client, host.Host) {
	server, h := pgsim.New(), host.New(host.Options{})
	return server, pgsim.NewClient(server, h, time.Now), h
}

func TestModelPassesContract(t *testing.T) {
	pgtest.Contract(t, func(*testing.T) pgtest.Subject {
		server, client, h := newModel()
		return pgtest.Subject{DB: client, Host: h, Effect: pgsim.Effect, Effects: func(key string) (count int) {
			h.Enter(func() { count = server.Effects(key) })
			return count
		}}
	})
}

// database connects to a real server and empties it.
func database(t *testing.T, connection string) *pgxpool.Pool {
	t.Helper()
	pool, err := pgxpool.New(t.Context(), connection)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	for _, sql := range []string{
		"DROP TABLE IF EXISTS consumed_events", "DROP TABLE IF EXISTS effects",
		"CREATE TABLE effects (id text NOT NULL)",
	} {
		if _, err := pool.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	return pool
}

func effects(t *testing.T, pool *pgxpool.Pool, key string) (count int) {
	t.Helper()
	if err := pool.QueryRow(context.Background(), "SELECT count(*) FROM effects WHERE id = $1", key).Scan(&count); err != nil {
		t.Error(err)
	}
	return count
}

var event = durable.Event{ID: "E1", Topic: "orders"}

func testBusinessWrite(t *testing.T, pool *pgxpool.Pool) {
	x, err := durable.NewDurablePgxExecutor(pool, durable.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := durable.Migrate(t.Context(), pool); err != nil {
		t.Fatal(err)
	}
	worker, err := x.Worker("orders", func(ctx context.Context, tx pgx.Tx, e durable.Event) error {
		_, err := tx.Exec(ctx, "INSERT INTO effects (id) VALUES ($1)", e.ID)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []durable.Outcome{durable.Consumed, durable.Duplicate, durable.Duplicate} {
		if outcome, err := worker(t.Context(), event); err != nil || outcome != want {
			t.Errorf("got %v, %v; want %v", outcome, err, want)
		}
	}
	tx, err := pool.Begin(t.Context()) // the caller's own transaction
	if err != nil {
		t.Fatal(err)
	}
	other := durable.Event{ID: "E2", Topic: "orders"}
	if claimed, err := durable.ClaimEvent(t.Context(), tx, other); err != nil || !claimed {
		t.Errorf("claim: %v, %v", claimed, err)
	}
	if err := tx.Rollback(t.Context()); err != nil {
		t.Fatal(err)
	}
	if outcome, err := worker(t.Context(), other); err != nil || outcome != durable.Consumed {
		t.Errorf("after a rollback: %v, %v", outcome, err)
	}
	if effects(t, pool, "E1") != 1 || effects(t, pool, "E2") != 1 {
		t.Errorf("%d and %d effects", effects(t, pool, "E1"), effects(t, pool, "E2"))
	}
	broken := func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "INSERT INTO nowhere VALUES (1)")
		return err
	}
	_, consumeErr := x.Consume(t.Context(), durable.Event{ID: "E3", Topic: "orders"}, broken)
	worker, err = x.Worker("broken", func(ctx context.Context, tx pgx.Tx, _ durable.Event) error { return broken(ctx, tx) })
	if err != nil {
		t.Fatal(err)
	}
	_, workerErr := worker(t.Context(), durable.Event{ID: "E3", Topic: "broken"})
	for _, err := range []error{consumeErr, workerErr} {
		if !pgport.HasCode(err, "42P01") {
			t.Errorf("an error of the function lost its code: %v", err)
		}
	}
}

func testSchemaMismatch(t *testing.T, pool *pgxpool.Pool) {
	for _, sql := range []string{
		"CREATE TABLE consumed_events (event_id text, topic text, consumed_at timestamptz DEFAULT now(), PRIMARY KEY (event_id))",
		"CREATE TABLE consumed_events (event_id text, topic text, subscriber text, consumed_at timestamptz NOT NULL DEFAULT now(), " +
			"PRIMARY KEY (event_id, topic))",
		"CREATE TABLE consumed_events (event_id uuid, topic text, consumed_at timestamptz NOT NULL DEFAULT now(), " +
			"PRIMARY KEY (event_id, topic))",
		"CREATE TABLE consumed_events (event_id text, topic text, consumed_at timestamptz NOT NULL, " +
			"PRIMARY KEY (event_id, topic))",
		"CREATE TABLE consumed_events (event_id text, topic text, consumed_at timestamptz NOT NULL DEFAULT 'epoch', " +
			"PRIMARY KEY (event_id, topic))",
		"CREATE TABLE consumed_events (event_id text, topic text, consumed_at timestamptz NOT NULL DEFAULT now(), " +
			"PRIMARY KEY (event_id, topic) DEFERRABLE)",
		"CREATE UNLOGGED TABLE consumed_events (event_id text, topic text, consumed_at timestamptz NOT NULL DEFAULT now(), " +
			"PRIMARY KEY (event_id, topic))",
		"CREATE COLLATION IF NOT EXISTS blind (provider = icu, locale = 'und-u-ks-level2', deterministic = false);" +
			"CREATE TABLE consumed_events (event_id text COLLATE blind, topic text, consumed_at timestamptz NOT NULL DEFAULT now(), " +
			"PRIMARY KEY (event_id, topic))",
	} {
		if _, err := pool.Exec(t.Context(), "DROP TABLE IF EXISTS consumed_events"); err != nil {
			t.Fatal(err)
		}
		if _, err := pool.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
		var shape *durable.SchemaError
		if err := durable.Migrate(t.Context(), pool); !errors.As(err, &shape) || shape.Expected == shape.Actual {
			t.Errorf("%s: %v", sql, err)
		}
	}
	for _, sql := range []string{ // what another library may have written
		`CREATE TABLE consumed_events (topic text COLLATE "C", event_id text, ` +
			`consumed_at timestamptz NOT NULL DEFAULT CURRENT_TIMESTAMP, PRIMARY KEY (event_id, topic))`,
	} {
		if _, err := pool.Exec(t.Context(), "DROP TABLE consumed_events; "+sql); err != nil {
			t.Fatal(err)
		}
		if err := durable.Migrate(t.Context(), pool); err != nil {
			t.Errorf("%s: %v", sql, err)
		}
	}
}

func testNonOwner(t *testing.T, connection string) {
	owner := database(t, connection)
	if err := durable.Migrate(t.Context(), owner); err != nil {
		t.Fatal(err)
	}
	for _, sql := range []string{
		"CREATE ROLE guest LOGIN", "GRANT SELECT, INSERT, UPDATE, DELETE ON consumed_events TO guest", "GRANT INSERT ON effects TO guest",
	} {
		if _, err := owner.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	guest, err := pgxpool.New(t.Context(), strings.Replace(connection, "postgres@", "guest@", 1))
	if err != nil {
		t.Fatal(err)
	}
	defer guest.Close()
	if err := durable.Migrate(t.Context(), guest); err != nil {
		t.Error(err)
	}
	lost, err := pgxpool.New(t.Context(), strings.Replace(connection, "/postgres?", "/nowhere?", 1))
	if err != nil {
		t.Fatal(err)
	}
	defer lost.Close()
	if err := durable.Migrate(t.Context(), lost); !pgport.HasCode(err, "3D000") {
		t.Errorf("a database that is not there: %v", err)
	}
	if _, err := durable.Sweep(t.Context(), guest, time.Hour, 10); err != nil {
		t.Error(err)
	}
}

// COMMIT succeeds after a function's own ROLLBACK, but commits nothing.
func testEndedTransaction(t *testing.T, pool *pgxpool.Pool) {
	x, err := durable.NewPgxExecutor(pool, durable.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := x.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	event := durable.Event{ID: "ended", Topic: "orders"}
	_, err = x.Consume(t.Context(), event, func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "ROLLBACK")
		return err
	})
	if !errors.Is(err, pgport.ErrUnknownOutcome) {
		t.Errorf("an effect that was rolled back is reported as %v", err)
	}
	if outcome, err := x.Consume(t.Context(), event, func(context.Context, pgx.Tx) error { return nil }); err != nil ||
		outcome != durable.Consumed {
		t.Errorf("its redelivery: %v, %v", outcome, err)
	}
}

func testRefusedCommit(t *testing.T, pool *pgxpool.Pool) {
	x, err := durable.NewPgxExecutor(pool, durable.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := x.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	consume := func(sql string) error {
		_, err := x.Consume(t.Context(), event, func(ctx context.Context, tx pgx.Tx) error {
			_, _ = tx.Exec(ctx, sql)
			return nil
		})
		return err
	}
	late := consume("CREATE TABLE late (id int UNIQUE DEFERRABLE INITIALLY DEFERRED); INSERT INTO late VALUES (1), (1)")
	if !pgport.HasCode(late, pgport.UniqueViolation) || errors.Is(late, pgport.ErrUnknownOutcome) {
		t.Errorf("a constraint that is checked by COMMIT: %v", late)
	}
	const shutDown = "SELECT pg_terminate_backend(pg_backend_pid())"
	for when, sql := range map[string]string{"before": shutDown, "during": `
		CREATE FUNCTION die() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_terminate_backend(pg_backend_pid()); RETURN NULL; END';
		CREATE TABLE last (id int);
		CREATE CONSTRAINT TRIGGER last AFTER INSERT ON last DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION die();
		INSERT INTO last VALUES (1)`} {
		if lost := consume(sql); !errors.Is(lost, pgport.ErrUnknownOutcome) {
			t.Errorf("a server that is shut down %s COMMIT: %v", when, lost)
		}
	}
	tx, err := durable.Port(pool).Begin(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	_, _ = tx.Exec(t.Context(), &pgport.Statement{SQL: shutDown})
	if err := tx.Rollback(t.Context()); err == nil {
		t.Error("a server that was shut down accepted ROLLBACK")
	}
}

// A duplicate that waits for the claim must time out and free its connection, which the holder
// needs.
func testSmallPool(t *testing.T, pool *pgxpool.Pool) {
	x, err := durable.NewPgxExecutor(pool, durable.Options{LockTimeout: 50 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	if err := x.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	duplicate := make(chan error, 1)
	outcome, err := x.Consume(t.Context(), event, func(ctx context.Context, tx pgx.Tx) error {
		go func() {
			_, err := x.Consume(ctx, event, func(context.Context, pgx.Tx) error { return errors.New("ran twice") })
			duplicate <- err
		}()
		if err := <-duplicate; !errors.Is(err, idempotency.ErrInFlight) {
			t.Errorf("the duplicate got %v", err)
		}
		_, err := pool.Exec(ctx, "SELECT 1") // the second connection
		return err
	})
	if err != nil || outcome != durable.Consumed {
		t.Errorf("got %v, %v", outcome, err)
	}
}

func testManualSweep(t *testing.T, pool *pgxpool.Pool) {
	if err := durable.Migrate(t.Context(), pool); err != nil {
		t.Fatal(err)
	}
	for age, want := range map[string]int64{"31 days": 1, "29 days": 0} {
		const insert = "INSERT INTO consumed_events (event_id, topic, consumed_at) VALUES ('old', 't', now() - $1::text::interval)"
		if _, err := pool.Exec(t.Context(), insert, age); err != nil {
			t.Fatal(err)
		}
		if deleted, err := durable.Sweep(t.Context(), pool, 30*24*time.Hour, 1000); err != nil || deleted != want {
			t.Errorf("%s: deleted %d, %v", age, deleted, err)
		}
		if _, err := pool.Exec(t.Context(), "DELETE FROM consumed_events"); err != nil {
			t.Fatal(err)
		}
	}
}

func consumer(t *testing.T, client pgport.DB, options durable.Options) *durable.Consumer {
	t.Helper()
	c, err := pgconsumer.New(client, options)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestNilFunctionIsRejectedBeforeClaim(t *testing.T) {
	server, client, h := newModel()
	c := consumer(t, client, durable.Options{Host: h})
	x := durable.Executor{Consumer: c}
	for name, call := range map[string]func() error{
		"Consume with pgx":  func() error { _, err := x.Consume(t.Context(), event, nil); return err },
		"Worker with pgx":   func() error { _, err := x.Worker(event.Topic, nil); return err },
		"Consume":           func() error { _, err := c.Consume(t.Context(), event, nil); return err },
		"ConsumeAtMostOnce": func() error { _, err := c.ConsumeAtMostOnce(t.Context(), event, nil); return err },
		"Worker":            func() error { _, err := c.Worker(event.Topic, nil); return err },
	} {
		if err := call(); !errors.Is(err, idempotency.ErrConfiguration) || server.Claimed(event.ID, event.Topic) {
			t.Errorf("%s: %v; claimed %v", name, err, server.Claimed(event.ID, event.Topic))
		}
	}
	if _, err := c.Worker(event.Topic, func(context.Context, pgport.Tx, durable.Event) error { return nil }); err != nil {
		t.Errorf("the topic is taken: %v", err)
	}
}

func noop(context.Context, pgport.Tx) error { return nil }

func write(ctx context.Context, tx pgport.Tx) error {
	_, err := tx.Exec(ctx, pgsim.Effect, event.ID)
	return err
}

// Invariant D1: an acknowledged event has exactly one committed effect, and a redelivery repairs an
// unacknowledged one. Each request is lost in turn, before and after it is applied.
func TestOneEffectWhicheverRequestIsLost(t *testing.T) {
	for _, point := range []string{"begin", pgport.LockTimeout.Name, pgport.Claim.Name, pgsim.Effect.Name, pgsim.PointCommit} {
		for _, fault := range []pgsim.Fault{pgsim.LoseRequest, pgsim.LoseReply} {
			server, client, h := newModel()
			c := consumer(t, client, durable.Options{Host: h})
			injected := false
			client.Strike = func(at string) pgsim.Fault {
				if at == point && !injected {
					injected = true
					return fault
				}
				return pgsim.NoFault
			}
			_, err := c.Consume(t.Context(), event, write)
			if !injected || !errors.Is(err, pgport.ErrUnknownOutcome) {
				t.Errorf("%s, fault %d: acknowledged with %v", point, fault, err)
			}
			want := durable.Consumed
			if point == pgsim.PointCommit && fault == pgsim.LoseReply {
				want = durable.Duplicate // it did commit
			}
			if outcome, err := c.Consume(t.Context(), event, write); err != nil || outcome != want || server.Effects(event.ID) != 1 {
				t.Errorf("%s, fault %d: redelivery: %v, %v, %d effects", point, fault, outcome, err, server.Effects(event.ID))
			}
		}
	}
}

// A claim that commits separately loses the event if the process then crashes.
func TestOnlyAtMostOnceLosesEventOnCrash(t *testing.T) {
	server, client, h := newModel()
	c := consumer(t, client, durable.Options{Host: h})
	crash := errors.New("the process died")
	if _, err := c.ConsumeAtMostOnce(t.Context(), event, func(context.Context) error { return crash }); !errors.Is(err, crash) {
		t.Error(err)
	}
	outcome, err := c.Consume(t.Context(), event, write)
	if err != nil || outcome != durable.Duplicate || server.Effects(event.ID) != 0 {
		t.Errorf("the event was not lost: %v, %v, %d effects", outcome, err, server.Effects(event.ID))
	}
	twin := durable.Event{ID: "E2", Topic: event.Topic}
	_, err = c.Consume(t.Context(), twin, func(context.Context, pgport.Tx) error { return crash })
	if !errors.Is(err, crash) || server.Claimed(twin.ID, twin.Topic) {
		t.Errorf("the twin: %v, claimed %v", err, server.Claimed(twin.ID, twin.Topic))
	}
}

func TestFailoverLosesEffectAndClaimTogether(t *testing.T) {
	server, client, h := newModel()
	c := consumer(t, client, durable.Options{Host: h})
	for range 3 {
		if outcome, err := c.Consume(t.Context(), event, write); err != nil || outcome != durable.Consumed ||
			server.Effects(event.ID) != 1 {
			t.Errorf("%v, %v, %d effects", outcome, err, server.Effects(event.ID))
		}
		server.Failover(1)
	}
}

// For contrast, a claim guard on Redis runs the same event twice.
func TestDuplicateIsDetectedAfterRedisFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client, h := newModel()
		c := consumer(t, client, durable.Options{Host: h})
		redis := redissim.New(redissim.Options{})
		store, err := redisport.NewStore(&redissim.Client{Server: redis, Now: time.Now}, "orders")
		if err != nil {
			t.Fatal(err)
		}
		g, err := idempotency.Init(t.Context(), idempotency.Config{Store: store, Host: h, DisableSweeper: true})
		if err != nil {
			t.Fatal(err)
		}
		redisRuns := 0
		for range 2 {
			if _, err := c.Consume(t.Context(), event, write); err != nil {
				t.Fatal(err)
			}
			e := once.Event{Group: "g", Topic: event.Topic, ID: event.ID}
			if _, err := once.ConsumerWorker(t.Context(), g, e, func(context.Context) error { redisRuns++; return nil }); err != nil {
				t.Fatal(err)
			}
			h.Enter(redis.Flush)
		}
		if err := g.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if server.Effects(event.ID) != 1 || redisRuns != 2 {
			t.Errorf("after a flush: %d effects under PostgreSQL, %d under Redis; want 1 and 2", server.Effects(event.ID), redisRuns)
		}
	})
}

func TestMigrateIsIdempotentAndChecksSchema(t *testing.T) {
	_, client, h := newModel()
	c := consumer(t, client, durable.Options{Host: h})
	if err := c.Migrate(t.Context()); err != nil {
		t.Error(err)
	}
	server, client, h := newModel()
	server.Foreign("event_id uuid not null; key event_id")
	c, err := pgconsumer.New(client, durable.Options{Host: h})
	if err != nil {
		t.Fatal(err)
	}
	var shape *durable.SchemaError
	if err := c.Migrate(t.Context()); !errors.As(err, &shape) || !strings.Contains(err.Error(), "event_id uuid") {
		t.Errorf("got %v", err)
	}
}

func TestTableDefinitionIsPinned(t *testing.T) {
	const shared = `CREATE TABLE IF NOT EXISTS consumed_events (
  event_id text NOT NULL,
  topic text NOT NULL,
  consumed_at timestamptz NOT NULL DEFAULT now(),
  PRIMARY KEY (event_id, topic)
)`
	if pgport.CreateTable.SQL != shared {
		t.Error("the definition that other libraries share was changed")
	}
	for _, wanted := range []string{"ON CONFLICT (event_id, topic) DO NOTHING"} {
		if !strings.Contains(pgport.Claim.SQL, wanted) {
			t.Errorf("the claim lacks %q", wanted)
		}
	}
	if !strings.Contains(pgport.Sweep.SQL, "SKIP LOCKED") || !strings.Contains(pgport.CreateIndex.SQL, "(consumed_at)") {
		t.Error("the sweep locks what others sweep, or has no index")
	}
}

// recordingDB records the batch limit of each sweep, and the isolation level of each transaction.
type recordingDB struct {
	pgport.DB
	limits []int64
	levels []pgport.Isolation
}

type recordingTx struct {
	pgport.Tx
	db *recordingDB
}

func (c *recordingDB) Begin(ctx context.Context, isolation pgport.Isolation) (pgport.Tx, error) {
	c.levels = append(c.levels, isolation)
	tx, err := c.DB.Begin(ctx, isolation)
	return recordingTx{tx, c}, err
}

func (tx recordingTx) Exec(ctx context.Context, statement *pgport.Statement, args ...any) (int64, error) {
	if statement == pgport.Sweep {
		tx.db.limits = append(tx.db.limits, args[1].(int64))
	}
	return tx.Tx.Exec(ctx, statement, args...)
}

func TestSweeperDeletesInBatchesOf1000(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client, h := newModel()
		db := &recordingDB{DB: client}
		c := consumer(t, db, durable.Options{Host: h, Retention: time.Hour, Isolation: pgport.Serializable})
		for i := range 2001 {
			if _, err := c.Consume(t.Context(), durable.Event{ID: strconv.Itoa(i), Topic: "t"}, noop); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * time.Hour)
		c.Start()
		synctest.Wait()
		if err := c.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if want := []int64{1000, 1000, 1000}; !slices.Equal(db.limits, want) || server.Claimed("0", "t") || server.Claimed("2000", "t") {
			t.Errorf("transactions of %v claims; want %v", db.limits, want)
		}
		// A waiting migration must see others' commits, and a sweep must not hit serialization
		// failures.
		want := []pgport.Isolation{pgport.ReadCommitted, pgport.Serializable, pgport.ReadCommitted}
		if levels := slices.Compact(db.levels); !slices.Equal(levels, want) {
			t.Errorf("migration, events and sweep are %v; want %v", levels, want)
		}
	})
}

func TestSecondWorkerForTopicIsRejected(t *testing.T) {
	_, client, h := newModel()
	c := consumer(t, client, durable.Options{Host: h})
	work := func(ctx context.Context, tx pgport.Tx, _ durable.Event) error { return write(ctx, tx) }
	worker, err := c.Worker("orders", work)
	if err != nil {
		t.Fatal(err)
	}
	for _, topic := range []string{"orders", ""} {
		if _, err := c.Worker(topic, work); !errors.Is(err, idempotency.ErrConfiguration) {
			t.Errorf("topic %q: %v", topic, err)
		}
	}
	if _, err := c.Worker("orders#billing", work); err != nil {
		t.Error(err)
	}
	if _, err := worker(t.Context(), durable.Event{ID: "E1", Topic: "payments"}); !errors.Is(err, idempotency.ErrConfiguration) {
		t.Errorf("another topic's event: %v", err)
	}
}

func TestSweeperRunsAtStartAndDaily(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client, h := newModel()
		c := consumer(t, client, durable.Options{Host: h, OnError: func(err error) { t.Errorf("reported: %v", err) }})
		c.Start()
		c.Start()
		time.Sleep(12 * time.Hour) // so that no sweep falls on the retention boundary
		if _, err := c.Consume(t.Context(), event, write); err != nil {
			t.Fatal(err)
		}
		for day := range 32 {
			time.Sleep(24 * time.Hour)
			synctest.Wait()
			var claimed bool
			h.Enter(func() { claimed = server.Claimed(event.ID, event.Topic) })
			if claimed != (day < 30) {
				t.Errorf("after %d days: claimed %v", day+1, claimed)
			}
		}
		if err := c.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestRefuseOlderRejectsOldEvents(t *testing.T) {
	_, client, h := newModel()
	c := consumer(t, client, durable.Options{Host: h, RefuseOlder: true})
	for age, want := range map[time.Duration]error{time.Hour: nil, 31 * 24 * time.Hour: durable.ErrTooOld} {
		e := durable.Event{ID: age.String(), Topic: "t", Time: time.Now().Add(-age)}
		if _, err := c.Consume(t.Context(), e, noop); !errors.Is(err, want) {
			t.Errorf("%v: %v", age, err)
		}
	}
	if _, err := c.Consume(t.Context(), event, noop); !errors.Is(err, idempotency.ErrConfiguration) {
		t.Errorf("an event without a time: %v", err)
	}
}

func TestInvalidOptionsAreRejected(t *testing.T) {
	const tenYears = 10 * 366 * 24 * time.Hour
	_, client, _ := newModel()
	for want, o := range map[string]durable.Options{
		"LockTimeout is 1m0.001s": {LockTimeout: time.Minute + time.Millisecond},
		"LockTimeout is -1ns":     {LockTimeout: -1}, "Tries is -1": {Tries: -1}, "Tries is 101": {Tries: 101},
		"Retention is 1m0s": {Retention: time.Minute}, "Retention is 87841h0m0s": {Retention: tenYears + time.Hour},
		`Isolation is "chaos"`: {Isolation: "chaos"},
	} {
		if _, err := pgconsumer.New(client, o); !errors.Is(err, idempotency.ErrConfiguration) || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v", o, err)
		}
	}
	for _, o := range []durable.Options{
		{Tries: 1, LockTimeout: time.Millisecond, Retention: time.Hour},
		{Tries: 100, LockTimeout: time.Minute, Retention: tenYears},
	} {
		if _, err := pgconsumer.New(client, o); err != nil {
			t.Errorf("%+v: %v", o, err)
		}
	}
	if _, err := pgconsumer.New(nil, durable.Options{}); !errors.Is(err, idempotency.ErrConfiguration) {
		t.Errorf("no database: %v", err)
	}
	if _, err := durable.NewPgxExecutor(nil, durable.Options{}); !errors.Is(err, idempotency.ErrConfiguration) {
		t.Errorf("no pool: %v", err)
	}
	c, _ := pgconsumer.New(client, durable.Options{})
	if _, err := c.Consume(t.Context(), durable.Event{ID: "x"}, noop); !errors.Is(err, idempotency.ErrConfiguration) {
		t.Errorf("no topic: %v", err)
	}
}

func TestIncompleteEventErrorNamesField(t *testing.T) {
	_, client, h := newModel()
	c := consumer(t, client, durable.Options{Host: h})
	for _, refused := range []struct {
		event durable.Event
		field string
	}{
		{durable.Event{Topic: "orders"}, "Event.ID"},
		{durable.Event{ID: "E1"}, "Event.Topic"},
		{pgconsumer.EventOf(engine.Event[int]{ID: "E1", Topic: "orders"}), "Event.Topic"},
		{pgconsumer.EventOf(engine.Event[int]{ID: "E1", ConsumerGroup: "billing"}), "Event.Topic"},
	} {
		_, err := c.Consume(t.Context(), refused.event, write)
		claimed, claimErr := pgconsumer.Claim(t.Context(), nil, refused.event)
		for _, err := range []error{err, claimErr} {
			var configErr *idempotency.ConfigurationError
			if !errors.As(err, &configErr) || configErr.Field != refused.field || claimed {
				t.Errorf("%+v: %v", refused.event, err)
			}
		}
	}
}

// hanging blocks Begin until unblock is signalled, and then fails it.
type hanging struct {
	pgport.DB
	unblock chan bool
}

func (d hanging) Begin(context.Context, pgport.Isolation) (pgport.Tx, error) {
	<-d.unblock
	return nil, errRefused
}

func TestSweepFailureIsReportedExceptOnShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, reported := hanging{unblock: make(chan bool, 1)}, 0
		c, err := pgconsumer.New(db, durable.Options{OnError: func(error) { reported++ }})
		if err != nil {
			t.Fatal(err)
		}
		db.unblock <- true
		c.Start()
		synctest.Wait()
		if reported != 1 {
			t.Errorf("%d reports of a sweep that failed", reported)
		}
		time.Sleep(24 * time.Hour)
		synctest.Wait() // the next one hangs
		limited, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := c.Shutdown(limited); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Shutdown has waited for a sweep that hangs: %v", err)
		}
		close(db.unblock)
		if err := c.Shutdown(t.Context()); err != nil || reported != 1 {
			t.Errorf("%v, %d reports", err, reported)
		}
	})
}

func TestStartAfterShutdownDoesNotSweep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client, h := newModel()
		c := consumer(t, client, durable.Options{Host: h})
		if _, err := c.Consume(t.Context(), event, write); err != nil {
			t.Fatal(err)
		}
		if err := c.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		c.Start() // must do nothing
		time.Sleep(32 * 24 * time.Hour)
		synctest.Wait()
		h.Enter(func() {
			if !server.Claimed(event.ID, event.Topic) {
				t.Error("it was swept")
			}
		})
	})
}

func TestInvalidSweepArgumentsAreRejected(t *testing.T) {
	_, client, h := newModel()
	c := consumer(t, client, durable.Options{Host: h})
	for _, batch := range []int{0, -1} {
		if _, err := c.Sweep(t.Context(), time.Hour, batch); !errors.Is(err, idempotency.ErrConfiguration) {
			t.Errorf("batch %d: %v", batch, err)
		}
		if _, err := durable.Sweep(t.Context(), nil, time.Hour, batch); !errors.Is(err, idempotency.ErrConfiguration) {
			t.Errorf("batch %d, once: %v", batch, err)
		}
	}
	if _, err := c.Sweep(t.Context(), time.Hour, 1); err != nil {
		t.Errorf("one row at a time: %v", err)
	}
	if _, err := c.Sweep(t.Context(), -time.Hour, 1); !errors.Is(err, idempotency.ErrConfiguration) {
		t.Errorf("a negative span: %v", err)
	}
}

// A lock timeout in the function concerns its own rows, not the event's claim.
func TestOnlyTransactionConflictsAreRetried(t *testing.T) {
	_, client, h := newModel()
	c := consumer(t, client, durable.Options{Host: h, Tries: 4})
	for code, want := range map[string]int{
		pgport.SerializationFailure: 4, pgport.DeadlockDetected: 4, pgport.LockNotAvailable: 1,
		pgport.UniqueViolation: 1,
	} {
		runs := 0
		_, err := c.Consume(t.Context(), event, func(context.Context, pgport.Tx) error {
			runs++
			return &pgport.Error{Code: code, Message: "no"}
		})
		if !pgport.HasCode(err, code) || errors.Is(err, idempotency.ErrInFlight) ||
			errors.Is(err, durable.ErrRetry) != (want > 1) || runs != want {
			t.Errorf("%s: %v after %d runs, want %d", code, err, runs, want)
		}
	}
}
