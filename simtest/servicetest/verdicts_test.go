//go:build fencepost_integration

package servicetest_test

// Correct programs that look faulty, and hangs that look correct. Each has its twin beside it.

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// postingToPostgres posts to each path. Each request has a connection of its own.
func postingToPostgres(server *simpostgres.Server, start func() sqlHandler, paths ...string) opener {
	return func(w *simtest.World) servicetest.Service {
		url := server.In(w).URL()
		handle := start()
		s := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
			conn, err := pgx.Connect(r.Context(), url)
			if err != nil {
				return err
			}
			defer conn.Close(r.Context())
			return handle(r.Context(), conn, r.URL.Path)
		})
		s.Flow = flowOf(posting(paths...))
		return s
	}
}

type sqlHandler = func(ctx context.Context, conn *pgx.Conn, path string) error

// executing runs the statements of a path, up to the first error.
func executing(routes map[string][]string) func() sqlHandler {
	return func() sqlHandler {
		return func(ctx context.Context, conn *pgx.Conn, path string) error {
			for _, sql := range routes[path] {
				if _, err := conn.Exec(ctx, sql); err != nil {
					return err
				}
			}
			return nil
		}
	}
}

func TestLockThatAJobFreesBetweenItsRoundsIsNotRetained(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	// The job begins at a repeated request, so no reference has its lock. It never rests, so each
	// reading meets one.
	job := func(take, free string) opener {
		return func(w *simtest.World) servicetest.Service {
			url := server.In(w).URL()
			requests := 0
			return api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
				requests++
				if requests != 2 {
					return nil
				}
				go func() {
					conn, err := pgx.Connect(r.Context(), url)
					for err == nil {
						conn.Exec(r.Context(), take)
						time.Sleep(time.Second)
						_, err = conn.Exec(r.Context(), free)
					}
				}()
				return nil
			}, "/start")
		}
	}
	for _, c := range []struct {
		take, free string
		retains    bool
	}{
		{"select pg_advisory_lock(1)", "select pg_advisory_unlock(1)", false},
		{"select pg_advisory_lock(1)", "select pg_advisory_unlock(2)", true},
		{"begin", "commit", false},
		{"begin", "select", true},
	} {
		open := changed(job(c.take, c.free), func(s *servicetest.Service) { s.WellBehaved = true })
		report, err := servicetest.Explore(simtest.Options{Plan: "scene sent-again"}, open)
		if err != nil {
			t.Fatal(err)
		}
		if (len(report.Failures) > 0) != c.retains {
			t.Errorf("%+v: %v", c, report.Failures)
		} else if c.retains {
			mustContain(t, report.Failures[0].Violation.What, "an idle connection still has")
		}
	}
}

func TestRaceMayInterleaveAppendedRecords(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{
		Schema: "create table tickets as select 'new' as status; create table timeline (n int, kind text primary key)",
	})
	const next = "(select coalesce(max(n), 0) + 1 from timeline)"
	entry := func(n, kind string) string { return "insert into timeline values (" + n + ", '" + kind + "')" }
	ticket := func(escalate, comment []string) opener {
		open := postingToPostgres(server, executing(map[string][]string{"/escalate": escalate, "/comment": comment}), "/escalate", "/comment")
		return changed(open, func(s *servicetest.Service) { s.SendsOnce = true })
	}
	comment := []string{entry(next, "commented")}
	names, table := withoutFault(t, ticket([]string{entry(next, "escalated"), entry(next, "assigned")}, comment))
	if len(names) > 0 {
		t.Error(table)
	}
	mustContain(t, table.Summary(0), "no finding, but two overlapping requests can leave what neither order of them leaves in: timeline")

	const remember, remembered = "select set_config('my.n', " + next + "::text, false)", "current_setting('my.n')::int"
	for bug, open := range map[string]opener{
		"a number is used twice": ticket([]string{remember, entry(remembered, "escalated")}, comment),
		"an entry is lost":       ticket([]string{remember, "delete from timeline where n = " + remembered, entry(next, "escalated")}, comment),
		"the status contradicts the last entry": ticket(
			[]string{"update tickets set status = 'escalated'", entry(next, "escalated")},
			[]string{"update tickets set status = 'commented';" + comment[0]}),
	} {
		if names, table := withoutFault(t, open); len(names) != 1 {
			t.Errorf("%s, but the findings are %q in the %s", bug, names, table)
		}
	}
}

func TestRunningBalanceMayInterleaveButMustAddUp(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table ledger (amount numeric, balance numeric)"})
	wantRace(t, func(fixed bool) opener {
		book := func(amount string) []string {
			read := "select set_config('my.sum', (coalesce(sum(amount), 0) + " + amount + ")::text, false) from ledger"
			write := "insert into ledger values (" + amount + ", current_setting('my.sum')::numeric)"
			if fixed {
				return []string{"insert into ledger select " + amount + ", coalesce(sum(amount), 0) + " + amount + " from ledger"}
			}
			return []string{read, write}
		}
		routes := map[string][]string{"/a": append(book("100"), book("-0.3")...), "/b": book("50")}
		return changed(postingToPostgres(server, executing(routes), "/a", "/b"), func(s *servicetest.Service) { s.SendsOnce = true })
	}, "POST /a races with POST /b on ledger")
}

func TestDeadlockThatATimeoutEndsIsListed(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table pages as select 0 as n"})
	for size, isListed := range map[int32]bool{2: true, 3: false} {
		report, err := servicetest.Explore(only(), func(w *simtest.World) servicetest.Service {
			config, _ := pgxpool.ParseConfig(server.In(w).URL())
			config.MaxConns = size
			connect := sync.OnceValues(func() (*pgxpool.Pool, error) { return pgxpool.NewWithConfig(context.Background(), config) })
			requests := 0
			s := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
				pool, err := connect()
				requests++
				if err != nil || requests > 2 {
					return err
				}
				ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second) // as the client hangs up
				defer cancel()
				return pool.AcquireFunc(ctx, func(*pgxpool.Conn) error {
					time.Sleep(time.Second)
					return pool.Ping(ctx) // which needs a second connection
				})
			}, "/a", "/b")
			return s
		})
		if err != nil {
			t.Fatal(err)
		}
		text := report.CrashTable.Summary(0)
		if report.Status == simtest.Failed || strings.Contains(text, "for a connection from its pool") != isListed {
			t.Errorf("with %d connections: %s", size, text)
		}
	}
}

func TestRaceMayInterleaveTheElementsOfAList(t *testing.T) {
	names, table := withoutFault(t, sendingOnce(flowing{flow: posting("/a/b", "/c"), serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
		for element := range strings.SplitSeq(path[1:], "/") {
			db.RPush(ctx, "feed", element)
		}
		return "", nil
	}}))
	if len(names) > 0 || !strings.Contains(table.Summary(0), "leaves in: redis:feed") {
		t.Error(table)
	}
}

func TestDeadlockOfAMutexAndARowIsNoReference(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table pages as select 'draft' as title, false as is_public"})
	pages := func(fixed bool, paths ...string) opener {
		return postingToPostgres(server, func() sqlHandler {
			var cache sync.Mutex
			return func(ctx context.Context, conn *pgx.Conn, path string) (err error) {
				if path == "/publish" && !fixed {
					_, err = conn.Exec(ctx, "begin; update pages set is_public = true")
				}
				cache.Lock()
				defer cache.Unlock()
				sql := map[string]string{"/rename": "update pages set title = 'news'", "/publish": "update pages set is_public = true; commit"}
				_, last := conn.Exec(ctx, sql[path])
				return errors.Join(err, last)
			}
		}, paths...)
	}
	for _, paths := range [][]string{{"/rename", "/publish"}, {"/rename", "/look", "/publish"}} {
		if names, table := withoutFault(t, pages(true, paths...)); len(names) > 0 {
			t.Error(table)
		}
		text := printed(t, only(faults.Stall), pages(false, paths...))
		mustContain(t, text, "1 finding in ", "finding 1: POST /rename never gets an answer", "for the mutex that was locked at verdicts_test.go:",
			"`update pages set title = 'news'` waits for a lock of the session whose last statement is `begin; update pages")
	}
}

func TestHangInAnotherOrderIsAFindingButALongPollIsNot(t *testing.T) {
	waiting := func(isLongPoll bool) opener {
		return func(*simtest.World) servicetest.Service {
			ready := make(chan struct{})
			open := sync.OnceFunc(func() { close(ready) })
			return api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
				if r.URL.Path == "/open" {
					open()
				}
				select {
				case <-ready:
					return nil
				default:
				}
				if !isLongPoll {
					<-make(chan struct{})
				}
				time.Sleep(30 * time.Second)
				return nil
			}, "/open", "/wait")
		}
	}
	found := wantFindings(t, only(), waiting(false), "POST /wait never gets an answer")
	mustContain(t, found[0].Story(), "api waits at verdicts_test.go:", "long after its client has given up")
	wantFindings(t, only(), knowing(found, waiting(false)))
	mustContain(t, printed(t, only(), waiting(true)), "0 findings", "not checked: whether POST /wait ever gets an answer")
}

func TestLinesCoverTheirBugWhateverIsIgnoredLater(t *testing.T) {
	shop := func(ships bool, ignored ...string) opener {
		return changed(handling(func(s *session, step string) {
			if step == "pay" && s.create("orders", "book") {
				s.create("audit", "book")
				s.set("orders", "book", bson.M{"status": "paid", "version": 2})
			}
			if step == "ship" && ships && s.create("parcels", "book") {
				s.set("orders", "pen", bson.M{"status": "shipped"})
			}
		}, "pay", "ship"), func(s *servicetest.Service) { s.Ignore = ignored })
	}
	options := only(faults.Crash)
	for _, earlier := range [][]string{nil, {"orders.version"}} {
		old := findingsOf(t, options, shop(false, earlier...))
		for _, covering := range []func([]simtest.CrashFinding, opener) opener{knowing, approving} {
			wantFindings(t, options, covering(old, shop(true, "audit", "orders.version")), "POST /ship stops halfway and loses orders")
		}
	}
}

func TestKnownLineCoversTheNameThatAnIgnoredCounterChanges(t *testing.T) {
	counting := func(ignored ...string) opener {
		return changed(onRedis(func(db *redis.Client, r *http.Request) error {
			tries, err := db.HIncrBy(r.Context(), "tries", "pay", 1).Result()
			if tries != 1 {
				return err
			}
			return db.Set(r.Context(), "order", "paid", 0).Err()
		}, "/pay"), func(s *servicetest.Service) { s.Ignore = ignored })
	}
	options := only(faults.Crash)
	old := findingsOf(t, options, counting())
	if renamed := findingsOf(t, options, counting("redis:tries")); len(renamed) != 1 || renamed[0].Name == old[0].Name {
		t.Fatalf("the bug keeps its name, so this test shows nothing: %+v", renamed)
	}
	wantFindings(t, options, knowing(old, counting("redis:tries")))
}
