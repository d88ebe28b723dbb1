//go:build fencepost_integration

package servicetest_test

// Two steps race however their writes are spelled.

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// The setup runs the same line, which then creates the key.
func TestEachWayToWriteToRedisRaces(t *testing.T) {
	type adder func(ctx context.Context, db *redis.Client, fixed bool) error
	for name, add := range map[string]adder{
		"a field that exists": func(ctx context.Context, db *redis.Client, fixed bool) error {
			sum, _ := db.HGet(ctx, "sum", "n").Int()
			if fixed {
				return db.HIncrBy(ctx, "sum", "n", 1).Err()
			}
			return db.HSet(ctx, "sum", "n", sum+1).Err()
		},
		"a member that exists": func(ctx context.Context, db *redis.Client, fixed bool) error {
			sum := db.ZScore(ctx, "sum", "n").Val()
			if fixed {
				return db.ZIncrBy(ctx, "sum", 1, "n").Err()
			}
			return db.ZAdd(ctx, "sum", redis.Z{Member: "n", Score: sum + 1}).Err()
		},
		"a transaction": func(ctx context.Context, db *redis.Client, fixed bool) error {
			watched := "other"
			if fixed {
				watched = "sum"
			}
			for {
				err := db.Watch(ctx, func(tx *redis.Tx) error {
					sum, _ := tx.Get(ctx, "sum").Int()
					_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Set(ctx, "sum", sum+1, 0).Err() })
					return err
				}, watched)
				if !errors.Is(err, redis.TxFailedErr) {
					return err
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			wantRace(t, func(fixed bool) opener {
				serve := func(ctx context.Context, db *redis.Client, _ string) (string, error) { return "", add(ctx, db, fixed) }
				open := sendingOnce(flowing{flow: posting("/a", "/b"), serve: serve})
				return changed(open, func(s *servicetest.Service) { s.Setup = flowOf(posting("/create")) })
			}, "POST /a races with POST /b on redis:sum")
		})
	}
}

func TestCommandWithSeveralKeysRacesOverEach(t *testing.T) {
	wantRace(t, func(fixed bool) opener {
		return sendingOnce(flowing{flow: posting("/a", "/b"), serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			sum, _ := db.Get(ctx, "sum").Int()
			if fixed {
				sum = 0
			}
			return "", db.MSet(ctx, path, 1, "sum", sum+1).Err()
		}})
	}, "POST /a races with POST /b on redis:sum")
}

// Each step reads and then writes in a transaction, unless the case gives /b a statement that adds.
func TestEachWayToWriteToPostgresRaces(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: `create table sums (n int); insert into sums values (0);
		create function put(x int) returns void as 'update sums set n = x' language sql;
		create procedure store(x int) as 'update sums set n = x' language sql`})
	for name, c := range map[string]struct{ table, write, add string }{
		"with its schema": {`"public"."sums"`, `update "public"."sums" set n = $1`, "update sums set n = n + 1"},
		"a function":      {"sums", "select put($1)", ""},
		"as a table":      {"sums", "select * from put($1)", ""},
		"a procedure":     {"sums", "call store($1)", ""},
		"in a with":       {"sums", "with done as (update sums set n = $1) select 1", ""},
	} {
		add := func(ctx context.Context, tx pgx.Tx, path string, locks bool) (err error) {
			if path == "/b" && c.add != "" {
				_, err = tx.Exec(ctx, c.add)
				return err
			}
			read := "select n from " + c.table
			if locks {
				read += " for update"
			}
			var sum int
			if err = tx.QueryRow(ctx, read).Scan(&sum); err == nil {
				_, err = tx.Exec(ctx, c.write, sum+1)
			}
			return err
		}
		twin := func(fixed bool) opener {
			return func(w *simtest.World) servicetest.Service {
				url := server.In(w).URL()
				return sendingOnce(flowing{flow: posting("/a", "/b"), serve: func(ctx context.Context, _ *redis.Client, path string) (string, error) {
					conn, err := pgx.Connect(ctx, url)
					if err != nil {
						return "", err
					}
					defer conn.Close(ctx)
					return "", pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return add(ctx, tx, path, fixed) })
				}})(w)
			}
		}
		t.Run(name, func(t *testing.T) { wantRace(t, twin, "POST /a races with POST /b on sums") })
	}
}
