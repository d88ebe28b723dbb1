//go:build fencepost_integration

package replay

// Correct programs. Never edit one to make it pass. Those that need MySQL are in tests/mysql.

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"
	"golang.org/x/crypto/bcrypt"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

func TestALogOfABrokenUploadIsNoFinding(t *testing.T) {
	for name, open := range map[string]func(*simtest.World) servicetest.Service{"upload": loggingUploads, "preview": loggingPreviews} {
		t.Run(name, func(t *testing.T) { servicetest.Check(t, simtest.Options{Quick: !long.Asked()}, open) })
	}
}

// No sequential order ends as some runs of each flawed twin do, although nothing is lost.
func TestASmallFlawIsMinorAndItsFixPasses(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table tickets (id int primary key, owner text unique); insert into tickets values (1), (2)"})
	for name, twin := range map[string]func(isFixed bool) func(*simtest.World) servicetest.Service{
		"the loser takes no ticket":      func(isFixed bool) func(*simtest.World) servicetest.Service { return takingTickets(server, isFixed) },
		"a conflict is refused for good": lockingOptimistically,
		"a repeat is journaled again":    keepingFiles,
	} {
		t.Run(name, func(t *testing.T) {
			report, err := servicetest.Explore(simtest.Options{Quick: true}, twin(false))
			if err != nil {
				t.Fatal(err)
			}
			isImportant := func(f simtest.CrashFinding) bool { return !f.IsMinor }
			if found := report.CrashTable.Findings; len(found) == 0 || slices.ContainsFunc(found, isImportant) {
				t.Errorf("want only minor findings in the %s", report.CrashTable)
			}
			servicetest.Check(t, simtest.Options{}, twin(true))
		})
	}
}

func TestNoSaltOrKeyRepeatsInAnOutage(t *testing.T) {
	const plan = "fault partition process=issuer point=http.registry.example position=before occurrence=1 span=1m"
	simtest.Check(t, simtest.Options{Plan: plan}, func(w *simtest.World) {
		issued := w.AtMostOnce("no secret is issued twice")
		w.Serve("registry.example", http.NotFoundHandler())
		w.Go("issuer", func(_ context.Context, p *simtest.Process) error {
			client := &http.Client{Timeout: 100 * time.Millisecond}
			for range 12 {
				hash, hashErr := bcrypt.GenerateFromPassword([]byte("ada"), bcrypt.MinCost)
				key, keyErr := rsa.GenerateKey(rand.Reader, 1024)
				if err := errors.Join(hashErr, keyErr); err != nil {
					return err
				}
				issued.Did(p, string(hash))
				issued.Did(p, key.N.Text(36)[:20])
				if answer, err := client.Get("http://registry.example/seen"); err == nil {
					answer.Body.Close()
				}
			}
			return nil
		})
	})
}

// correctHandler has its error answered with the status 500.
type correctHandler = func(http.ResponseWriter, *http.Request) error

// serving returns a service with one process, each life of which calls start for its handler.
func serving(start func() correctHandler, flow func(context.Context, *http.Client) error) servicetest.Service {
	api := func(ctx context.Context, _ *simtest.Process) error {
		handle := start()
		server := &http.Server{Handler: http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			if err := handle(out, r.WithContext(context.Background())); err != nil {
				out.WriteHeader(http.StatusInternalServerError)
			}
		})}
		go server.ListenAndServe()
		<-ctx.Done()
		return server.Shutdown(context.Background())
	}
	funcs := map[string]func(context.Context, *simtest.Process) error{"api": api}
	return servicetest.Service{Funcs: funcs, Flow: flow, Recovery: 10 * time.Second}
}

func servingRedis(w *simtest.World, handle func(*redis.Client, http.ResponseWriter, *http.Request) error, flow func(context.Context, *http.Client) error) servicetest.Service {
	addr := simredis.New(w, simredis.Options{}).Addr()
	return serving(func() correctHandler {
		db := redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, DisableIdentity: true})
		return func(out http.ResponseWriter, r *http.Request) error { return handle(db, out, r) }
	}, flow)
}

// takingTickets gives each user the oldest open ticket, by a conditional update. In the flawed
// twin, the loser of a race gets none.
func takingTickets(server *simpostgres.Server, isFixed bool) func(*simtest.World) servicetest.Service {
	const next = `select coalesce(min(id), 0) from tickets
		where owner is null and not exists (select from tickets where owner = $1)`
	return func(w *simtest.World) servicetest.Service {
		url := server.In(w).URL()
		return serving(func() correctHandler {
			db, _ := pgxpool.New(context.Background(), url) // the URL is valid
			return func(_ http.ResponseWriter, r *http.Request) error {
				for {
					var id int
					if err := db.QueryRow(r.Context(), next, r.FormValue("user")).Scan(&id); err != nil || id == 0 {
						return err
					}
					_, err := db.Exec(r.Context(), "update tickets set owner = $1 where id = $2 and owner is null", r.FormValue("user"), id)
					if err != nil || !isFixed {
						return err
					}
				}
			}
		}, posts("/take?user=ada"))
	}
}

// lockingOptimistically counts each user's vote once. The flawed twin answers a conflict with a
// status that no sequential order gives, and that asks for no retry.
func lockingOptimistically(isFixed bool) func(*simtest.World) servicetest.Service {
	const vote = `if redis.call('sismember', 'voters', ARGV[2]) == 1 then return 1 end
		if (redis.call('get', 'votes') or '0') ~= ARGV[1] then return 0 end
		redis.call('incr', 'votes')
		return redis.call('sadd', 'voters', ARGV[2])`
	conflict := http.StatusPreconditionFailed
	if isFixed {
		conflict = http.StatusConflict
	}
	return func(w *simtest.World) servicetest.Service {
		return servingRedis(w, func(db *redis.Client, out http.ResponseWriter, r *http.Request) error {
			votes, err := db.Get(r.Context(), "votes").Int()
			if err != nil && !errors.Is(err, redis.Nil) {
				return err
			}
			isCounted, err := db.Eval(r.Context(), vote, []string{"votes", "voters"}, votes, r.FormValue("user")).Bool()
			if err == nil && !isCounted {
				out.WriteHeader(conflict)
			}
			return err
		}, posts("/vote?user=ada"))
	}
}

func uploadReport(_ context.Context, client *http.Client) error {
	answer, err := client.Post("http://api/report", "text/plain", strings.NewReader(strings.Repeat("a line of the report\n", 20)))
	if err != nil {
		return err
	}
	return answer.Body.Close()
}

// loggingUploads keeps what has arrived of the last request, and stores only a complete report.
func loggingUploads(w *simtest.World) servicetest.Service {
	return servingRedis(w, func(db *redis.Client, _ http.ResponseWriter, r *http.Request) error {
		content, readErr := io.ReadAll(r.Body)
		if err := errors.Join(readErr, db.MSet(r.Context(), "requests", content, "usage", len(content)).Err()); err != nil {
			return err
		}
		return db.Set(r.Context(), "report", content, 0).Err()
	}, uploadReport)
}

// loggingPreviews keeps what has arrived of the last request. Its only work is its answer.
func loggingPreviews(w *simtest.World) servicetest.Service {
	return servingRedis(w, func(db *redis.Client, out http.ResponseWriter, r *http.Request) error {
		content, readErr := io.ReadAll(r.Body)
		if err := errors.Join(readErr, db.Set(r.Context(), "requests", content, 0).Err()); err != nil {
			return err
		}
		_, err := out.Write(content)
		return err
	}, uploadReport)
}

// keepingFiles writes the folder of a database, whose bytes depend on the history of the requests.
// The flawed twin also adds to a journal and to a cache at each repeat, and syncs neither.
func keepingFiles(isFixed bool) func(*simtest.World) servicetest.Service {
	return func(w *simtest.World) servicetest.Service {
		disk := w.Disk("api")
		write := func(name string, flags int, locks bool) error {
			if err := os.MkdirAll(filepath.Dir(disk.Path(name)), 0o700); err != nil {
				return err
			}
			file, err := os.OpenFile(disk.Path(name), os.O_CREATE|flags, 0o600)
			if err != nil {
				return err
			}
			defer file.Close()
			if locks {
				return syscall.Flock(int(file.Fd()), syscall.LOCK_EX)
			}
			_, err = file.WriteString("one more\n")
			return err
		}
		handle := func(http.ResponseWriter, *http.Request) error {
			err := errors.Join(write("store/LOCK", os.O_RDWR, true), write("store/"+rand.Text(), os.O_WRONLY, false))
			if isFixed {
				return err
			}
			return errors.Join(err, write("journal", os.O_WRONLY|os.O_APPEND, false), write("cache/"+rand.Text(), os.O_WRONLY, false))
		}
		return serving(func() correctHandler { return handle }, posts("/events"))
	}
}
