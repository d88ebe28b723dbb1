//go:build fencepost_integration

package servicetest_test

// The crash windows of failures. A comment such as "at: record" names a line for the assertions.

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// mustShow requires lines in their order. "{record}" stands for that line of this file, and "…" for
// anything.
func mustShow(t *testing.T, output, want string) {
	t.Helper()
	source, err := os.ReadFile("window_test.go")
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range strings.Split(string(source), "\n") {
		if _, name, ok := strings.Cut(line, "// at: "); ok {
			want = strings.ReplaceAll(want, "{"+name+"}", fmt.Sprint("window_test.go:", i+1))
		}
	}
	documented.Block{Page: t.Name(), Text: want}.ExpectIn(t, output)
}

func printed(t *testing.T, options simtest.Options, open opener) string {
	documented.Verbose(t, false)
	return outputOf(t, options, open)
}

func printedWithV(t *testing.T, options simtest.Options, open opener) string {
	documented.Verbose(t, true)
	return outputOf(t, options, open)
}

func outputOf(t *testing.T, options simtest.Options, open opener) string {
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")
	r := &recorder{TB: t}
	servicetest.Check(r, options, open)
	return r.text.String()
}

func do(db *redis.Client, command ...any) *redis.Cmd { return db.Do(context.Background(), command...) }

var twoWrites = onRedis(func(db *redis.Client, _ *http.Request) error {
	if fresh, err := do(db, "setnx", "seen", 1).Bool(); !fresh { // at: record
		return err
	}
	return generatedSet(db, "order") // at: effect
}, "/pay")

func TestOneBugIsToldOnceWithItsCauses(t *testing.T) {
	folder := t.TempDir()
	defer flag.Set("simtest.report", flag.Lookup("simtest.report").Value.String())
	flag.Set("simtest.report", folder)
	text := printed(t, only(faults.Crash, faults.LoseCall), twoWrites)
	mustShow(t, text, `finding 1: POST /pay stops halfway and loses redis:order
		if a call of api fails
		{record}… SETNX seen 1 done
		{effect} SET order … fails: …
		harm redis:order lacks its element
		when failed call to redis, outage of redis, crash
		usual fix one transaction: …
		known POST /pay stops halfway and loses redis:order when: failed call or rarer
		1 finding in …
		not checked: 9 fault types…`)
	if strings.Count(text, "SET order") != 1 || strings.Count(text, "\n") > 20 {
		t.Errorf("want one short finding:\n%s", text)
	}
	mustShow(t, printedWithV(t, only(faults.Crash, faults.LoseCall), twoWrites), `columns without a run: …SIGTERM…(off)…
		when: failed call to redis, …
		… 'fault lose-request …
		when: crash, …
		… 'fault crash …`)
	pages, _ := filepath.Glob(filepath.Join(folder, "*table.html"))
	html, err := os.ReadFile(cmp.Or(pages...))
	if err != nil || strings.Contains(string(html), "<b>paid") {
		t.Fatal("the page is missing, or has a value as markup:", err)
	}
	mustShow(t, string(html), `<a href="#finding-0">POST /pay stops halfway …
		<mark> return generatedSet(db, …← fails: …`)
}

func TestErrorShowsWhatComesInPlaceOfTheCall(t *testing.T) {
	open := onRedis(func(db *redis.Client, _ *http.Request) error {
		do(db, "get", "settings")
		do(db, "set", "order", "postgres://ada:hunter2@db") // at: dropped
		return nil
	}, "/pay")
	text, _, _ := strings.Cut(printed(t, simtest.Options{Plan: "lose-request process=api point=redis.set"}, open), "Options{")
	mustShow(t, text, `if a call of api fails
		{dropped} (from servicetest_test.go…) SET order … fails: …
		send to client: HTTP/1.1 200 OK comes next`)
	if strings.Contains(text, "hunter2") {
		t.Errorf("the password is printed:\n%s", text)
	}
}

func TestWindowBlamesNoErrorThatTheReferenceHasToo(t *testing.T) {
	open := onRedis(func(db *redis.Client, _ *http.Request) error {
		began := time.Now()
		do(db, "set", "order", "text") // at: slow
		do(db, "incr", "order")        // fails in every run
		if time.Since(began) > time.Second {
			return nil
		}
		return do(db, "set", "paid", 1).Err() // at: skipped
	}, "/pay")
	text, _, _ := strings.Cut(printed(t, simtest.Options{Plan: "stall process=api point=redis.set position=unanswered span=2s"}, open), "Options{")
	mustShow(t, text, `if a call of api is held up
		{slow} … done, but the reply is late
		{skipped} … never sent`)
}

func TestRaceShowsTheCallBetween(t *testing.T) {
	open := changed(onRedis(func(db *redis.Client, r *http.Request) error {
		if r.URL.Path == "/second" {
			time.Sleep(50 * time.Millisecond)
		}
		count, _ := db.Get(r.Context(), "count").Int()        // at: read
		return db.Set(r.Context(), "count", count+1, 0).Err() // at: write
	}, "/first", "/second"), func(s *servicetest.Service) { s.Replicas = map[string]int{"api": 2} })
	const plan = "scene all-at-once\nstall process=api point=redis.get position=unanswered span=1s"
	mustShow(t, printed(t, simtest.Options{Plan: plan}, open), `if api-2 comes between two steps of api
		{read} GET count done
		{write} SET count 1 by api-2
		{write} SET count 1 goes ahead`)
}

func TestRaceShowsTheCallsOnTheHarmedData(t *testing.T) {
	open := sendingOnce(flowing{flow: posting("/a", "/b"), serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
		count, _ := db.Get(ctx, "count").Int() // at: count
		db.Set(ctx, "active", 1, 0)
		return "", db.Set(ctx, "count", count+1, 0).Err() // at: recount
	}})
	mustShow(t, printed(t, only(faults.Stall), open), `if POST /b comes between two calls of POST /a
		{count} GET count by POST /a
		{count} GET count by POST /b
		{recount} SET count 1 by POST /b
		{recount} SET count 1 by POST /a`)
}

// Both steps write from one line, and only the second does harm when it is repeated.
func TestRepeatShowsTheCallsOfItsOwnStep(t *testing.T) {
	open := flowing{flow: posting("/a", "/b"), serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
		size := db.LLen(ctx, "log").Val()
		if path == "/a" && size > 0 {
			return "", nil
		}
		return "", db.RPush(ctx, "log", fmt.Sprint(path, size)).Err()
	}}.open
	open = changed(open, func(s *servicetest.Service) {
		s.Approved = []string{"redis:log repeats its element in: POST /b"} // which two copies at once do
	})
	mustShow(t, printedWithV(t, only(), open), `without any fault, this call is made twice
		… RPUSH log /b1 done
		… RPUSH log /b2 sent again`)
}

func TestDeferredCallOfAHelperNamesItsCaller(t *testing.T) {
	open := onRedis(func(db *redis.Client, _ *http.Request) error {
		saveAtEnd(db) // at: helped
		return nil
	}, "/pay")
	mustShow(t, printed(t, only(faults.LoseCall), open), `… (from {helped}) SET order 1 never sent`)
}

func saveAtEnd(db *redis.Client) {
	defer func() { db.Set(context.Background(), "order", 1, 0) }()
}

func TestWorkloadTakesThePlaceOfAFault(t *testing.T) {
	open := onRedis(func(*redis.Client, *http.Request) error {
		_ = mail("") // at: mail
		return nil
	}, "/pay")
	mustShow(t, printedWithV(t, only(), open), `(from {mail}) POST mail.example/send … fails: status 503
		`+lostMail+`
		when failed call to mail.example
		without any fault, this call is made twice
		(from {mail}) POST mail.example/send … sent again
		`+repeatedMail+`
		when no fault`)
}

func TestAnyCheckHasAWindowOnlyIfItsFaultMatters(t *testing.T) {
	for key, hasWindow := range map[string]bool{"receipt": true, "never written": false} {
		options := simtest.Options{Plan: "crash process=shop point=redis.incr position=before span=1s"}
		report, err := simtest.Explore(options, func(w *simtest.World) {
			server := simredis.New(w, simredis.Options{})
			w.Go("shop", func(ctx context.Context, _ *simtest.Process) error {
				db := redis.NewClient(&redis.Options{Addr: server.Addr()})
				if db.SetNX(ctx, "order", 1, 0).Val() {
					db.Incr(ctx, "receipt")
				}
				return nil
			})
			w.Finally("the key exists", func() error {
				if !server.Exists(key) {
					return errors.New("it does not")
				}
				return nil
			})
		})
		if err != nil || len(report.Failures) != 1 {
			t.Fatal(report, err)
		}
		if text := simtest.Describe(&report.Failures[0]); strings.Contains(text, "if shop stops between") != hasWindow {
			t.Errorf("%s:\n%s", key, text)
		}
	}
}

func TestStartUpIsFoldedExceptInTheWholeTimeline(t *testing.T) {
	open := changed(twoWrites, func(s *servicetest.Service) {
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			fmt.Println("a route is added")
			return serve(ctx, p)
		}
	})
	const plan = "lose-request process=api point=redis.set"
	if text := printed(t, simtest.Options{Plan: plan}, open); strings.Contains(text, "a route") || strings.Contains(text, "HELLO") || strings.Contains(text, "queries_test.go") {
		t.Error(text)
	}
	defer flag.Set("simtest.seed", "0")
	flag.Set("simtest.seed", "1")
	broken := changed(open, func(s *servicetest.Service) {
		s.Effects = map[string]func(string) int{"none": func(string) int { return 0 }}
	})
	mustShow(t, printed(t, simtest.Options{}, broken), "violated: …\na route is added\nHELLO…")
}

func TestOutageIsNotBlamedOnItsFirstVictim(t *testing.T) {
	open := onRedis(func(db *redis.Client, r *http.Request) error {
		if r.URL.Path == "/cache" {
			db.Set(r.Context(), "cache", 1, time.Hour)
			return nil
		}
		db.Set(r.Context(), "order", 1, 0)
		return nil
	}, "/cache", "/pay")
	text := printed(t, simtest.Options{Plan: "refuse-commands process=api point=redis.set span=10s"}, open)
	if !strings.Contains(text, "redis:order lacks") || strings.Contains(text, "if a call of") {
		t.Error(text)
	}
}

var _ = flag.String("region", "", "a flag of the test's own")

func TestReproduceNamesTheFlagsThatItLeavesOut(t *testing.T) {
	defer flag.Set("region", "")
	flag.Set("region", "hunter2")
	text := printed(t, simtest.Options{Plan: "lose-request process=api point=redis.set"}, twoWrites)
	if !strings.Contains(text, "Add -region") || strings.Contains(text, "hunter2") {
		t.Error(text)
	}
}

func TestWindowFollowsTheGoroutinesThatAHandlerWaitsFor(t *testing.T) {
	open := onRedis(func(db *redis.Client, _ *http.Request) (err error) {
		if fresh, err := do(db, "setnx", "order", 1).Bool(); !fresh { // at: order
			return err
		}
		var group sync.WaitGroup
		group.Go(func() { err = do(db, "set", "stock", 1).Err() }) // at: stock
		group.Wait()
		do(db, "set", "cache", 1, "ex", 60)
		return err
	}, "/pay")
	mustShow(t, printed(t, only(faults.Crash), open), `if api stops between
		(from {order}) SETNX order 1 done
		{stock} SET stock 1 never sent
		when crash`)
}

func TestShutdownHasTheWindowOfWorkThatWaitsInMemory(t *testing.T) {
	open := onRedis(func(db *redis.Client, _ *http.Request) error {
		fresh, err := do(db, "setnx", "order", 1).Bool() // at: accepted
		if fresh {
			time.AfterFunc(time.Second, func() { _ = mail("") })
		}
		return err
	}, "/pay")
	mustShow(t, printed(t, only(faults.Terminate), open), `if api stops between
		(from {accepted}) SETNX order 1 done
		POST mail.example/send … never sent
		`+lostMail+`
		when shutdown, …`)
}

func TestWindowHasTheHostThatTheCauseNames(t *testing.T) {
	open := changed(onRedis(func(*redis.Client, *http.Request) error {
		response, err := http.Post("http://bank.example/charge", "", nil)
		if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
			return errors.New("not charged")
		}
		_ = mail("7")
		return nil
	}, "/pay"), func(s *servicetest.Service) { s.Hosts = append(s.Hosts, "bank.example") })
	mustShow(t, printed(t, only(), open), `POST mail.example/send … fails: status 503
		harm POST mail.example/send is missing
		when failed call to mail.example`)
}

func TestAFindingShowsTheScriptThatHasWrittenItsKey(t *testing.T) {
	const set = "return redis.call('set', KEYS[1], ARGV[1])"
	open := onRedis(func(db *redis.Client, r *http.Request) error {
		if err := db.Eval(r.Context(), set, []string{"seen"}, "yes").Err(); err != nil {
			return err
		}
		return db.Eval(r.Context(), set, []string{"v1:plan"}, r.URL.Path).Err()
	}, "/active", "/canceled")
	open = changed(open, func(s *servicetest.Service) { s.OrderIndependent = true })
	mustShow(t, printed(t, only(faults.Stall), open), `finding 1: another order of POST /active affects redis:v1:plan
		code window_test.go:… []string{"v1:plan"}…`)
}
