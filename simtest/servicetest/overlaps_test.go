//go:build fencepost_integration

package servicetest_test

// Overlaps, repeats and orders: what is a finding, and which lines cover it.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// wantNoFinding runs the whole table of a fixed twin. A long job does so at three seeds.
func wantNoFinding(t *testing.T, open opener) {
	t.Helper()
	seeds := []uint64{1}
	if long.Asked() {
		seeds = append(seeds, 2, 3)
	}
	for _, seed := range seeds {
		wantFindings(t, simtest.Options{Seed: seed}, open)
	}
}

func withApprovals(open opener, lines ...string) opener {
	return changed(open, func(s *servicetest.Service) { s.Approved = lines })
}

// cards gives two users the same position, or with overwrites loses the count of one.
func cards(overwrites bool) opener {
	return oncePerName(func(db *redis.Client, _ *http.Request, name string) error {
		position, _ := do(db, "hlen", "cards").Int()
		if overwrites {
			do(db, "set", "kim", position+1)
		}
		return do(db, "hset", "cards", name, position).Err()
	}, "POST /cards?name=ada")
}

func TestOtherResultOfAnOverlapIsOneMinorFinding(t *testing.T) {
	const name, line = "an overlap of POST /cards affects redis:cards", "plain overlaps in: POST /cards when: no fault"
	found := wantFindings(t, onlyRaces, cards(false), name)[0]
	if !found.IsMinor || !slices.Equal(found.Approved, []string{line}) {
		t.Errorf("%s%q", found.Story(), found.Approved)
	}
	if text := printed(t, onlyRaces, withApprovals(cards(false), line)); !strings.Contains(text, "0 findings") {
		t.Error(text)
	}
	known := changed(cards(true), func(s *servicetest.Service) { s.Known = []string{found.Known} })
	for _, open := range []opener{withApprovals(cards(true), line), known} {
		if left := findingsOf(t, onlyRaces, open); len(left) == 0 || left[0].IsMinor || left[0].IsKnown {
			t.Errorf("the line hides a lost update: %+v", left)
		}
	}
	wantNoRace(t, oncePerName(func(db *redis.Client, _ *http.Request, name string) error {
		return do(db, "eval", "return redis.call('hset', 'cards', ARGV[1], redis.call('hlen', 'cards'))", 0, name).Err()
	}, "POST /cards?name=ada"))
}

func TestApprovalOfADoubleClickDoesNotCoverTwoUsers(t *testing.T) {
	open := invitation(false, signUp)
	for _, line := range []string{"POST /join is accepted twice", "POST /join is accepted twice in: POST /join when: no fault"} {
		wantFindings(t, onlyRaces, withApprovals(open, line), twoSignUps)
	}
	known := changed(open, func(s *servicetest.Service) { s.Known = []string{"POST /join repeats a success"} })
	own := wantFindings(t, onlyRaces, known, twoSignUps)[0].Approved
	mustContain(t, own[0], "in: POST /join with another user")
	wantFindings(t, onlyRaces, withApprovals(open, own...))
}

func TestDoubleClickThatNoSequenceExplainsIsNoRepeat(t *testing.T) {
	toggle := withApprovals(onRedisFlow(func(db *redis.Client, _ string) error {
		if holds(db, "llen", "likes") {
			return do(db, "del", "likes").Err()
		}
		return do(db, "rpush", "likes", "ada").Err()
	}, "/like"), "plain repeats")
	found := wantFindings(t, onlyRaces, toggle, "POST /like races with itself on redis:likes")
	mustContain(t, found[0].Severity, "wrong without a fault")
}

func TestFlowGoesOnAfterADoubleClick(t *testing.T) {
	open := forUsers(func() userHandler {
		return func(db *redis.Client, r *http.Request) (string, error) {
			if r.Method == http.MethodGet {
				return db.Get(context.Background(), "credit").Result()
			}
			if !holds(db, "exists", "credit") {
				do(db, "incr", "credit")
			}
			return "", do(db, "expire", "credit", 3600).Err() // so it is not compared
		}
	}, "POST /bonus", "GET /credit 1")
	wantFindings(t, onlyRaces, open, "POST /bonus races with itself on the answer")
}

func TestEachValueOfAStepCanBeScarce(t *testing.T) {
	const request = "POST /book?name=ada&meal=fish&city=oslo&class=economy&seat=c7"
	twin := func(fixed bool, request string) opener {
		return forUsers(func() userHandler {
			return func(db *redis.Client, r *http.Request) (string, error) {
				name, seat := r.FormValue("name"), r.FormValue("seat")
				if r.FormValue("class") != "economy" {
					return "no such class", nil
				}
				holder := db.HGet(context.Background(), "seats", seat).Val()
				if holder == "" && fixed {
					do(db, "hsetnx", "seats", seat, name)
					holder = db.HGet(context.Background(), "seats", seat).Val()
				}
				if holder != "" && holder != name {
					return "it is taken", nil
				}
				do(db, "hset", "seats", seat, name)
				return "booked", do(db, "sadd", "tickets", name, seat, r.FormValue("meal"), r.FormValue("city"), r.FormValue("class")).Err()
			}
		}, request)
	}
	const name = "POST /book races with another user on the answer"
	wantFindings(t, onlyRaces, twin(false, request), name)
	wantFindings(t, onlyRaces, twin(false, strings.Replace(request, "&seat", "&login=zoe&seat", 1)), name)
	_, table := contestsOf(t, 1, twin(true, request))
	mustContain(t, table.String(), "costs the second user nothing more: POST /book with the same meal")
	report, err := servicetest.Explore(onlyRaces, twin(true, request))
	if err != nil || report.Status == simtest.Failed {
		t.Fatal(report, err)
	}
	mustContain(t, report.CrashTable.String(), "shares that value already: POST /book with the same class",
		"raced: POST /book and the same request with another value for name, meal and city")
}

// payingWithKey sends an idempotency key. Each request is logged.
func payingWithKey(checksKey bool, lines ...string) opener {
	return changed(onRedisFlow(func(db *redis.Client, _ string) error {
		do(db, "rpush", "log", "pay")
		if checksKey {
			return do(db, "eval", "return redis.call('setnx', 'key', 1) == 1 and redis.call('rpush', 'charges', 5) or 0", 0).Err()
		}
		return do(db, "rpush", "charges", 5).Err()
	}), func(s *servicetest.Service) {
		s.Approved = lines
		s.Flow = func(_ context.Context, client *http.Client) error {
			r, _ := http.NewRequest(http.MethodPost, "http://api/pay", nil)
			r.Header.Set("Idempotency-Key", "k1")
			answer, err := client.Do(r)
			if err != nil {
				return err
			}
			return answer.Body.Close()
		}
	})
}

func TestRepeatUnderOneKeyIsImportant(t *testing.T) {
	const name = "a repeat of POST /pay affects redis:charges, redis:log"
	options := likely(faults.Stall)
	found := wantFindings(t, options, payingWithKey(false), name)[0]
	if found.IsMinor || !strings.Contains(found.Fix, "the request's key") {
		t.Error(found.Story())
	}
	wantFindings(t, options, payingWithKey(false, "plain repeats"), name)
	if found := wantFindings(t, options, payingWithKey(true), "a repeat of POST /pay affects redis:log")[0]; !found.IsMinor || found.Fix != "" {
		t.Error(found.Story())
	}
}

func TestPortOfTheClientIsMasked(t *testing.T) {
	visits := func(command string) opener {
		return forUsers(func() userHandler {
			return func(db *redis.Client, r *http.Request) (string, error) {
				_, port, _ := strings.Cut(r.RemoteAddr, ":")
				return "", do(db, command, "visits", fmt.Sprintf(`{"peer": %q, "port": %s}`, r.RemoteAddr, port)).Err()
			}
		}, "POST /visit")
	}
	options := likely(faults.Crash, faults.Stall)
	wantFindings(t, options, visits("set"))
	mustContain(t, wantFindings(t, only(), visits("rpush"), "a repeat of POST /visit affects redis:visits")[0].Harms[0], "repeats its element")
}

func TestCopyThatGetsASecondTokenRanksBeforeALostWrite(t *testing.T) {
	redeem := onRedisFlow(func(db *redis.Client, _ string) error {
		if holds(db, "exists", "used") {
			return errRefused
		}
		do(db, "set", "used", 1)
		return do(db, "rpush", "tokens", "new").Err()
	}, "/redeem")
	found := findingsOf(t, likely(faults.Stall, faults.LoseCall), redeem)
	if len(found) < 2 || found[0].Headline != "POST /redeem is accepted twice if it races with itself" {
		t.Errorf("%+v", found)
	}
}

// kicked runs a job at once, and also whenever the worker polls. begin reports whether it may.
func kicked(begin func(db *redis.Client) bool) opener {
	return func(w *simtest.World) servicetest.Service {
		execute := func(db *redis.Client) {
			if begin(db) {
				do(db, "rpush", "mails", "welcome")
			}
		}
		s := flowing{
			flow: posting("/jobs"), every: 4 * time.Second,
			serve: func(_ context.Context, db *redis.Client, _ string) (string, error) {
				own := redis.NewClient(new(*db.Options()))
				time.AfterFunc(100*time.Millisecond, func() { execute(own) })
				return "", do(db, "setnx", "job", "due").Err()
			},
			poll: func(_ context.Context, db *redis.Client) { execute(db) },
		}.open(w)
		s.SendsOnce = true
		return s
	}
}

func TestJobThatAPollOvertakesNeedsNoFault(t *testing.T) {
	isDue := func(db *redis.Client) bool { return do(db, "get", "job").Val() == "due" }
	blind := kicked(func(db *redis.Client) bool { return isDue(db) && do(db, "set", "job", "done").Err() == nil })
	if found := wantFindings(t, onlyRaces, blind, "POST /jobs in api repeats redis:mails")[0]; found.Causes[0] != "no fault" {
		t.Error(found.Story())
	}
	wantFindings(t, onlyRaces, kicked(func(db *redis.Client) bool { return isDue(db) && do(db, "getset", "job", "done").Val() == "due" }))
	// Only a call that outlasts the lease could repeat this job, and that is a fault.
	wantFindings(t, onlyRaces, kicked(func(db *redis.Client) bool {
		return do(db, "set", "lock", 1, "nx", "ex", 2).Err() == nil && isDue(db) && do(db, "set", "job", "done").Err() == nil
	}))
}

// The locks of each statement end before the job runs, so only a hold between them shows the bug.
func TestJobIsHeldBetweenTwoTransactionsThatLockIt(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table jobs (status text); create table mails (n int)"})
	claiming := func(claim string) opener {
		return func(w *simtest.World) servicetest.Service {
			url := server.In(w).URL()
			execute := func(ctx context.Context) error {
				db, err := pgx.Connect(ctx, url)
				if err != nil {
					return err
				}
				defer db.Close(ctx)
				if due, err := db.Exec(ctx, "select from jobs where status = 'due' for update skip locked"); due.RowsAffected() == 0 {
					return err
				}
				return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
					_, lockErr := tx.Exec(ctx, "select from jobs for update")
					_, err := tx.Exec(ctx, "with job as ("+claim+" returning 1) insert into mails select 1 from job")
					return errors.Join(lockErr, err)
				})
			}
			s := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
				db, err := pgx.Connect(r.Context(), url)
				if err != nil {
					return err
				}
				defer db.Close(r.Context())
				time.AfterFunc(100*time.Millisecond, func() { execute(r.Context()) })
				_, err = db.Exec(r.Context(), "insert into jobs values ('due')")
				return err
			}, "/jobs")
			s.SendsOnce = true
			s.Funcs["worker"] = func(ctx context.Context, _ *simtest.Process) error {
				for {
					select {
					case <-ctx.Done():
						return nil
					case <-time.After(4 * time.Second):
						execute(ctx)
					}
				}
			}
			return s
		}
	}
	wantFindings(t, onlyRaces, claiming("update jobs set status = 'done'"), "POST /jobs in api repeats mails")
	wantFindings(t, onlyRaces, claiming("update jobs set status = 'done' where status = 'due'"))
}

func TestTwoStepsOfOneRouteAreNoDoubleClick(t *testing.T) {
	open := flowing{flow: posting("/set?bold", "/set?italic"), serve: func(_ context.Context, db *redis.Client, _ string) (string, error) {
		sum, _ := do(db, "get", "sum").Int()
		return "", do(db, "set", "sum", sum+1).Err()
	}}.open
	once := changed(open, func(s *servicetest.Service) { s.SendsOnce = true })
	wantFindings(t, onlyRaces, once, "POST /set races with another step of its route on redis:sum")
}

// twoUpdates loses one if its steps overlap. Each answers with a new cookie and a new token.
func twoUpdates(needsCookie, sendsToken bool) opener {
	return func(w *simtest.World) servicetest.Service {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, DisableIdentity: true}
		s := api(func(_ *simtest.Process, w http.ResponseWriter, r *http.Request) error {
			if r.URL.Path == "/second" && needsCookie && len(r.Cookies()) == 0 {
				w.WriteHeader(http.StatusUnauthorized)
				return nil
			}
			db := redis.NewClient(new(options))
			defer db.Close()
			sum, _ := do(db, "get", "sum").Int()
			err := do(db, "set", "sum", sum+1).Err()
			http.SetCookie(w, &http.Cookie{Name: "visit", Value: rand.Text()})
			fmt.Fprint(w, rand.Text())
			return err
		})
		s.SendsOnce = true
		s.Flow = flowOf(func(ask asker) error {
			token, err := ask("POST", "/first")
			if !sendsToken {
				token = ""
			}
			_, later := ask("POST", "/second?token="+token)
			return errors.Join(err, later)
		})
		return s
	}
}

func TestPairThatSharesOnlyACookieIsTried(t *testing.T) {
	wantFindings(t, onlyRaces, twoUpdates(false, false), "POST /first races with POST /second on redis:sum")
	for why, open := range map[string]opener{
		"the later request fails without the answer": twoUpdates(true, false),
		"the later request seems to use an answer":   twoUpdates(false, true),
	} {
		mustContain(t, fmt.Sprint(wantOutcomes(t, onlyRaces, open).CrashTable.Reference), "not raced, since "+why)
	}
}

func TestOrderMattersOnlyIfTheTestSaysThatItMustNot(t *testing.T) {
	applying := func(command string, isOrderIndependent bool, paths ...string) opener {
		open := onRedis(func(db *redis.Client, r *http.Request) error {
			version := r.URL.Query().Get("version")
			return errors.Join(do(db, "zadd", "plans", command, version, "ada").Err(), do(db, "rpush", "events", version).Err())
		}, paths...)
		return changed(open, func(s *servicetest.Service) {
			s.OrderIndependent = isOrderIndependent
			s.SendsOnce = true
		})
	}
	events := []string{"/hook?version=1", "/hook?version=2"}
	wantFindings(t, only(), applying("ch", true, events...), "another order of POST /hook affects redis:plans")
	wantFindings(t, only(), applying("ch", false, events...))
	wantFindings(t, only(), applying("gt", true, events...))
	if _, err := servicetest.Explore(only(), applying("gt", true, events[0])); !errors.Is(err, simtest.ErrInvalid) {
		t.Error(err)
	}
}

// movingHouse replaces an address in two writes, unless it is fixed. An order needs an address.
func movingHouse(isFixed bool, statusInGap int) opener {
	return func(w *simtest.World) servicetest.Service {
		addr := simredis.New(w, simredis.Options{}).Addr()
		s := api(func(_ *simtest.Process, out http.ResponseWriter, r *http.Request) error {
			db := redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, DisableIdentity: true})
			defer db.Close()
			if r.URL.Path == "/address" {
				if !isFixed {
					do(db, "del", "address")
				}
				return do(db, "set", "address", r.URL.RawQuery).Err()
			}
			street, err := do(db, "get", "address").Text()
			if errors.Is(err, redis.Nil) {
				out.WriteHeader(statusInGap)
				return nil
			}
			return errors.Join(err, do(db, "set", "order", street).Err())
		})
		s.Setup = flowOf(posting("/address?elm"))
		s.Flow = flowOf(posting("/address?oak", "/orders"))
		s.Final = []int{http.StatusConflict}
		return s
	}
}

func TestRefusalThatNoOrderGivesIsAFinding(t *testing.T) {
	faulty := movingHouse(false, http.StatusNotFound)
	found := findingsOf(t, onlyRaces, faulty)
	if len(found) != 1 || !slices.Contains(found[0].Causes, "no fault") {
		t.Fatalf("got %+v, want one finding without a fault", found)
	}
	mustContain(t, printed(t, onlyRaces, faulty), "POST /orders gets the status 404, which no order gives it")
	wantFindings(t, onlyRaces, movingHouse(true, http.StatusNotFound))
	wantFindings(t, onlyRaces, movingHouse(false, http.StatusConflict))
}
