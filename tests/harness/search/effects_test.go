//go:build fencepost_integration

package search

// Verdicts on services that must have an effect once: which repeats are one cause, and how long a
// run waits for the effect.

import (
	"context"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// shop charges for an order unless its ledger has it, and then records it in two calls. A careless
// one takes an error of the lookup for "not seen".
func shop(careless bool) func(*simtest.World) {
	return func(w *simtest.World) {
		count(w, "bank", w.AtMostOnce(twice))
		committed := false
		w.Serve("ledger", http.HandlerFunc(func(reply http.ResponseWriter, r *http.Request) {
			committed = committed || r.URL.Path == "/commit"
			if r.URL.Path == "/lookup" && !committed {
				reply.WriteHeader(http.StatusNotFound)
			}
		}))
		pay := func() bool {
			status := post("ledger/lookup")
			if status == http.StatusOK || (status != http.StatusNotFound && !careless) {
				return status == http.StatusOK
			}
			return post("bank/order-1") == http.StatusOK && post("ledger/begin") == http.StatusOK && post("ledger/commit") == http.StatusOK
		}
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			go http.ListenAndServe(":80", http.HandlerFunc(func(reply http.ResponseWriter, _ *http.Request) {
				if !pay() {
					reply.WriteHeader(http.StatusBadGateway)
				}
			}))
			p.Wait(ctx)
			return nil
		})
		w.Client("buyer", func(ctx context.Context, _ *simtest.Process) error {
			for answers := 0; answers < 2 && ctx.Err() == nil; {
				time.Sleep(5 * time.Second)
				if post("shop/") == http.StatusOK {
					answers++
				}
			}
			return nil
		})
	}
}

func TestTheWindowBeforeTheRecordHidesNoOtherRepeat(t *testing.T) {
	options := simtest.Options{KeepGoing: true, Runs: 10, Budget: time.Hour}
	inside := simtest.Finding{Invariant: twice, Subject: "/order-*", Replica: "shop", Window: "inside", Reason: "known"}
	outside := inside
	outside.Window = "outside"
	text := checked(t, options, shop(true))
	wantAll(t, text, "2 causes:", "A fault fell between", "No fault fell between")
	if strings.Count(text, "✗ FAULT: ") != 2 {
		t.Errorf("each cause needs only one fault:\n%s", text)
	}
	if entries := printedEntries(text); len(entries) != 2 || !slices.Contains(entries, inside) || !slices.Contains(entries, outside) {
		t.Fatalf("the entries are %v", entries)
	}
	for _, pair := range [][2]simtest.Finding{{inside, outside}, {outside, inside}} {
		options.Accept = pair[:1]
		if rest := printedEntries(checked(t, options, shop(true))); !slices.Equal(rest, pair[1:]) {
			t.Errorf("with %v accepted, these remain: %v", pair[0], rest)
		}
	}
	wantAll(t, checked(t, simtest.Options{Accept: []simtest.Finding{inside}}, shop(true)), "No fault fell between")
	if text := checked(t, simtest.Options{Runs: 30, Accept: []simtest.Finding{inside}}, shop(false)); strings.Contains(text, "violated: ") {
		t.Errorf("the careful shop has more than its window:\n%s", text)
	}
	inside.Window = ""
	options.Accept = []simtest.Finding{inside}
	report := explore(t, options, shop(true))
	if report.Status != simtest.Passed || !strings.Contains(report.Accepted[0].Note, "give it a Window") {
		t.Errorf("an entry without a window: %s, %v, %v", report.Status, report.Failures, report.Accepted)
	}
}

// leased has two workers that send an invoice under a lease, and then look at it once more. A
// careless one takes an error of that second look for "not sent".
func leased(careless bool) func(*simtest.World) {
	return func(w *simtest.World) {
		count(w, "bank", w.AtMostOnce(twice))
		var expires time.Time
		sent := false
		w.Serve("ledger", http.HandlerFunc(func(reply http.ResponseWriter, r *http.Request) {
			switch {
			case sent || r.URL.Path == "/record":
				sent = true
			case time.Now().Before(expires):
				reply.WriteHeader(http.StatusConflict)
			default:
				expires = time.Now().Add(10 * time.Second)
				reply.WriteHeader(http.StatusCreated)
			}
		}))
		work := func(ctx context.Context, _ *simtest.Process) error {
			for answers := 0; answers < 2 && ctx.Err() == nil; time.Sleep(2 * time.Second) {
				status := post("ledger/claim")
				failed := status != http.StatusOK && status != http.StatusConflict
				if status == http.StatusCreated || (failed && careless && answers > 0) {
					post("bank/order-1")
					post("ledger/record")
				}
				if status == http.StatusOK {
					answers++
				}
			}
			return nil
		}
		w.Go("worker-1", work)
		w.Go("worker-2", work)
	}
}

func TestAStaleHolderHidesNoOtherRepeat(t *testing.T) {
	windows := func(options simtest.Options, careless bool) (all []string) {
		for _, entry := range printedEntries(checked(t, options, leased(careless))) {
			all = append(all, entry.Window)
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	options := simtest.Options{KeepGoing: true, Runs: 10, Budget: time.Hour}
	if got := windows(options, false); !slices.Equal(got, []string{"inside", "stale"}) {
		t.Errorf("the careful workers have the windows %q", got)
	}
	for _, window := range []string{"inside", "stale"} {
		options.Accept = append(options.Accept, simtest.Finding{Invariant: twice, Replica: "worker-1", Window: window, Reason: "known"})
	}
	if got := windows(options, true); !slices.Equal(got, []string{"outside"}) {
		t.Errorf("of the careless workers, these windows remain: %q", got)
	}
}

func TestADelayThatARepeatDoesNotNeedMakesNothingStale(t *testing.T) {
	const plan = "freeze process=shop point=http.ledger span=1ms\nlose-request process=shop point=http.ledger occurrence=4"
	wantAll(t, checked(t, simtest.Options{KeepGoing: true, Plan: plan}, shop(true)), "No fault fell between")
}

func TestAnUnknownWindowIsRefused(t *testing.T) {
	entry := simtest.Finding{Invariant: twice, Window: "before", Reason: "known"}
	_, err := simtest.Explore(simtest.Options{Accept: []simtest.Finding{entry}}, shop(true))
	if !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), `Window is "before"`) {
		t.Errorf("got %v", err)
	}
}

const posted = "each letter is posted"

// outbox has a relay that posts a letter some time after its writer has returned. With retries it
// is correct.
func outbox(retries bool) func(*simtest.World) {
	return func(w *simtest.World) {
		count(w, "post", w.AtLeastOnce(posted, "/letter"))
		pending := false
		w.Go("relay", func(ctx context.Context, _ *simtest.Process) error {
			for {
				select {
				case <-ctx.Done():
					return nil
				case <-time.After(5 * time.Second):
				}
				if pending {
					pending = post("post/letter") != http.StatusOK && retries
				}
			}
		})
		w.Client("writer", func(context.Context, *simtest.Process) error {
			pending = true
			return nil
		})
	}
}

func TestARunWaitsForItsListedJobs(t *testing.T) {
	options := simtest.Options{Runs: 10, Budget: time.Hour}
	if report := explore(t, options, outbox(true)); report.Status != simtest.Passed || report.CallSitesHit == 0 {
		t.Errorf("the correct outbox: %s, %v, %v", report.Status, report.Reasons, report.Failures)
	}
	wantAll(t, checked(t, options, outbox(false)), "/letter: 0 times. The run was over after 5m0s", "\nnot late ", "point=http.post")
	withUntil := func(w *simtest.World) {
		outbox(true)(w)
		w.Until(func() bool { return true })
	}
	wantAll(t, checked(t, options, withUntil), "/letter: 0 times", "This happens without any fault")
}

// buffer posts a letter from its memory after five seconds. One that flushes also does so in its
// shutdown.
func buffer(flushes bool) func(*simtest.World) {
	return func(w *simtest.World) {
		letters := w.AtLeastOnce(posted, "letter")
		w.Go("buffer", func(ctx context.Context, p *simtest.Process) error {
			var timer *time.Timer
			go http.ListenAndServe(":80", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				timer = time.AfterFunc(5*time.Second, func() { letters.Did(p, "letter") })
			}))
			p.Wait(ctx)
			if timer != nil && timer.Stop() && flushes {
				letters.Did(p, "letter")
			}
			return nil
		})
		w.Client("writer", func(context.Context, *simtest.Process) error {
			time.Sleep(time.Second)
			post("buffer/")
			return nil
		})
	}
}

func TestTheWaitHidesNoShutdownThatDropsAJob(t *testing.T) {
	twins.NeedRuntime(t)
	options := simtest.Options{Plan: "# no fault"}
	wantAll(t, checked(t, options, buffer(false)), "letter: 0 times", "a shutdown and a restart after the clients' end lose it")
	if report := explore(t, options, buffer(true)); len(report.Failures) > 0 {
		t.Errorf("the buffer that flushes: %v", report.Failures)
	}
}

func TestAnExcludedRestartShowsInTheResult(t *testing.T) {
	twins.NeedRuntime(t)
	options := simtest.Options{Plan: "# no fault", Without: []faults.Kind{faults.Terminate}}
	wantAll(t, checked(t, options, buffer(false)), "could not be judged: the options exclude SIGTERM for buffer")
}

func TestTheRestartAlsoShowsADroppedJobBesideOtherEvents(t *testing.T) {
	twins.NeedRuntime(t)
	for name, add := range map[string]func(*simtest.World){
		"the last client ends while nothing else is due": func(w *simtest.World) {
			w.Client("sleeper", func(context.Context, *simtest.Process) error {
				time.Sleep(2 * time.Second)
				return nil
			})
		},
		"the restart violates another invariant": func(w *simtest.World) {
			greetings := w.AtMostOnce("there is one greeting")
			w.Go("greeter", func(ctx context.Context, p *simtest.Process) error {
				greetings.Did(p, "hello")
				p.Wait(ctx)
				return nil
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			world := func(w *simtest.World) {
				buffer(false)(w)
				add(w)
			}
			wantAll(t, checked(t, simtest.Options{Plan: "# no fault"}, world), "letter: 0 times")
		})
	}
}

func TestTheRestartSparesAProcessThatTheOptionsExclude(t *testing.T) {
	twins.NeedRuntime(t)
	options := simtest.Options{Plan: "# no fault", Exclude: []simtest.Exclusion{{Process: "buffer"}}}
	besideAnother := func(w *simtest.World) {
		buffer(false)(w)
		w.Go("other", func(ctx context.Context, _ *simtest.Process) error {
			<-ctx.Done()
			return nil
		})
	}
	if report := explore(t, options, besideAnother); len(report.Failures) > 0 {
		t.Error(report.Failures)
	}
	if report := explore(t, options, buffer(false)); len(report.Failures) == 0 {
		t.Error("the only process drops its job at a restart, and that is not reported")
	}
}

func TestTheRestartIsJudgedOrTheResultSaysThatItIsNot(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("system calls are refused on Linux only")
	}
	options := simtest.Options{Plan: "# no fault"}
	socket := filepath.Join(t.TempDir(), "socket")
	// From its nth start on, a process opens a kind of socket that the simulation refuses.
	listensFrom := func(nth int) func(*simtest.World) {
		return func(w *simtest.World) {
			buffer(false)(w)
			starts := 0
			w.Go("launcher", func(ctx context.Context, p *simtest.Process) error {
				starts++
				if starts >= nth {
					_, _ = net.Listen("unixpacket", socket)
				}
				p.Wait(ctx)
				return nil
			})
		}
	}
	if got := violated(explore(t, options, listensFrom(1))); !slices.Equal(got, []string{posted}) {
		t.Errorf("with a refusal that is known to be harmless: %q", got)
	}
	report := explore(t, options, listensFrom(2))
	wantAll(t, strings.Join(report.NotSimulated, "\n"), "a restart after the clients' end", "a Unix socket")
	if report.Status != simtest.PassedInPart {
		t.Error(report.Status)
	}
}

func TestARunDoesNotWaitInVain(t *testing.T) {
	lost := simtest.Finding{Invariant: posted, Subject: "missing /lost", Reason: "known"}
	var longest atomic.Int64
	report := explore(t, simtest.Options{Runs: simtest.NoRuns, Accept: []simtest.Finding{lost}}, func(w *simtest.World) {
		jobs := w.AtLeastOnce(posted, "/flushed", "/lost")
		w.Serve("post", http.NotFoundHandler())
		w.Go("relay", func(ctx context.Context, p *simtest.Process) error {
			post("post/")
			<-ctx.Done()
			jobs.Did(p, "/flushed")
			return nil
		})
		w.Client("writer", func(context.Context, *simtest.Process) error {
			time.Sleep(time.Second)
			return nil
		})
		w.Finally("the time is noted", func() error {
			if w.Now() >= 5*time.Minute {
				longest.Store(int64(w.Now()))
			}
			return nil
		})
	})
	if len(report.Failures) > 0 || longest.Load() > 0 {
		t.Errorf("a run took %v; failures: %v", time.Duration(longest.Load()), report.Failures)
	}
}

func TestAFaultThatDoesNotFitTheLimitStillBreaksAnInvariant(t *testing.T) {
	twins.NeedRuntime(t)
	const lease = 30 * time.Second
	var check func(*simtest.World, string, func() error)
	build := func(w *simtest.World) {
		count(w, "post", w.AtLeastOnce(posted, "/letter"))
		isInTime := true
		check(w, "the letter is posted under the lease", func() error {
			if !isInTime {
				return errors.New("it has expired")
			}
			return nil
		})
		w.Go("relay", func(context.Context, *simtest.Process) error {
			began := time.Now()
			for post("post/letter") != http.StatusOK {
				time.Sleep(time.Second)
			}
			isInTime = time.Since(began) < lease
			time.Sleep(lease)
			return nil
		})
	}
	options := simtest.Options{Lease: lease, Limit: 2 * lease, Runs: simtest.NoRuns}
	for _, check = range []func(*simtest.World, string, func() error){(*simtest.World).Always, (*simtest.World).Finally} {
		t.Run("", func(t *testing.T) {
			wantAll(t, checked(t, options, build), "violated: the letter is posted under the lease")
		})
	}
}

func TestNoFaultOfTheSearchOutlastsAGivenLimit(t *testing.T) {
	twins.NeedRuntime(t)
	build := func(w *simtest.World) {
		count(w, "post", w.AtLeastOnce(posted, "/letter"))
		done := false
		w.Until(func() bool { return done })
		w.Go("relay", func(context.Context, *simtest.Process) error {
			for post("post/letter") != http.StatusOK {
				time.Sleep(time.Second)
			}
			done = true
			return nil
		})
	}
	options := simtest.Options{Lease: 30 * time.Minute, Limit: 10 * time.Minute, Runs: 20}
	text := checked(t, options, build)
	if strings.Contains(text, "violated: ") || !strings.Contains(text, "shortened to end before Options.Limit (10m0s)") {
		t.Errorf("the search:\n%s", text)
	}
	options.Plan = "fault partition process=relay point=http.post span=20m"
	wantAll(t, checked(t, options, build), "violated: ", "late, not lost")
}
