//go:build fencepost_integration

package servicetest_test

// A finding says only what its run has done. Package audit checks that in every test, and these
// applications have final states that suggest something else.

import (
	"context"
	"errors"
	"log"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

func withKnown(open opener, lines ...string) opener {
	return changed(open, func(s *servicetest.Service) { s.Known = lines })
}

func withoutKeys(s *servicetest.Service) { s.IdempotencyKeys = nil }

// wantFirst returns the first finding.
func wantFirst(t *testing.T, options simtest.Options, open opener, name, class string) simtest.CrashFinding {
	t.Helper()
	found := findingsOf(t, options, open)
	if len(found) == 0 {
		t.Fatalf("got no finding, want %q", name)
	}
	if found[0].Headline != name || found[0].Severity != class {
		t.Fatalf("got %q of the class %q, want %q of the class %q", found[0].Headline, found[0].Severity, name, class)
	}
	return found[0]
}

func TestRefusedRetryOfCompletedWorkSaysSo(t *testing.T) {
	open := onRedisFlow(func(db *redis.Client, _ string) error {
		added, err := do(db, "sadd", "books", "go").Bool()
		if err == nil && !added {
			return errRefused
		}
		return err
	}, "/book")
	const name = "a retry of the completed POST /book is refused with 403"
	options := only(faults.Crash)
	wantFirst(t, options, open, name, "told failure")
	wantFindings(t, options, withKnown(open, name+" when: crash or rarer"))
	setFlag(t, "simtest.finding", name)
	mustContain(t, printed(t, options, open), "still there")
}

func TestLoserThatHasStoredNothingHasHadNoEffect(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table entries (n int primary key, label text)"})
	open := func(w *simtest.World) servicetest.Service {
		url := server.In(w).URL()
		hasTried := map[string]bool{}
		s := api(func(_ *simtest.Process, out http.ResponseWriter, r *http.Request) error {
			label := r.FormValue("label")
			if hasTried[label] {
				out.WriteHeader(http.StatusForbidden)
				return nil
			}
			hasTried[label] = true
			db, err := pgx.Connect(r.Context(), url)
			if err != nil {
				return err
			}
			defer db.Close(r.Context())
			var next int
			if err := db.QueryRow(r.Context(), "select count(*) from entries").Scan(&next); err != nil {
				return err
			}
			_, err = db.Exec(r.Context(), "insert into entries values ($1, $2)", next, label)
			return err
		})
		s.Flow = flowOf(posting("/entries?label=red"))
		return s
	}
	options := onlyRaces
	text := printedWithV(t, options, open)
	mustContain(t, text, "is refused with 403 in the end, although each order accepts it")
	if strings.Contains(text, "has had an effect") {
		t.Errorf("a request without a write has had an effect:\n%s", text)
	}
}

func TestReadThatHasFailedIsNotToldSuccess(t *testing.T) {
	open := sendingOnce(flowing{flow: script("POST /upload", "GET /download"), serve: func(_ context.Context, db *redis.Client, path string) (string, error) {
		return "", do(db, "set", path[1:], 1).Err()
	}})
	found := findingsOf(t, likely(faults.LoseCall), open)
	i := slices.IndexFunc(found, func(f simtest.CrashFinding) bool { return f.Name == "GET /download loses redis:download" })
	if i < 0 || found[i].Severity != "told failure" {
		t.Errorf("got %+v, want a loss of the read with the class \"told failure\"", found)
	}
}

func TestRivalWithTheSameLoginIsNoOtherUser(t *testing.T) {
	open := changed(invitation(false, signUp), func(s *servicetest.Service) {
		s.Flow = func(ctx context.Context, client *http.Client) error {
			request, _ := http.NewRequestWithContext(ctx, "POST", "http://api/join?name=ada&code=welcome", nil)
			request.Header.Set("Authorization", "Bearer ada")
			response, err := client.Do(request)
			if err != nil {
				return err
			}
			return response.Body.Close()
		}
	})
	options := onlyRaces
	found := wantFirst(t, options, open, "POST /join is accepted twice if it races with a variant of itself", "wrong without a fault")
	wantFindings(t, options, withApprovals(open, found.Approved...))
}

// If the write fails until the token has expired, the mail is sent for nothing. A request that is
// merely late sends none.
func TestHalfAStepIsNotBlamedOnItsDelay(t *testing.T) {
	open := withToken(func(db *redis.Client) error {
		if err := mail("note"); err != nil {
			return err
		}
		return saveNote(db)
	})
	wantFirst(t, outages, open, "POST /note loses redis:note", "stuck")
}

// The control run of a delay is a tick too early to see that token expire.
func TestRetryThatMayHaveComeTooLateIsNotCalledStuck(t *testing.T) {
	open := withToken(func(db *redis.Client) error { return errors.Join(saveNote(db), mail("note")) })
	found := findingsOf(t, only(faults.Partition), open)
	i := slices.IndexFunc(found, func(f simtest.CrashFinding) bool { return f.Name == "a retry of POST /note is refused with 403" })
	if i < 0 || !found[i].IsMinor {
		t.Errorf("got %+v, want a minor finding of the refused retry", found)
	}
}

func TestRecordOfAStartIsNotBlamedOnAStepThatSharesItsTable(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table events (kind text)"})
	const note = "insert into events select 'note' where not exists (select from events where kind = 'note')"
	handle := func(ctx context.Context, db *pgx.Conn, _ string) error {
		_, err := db.Exec(ctx, note)
		return err
	}
	open := beforeServing(postingToPostgres(server, func() sqlHandler { return handle }, "/note"), func(ctx context.Context, db *pgx.Conn) (bool, error) {
		_, err := db.Exec(ctx, "insert into events values ('started')")
		return true, err
	})
	options := likely(faults.Crash)
	found := wantFindings(t, options, open, "the start leaves extra events")
	if !found[0].IsMinor || found[0].Ignore != nil {
		t.Errorf("got the class %q and the ignore lines %q, want a minor one and none", found[0].Severity, found[0].Ignore)
	}
}

func TestRepeatedCallHidesNoSurplusRecord(t *testing.T) {
	twin := func(fixed bool) opener {
		return changed(onRedisFlow(func(db *redis.Client, _ string) error {
			if err := mail(""); err != nil {
				return err
			}
			switch {
			case holds(db, "exists", "link"):
			case fixed:
				do(db, "eval", "redis.call('rpush', 'wallets', 'ada') return redis.call('set', 'link', 1)", 0)
			default:
				do(db, "rpush", "wallets", "ada")
				do(db, "set", "link", 1)
			}
			return do(db, "rpush", "tickets", "ada").Err()
		}, "/redeem"), withoutKeys)
	}
	const name = "POST /redeem stops halfway and leaves extra redis:wallets"
	mustContain(t, wantCommand(t, only(faults.Crash), twin, name+" (left behind, crash)"), "gone: "+name)
}

func TestOneIgnoredErrorIsOneFinding(t *testing.T) {
	store := func(db *redis.Client) error {
		if err := do(db, "set", "page", 1).Err(); err != nil {
			return err
		}
		return do(db, "set", "scan", 1).Err()
	}
	wantFindings(t, only(faults.LoseCall), onRedisFlow(func(db *redis.Client, _ string) error {
		if err := store(db); err != nil {
			log.Print(err) // the bug: the client gets its 200
		}
		return nil
	}, "/scan"), "POST /scan loses redis:page, redis:scan")
}

func TestProgramThatCannotStartAgainIsNoFailureOfTheSetup(t *testing.T) {
	migrating := changed(starting(func(db *redis.Client) error {
		if holds(db, "exists", "version") {
			return nil
		}
		if !holds(db, "setnx", "column", 1) {
			return errors.New("duplicate column")
		}
		return do(db, "set", "version", 2).Err()
	}), func(s *servicetest.Service) { s.Setup = flowOf(posting("/first")) })
	loggingItsError := changed(migrating, func(s *servicetest.Service) {
		run := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			log.Print(run(ctx, p))
			return nil
		}
	})
	const name = "api cannot start again"
	options := only(faults.Crash)
	for how, open := range map[string]opener{"with an error": migrating, "with the status 0": loggingItsError} {
		t.Run(how, func(t *testing.T) {
			found := wantFirst(t, options, open, name, "stuck")
			wantFindings(t, options, withKnown(open, found.Known))
			setFlag(t, "simtest.finding", name+" (stuck, crash)")
			mustContain(t, printed(t, options, open), "still there")
		})
	}
}

// The crash only lets the program start with data, which its shutdown then trips over.
func TestPanicAtTheLastShutdownHasNoCrashWindow(t *testing.T) {
	text := printed(t, likely(faults.Crash, faults.Terminate), changed(starting(func(*redis.Client) error { return nil }), func(s *servicetest.Service) {
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			err := serve(ctx, p)
			if p.Life() > 1 {
				panic("the index is closed")
			}
			return err
		}
	}))
	mustContain(t, text, "the index is closed", "api panics during its shutdown")
	if strings.Contains(text, "if api stops") {
		t.Errorf("the report blames the place of the crash:\n%s", text)
	}
}
