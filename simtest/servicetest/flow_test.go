//go:build fencepost_integration

package servicetest_test

// Flows, their races, and the faults of every step.

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// flowing is an API on Redis with a flow, and perhaps a worker that polls.
type flowing struct {
	serve func(ctx context.Context, db *redis.Client, path string) (string, error)
	poll  func(ctx context.Context, db *redis.Client)
	every time.Duration
	flow  func(ask asker) error
}

// asker sends a request, and returns the body of its answer.
type asker func(method, path string) (string, error)

var errRefused, errConflict = errors.New("refused"), errors.New("conflict")

func (f flowing) open(w *simtest.World) servicetest.Service {
	options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, DisableIdentity: true, ReadTimeout: time.Minute}
	s := api(func(_ *simtest.Process, w http.ResponseWriter, r *http.Request) error {
		db := redis.NewClient(new(options))
		defer db.Close()
		body, err := f.serve(r.Context(), db, r.URL.Path)
		if errors.Is(err, errRefused) {
			w.WriteHeader(http.StatusForbidden)
			return nil
		}
		if errors.Is(err, errConflict) {
			w.WriteHeader(http.StatusConflict)
			return nil
		}
		if err == nil {
			fmt.Fprint(w, body)
		}
		return err
	})
	if f.poll != nil {
		s.Funcs["worker"] = func(ctx context.Context, _ *simtest.Process) error {
			for db := redis.NewClient(new(options)); ctx.Err() == nil; time.Sleep(f.every) {
				f.poll(ctx, db)
			}
			return nil
		}
	}
	s.Flow = flowOf(f.flow)
	s.IdempotencyKeys = map[string]string{"mail.example": "Idempotency-Key"}
	s.Recovery = 10 * time.Second
	return s
}

func flowOf(flow func(asker) error) func(context.Context, *http.Client) error {
	return func(ctx context.Context, client *http.Client) error {
		return flow(func(method, path string) (string, error) {
			request, _ := http.NewRequestWithContext(ctx, method, "http://api"+path, nil)
			response, err := client.Do(request)
			if err != nil {
				return "", err
			}
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			return string(body), err
		})
	}
}

func posting(paths ...string) func(asker) error {
	return func(ask asker) error {
		for _, path := range paths {
			if _, err := ask("POST", path); err != nil {
				return err
			}
		}
		return nil
	}
}

func TestFlowUsesEarlierAnswersAndItsErrorIsAnOutcome(t *testing.T) {
	program := func(fixed bool) flowing {
		return flowing{
			serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
				if id, ok := strings.CutPrefix(path, "/pay/"); ok {
					err := db.Set(ctx, "state:"+id, "paid", time.Hour).Err()
					if !fixed {
						err = nil
					}
					return "", err
				}
				if path != "/order" {
					return db.Get(ctx, "state:"+path[1:]).Val(), nil
				}
				db.SetNX(ctx, "order", rand.Text(), 0)
				return db.Get(ctx, "order").Result()
			},
			flow: func(ask asker) error {
				id, _ := ask("POST", "/order")
				ask("POST", "/pay/"+id)
				for range 3 {
					if state, _ := ask("GET", "/"+id); state == "paid" {
						return nil
					}
				}
				t.Fatal("it is not paid")
				return nil
			},
		}
	}
	wantOutcomes(t, only(faults.Crash), program(true).open)
	report, err := servicetest.Explore(simtest.Options{Plan: "scene in-order\nlose-request process=api point=redis.set occurrence=2"}, program(false).open)
	if err != nil || len(report.Failures) != 1 {
		t.Fatal(report, err)
	}
	mustContain(t, report.Failures[0].Violation.What, "the flow fails with \"it is not paid\" after GET /*\nwhen: failed call to redis\n")
}

func TestInvalidFlowIsNamed(t *testing.T) {
	stores := func(ctx context.Context, db *redis.Client, path string) (string, error) {
		return db.Set(ctx, path, 1, 0).Result()
	}
	for want, flow := range map[string]func(asker) error{
		"Flow fails without any fault: wrong total": func(asker) error { return errors.New("wrong total") },
		"has 50 steps, which is the limit":          posting(slices.Repeat([]string{"/a"}, 51)...),
	} {
		if _, err := servicetest.Explore(only(), flowing{serve: stores, flow: flow}.open); !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestFlowThatFailsWithoutAFaultShowsAnswersAndOutput(t *testing.T) {
	_, err := servicetest.Explore(only(), flowing{
		serve: func(context.Context, *redis.Client, string) (string, error) {
			fmt.Println("cannot reach postgres://ada:hunter2@db")
			return "", errors.New("no database")
		},
		flow: func(ask asker) error {
			ask("POST", "/order")
			return errors.New("no order")
		},
	}.open)
	mustContain(t, fmt.Sprint(err), "the last answers:\n  POST /order: ", "500", "no database", "the last output:\n  api: cannot reach postgres://")
	if strings.Contains(fmt.Sprint(err), "hunter2") {
		t.Errorf("the password is printed: %v", err)
	}
}

func TestSecondRequestOfOneLineGetsItsFaults(t *testing.T) {
	open := onRedis(func(db *redis.Client, r *http.Request) error {
		if fresh, err := db.SetNX(r.Context(), "seen:"+r.URL.Path, 1, time.Hour).Result(); !fresh {
			return err
		}
		return db.Set(r.Context(), "plan", r.URL.Path[1:], 0).Err()
	}, "/started", "/ended")
	if lines := linesOf(t, only(faults.Crash), open); !slices.Contains(lines, `redis:plan.value is "started", not "ended" when: crash`) {
		t.Errorf("%q", lines)
	}
}

func TestCrashAtEachChangeOfAFile(t *testing.T) {
	wantOnlyInFaulty(t, only(faults.Crash), func(fixed bool) opener {
		return changed(onRedis(func(db *redis.Client, r *http.Request) error {
			name := "state"
			if fixed {
				name = "next"
			}
			return errors.Join(os.WriteFile(name, []byte("{}"), 0o600), os.Rename(name, "state"), db.Set(r.Context(), "role", 1, 0).Err())
		}, "/pay"), func(s *servicetest.Service) {
			serve := s.Funcs["api"]
			delete(s.Funcs, "api")
			s.Programs = map[string]simtest.Program{"api": {Main: func() {
				if text, err := os.ReadFile("state"); err == nil && !json.Valid(text) {
					os.Exit(1)
				}
				serve(context.Background(), nil)
			}}}
		})
	}, "redis:role lacks its element; POST /pay is not accepted; file:state.content is not set when: crash")
}

func TestClientHangsUpAtEachCall(t *testing.T) {
	wantOnlyInFaulty(t, only(faults.Stall), func(fixed bool) opener {
		return func(w *simtest.World) servicetest.Service {
			options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), ReadTimeout: time.Minute}
			s := api(nil, "/pay")
			s.Funcs["api"] = func(ctx context.Context, _ *simtest.Process) error {
				db := redis.NewClient(&options)
				go http.ListenAndServe(":80", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					if db.SetNX(ctx, "order", 1, 0).Val() && (fixed || r.Context().Err() == nil) {
						db.Set(ctx, "invoice", 1, 0)
					}
				}))
				<-ctx.Done()
				return nil
			}
			return s
		}
	}, "redis:invoice lacks its element when: unknown result of api")
}

func TestCallThatIsSlowButSucceedsOutlastsALease(t *testing.T) {
	wantOnlyInFaulty(t, only(faults.Stall), func(fixed bool) opener {
		work := func(ctx context.Context, db *redis.Client) {
			renewing, stop := context.WithCancel(ctx)
			defer stop()
			go func() {
				for time.Sleep(time.Second); fixed && renewing.Err() == nil; time.Sleep(time.Second) {
					db.Expire(renewing, "lease", 3*time.Second)
				}
			}()
			if response, err := (&http.Client{Timeout: 9 * time.Second}).Post("http://mail.example/send", "", nil); err == nil && response.StatusCode == http.StatusOK {
				db.Del(ctx, "job")
			}
		}
		return changed(flowing{
			serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
				return "", db.Eval(ctx, "if redis.call('SETNX', 'seen', 1) == 1 then redis.call('SET', 'job', 1) end return 1", nil).Err()
			},
			poll: func(ctx context.Context, db *redis.Client) {
				if db.Exists(ctx, "job").Val() == 1 && db.SetNX(ctx, "lease", 1, 3*time.Second).Val() {
					go work(ctx, db)
				}
			},
			every: time.Second,
			flow:  posting("/pay"),
		}.open, func(s *servicetest.Service) { s.IdempotencyKeys = nil })
	}, repeatedMail+" when: slow call to mail.example")
}

func TestCodeThatIsRedeemedTwiceShowsInItsAnswers(t *testing.T) {
	program := func(fixed bool) opener {
		return flowing{serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			used := !fixed && db.Exists(ctx, "used").Val() == 1
			if fresh, err := db.SetNX(ctx, "used", 1, 0).Result(); err != nil || (fixed && fresh) || (!fixed && !used) {
				return "", err
			}
			return "", errRefused
		}, flow: posting("/redeem")}.open
	}
	wantOnlyInFaulty(t, only(faults.Stall), program, "POST /redeem is accepted twice when: no fault")
}

// cancellable has an order that a worker ships, and a cancel. Each is atomic only if it says so.
func cancellable(atomicShip, atomicCancel bool) opener {
	move := func(ctx context.Context, db *redis.Client, atomic bool, to string) bool {
		if atomic {
			const script = `if redis.call('GET', KEYS[1]) ~= 'open' then return 0 end redis.call('SET', KEYS[1], ARGV[1]) return 1`
			return db.Get(ctx, "order").Val() == "open" && db.Eval(ctx, script, []string{"order"}, to).Val() == int64(1)
		}
		return db.Get(ctx, "order").Val() == "open" && db.Set(ctx, "order", to, 0).Err() == nil
	}
	return changed(flowing{
		serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			if path == "/order" {
				return "", db.SetNX(ctx, "order", "open", 0).Err()
			}
			if !move(ctx, db, atomicCancel, "cancelled") {
				return "", errRefused
			}
			return "", nil
		},
		poll: func(ctx context.Context, db *redis.Client) {
			if move(ctx, db, atomicShip, "shipped") {
				db.Set(ctx, "parcel", 1, 0)
			}
		},
		every: 3 * time.Second,
		flow:  posting("/order", "/cancel"),
	}.open, func(s *servicetest.Service) { s.Recovery = 20 * time.Second })
}

func TestStepRacesWithTheWorkOfTheLastOne(t *testing.T) {
	for _, c := range []struct {
		atomicShip, atomicCancel bool
		scene                    string
	}{{false, true, "step-2-overtakes"}, {true, false, "step-2-is-overtaken"}, {true, true, ""}} {
		report, err := servicetest.Explore(only(faults.Stall), cancellable(c.atomicShip, c.atomicCancel))
		if err != nil {
			t.Fatal(err)
		}
		cell := report.CrashTable.Cell("in a race", "stalled call")
		if cell.Runs == 0 || cell.Broken() != (c.scene != "") || !strings.Contains(cell.FullPlan, c.scene) {
			t.Errorf("%+v: %s", c, report.CrashTable)
		}
		mustContain(t, report.CrashTable.String(), "the order matters: if POST /cancel comes before the work of POST /order, ")
		if c.scene != "" && !strings.HasSuffix(cell.Ending, "when: no fault") {
			t.Errorf("%+v: %s", c, cell.Ending)
		}
	}
}

func TestStepsOfAFlowRaceUnlessOneNeedsTheOthersAnswer(t *testing.T) {
	counting := func(second func(answer string) string) opener {
		return changed(flowing{
			serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
				count, _ := db.Get(ctx, "count").Int()
				return rand.Text(), db.Set(ctx, "count", count+1, 0).Err()
			},
			flow: func(ask asker) error {
				answer, _ := ask("POST", "/first")
				_, err := ask("POST", second(answer))
				return err
			},
		}.open, func(s *servicetest.Service) { s.SendsOnce = true })
	}
	independent, dependent := func(string) string { return "/second" }, func(answer string) string { return "/second/" + answer }
	const lostUpdate = "redis:count.value is lower when: no fault"
	if lines := linesOf(t, only(faults.Stall), counting(independent)); !slices.Contains(lines, lostUpdate) {
		t.Errorf("%q", lines)
	}
	if lines := linesOf(t, only(faults.Stall), counting(dependent)); slices.Contains(lines, lostUpdate) {
		t.Errorf("no client can send both at once: %q", lines)
	}
}

// nightly mails a report at three o'clock, in a flow without any request.
func nightly(locks bool) opener {
	return changed(flowing{
		poll: func(ctx context.Context, db *redis.Client) {
			now := time.Now().UTC()
			if now.Hour() != 3 || now.Minute() > 0 || db.Exists(ctx, "sent").Val() == 1 {
				return
			}
			if !locks || db.SetNX(ctx, "lock", 1, 5*time.Second).Val() {
				if mail("") == nil {
					db.Set(ctx, "sent", 1, 0)
				}
			}
		},
		every: 2 * time.Second,
		flow: func(asker) error {
			time.Sleep(24 * time.Hour)
			return nil
		},
	}.open, func(s *servicetest.Service) { s.Replicas = map[string]int{"worker": 2} })
}

func TestNightlyJobGetsFaultsWhileTheFlowSleeps(t *testing.T) {
	long.Only(t)
	wantOnlyInFaulty(t, only(faults.Crash), nightly, repeatedMail+" when: no fault")
	report := wantOutcomes(t, only(faults.Crash), nightly(true), repeatedMail)
	mustContain(t, report.CrashTable.String(), "when: crash", "The runs skip that time")
}

// A run that begins with a saved start begins later, and so does the period of a ticker.
func TestJumpSparesTheTickerOfARunThatBeginsLater(t *testing.T) {
	var ticks []time.Duration
	open := changed(flowing{
		serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			return db.Set(ctx, "order", 1, 0).Result()
		},
		flow: func(ask asker) error {
			for range 6 { // the first run takes its time for these, so its sleep begins later too
				ask("POST", "/order")
			}
			time.Sleep(150 * time.Minute)
			return nil
		},
	}.open, func(s *servicetest.Service) {
		s.SetupOnce = true
		s.Setup = func(context.Context, *http.Client) error { return nil }
		s.Recovery = 2 * time.Second
		s.Funcs["worker"] = func(ctx context.Context, _ *simtest.Process) error {
			ticks = nil
			for began := time.Now(); ; mail("") {
				select {
				case <-ctx.Done():
					return nil
				case <-time.After(time.Hour):
					ticks = append(ticks, time.Since(began).Round(time.Minute))
				}
			}
		}
	})
	if _, err := servicetest.Explore(simtest.Options{Plan: "scene in-order"}, open); err != nil {
		t.Fatal(err)
	}
	if want := []time.Duration{time.Hour, 2 * time.Hour}; !slices.Equal(ticks, want) {
		t.Errorf("the worker ticks after %v, want %v", ticks, want)
	}
}

func TestJumpSparesAJobThatFindsNothingToDo(t *testing.T) {
	var swept time.Duration
	open := flowing{
		serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			return db.Set(ctx, "order", 1, 0).Result()
		},
		poll: func(ctx context.Context, db *redis.Client) {
			db.Del(ctx, "expired")
			swept = time.Since(time.Now().Truncate(24 * time.Hour))
		},
		every: time.Hour,
		flow: func(ask asker) error {
			ask("POST", "/order")
			time.Sleep(90 * time.Minute)
			return nil
		},
	}.open
	if _, err := servicetest.Explore(simtest.Options{Plan: "scene in-order"}, open); err != nil || swept.Round(time.Minute) != time.Hour {
		t.Errorf("the job of one o'clock runs at %v: %v", swept, err)
	}
}

func TestOutcomeThatOnlyAJumpCausesDoesNotCount(t *testing.T) {
	open := flowing{
		serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			if db.Set(ctx, "order", 1, 0).Err() != nil {
				go func() { // after an error it watches its own clock, as a watchdog does
					for last := time.Now(); time.Since(last) < time.Minute; time.Sleep(10 * time.Second) {
						last = time.Now()
					}
					mail("")
				}()
				return "", errors.New("try again")
			}
			return "", nil
		},
		flow: func(ask asker) error {
			ask("POST", "/order")
			time.Sleep(time.Hour)
			return nil
		},
	}.open
	const plan = "scene in-order\nlose-request process=api point=redis.set"
	if report, err := servicetest.Explore(simtest.Options{Plan: plan}, open); err != nil || len(report.Failures) != 1 {
		t.Fatal("the jump has no effect:", err)
	}
	wantOutcomes(t, only(faults.LoseCall), open)
	if report, err := servicetest.Explore(simtest.Options{Plan: plan, Runs: 1}, open); err != nil || len(report.Failures) > 0 {
		t.Error("the general search confirms no jump, so it must make none:", report, err)
	}
}

// The answer to a repeat changes after ten minutes, by which time the client has long given up.
func TestRunThatConfirmsAJumpRetriesNoLonger(t *testing.T) {
	open := flowing{
		serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			fresh, err := db.SetNX(ctx, "order", 1, 0).Result()
			switch {
			case fresh:
				return "", nil
			case time.Now().Minute() >= 10:
				return "", errRefused
			}
			return "", errors.Join(err, errors.New("it is there already"))
		},
		flow: func(ask asker) error {
			ask("POST", "/order")
			time.Sleep(time.Hour)
			return nil
		},
	}.open
	want := []string{"POST /order is not accepted when: unknown result of redis"}
	if lines := linesOf(t, only(faults.LoseReply), open); !slices.Equal(lines, want) {
		t.Errorf("got %q, want %q", lines, want)
	}
}

func TestFlowThatLeavesNothingIsToldToAssert(t *testing.T) {
	serve := func(context.Context, *redis.Client, string) (string, error) { return "", nil }
	report := wantOutcomes(t, only(), flowing{serve: serve, flow: posting("/order")}.open)
	mustContain(t, report.Warning, "lost work would not show in the state; the flow has to read it back")
}

func TestShardsAddUpToTheWholeTable(t *testing.T) {
	for name, open := range map[string]opener{"flow": cancellable(false, true), "requests": recordsFirst} {
		options := only(faults.Crash, faults.Stall)
		whole := linesOf(t, options, open)
		var parts []string
		for shard := range 3 {
			options.Shard = fmt.Sprint(shard, "/3")
			parts = append(parts, linesOf(t, options, open)...)
		}
		slices.Sort(whole)
		slices.Sort(parts)
		if parts = slices.Compact(parts); len(whole) == 0 || !slices.Equal(parts, whole) {
			t.Errorf("%s: the shards have %q, and the whole table %q", name, parts, whole)
		}
	}
}

func TestPollsThatGetNoFaultAreNamed(t *testing.T) {
	report := wantOutcomes(t, only(faults.Crash), flowing{
		serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			return db.Set(ctx, "order", 1, 0).Result()
		},
		poll: func(ctx context.Context, db *redis.Client) {
			if db.Exists(ctx, "order").Val() == 1 { // the calls of the start get faults
				db.LLen(ctx, "refunds")
			}
		},
		every: time.Second,
		flow:  posting("/order"),
	}.open)
	mustContain(t, report.CrashTable.String(), "not checked: the polls (worker redis.llen)")
}

// BenchmarkSteps runs the whole table of a flow whose steps all conflict: each reads a set, and
// adds to it.
func BenchmarkSteps(b *testing.B) {
	for _, steps := range []int{1, 20} {
		b.Run(fmt.Sprint(steps), func(b *testing.B) {
			var paths []string
			for i := range steps {
				paths = append(paths, fmt.Sprintf("/%c", 'a'+i))
			}
			open := flowing{
				serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
					return "", errors.Join(db.SCard(ctx, "seen").Err(), db.SAdd(ctx, "seen", path).Err())
				},
				poll:  func(ctx context.Context, db *redis.Client) { db.LLen(ctx, "jobs") },
				every: time.Second,
				flow:  posting(paths...),
			}.open
			for b.Loop() {
				report, err := servicetest.Explore(simtest.Options{}, changed(open, func(s *servicetest.Service) { s.Recovery = time.Minute }))
				if err != nil || report.Status != simtest.Passed {
					b.Fatal(report, err)
				}
				b.ReportMetric(float64(report.Runs), "runs")
			}
		})
	}
}
