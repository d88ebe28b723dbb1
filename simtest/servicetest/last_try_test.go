//go:build fencepost_integration

package servicetest_test

// What a failed step leaves if its client does not try again.

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

func TestHalfAnEditIsFoundAlthoughARetryRepairsIt(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table tags (name text primary key); insert into tags values ('old')"})
	edit := func(statements ...string) opener {
		return func(w *simtest.World) servicetest.Service {
			url := server.In(w).URL()
			s := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
				conn, err := pgx.Connect(r.Context(), url)
				if err != nil {
					return err
				}
				defer conn.Close(r.Context())
				for _, statement := range statements {
					if _, err := conn.Exec(r.Context(), statement); err != nil {
						return err
					}
				}
				return nil
			})
			s.Flow = flowOf(posting("/tags"))
			return s
		}
	}
	const remove, add = "delete from tags where name <> 'new'", "insert into tags values ('new') on conflict do nothing"
	options := likely(faults.LoseCall)
	found := wantFirst(t, options, edit(remove, add), "POST /tags stops halfway and loses tags", "stuck")
	mustContain(t, found.Story(), "tags has lost an earlier row", "did not try again", "one transaction")
	wantNoFinding(t, edit("begin", remove, add, "commit"))
	wantNoFinding(t, edit(add, remove)) // half of this edit loses nothing
}

// The step notes its intent first, so a poll can complete it.
func TestLossThatRecoveryRestoresIsNoFinding(t *testing.T) {
	complete := func(db *redis.Client) error {
		if err := do(db, "del", "tags").Err(); err != nil {
			return err
		}
		if err := do(db, "sadd", "tags", "new").Err(); err != nil {
			return err
		}
		return do(db, "del", "intent").Err()
	}
	twin := func(recovers bool) opener {
		program := flowing{
			flow: posting("/edit"), every: time.Second,
			serve: func(_ context.Context, db *redis.Client, path string) (string, error) {
				if path == "/create" {
					return "", do(db, "sadd", "tags", "old").Err()
				}
				if err := do(db, "set", "intent", "new").Err(); err != nil {
					return "", err
				}
				return "", complete(db)
			},
			poll: func(_ context.Context, db *redis.Client) {
				if recovers && do(db, "get", "intent").Err() == nil {
					_ = complete(db) // the next poll tries again
				}
			},
		}
		return changed(program.open, func(s *servicetest.Service) { s.Setup = flowOf(posting("/create")) })
	}
	options := only(faults.LoseCall, faults.Crash)
	wantFindings(t, options, twin(false), "POST /edit stops halfway and loses redis:tags")
	wantFindings(t, options, twin(true))
}

// A call's key and a record's source mask their digits differently.
func TestHalfAnEditIsFoundWhateverDigitsItsKeyHas(t *testing.T) {
	for key, source := range map[string]string{"v1:tags": "v1:tags", "tags:user42": "tags:*", "tags:42": "tags:*"} {
		open := onRedisFlow(func(db *redis.Client, step string) error {
			if step == "create" {
				return do(db, "sadd", key, "old").Err()
			}
			if err := do(db, "eval", "return redis.call('set', KEYS[1], 'yes')", 1, "seen").Err(); err != nil {
				return err
			}
			if err := do(db, "eval", "return redis.call('del', KEYS[1])", 1, key).Err(); err != nil {
				return err
			}
			return do(db, "eval", "return redis.call('sadd', KEYS[1], 'new')", 1, key).Err()
		}, "/edit")
		open = changed(open, func(s *servicetest.Service) { s.Setup = flowOf(posting("/create")) })
		t.Run(key, func(t *testing.T) {
			found := wantFirst(t, likely(faults.LoseCall), open, "POST /edit stops halfway and loses redis:"+source, "stuck")
			mustContain(t, found.Story(), "has lost an earlier")
		})
	}
}
