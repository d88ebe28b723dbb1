//go:build fencepost_integration

package reported

// Bugs with locks, leases and queues in Redis and PostgreSQL.

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

const deleteIfOwner = `
if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end
return redis.call('del', KEYS[1])`

// A node whose lock has expired deletes its successor's, which admits a third node. No lock
// excludes a holder that overstays, so a node counts as one only until its own lock expires.
func releaseWithoutOwner(w *simtest.World, fixed bool) {
	const ttl = 30 * time.Second
	server, holders := simredis.New(w, simredis.Options{}), w.AtMostOne("one node holds an unexpired lock")
	cleanUp := func(ctx context.Context, p *simtest.Process, client *redis.Client) (bool, error) {
		token := rand.Text()
		valid, cancel := context.WithTimeout(ctx, ttl-time.Second)
		defer cancel()
		if locked, err := client.SetNX(ctx, "cleanup", token, ttl).Result(); !locked {
			return false, err
		}
		if valid.Err() == nil {
			holders.Enter(p)
			select {
			case <-time.After(10 * time.Second): // the work
			case <-valid.Done():
			}
			holders.Leave(p)
		}
		if fixed {
			return true, client.Eval(ctx, deleteIfOwner, []string{"cleanup"}, token).Err()
		}
		return true, client.Del(ctx, "cleanup").Err()
	}
	for _, name := range []string{"a", "b", "c"} {
		w.Go(name, func(ctx context.Context, p *simtest.Process) error {
			client := redis.NewClient(&redis.Options{Addr: server.Addr()})
			defer client.Close()
			for ; ; time.Sleep(time.Second) {
				if ran, err := cleanUp(ctx, p, client); ran || err != nil {
					return err
				}
			}
		})
	}
}

const acquireOrRenew = `
local holder = redis.call('get', KEYS[1])
if holder and holder ~= ARGV[1] then return 0 end
redis.call('set', KEYS[1], ARGV[1], 'ex', 15)
return 1`

// leadOneTerm waits for the lease, and works after each renewal. It returns when it has failed to
// renew for 10 s.
func leadOneTerm(ctx context.Context, client *redis.Client, name string, work func()) {
	var renewed time.Time
	for ; ctx.Err() == nil; time.Sleep(2 * time.Second) {
		held, _ := client.Eval(ctx, acquireOrRenew, []string{"leader"}, name).Bool() // false on error
		if !renewed.IsZero() && time.Since(renewed) > 10*time.Second {
			return
		}
		if held {
			renewed = time.Now()
			work()
		}
	}
}

// A replica that loses its lease stays alive, but never stands for election again. When that has
// happened to both replicas, the service has no leader.
func electionRunsOnce(w *simtest.World, fixed bool) {
	server, rounds := simredis.New(w, simredis.Options{}), expect(w, "a leader keeps working", 20)
	for _, name := range []string{"a", "b"} {
		w.Go(name, func(ctx context.Context, p *simtest.Process) error {
			client := redis.NewClient(&redis.Options{Addr: server.Addr()})
			defer client.Close()
			for again := true; again; again = fixed && ctx.Err() == nil {
				leadOneTerm(ctx, client, name, func() { rounds.advance(p) })
			}
			<-ctx.Done() // the health endpoint goes on answering
			return nil
		})
	}
}

const (
	jobsSchema = `create table jobs (id int primary key, done bool not null default false, leased_until timestamptz)`
	claimJob   = `update jobs set leased_until = now() + interval '30 seconds' where id = (
		select id from jobs where not done and (leased_until is null or leased_until < now())
		order by id limit 1 for update skip locked) returning id`
)

// consume claims a job whenever one of four workers is free.
func consume(ctx context.Context, db *sql.DB, fixed bool, handle func(id int)) {
	busy := make(chan struct{}, 4)
	for {
		select {
		case busy <- struct{}{}:
		case <-ctx.Done():
			return
		}
		var id int
		query, cancel := context.WithTimeout(ctx, 5*time.Second)
		err := db.QueryRowContext(query, claimJob).Scan(&id)
		cancel()
		if err != nil {
			if fixed || errors.Is(err, sql.ErrNoRows) {
				<-busy
			}
			time.Sleep(time.Second)
			continue
		}
		go func() {
			defer func() { <-busy }()
			handle(id)
			_ = execute(ctx, db, "update jobs set done = true where id = $1", id) // or the lease expires
		}()
	}
}

func execute(ctx context.Context, db *sql.DB, statement string, id int) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err := db.ExecContext(ctx, statement, id)
	return err
}

// A consumer reserves a worker before it claims a job, and does not release it if the query fails.
// A restart of PostgreSQL uses up all workers.
func workerSlotLeak(t *testing.T) world {
	server := twins.Postgres(t, simpostgres.Options{Schema: jobsSchema})
	return func(w *simtest.World, fixed bool) {
		database, handled := server.In(w), expect(w, "each job is handled", 3)
		start := func(name string, main func(context.Context, *simtest.Process, *sql.DB) error) {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				db, err := sql.Open("pgx", database.URL())
				if err != nil {
					return err
				}
				defer db.Close()
				return main(ctx, p, db)
			})
		}
		start("api", func(ctx context.Context, _ *simtest.Process, db *sql.DB) error {
			for id := range handled.steps {
				if err := execute(ctx, db, "insert into jobs (id) values ($1) on conflict do nothing", id); err != nil {
					return err
				}
				time.Sleep(5 * time.Second)
			}
			return nil
		})
		start("consumer", func(ctx context.Context, p *simtest.Process, db *sql.DB) error {
			consume(ctx, db, fixed, func(id int) {
				time.Sleep(time.Second)
				handled.did(p, id)
			})
			return nil
		})
	}
}
