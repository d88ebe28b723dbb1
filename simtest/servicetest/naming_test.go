//go:build fencepost_integration

package servicetest_test

// A finding has a true name, class and text, and its command sees its fix.

import (
	"context"
	"errors"
	"log"
	"net/http"
	"slices"
	"strconv"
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

func TestSecondSuccessIsGoneAlthoughTheLoserLeavesANote(t *testing.T) {
	twin := func(fixed bool) opener {
		return onRedisFlow(func(db *redis.Client, _ string) error {
			if holds(db, "exists", "used") {
				return errRefused
			}
			if !holds(db, "setnx", "used", 1) && fixed {
				do(db, "rpush", "entries", "failure")
				return errRefused
			}
			return do(db, "rpush", "entries", "token").Err()
		}, "/redeem")
	}
	found := findingsOf(t, onlyRaces, twin(false))[0]
	mustContain(t, found.Headline, "POST /redeem is accepted twice")
	setFlag(t, "simtest.finding", found.Name)
	mustContain(t, printed(t, only(faults.Stall), twin(false)), "still there")
	shown := followed(t)
	if text := printed(t, only(faults.Stall), twin(true)) + shown(); !strings.Contains(text, "gone: ") || strings.Contains(text, "still there") {
		t.Error(text)
	}
}

// The fix of the race still takes a failed check for "no page yet".
func TestCommandTellsARarerCauseFromTheRace(t *testing.T) {
	twin := func(fixed bool) opener {
		return onRedisFlow(func(db *redis.Client, _ string) error {
			const ifNew = "return redis.call('exists', 'pages') == 0 and redis.call('rpush', 'pages', 'home') or 0"
			if fixed && do(db, "eval", ifNew, 0).Err() == nil {
				return nil
			}
			if !fixed && holds(db, "exists", "pages") {
				return nil
			}
			return do(db, "rpush", "pages", "home").Err()
		}, "/comment")
	}
	const name = "POST /comment races with itself on redis:pages"
	options := only(faults.Stall, faults.LoseReply)
	mustContain(t, printed(t, options, twin(false)), "-simtest.finding '"+name+" (wrong without a fault)'")
	setFlag(t, "simtest.finding", name+" when: no fault")
	mustContain(t, printed(t, options, twin(false)), "still there: "+name)
	mustContain(t, answered(t, options, twin(true)), "gone: "+name, "beside it: POST /comment repeats redis:pages (at least once, unknown result of redis)")
}

func TestCountInAJobIsOnlyNamedIfEachTryAddsOne(t *testing.T) {
	counting := func(field string, step int) opener {
		return flowing{
			flow: posting("/jobs"), every: 2 * time.Second,
			serve: func(_ context.Context, db *redis.Client, _ string) (string, error) {
				return "", do(db, "eval", "return redis.call('exists', 'job') == 0 and redis.call('hset', 'job', 'status', 'due', ARGV[1], 1) or 0", 0, field).Err()
			},
			poll: func(ctx context.Context, db *redis.Client) {
				if db.HGet(ctx, "job", "status").Val() == "due" && do(db, "hset", "job", "status", "done").Err() != nil {
					do(db, "hincrby", "job", field, step)
				}
			},
		}.open
	}
	options := likely(faults.LoseCall)
	for _, field := range []string{"retry_count", "balance"} {
		wantPass(t, options, counting(field, 1), "redis:job."+field)
		if found := findingsOf(t, options, counting(field, 45))[0]; found.Severity != "told success" || found.Ignore != nil {
			t.Error(found.Story())
		}
	}
	mustContain(t, printedWithV(t, options, counting("balance", 1)), "right for a note of tries and wrong for an amount: redis:job.balance", "ignore NAME")
	wantPass(t, options, ignoring(counting("retry_count", 1), "redis:job.retry_count"), "")
}

func TestNoteOfATryHidesNoFindingOfItsRun(t *testing.T) {
	working := func(givesUp bool) opener {
		return flowing{
			flow: posting("/jobs"), every: time.Second,
			serve: func(_ context.Context, db *redis.Client, _ string) (string, error) {
				return "", do(db, "eval", "return redis.call('exists', 'job') == 0 and redis.call('hset', 'job', 'status', 'due', 'attempts', 0, 'last_error', '') or 0", 0).Err()
			},
			poll: func(ctx context.Context, db *redis.Client) {
				if db.HGet(ctx, "job", "status").Val() != "due" {
					return
				}
				if err := do(db, "hset", "job", "status", "done").Err(); err != nil {
					if do(db, "hset", "job", "status", "done", "attempts", 1, "last_error", "not stored").Err() == nil && givesUp {
						<-ctx.Done()
					}
				}
			},
		}.open
	}
	options := likely(faults.LoseCall)
	if found := wantFindings(t, options, working(true), "worker takes no new work"); found[0].Severity != "stuck" {
		t.Error(found[0].Story())
	}
	wantPass(t, options, working(false), "redis:job.attempts, redis:job.last_error")
}

// The retry after a refused mail has made more writes to the job than usual, yet the last is lost.
func TestJobThatStaysClaimedAfterARetryHasStoppedHalfway(t *testing.T) {
	open := flowing{
		flow: posting("/jobs"), every: 2 * time.Second,
		serve: func(_ context.Context, db *redis.Client, _ string) (string, error) {
			return "", do(db, "eval", "return redis.call('exists', 'job') == 0 and redis.call('hset', 'job', 'status', 'due', 'attempts', 0) or 0", 0).Err()
		},
		poll: func(ctx context.Context, db *redis.Client) {
			job := db.HGetAll(ctx, "job").Val()
			attempts, _ := strconv.Atoi(job["attempts"])
			if job["status"] != "due" || do(db, "hset", "job", "status", "sending", "attempts", attempts+1).Err() != nil {
				return
			}
			if mail("job") != nil {
				do(db, "hset", "job", "status", "due")
				return
			}
			do(db, "hset", "job", "status", "sent")
		},
	}.open
	options := only(faults.LoseCall)
	found := wantFindings(t, options, open, "POST /jobs in worker stops halfway and loses POST mail.example/send, redis:job")
	hasBoth := func(line string) bool { return strings.Contains(line, "sending") && strings.Contains(line, "attempts") }
	if !slices.ContainsFunc(found[0].Approved, hasBoth) {
		t.Error(printed(t, options, open))
	}
}

// starting runs a function at each start of an API whose one step is correct.
func starting(start func(*redis.Client) error) opener {
	return func(w *simtest.World) servicetest.Service {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, DisableIdentity: true}
		s := api(func(*simtest.Process, http.ResponseWriter, *http.Request) error {
			return do(redis.NewClient(new(options)), "set", "note", 1).Err()
		}, "/note")
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			if err := start(redis.NewClient(new(options))); err != nil {
				return err
			}
			return serve(ctx, p)
		}
		return s
	}
}

func TestLogOfEachStartIsOneMinorFinding(t *testing.T) {
	found := findingsOf(t, likely(faults.Crash), starting(func(db *redis.Client) error {
		return errors.Join(do(db, "rpush", "log", "starting").Err(), do(db, "rpush", "log", "started").Err())
	}))
	// A record that repeats may as well be a second invoice, which an ignore line would hide.
	if len(found) != 1 || found[0].Severity != "left behind" || found[0].Ignore != nil {
		t.Errorf("got %+v, want one finding that is left behind, without an ignore line", found)
	}
	late := findingsOf(t, likely(faults.Crash), starting(func(db *redis.Client) error {
		time.AfterFunc(3*time.Second, func() { do(db, "rpush", "log", "warm") }) // after a retry has arrived
		return nil
	}))
	if len(late) != 1 || late[0].Headline != "the start leaves extra redis:log" || !late[0].IsMinor {
		t.Errorf("got %+v, want one minor finding of the start", late)
	}
	seeded := findingsOf(t, likely(faults.Crash), starting(func(db *redis.Client) error {
		if holds(db, "exists", "seeded") {
			return nil
		}
		return errors.Join(do(db, "rpush", "admins", "root").Err(), do(db, "set", "seeded", 1).Err())
	}))
	if len(seeded) != 1 || seeded[0].Ignore != nil || strings.Contains(seeded[0].Name, "the start leaves extra") {
		t.Errorf("a seed that is repeated is no bookkeeping: %+v", seeded)
	}
}

// counted has users, whom each start counts, and a step that adds one with its profile.
func counted(addUser func(*redis.Client) error) opener {
	return func(w *simtest.World) servicetest.Service {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, DisableIdentity: true}
		s := api(func(*simtest.Process, http.ResponseWriter, *http.Request) error {
			return addUser(redis.NewClient(new(options)))
		}, "/signup")
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			db := redis.NewClient(new(options))
			if users := db.SCard(ctx, "users").Val(); users > 0 { // so the first start writes nothing
				do(db, "set", "statistics", users)
			}
			return serve(ctx, p)
		}
		return s
	}
}

func TestStatisticOfEachStartIsNotBlamedOnAStep(t *testing.T) {
	halfDone := counted(func(db *redis.Client) error {
		if holds(db, "exists", "users") {
			return nil
		}
		return errors.Join(do(db, "sadd", "users", "ada").Err(), do(db, "set", "profile", "ada").Err())
	})
	found := findingsOf(t, likely(faults.Crash), halfDone)
	if len(found) != 2 {
		t.Fatalf("%+v", found)
	}
	if bug := found[0]; bug.Name != "POST /signup stops halfway and loses redis:profile" || bug.IsMinor || len(bug.Harms) != 1 {
		t.Errorf("the bug: %+v", bug)
	}
	if note := found[1]; note.Name != "the start leaves extra redis:statistics" || !note.IsMinor || note.Ignore != nil {
		t.Errorf("the statistic: %+v", note)
	}
	mustShow(t, printedWithV(t, likely(faults.Crash), halfDone), `finding 2: the start leaves extra redis:statistics
		if api starts again, it makes this call
		code naming_test.go:… do(db, "set", "statistics", users)`)
}

func TestRestartThatUndoesTheSetupIsNoBookkeeping(t *testing.T) {
	open := func(w *simtest.World) servicetest.Service {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, DisableIdentity: true}
		s := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
			return do(redis.NewClient(new(options)), "set", r.URL.Path[1:], "custom").Err()
		}, "/note")
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			do(redis.NewClient(new(options)), "set", "theme", "default")
			return serve(ctx, p)
		}
		s.Setup = flowOf(posting("/theme"))
		return s
	}
	if found := findingsOf(t, likely(faults.Crash), open); len(found) == 0 || found[0].IsMinor || found[0].Ignore != nil {
		t.Errorf("%+v", found)
	}
}

func TestWorkOfASleepThatTheFlowHasMissedDoesNotNameTheFinding(t *testing.T) {
	open := flowing{
		serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			if path == "/upload" {
				return "", do(db, "set", "upload", 1).Err()
			}
			if db.Get(ctx, "upload").Err() != nil { // the bug takes a failed call for a missing key
				return "", errRefused
			}
			return "content", nil
		},
		every: time.Hour,
		poll:  func(_ context.Context, db *redis.Client) { do(db, "del", "upload") },
		flow: func(ask asker) error {
			ask("POST", "/upload")
			if body, _ := ask("GET", "/download"); body != "content" {
				return errors.New("the download is empty")
			}
			time.Sleep(90 * time.Minute)
			return nil
		},
	}.open
	found := findingsOf(t, only(faults.LoseCall), open)
	isOfDownload := func(f simtest.CrashFinding) bool { return strings.Contains(f.Harms[0], "the download is empty") }
	i := slices.IndexFunc(found, isOfDownload)
	if i < 0 || found[i].Name != found[i].Harms[0] || len(found[i].Harms) != 2 {
		t.Error(printed(t, only(faults.LoseCall), open))
	}
}

func TestProgramThatCannotStartAgainIsStuck(t *testing.T) {
	text := printed(t, likely(faults.Crash), starting(func(db *redis.Client) error {
		if holds(db, "exists", "version") {
			return nil
		}
		if !holds(db, "setnx", "column", 1) {
			return errors.New("duplicate column")
		}
		return do(db, "set", "version", 2).Err()
	}))
	mustShow(t, text, "class stuck: …\napi cannot start: …duplicate column")
}

func TestLostWriteOfAStepIsNotNamedAfterARead(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table users as select 0 as used, false as has_read"})
	handle := func(ctx context.Context, db *pgx.Conn, path string) error {
		if path == "/download" {
			_, err := db.Exec(ctx, "update users set has_read = true")
			return err
		}
		db.Exec(ctx, "update users set used = used + 5")
		return nil
	}
	open := changed(postingToPostgres(server, func() sqlHandler { return handle }), func(s *servicetest.Service) {
		s.Flow = flowOf(script("POST /upload", "GET /download"))
		s.SendsOnce = true
	})
	const name = "POST /upload loses users"
	if found := findingsOf(t, likely(faults.LoseCall), open); found[0].Name != name {
		t.Errorf("%+v", found)
	}
}

func TestFindingQuotesOnlyTheLogOfItsOwnRequest(t *testing.T) {
	logging := func(line string) opener {
		return flowing{flow: script("POST /order", "GET /invoice"), serve: func(_ context.Context, db *redis.Client, path string) (string, error) {
			switch {
			case path == "/invoice" && !holds(db, "exists", "invoice"):
				log.Print("invoice not found")
			case path == "/order" && do(db, "set", "invoice", 1).Err() != nil && line != "":
				log.Print("redis: discarding a bad connection")
				log.Print(line)
			}
			return "", nil
		}}.open
	}
	if text := printed(t, likely(faults.LoseCall), logging("")); !strings.Contains(text, "finding 1") || strings.Contains(text, "not found") {
		t.Error(text)
	}
	mustShow(t, printed(t, likely(faults.LoseCall), logging("going on, for shop:hunter2@tcp(db)/app")), "logs going on, for shop:xxxxx@tcp(db)/app")
}

func TestWindowHasTheCallThatWritesTheRecordAndNoToken(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table tickets as select 1 as id; create table notes (ticket int, token text)"})
	handle := func(ctx context.Context, db *pgx.Conn, _ string) error {
		if _, err := db.Exec(ctx, "with t as (select id from tickets) insert into notes (ticket, token) select id, $1 from t", "hunter2"); err != nil {
			return err
		}
		_, err := db.Exec(ctx, "update tickets set id = 1")
		return err
	}
	text := printed(t, only(), postingToPostgres(server, func() sqlHandler { return handle }, "/note"))
	if !strings.Contains(text, "with t as") || strings.Contains(text, "update tickets") || strings.Contains(text, `= "hunter2"`) {
		t.Error(text)
	}
}

func TestRoutesThatActOnOneReadAreOneRace(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table votes (kind text)"})
	vote := func(ctx context.Context, db *pgx.Conn, path string) error {
		var count int
		if err := db.QueryRow(ctx, "select count(*) from votes where kind = $1", path).Scan(&count); err != nil || count > 0 {
			return err
		}
		_, err := db.Exec(ctx, "insert into votes values ($1)", path)
		return err
	}
	open := postingToPostgres(server, func() sqlHandler { return vote }, "/up", "/down")
	wantFindings(t, onlyRaces, open, "POST /down races with itself on votes; POST /up races with itself on votes")
}

// The first request is held with its lock, so the second has the stale read.
func TestWindowOfARaceHasBothRequestsIfTheHeldOneHasALock(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table pages as select 0 as views"})
	view := func(ctx context.Context, db *pgx.Conn, path string) error {
		views := 0
		if path == "/second" {
			if err := db.QueryRow(ctx, "select views from pages").Scan(&views); err != nil {
				return err
			}
		}
		return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
			if path == "/first" {
				_, err := tx.Exec(ctx, "update pages set views = views + 1")
				return err
			}
			_, err := tx.Exec(ctx, "update pages set views = $1", views+1)
			return err
		})
	}
	open := changed(postingToPostgres(server, func() sqlHandler { return view }, "/first", "/second"), func(s *servicetest.Service) { s.SendsOnce = true })
	mustContain(t, printed(t, likely(faults.Stall), open), "if POST /first comes between two calls of POST /second")
}

// A crash in the start costs a number of the sequence.
func TestFlowWithAFixedIDDoesNotAccuseTheIDsOfTheStart(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: `create table sites (id serial, name text); create table posts (id serial, likes int)`})
	statements := map[string]string{
		"/setup":   "insert into posts (likes) values (0) returning id",
		"/posts/1": "update posts set likes = 1 where id = 1 returning id",
	}
	open := func(w *simtest.World) servicetest.Service {
		url := server.In(w).URL()
		var db *pgx.Conn
		s := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
			return db.QueryRow(r.Context(), statements[r.URL.Path]).Scan(new(int))
		})
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) (err error) {
			if db, err = pgx.Connect(ctx, url); err != nil {
				return err
			}
			err = pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
				_, err := tx.Exec(ctx, "insert into sites (name) select 'blog' where not exists (select from sites)")
				return err
			})
			if err != nil {
				return err
			}
			return serve(ctx, p)
		}
		s.Setup = flowOf(posting("/setup"))
		s.Flow = flowOf(posting("/posts/1"))
		return s
	}
	wantFindings(t, only(faults.Crash), open)
}
