//go:build fencepost_integration

package servicetest_test

// A step also races with another user, past a lease, and over memory.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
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

// forUsers is an application whose first request, by the setup, gets the path /setup. start is
// called once in each run.
func forUsers(start func() func(*redis.Client, *http.Request) (string, error), lines ...string) opener {
	return func(w *simtest.World) servicetest.Service {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, DisableIdentity: true, ReadTimeout: time.Minute}
		serve := start()
		s := api(func(_ *simtest.Process, out http.ResponseWriter, r *http.Request) error {
			db := redis.NewClient(new(options))
			defer db.Close()
			if r.URL.Path == "/setup" {
				do(db, "mset", "kim", 0, "lee", 0)
				return errors.Join(do(db, "sadd", "codes", "welcome").Err(), do(db, "sadd", "owners", "eve", "max").Err())
			}
			body, err := serve(db, r)
			if errors.Is(err, errRefused) {
				out.WriteHeader(http.StatusForbidden)
				return nil
			}
			if err == nil {
				fmt.Fprint(out, body)
			}
			return err
		})
		s.Setup = flowOf(posting("/setup"))
		s.Flow = flowOf(script(lines...))
		s.Recovery = 10 * time.Second
		return s
	}
}

type userHandler = func(*redis.Client, *http.Request) (string, error)

// oncePerName makes a copy of a request harmless, so that only another user can show a race.
func oncePerName(serve func(db *redis.Client, r *http.Request, name string) error, line string) opener {
	return forUsers(func() userHandler {
		return func(db *redis.Client, r *http.Request) (string, error) {
			name := cmp.Or(r.FormValue("name"), r.Header.Get("Login"), "ada")
			if !holds(db, "sadd", "seen", name) {
				return "", nil
			}
			return "", serve(db, r, name)
		}
	}, line)
}

func holds(db *redis.Client, command ...any) bool {
	count, _ := do(db, command...).Int()
	return count > 0
}

func invitation(fixed bool, line string) opener {
	return oncePerName(func(db *redis.Client, r *http.Request, name string) error {
		if !holds(db, "sismember", "codes", r.FormValue("code")) || cmp.Or(r.FormValue("plan"), "free") != "free" {
			return errRefused
		}
		if !holds(db, "srem", "codes", r.FormValue("code")) && fixed {
			return errRefused
		}
		do(db, "sadd", "plans", "free")
		return do(db, "sadd", "accounts", name).Err()
	}, line)
}

const signUp, twoSignUps = "POST /join?name=ada&code=welcome", "POST /join races with another user on the answer"

var onlyRaces = likely(faults.Stall, faults.Pause)

// contestsOf returns the findings that a contest shows, each of which must replay.
func contestsOf(t *testing.T, seed uint64, open opener) (names []string, table *simtest.CrashTable) {
	t.Helper()
	options := only(faults.Stall, faults.Pause)
	options.Seed = seed
	report, err := servicetest.Explore(options, open)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range report.CrashTable.Findings {
		if !strings.Contains(f.FullPlan, "-meets-") && !strings.Contains(f.FullPlan, "-contests-") {
			continue
		}
		names = append(names, f.Name)
		if replay, err := servicetest.Explore(simtest.Options{Plan: f.FullPlan}, open); err != nil || replay.Status != simtest.Failed {
			t.Errorf("%s does not replay: %v", f.FullPlan, err)
		}
	}
	return names, report.CrashTable
}

// wantNoRace runs all races of a correct twin, at three seeds.
func wantNoRace(t *testing.T, open opener) {
	t.Helper()
	options := only(faults.Stall, faults.Pause)
	for options.Seed = 1; options.Seed <= 3; options.Seed++ {
		wantFindings(t, options, open)
	}
}

func wantContest(t *testing.T, twin func(fixed bool) opener, want string) {
	t.Helper()
	if names, table := contestsOf(t, 1, twin(false)); !slices.Equal(names, []string{want}) {
		t.Errorf("got %q, want %q in the %s", names, want, table)
	}
	for seed := range uint64(3) {
		if names, table := contestsOf(t, seed+1, twin(true)); len(names) > 0 {
			t.Fatalf("the correct twin has %q in the %s", names, table)
		}
	}
}

func TestCodeThatTwoUsersRedeem(t *testing.T) {
	wantContest(t, func(fixed bool) opener { return invitation(fixed, signUp) }, twoSignUps)
	mustShow(t, printed(t, onlyRaces, invitation(false, signUp+"&plan=free")), `finding 1: POST /join is accepted twice if it races with another user
		class wrong without a fault: …
		if POST /join(rival) comes between two calls of POST /join
		harm POST /join is accepted twice
		the rival is the same request with another value for name`)
	setFlag(t, "simtest.finding", twoSignUps)
	mustContain(t, printed(t, only(faults.Stall), invitation(false, signUp)), "still there")
	mustContain(t, answered(t, only(faults.Stall), invitation(true, signUp)), "gone: "+twoSignUps)
}

// redeeming answers with a page if the code is spent.
func redeeming(fixed bool, page string) opener {
	return changed(forUsers(func() userHandler {
		return func(db *redis.Client, r *http.Request) (string, error) {
			if !holds(db, "scard", "codes") || (!holds(db, "del", "codes") && fixed) {
				return page, nil
			}
			return "", do(db, "sadd", "accounts", r.FormValue("name")).Err()
		}
	}, signUp), func(s *servicetest.Service) { s.SendsOnce = true })
}

func TestFormThatRefusesWithAPage(t *testing.T) {
	wantContest(t, func(fixed bool) opener { return redeeming(fixed, "the code is spent") }, twoSignUps)
}

func TestWorkThatIsSkippedSilentlyMustNotHappenTwice(t *testing.T) {
	wantFindings(t, onlyRaces, redeeming(false, ""), "POST /join races with another user on redis:accounts")
	wantFindings(t, onlyRaces, redeeming(true, ""))
}

func TestCounterThatNoOrderChoosesTwiceIsAFinding(t *testing.T) {
	wantFindings(t, onlyRaces, oncePerName(func(db *redis.Client, _ *http.Request, _ string) error {
		agent := "kim"
		if holds(db, "get", "kim") {
			agent = "lee"
		}
		return do(db, "incr", agent).Err()
	}, "POST /tickets?name=ada"), "POST /tickets races with another user on redis:kim, redis:lee")
	wantNoRace(t, oncePerName(func(db *redis.Client, _ *http.Request, _ string) error {
		const assign = "return redis.call('incr', redis.call('get', 'kim') == '0' and 'kim' or 'lee')"
		return do(db, "eval", assign, 2, "kim", "lee").Err()
	}, "POST /tickets?name=ada"))
}

func TestLinesCoverARival(t *testing.T) {
	open := invitation(false, signUp)
	wantFindings(t, onlyRaces, withKnown(open, twoSignUps))
	wantFindings(t, onlyRaces, changed(open, func(s *servicetest.Service) { s.Rivals = map[string]func(*http.Request){"POST /join": nil} }))
}

func TestUserGivesTheRivalOfAnotherLogin(t *testing.T) {
	with := func(fixed bool, route string, edit func(*http.Request)) opener {
		return changed(invitation(fixed, "POST /join?code=welcome"), func(s *servicetest.Service) {
			s.Rivals = map[string]func(*http.Request){route: edit}
		})
	}
	asBob := func(r *http.Request) {
		r.Header.Set("Login", "bob")
		r.Body = io.NopCloser(strings.NewReader("signed by bob"))
	}
	wantContest(t, func(fixed bool) opener { return with(fixed, "POST /join", asBob) }, twoSignUps)
	_, table := contestsOf(t, 1, invitation(false, "POST /join?code=welcome"))
	mustContain(t, table.String(), "no rival is derived for these steps, but Service.Rivals can give one: POST /join")
	for want, open := range map[string]opener{
		`the steps of the flow are ["POST /join"]`: with(true, "POST /enter", asBob),
		"is not accepted in its place: status 403": with(true, "POST /join", func(r *http.Request) { r.URL.RawQuery = "" }),
	} {
		if _, err := servicetest.Explore(onlyRaces, open); !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTwoOwnersWhoBothLeave(t *testing.T) {
	wantContest(t, func(fixed bool) opener {
		return oncePerName(func(db *redis.Client, _ *http.Request, name string) error {
			const atomically = "return redis.call('scard', 'owners') > 1 and redis.call('srem', 'owners', ARGV[1]) or 0"
			if count, _ := do(db, "scard", "owners").Int(); count < 2 || (fixed && !holds(db, "eval", atomically, 0, name)) {
				return errRefused
			}
			return do(db, "srem", "owners", name).Err()
		}, "POST /leave?name=eve")
	}, "POST /leave races with another user on the answer")
}

func TestSeatThatTwoUsersWant(t *testing.T) {
	wantContest(t, func(fixed bool) opener {
		return oncePerName(func(db *redis.Client, r *http.Request, _ string) error {
			if holds(db, "sismember", "seats", r.FormValue("seat")) || (!holds(db, "sadd", "seats", r.FormValue("seat")) && fixed) {
				return errRefused
			}
			return nil
		}, "POST /book?name=ada&seat=c7")
	}, "POST /book races with another user on the answer")
}

func TestVoteThatAnotherUserOverwrites(t *testing.T) {
	wantContest(t, func(fixed bool) opener {
		return oncePerName(func(db *redis.Client, _ *http.Request, name string) error {
			votes, _ := do(db, "get", "votes").Int()
			do(db, "set", "latest", name) // the last writer may win
			if fixed {
				return do(db, "incr", "votes").Err()
			}
			return do(db, "set", "votes", votes+1).Err()
		}, "POST /vote?name=ada")
	}, "POST /vote races with another user on redis:votes")
}

// refreshing raises a revision under a guard, which returns the body of the answer.
func refreshing(guard func() func(db *redis.Client, refresh func() error) (string, error)) opener {
	return forUsers(func() userHandler {
		guarded := guard()
		return func(db *redis.Client, r *http.Request) (string, error) {
			if !holds(db, "sadd", "seen", r.FormValue("name")) {
				return "", nil
			}
			return guarded(db, func() error { return do(db, "incr", "kim").Err() })
		}
	}, "POST /refresh?name=ada")
}

func TestRequestThatLeavesTheWorkToItsRivalNeedsOneLine(t *testing.T) {
	type guard = func(*redis.Client, func() error) (string, error)
	for name, newGuard := range map[string]func() guard{
		"a flag in memory": func() guard {
			var isRunning atomic.Bool
			return func(_ *redis.Client, refresh func() error) (string, error) {
				if !isRunning.CompareAndSwap(false, true) {
					return "", nil
				}
				defer isRunning.Store(false)
				return "", refresh()
			}
		},
		"a lock": func() guard {
			return func(db *redis.Client, refresh func() error) (string, error) {
				if !db.SetNX(context.Background(), "lock", 1, time.Hour).Val() {
					return "already running", nil
				}
				defer do(db, "del", "lock")
				return "", refresh()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			// Only its owner knows that one refresh is as good as two.
			found := wantFindings(t, onlyRaces, refreshing(newGuard), "POST /refresh races with another user on redis:kim")
			wantFindings(t, onlyRaces, withApprovals(refreshing(newGuard), found[0].Approved[0]))
		})
	}
	wantNoRace(t, refreshing(func() guard {
		var turn sync.Mutex
		return func(_ *redis.Client, refresh func() error) (string, error) {
			turn.Lock()
			defer turn.Unlock()
			return "", refresh()
		}
	}))
}

func TestWriteThatMatchesNothingIsLostEvenIfTheClientIsTold(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table feeds (id int, revision int); insert into feeds values (1, 0); create table seen (name text primary key)"})
	refreshing := func(tells, triesAgain bool) opener {
		return func(w *simtest.World) servicetest.Service {
			url := server.In(w).URL()
			s := api(func(_ *simtest.Process, out http.ResponseWriter, r *http.Request) error {
				ctx := context.Background()
				conn, err := pgx.Connect(ctx, url)
				if err != nil {
					return err
				}
				defer conn.Close(ctx)
				seen, err := conn.Exec(ctx, "insert into seen values ($1) on conflict do nothing", r.FormValue("name"))
				if err != nil || seen.RowsAffected() == 0 {
					return err
				}
				var revision int
				if err := conn.QueryRow(ctx, "select revision from feeds").Scan(&revision); err != nil {
					return err
				}
				updated, err := conn.Exec(ctx, "update feeds set revision = $1 + 1 where revision = $1", revision)
				if err == nil && updated.RowsAffected() == 0 && triesAgain {
					_, err = conn.Exec(ctx, "update feeds set revision = revision + 1")
				}
				if err == nil && updated.RowsAffected() == 0 && tells {
					fmt.Fprint(out, "just refreshed")
				}
				return err
			})
			s.Flow = flowOf(script("POST /refresh?name=ada"))
			s.Recovery = 10 * time.Second
			return s
		}
	}
	for _, tells := range []bool{false, true} { // the user counts as seen, so a retry makes up for nothing
		if names, table := contestsOf(t, 1, refreshing(tells, false)); !slices.Equal(names, []string{"POST /refresh races with another user on feeds"}) {
			t.Errorf("got %q in the %s", names, table)
		}
	}
	wantNoRace(t, refreshing(false, true))
}

func TestCheckThatKnowsOnlyOneUserStaysGreen(t *testing.T) {
	report, err := servicetest.Explore(onlyRaces, func(w *simtest.World) servicetest.Service {
		served := 0
		w.Finally("one account", func() error {
			if served > 1 {
				return errors.New("a second account")
			}
			return nil
		})
		return oncePerName(func(*redis.Client, *http.Request, string) error {
			served++
			return nil
		}, signUp)(w)
	})
	if err != nil || len(report.Failures) > 0 {
		t.Fatal(report, err)
	}
	mustContain(t, report.CrashTable.String(), "a check of the test refuses the rival")
}

func TestLockThatExpiresUnderItsHolder(t *testing.T) {
	twin := func(fixed bool) opener {
		return oncePerName(func(db *redis.Client, _ *http.Request, _ string) error {
			if !db.SetNX(context.Background(), "lock", 1, 8*time.Second).Val() {
				return errRefused
			}
			defer do(db, "del", "lock")
			if !holds(db, "scard", "codes") || (!holds(db, "del", "codes") && fixed) {
				return errRefused
			}
			return nil
		}, signUp)
	}
	wantContest(t, twin, twoSignUps)
	mustShow(t, printed(t, onlyRaces, twin(false)), "when slow call to redis")
	wantFindings(t, onlyRaces, changed(twin(false), func(s *servicetest.Service) {
		s.Approved = []string{"POST /join is accepted twice in: POST /join with another user when: slow call"}
	}))
}

func TestStepsThatShareOnlyMemory(t *testing.T) {
	twin := func(fixed bool) opener {
		return changed(forUsers(func() userHandler {
			var total atomic.Int64
			return func(_ *redis.Client, r *http.Request) (string, error) {
				switch {
				case r.Method == http.MethodGet:
					return fmt.Sprint(total.Load()), nil
				case fixed, r.URL.Path == "/tip":
					total.Add(1)
				default:
					old := total.Load()
					total.Store(old + 1)
				}
				return "", nil
			}
		}, "POST /pay", "POST /tip", "GET /total 2"), func(s *servicetest.Service) { s.SendsOnce = true })
	}
	wantContest(t, twin, "POST /pay races with POST /tip on the answer")
	mustContain(t, printed(t, only(faults.Pause), twin(false)), "total.Store(old + 1)")
}

func TestCacheInTheProcessThatKeepsAnOldValue(t *testing.T) {
	wantContest(t, func(fixed bool) opener {
		return forUsers(func() userHandler {
			var cache sync.Map
			var filling sync.Mutex
			return func(db *redis.Client, r *http.Request) (string, error) {
				if fixed {
					filling.Lock()
					defer filling.Unlock()
				}
				if r.Method == http.MethodPost {
					defer cache.Clear()
					return "", do(db, "set", "text", "new").Err()
				}
				if _, isCached := cache.Load("text"); !isCached {
					cache.Store("text", do(db, "get", "text").Val())
				}
				text, _ := cache.Load("text")
				return fmt.Sprint(text), nil
			}
		}, "POST /text", "GET /text new")
	}, "POST /text races with GET /text on the answer")
}

func TestHoldOutlastsASlowRival(t *testing.T) {
	wantFindings(t, onlyRaces, oncePerName(func(db *redis.Client, _ *http.Request, _ string) error {
		time.Sleep(4 * time.Second)
		if !holds(db, "scard", "codes") {
			return errRefused
		}
		return do(db, "del", "codes").Err()
	}, signUp), twoSignUps)
}
