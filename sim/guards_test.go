package sim_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
	"github.com/fencepost-sim/fencepost/sim"
)

var claim = redisport.Call{
	Script: redisport.Claim, Key: "idem:svc:1", Args: []string{claims.Token{1}.String(), "30000", "60000", "", "0", ""},
}

// runSingleProcess runs one process without an engine.
func runSingleProcess(t *testing.T, main sim.Main, planned ...faults.Fault) *journal.Journal {
	t.Helper()
	w, err := sim.New(sim.Config{Plan: faults.Plan{Faults: planned}, Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("worker", main)
	j := w.Run()
	if len(w.Unstruck()) > 0 {
		t.Errorf("not triggered: %v", w.Unstruck())
	}
	return j
}

func fault(kind faults.Kind, position faults.Position, point string, span time.Duration) faults.Fault {
	return faults.Fault{Kind: kind, Process: "worker", Point: point, Position: position, Occurrence: 1, Span: span}
}

func TestRedisFailoverRemovesClaimFromJournal(t *testing.T) {
	main := func(ctx context.Context, p *sim.Process) error {
		_, err := p.Redis().Run(ctx, claim)
		return err
	}
	if doc := runSingleProcess(t, main).At(-1).Get(sim.RedisCollection, claim.Key); doc == nil {
		t.Error("the claim is not in the journal")
	}
	failover := fault(faults.RedisFailover, faults.After, "redis.claim", 0)
	if doc := runSingleProcess(t, main, failover).At(-1).Get(sim.RedisCollection, claim.Key); doc != nil {
		t.Errorf("after the failover: %v", doc)
	}
}

func TestPostgresFailoverRemovesClaimFromJournal(t *testing.T) {
	main := func(ctx context.Context, p *sim.Process) error {
		for _, statement := range []*pgport.Statement{pgport.CreateTable, pgport.Claim} {
			tx, err := p.Postgres().Begin(ctx, "")
			if err == nil {
				_, err = tx.Exec(ctx, statement, "E1", "orders")
			}
			if err == nil {
				err = tx.Commit(ctx)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	failover := fault(faults.PostgresFailover, faults.After, "postgres.commit", 0)
	failover.Occurrence = 2
	for lost, survives := range []bool{true, false} {
		failover.Count = lost
		if doc := runSingleProcess(t, main, failover).At(-1).Get(sim.PostgresCollection, "E1 orders"); (doc != nil) != survives {
			t.Errorf("after a failover that forgets %d commits: %v", lost, doc)
		}
	}
}

func TestAPartitionCutsAProcessOffFromTheGuardsStores(t *testing.T) {
	var redis, again, postgres error
	runSingleProcess(t, func(ctx context.Context, p *sim.Process) error {
		_, redis = p.Redis().Run(ctx, claim)
		_, postgres = p.Postgres().Begin(ctx, "")
		if err := p.Sleep(ctx, 11*time.Second); err != nil {
			return err
		}
		_, again = p.Redis().Run(ctx, claim)
		return nil
	}, fault(faults.Partition, faults.Before, "redis.claim", 10*time.Second))
	if !errors.Is(redis, redissim.ErrLost) || !errors.Is(postgres, pgport.ErrUnknownOutcome) || again != nil {
		t.Errorf("Redis: %v; PostgreSQL: %v; afterwards: %v", redis, postgres, again)
	}
}

// claiming returns a process that claims an event in a transaction and commits.
func claiming(lockTimeout string, done *[]int64) sim.Main {
	return func(ctx context.Context, p *sim.Process) error {
		tx, err := p.Postgres().Begin(ctx, "")
		if err != nil {
			return err
		}
		for _, statement := range []*pgport.Statement{pgport.MigrationLock, pgport.CreateTable} {
			if _, err := tx.Exec(ctx, statement); err != nil {
				return err
			}
		}
		if _, err := tx.Text(ctx, pgport.LockTimeout, lockTimeout); err != nil {
			return err
		}
		rows, err := tx.Exec(ctx, pgport.Claim, "E1", "orders")
		if err != nil {
			return err
		}
		if err := tx.Commit(ctx); err != nil {
			return err
		}
		*done = append(*done, rows)
		return nil
	}
}

func TestADeadProcessLosesItsTransactionAndAFrozenOneKeepsIt(t *testing.T) {
	for kind, waited := range map[faults.Kind]time.Duration{
		// the other proceeds at once; the first restarts and finds a duplicate
		faults.Crash:  time.Second,
		faults.Freeze: 20 * time.Second, // the other waits until the first has committed
	} {
		var done []int64
		w, err := sim.New(sim.Config{
			Plan:  faults.Plan{Faults: []faults.Fault{fault(kind, faults.After, "postgres.claim", 20*time.Second)}},
			Limit: time.Minute,
		})
		if err != nil {
			t.Fatal(err)
		}
		var ends []time.Duration
		w.Add("worker", claiming("0", &done))
		w.Add("other", func(ctx context.Context, p *sim.Process) error {
			if err := p.Sleep(ctx, time.Second); err != nil {
				return err
			}
			err := claiming("0", &done)(ctx, p)
			ends = append(ends, w.Now())
			return err
		})
		w.Run()
		if !slices.Equal(done, []int64{1, 0}) || !slices.Equal(ends, []time.Duration{waited}) {
			t.Errorf("%s: rows %v, and the other was done after %v; want 1, 0 and %v", kind, done, ends, waited)
		}
	}
}
