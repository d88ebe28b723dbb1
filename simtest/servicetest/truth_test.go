//go:build fencepost_integration

package servicetest_test

// What a finding says must have happened in its run, and whom it blames must be to blame.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	mathrand "math/rand/v2"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// beforeServing runs a function at each start of the API, which exits unless that says to go on.
func beforeServing(open opener, start func(context.Context, *pgx.Conn) (goesOn bool, err error)) opener {
	return func(w *simtest.World) servicetest.Service {
		s := open(w)
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			conn, err := pgx.Connect(ctx, "postgres://postgres@postgres.invalid/postgres?sslmode=disable")
			if err != nil {
				return err
			}
			goesOn, err := start(ctx, conn)
			if conn.Close(ctx); !goesOn || err != nil {
				return err
			}
			return serve(ctx, p)
		}
		return s
	}
}

// listingNodes adds a row at each start, in the table that its idempotent steps write.
func listingNodes(t *testing.T) opener {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table nodes (id text primary key, kind text, busy bool default false)"})
	steps := postingToPostgres(server, executing(map[string][]string{
		"/join": {"insert into nodes values ('ada', 'worker') on conflict do nothing"},
		"/work": {"insert into nodes values ('ada', 'worker', true) on conflict (id) do update set busy = true"},
	}), "/join", "/work")
	return beforeServing(steps, func(ctx context.Context, conn *pgx.Conn) (bool, error) {
		_, err := conn.Exec(ctx, "insert into nodes values ($1, 'server')", rand.Text())
		return true, err
	})
}

func TestRowOfARestartBelongsToTheStart(t *testing.T) {
	open := listingNodes(t)
	for _, once := range []bool{false, true} {
		open := changed(open, func(s *servicetest.Service) { s.SetupOnce = once })
		if found := wantFindings(t, simtest.Options{Quick: true}, open, "the start leaves extra nodes")[0]; !found.IsMinor {
			t.Error(found.Story())
		}
	}
}

func TestSetupIsPaidOnceAlthoughEachStartAddsARow(t *testing.T) {
	open := changed(listingNodes(t), func(s *servicetest.Service) { s.SetupOnce = true })
	mustContain(t, wantOutcomes(t, only(), open).CrashTable.String(), "The runs begin as after a restart")
}

func TestProgramThatLogsItsErrorAndExitsIsStuck(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table versions (n int)"})
	note := []string{"insert into notes values (1) on conflict do nothing"}
	steps := postingToPostgres(server, executing(map[string][]string{"/first": note, "/second": note}), "/first", "/second")
	open := beforeServing(steps, func(ctx context.Context, conn *pgx.Conn) (bool, error) {
		var applied int
		if err := conn.QueryRow(ctx, "select count(*) from versions").Scan(&applied); err != nil || applied > 0 {
			return true, err
		}
		if _, err := conn.Exec(ctx, "create table notes (id int primary key)"); err != nil {
			log.Print(err)
			return false, nil
		}
		_, err := conn.Exec(ctx, "insert into versions values (1)")
		return true, err
	})
	found := findingsOf(t, likely(faults.Crash), open)
	if len(found) != 1 || found[0].Severity != "stuck" {
		t.Errorf("want one finding of the class stuck:\n%s", printed(t, likely(faults.Crash), open))
	}
}

// The poller sends a reply at most once, and gives up on one whose end it has not recorded.
func TestAnotherStatusIsNoRepeat(t *testing.T) {
	status := func(db *redis.Client, to string) error { return do(db, "hset", "reply", "status", to).Err() }
	open := changed(flowing{
		flow: posting("/replies"), every: 2 * time.Second,
		serve: func(_ context.Context, db *redis.Client, _ string) (string, error) {
			return "", do(db, "hsetnx", "reply", "status", "queued").Err()
		},
		poll: func(ctx context.Context, db *redis.Client) {
			switch db.HGet(ctx, "reply", "status").Val() {
			case "sending":
				_ = status(db, "uncertain") // the next pass tries again
			case "queued":
				if status(db, "sending") == nil && mail("") == nil {
					_ = status(db, "sent")
				}
			}
		},
	}.open, withoutKeys)
	found := findingsOf(t, only(faults.LoseCall, faults.LoseReply, faults.Refuse), open)
	if len(found) == 0 || slices.ContainsFunc(found, func(f simtest.CrashFinding) bool { return strings.Contains(f.Name, " repeats ") }) {
		t.Errorf("want findings about the status, and no repeat: %+v", found)
	}
}

// signing gives out a random path, to which the flow then uploads.
func signing(signature func() string) opener {
	return flowing{
		serve: func(_ context.Context, db *redis.Client, path string) (string, error) {
			if path == "/uploads" {
				return "/signed/" + signature() + "/upload", nil
			}
			return "", do(db, "set", "upload", 1).Err()
		},
		flow: func(ask asker) error {
			path, err := ask("POST", "/uploads")
			if err == nil {
				_, err = ask("PUT", path)
			}
			return err
		},
	}.open
}

func TestNoRandomByteRenamesAStep(t *testing.T) {
	for name, signature := range map[string]func() string{
		"a leading hyphen": func() string { return []string{"", "-", "Ab-"}[mathrand.IntN(3)] + rand.Text() },
		"only letters": func() string {
			return strings.Map(func(rune) rune { return 'a' + mathrand.Int32N(26) }, "eightlen")
		},
	} {
		t.Run(name, func(t *testing.T) {
			report := wantOutcomes(t, simtest.Options{Quick: true}, signing(signature))
			mustContain(t, report.CrashTable.String(), "PUT /signed/*/upload is accepted")
		})
	}
}

func TestStepsOfOneRouteDifferByAQueryOrAName(t *testing.T) {
	open := forUsers(func() userHandler {
		return func(db *redis.Client, r *http.Request) (string, error) {
			do(db, "set", r.FormValue("action"), 1) // the bug: it ignores the error
			return "", nil
		}
	})
	open = changed(open, func(s *servicetest.Service) {
		s.Rivals = map[string]func(*http.Request){"POST /login": nil}
		s.Flow = func(ctx context.Context, client *http.Client) error {
			for _, step := range [][2]string{{"begin", ""}, {"verify", ""}, {"end", "sign-out"}} {
				url := fmt.Sprintf("http://api/login?a=%s&action=%s&apikey=%s", rand.Text(), step[0], "of"+step[0])
				request, _ := http.NewRequestWithContext(servicetest.WithStepName(ctx, step[1]), "POST", url, nil) // it is valid
				answer, err := client.Do(request)
				if err != nil {
					return err
				}
				answer.Body.Close()
			}
			return nil
		}
	})
	text := printedWithV(t, likely(faults.LoseCall), open)
	mustContain(t, text, "POST /login?action=begin loses redis:begin", "POST /login?action=verify loses redis:verify", "sign-out loses redis:end")
}

// A retry of the whole step repeats its mail and its charge, which one key would prevent.
func TestOneFailingRunGivesOneFinding(t *testing.T) {
	open := changed(onRedisFlow(func(db *redis.Client, _ string) error {
		if isDone, err := do(db, "exists", "done").Bool(); isDone || err != nil {
			return err
		}
		err := errors.Join(mail(""), postText("/receipt"))
		return errors.Join(err, do(db, "set", "done", 1).Err())
	}, "/pay"), withoutKeys)
	options := only(faults.LoseCall)
	options.Exclude = []simtest.Exclusion{{Peer: "mail.example"}}
	found := findingsOf(t, options, open)
	repeats := slices.DeleteFunc(found, func(f simtest.CrashFinding) bool { return !strings.Contains(f.Name, " repeats ") })
	if len(repeats) != 1 {
		t.Fatalf("want one finding for both calls:\n%s", printed(t, options, open))
	}
	mustContain(t, repeats[0].Name, "mail.example/send", "mail.example/receipt")
}

// The first step makes an account in two writes. The second is refused until the first of them.
func TestStepThatIsRefusedWithoutTheLastOneDoesNotRaceWithIt(t *testing.T) {
	twin := func(needsAccount bool) opener {
		return sendingOnce(flowing{flow: posting("/open", "/deposit"), serve: func(_ context.Context, db *redis.Client, path string) (string, error) {
			if path == "/open" {
				if !holds(db, "setnx", "account", 1) {
					return "", nil
				}
				return "", do(db, "set", "balance", 0).Err()
			}
			if needsAccount && !holds(db, "exists", "account") {
				return "", errRefused
			}
			return "", errors.Join(do(db, "set", "account", 1).Err(), do(db, "incr", "balance").Err())
		}})
	}
	wantFindings(t, onlyRaces, twin(false), "POST /open races with POST /deposit on redis:balance")
	wantFindings(t, onlyRaces, twin(true))
}

// The job first runs after more than any reference waits, so only a long run has its write.
func TestWriteOfAPeriodicJobIsNoDifference(t *testing.T) {
	open := func(w *simtest.World) servicetest.Service {
		addr := simredis.New(w, simredis.Options{}).Addr()
		db := func() *redis.Client {
			return redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, DisableIdentity: true})
		}
		s := api(func(*simtest.Process, http.ResponseWriter, *http.Request) error {
			own := db()
			defer own.Close()
			return do(own, "set", "note", 1).Err()
		})
		s.Flow = flowOf(posting("/note"))
		s.Funcs["janitor"] = func(ctx context.Context, _ *simtest.Process) error {
			for own := db(); ; {
				select {
				case <-ctx.Done():
					return nil
				case <-time.After(time.Minute + mathrand.N(5*time.Second)):
					do(own, "set", "cleaned", "yes")
				}
			}
		}
		return s
	}
	wantNoFinding(t, open)
}

// editing refuses an edit with 409 while the work of another request is under way. The faulty twin
// has stored the edit by then.
func editing(isFixed bool, work func(db *redis.Client)) flowing {
	return flowing{serve: func(_ context.Context, db *redis.Client, path string) (string, error) {
		if path == "/render" {
			work(db)
			return "", nil
		}
		if !isFixed {
			do(db, "set", "text", "new")
		}
		const edit = "if redis.call('exists', 'busy') == 1 then return 0 end redis.call('set', 'text', 'new') return 1"
		if !holds(db, "eval", edit, 2, "busy", "text") {
			return "", errConflict
		}
		return "", nil
	}}
}

func TestConflictWithOtherWorkMayBeRefused(t *testing.T) {
	render := func(db *redis.Client) {
		do(db, "set", "busy", 1)
		do(db, "eval", "redis.call('set', 'page', 1) return redis.call('del', 'busy')", 2, "page", "busy")
	}
	for name, twin := range map[string]func(isFixed bool) opener{
		"in the background": func(isFixed bool) opener {
			f := editing(isFixed, func(db *redis.Client) { do(db, "set", "job", 1) })
			f.flow, f.every = posting("/render", "/edit"), time.Second
			f.poll = func(_ context.Context, db *redis.Client) {
				if holds(db, "del", "job") {
					render(db)
				}
			}
			return sendingOnce(f)
		},
		"of an independent request": func(isFixed bool) opener {
			return changed(sendingOnce(editing(isFixed, render)), func(s *servicetest.Service) {
				s.Flow = nil
				s.Requests = []servicetest.Request{servicetest.Post("http://api/render", ""), servicetest.Post("http://api/edit", "")}
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			wantFindings(t, onlyRaces, twin(true))
			if len(findingsOf(t, onlyRaces, twin(false))) == 0 {
				t.Error("a refused edit that is stored is no finding")
			}
		})
	}
}

func TestIDsWithAPrefixAreComparedByWhatTheyReferTo(t *testing.T) {
	open := onRedisFlow(func(db *redis.Client, _ string) error {
		source := mathrand.New(mathrand.NewPCG(uint64(time.Now().UnixNano()), 0))
		run, plan := fmt.Sprintf("run-%016x", source.Uint64()), fmt.Sprintf("plan-%016x", source.Uint64())
		if err := do(db, "setnx", "run", run).Err(); err != nil { // the bug: a retry keeps the first ID
			return err
		}
		return errors.Join(do(db, "setnx", "log", 1).Err(), do(db, "eval", "redis.call('del', 'links') return redis.call('sadd', 'links', ARGV[1], ARGV[2])", 1, "links", run, plan).Err())
	}, "/runs")
	text := printedWithV(t, likely(faults.LoseCall), open)
	mustContain(t, text, "random IDs, compared by what they refer to: redis:links", "redis:run")
	if len(findingsOf(t, likely(faults.LoseCall), open)) == 0 {
		t.Errorf("the link to another run is no finding:\n%s", text)
	}
}

// A program's memory may be large, as with a cache that it allocates at its start.
func TestMemoryDoesNotGrowWithTheRuns(t *testing.T) {
	const size = 16 << 20
	var most uint64
	open := func(w *simtest.World) servicetest.Service {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		most = max(most, stats.HeapAlloc)
		s := onRedisFlow(func(db *redis.Client, path string) error { return do(db, "set", path, 1).Err() }, "/a", "/b", "/c")(w)
		serve := s.Funcs["api"]
		cache := make([]byte, size)
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			cache[0]++
			return serve(ctx, p)
		}
		return s
	}
	var before runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	report := wantOutcomes(t, simtest.Options{Quick: true}, open)
	if kept := (int64(most) - int64(before.HeapAlloc)) / size; kept > 5 {
		t.Errorf("the memory of %d of %d runs is kept", kept, report.Runs)
	}
}
