//go:build fencepost_integration

package runtime

import (
	"context"
	"crypto/sha256"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

const noSpinning = "no process spins for ever"

// runAlone runs one plan on a world of one process, which can call the host "feed".
func runAlone(t *testing.T, o simtest.Options, main func(ctx context.Context, w *simtest.World)) *simtest.Report {
	t.Helper()
	twins.NeedRuntime(t)
	report, err := simtest.Explore(o, func(w *simtest.World) {
		w.Serve("feed", http.NotFoundHandler())
		w.Finally("nothing", func() error { return nil })
		w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
			main(ctx, w)
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func wantViolation(t *testing.T, report *simtest.Report, property string, parts ...string) {
	t.Helper()
	if len(report.Failures) != 1 || report.Failures[0].Violation.Property != property {
		t.Fatalf("want a violation of %q, got %v", property, report.Failures)
	}
	for _, part := range parts {
		if what := report.Failures[0].Violation.What; !strings.Contains(what, part) {
			t.Errorf("%q is missing from: %s", part, what)
		}
	}
}

func TestTimePassesInALoopThatPolls(t *testing.T) {
	const wait = 5 * time.Millisecond
	for name, start := range map[string]func() (over func() bool){
		"a mutex": func() func() bool {
			var mutex sync.Mutex
			ready := false
			time.AfterFunc(wait, func() { mutex.Lock(); ready = true; mutex.Unlock() })
			return func() bool { mutex.Lock(); defer mutex.Unlock(); return ready }
		},
		"a read lock, beside a writer": func() func() bool {
			var mutex sync.RWMutex
			ready := false
			for at := wait / 100; at <= wait; at += wait / 100 {
				time.AfterFunc(at, func() { mutex.Lock(); ready = at == wait; mutex.Unlock() })
			}
			return func() bool { mutex.RLock(); defer mutex.RUnlock(); return ready }
		},
		"an atomic": func() func() bool {
			var ready atomic.Bool
			time.AfterFunc(wait, func() { ready.Store(true) })
			return func() bool { return ready.Load() }
		},
		"a context": func() func() bool {
			ctx, cancel := context.WithCancel(context.Background())
			time.AfterFunc(wait, cancel)
			return func() bool { return ctx.Err() != nil }
		},
		"the clock": func() func() bool {
			began := time.Now()
			return func() bool { return time.Since(began) >= wait }
		},
	} {
		var took time.Duration
		report := runAlone(t, simtest.Options{Plan: "\n"}, func(context.Context, *simtest.World) {
			began := time.Now()
			for over := start(); !over(); {
			}
			took = time.Since(began)
		})
		if len(report.Failures) > 0 || took < wait || took > wait+time.Millisecond {
			t.Errorf("%s: took %v: %v", name, took, report.Failures)
		}
	}
}

// Only gRPC's code takes a lock here, as in its retry of a call on a closed connection.
func TestTimePassesInALoopThatPollsWithinTheInfrastructure(t *testing.T) {
	report := runAlone(t, simtest.Options{Plan: "\n", Budget: time.Hour}, func(ctx context.Context, _ *simtest.World) {
		server, request := health.NewServer(), &healthpb.HealthCheckRequest{Service: "late"}
		time.AfterFunc(5*time.Millisecond, func() { server.SetServingStatus("late", healthpb.HealthCheckResponse_SERVING) })
		for _, err := server.Check(ctx, request); err != nil; {
			_, err = server.Check(ctx, request)
		}
	})
	if len(report.Failures) > 0 {
		t.Error(report.Failures)
	}
}

func TestMuchWorkTakesNoTime(t *testing.T) {
	took := time.Hour
	runAlone(t, simtest.Options{Plan: "\n"}, func(context.Context, *simtest.World) {
		began, counter := time.Now(), atomic.Int64{}
		for counter.Add(1) < 1_000_000 {
		}
		took = time.Since(began)
	})
	if took != 0 {
		t.Errorf("it took %v", took)
	}
}

// A loop with many call sites may be real work, so time passes in it much later than in a short
// one.
func TestALongLoopIsFirstTakenForWork(t *testing.T) {
	var work, poll time.Duration
	report := runAlone(t, simtest.Options{Plan: "\n", Budget: time.Hour}, func(context.Context, *simtest.World) {
		var n atomic.Int64
		round := func() int64 {
			_ = n.Load() + n.Load() + n.Load() + n.Load() + n.Load() + n.Load() + n.Load() + n.Load()
			_ = n.Load() + n.Load() + n.Load() + n.Load() + n.Load() + n.Load() + n.Load() + n.Load()
			return n.Add(17)
		}
		began := time.Now()
		for round() < 3_000_000 {
		}
		work = time.Since(began)
		time.AfterFunc(20*time.Millisecond, func() { n.Store(-1 << 62) })
		for round() > 0 {
		}
		poll = time.Since(began) - work
	})
	// In a short loop, the work would take 95 ms.
	if len(report.Failures) > 0 || work > 10*time.Millisecond || poll < 20*time.Millisecond || poll > 22*time.Millisecond {
		t.Errorf("the work took %v, and the poll %v: %v", work, poll, report.Failures)
	}
}

func TestAPollThatNeverEndsIsAViolation(t *testing.T) {
	report := runAlone(t, simtest.Options{Plan: "\n"}, func(context.Context, *simtest.World) {
		for never := new(atomic.Bool); !never.Load(); {
		}
	})
	wantViolation(t, report, noSpinning, "a spins: the goroutine of spin_test.go:", "without blocking\n    spin_test.go:")
}

func TestAPollThatEndsAtShutdownOnlyExplainsAViolation(t *testing.T) {
	spin := func(ctx context.Context, _ *simtest.World) {
		for ctx.Err() == nil {
		}
	}
	o := simtest.Options{Plan: "\n", Limit: 2 * time.Minute}
	if report := runAlone(t, o, spin); len(report.Failures) > 0 {
		t.Errorf("a wasteful worker is accused: %v", report.Failures)
	}
	wantViolation(t, runAlone(t, o, func(ctx context.Context, w *simtest.World) {
		w.Until(func() bool { return false })
		spin(ctx, w)
	}), "done", "a spins: ")
}

func TestALoopWithoutAnyOperationIsAViolation(t *testing.T) {
	defer func(old time.Duration) { simos.LeastPatience = old }(simos.LeastPatience)
	simos.LeastPatience = 300 * time.Millisecond
	for name, loop := range map[string]func(){
		"no call": func() {
			for i := 0; i >= 0; i = (i + 1) % 7 {
			}
		},
		"calls, under a lock": func() {
			var mutex sync.Mutex
			mutex.Lock()
			for text := "x"; text != ""; {
				text = strings.ToUpper(strings.ToLower(text))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := simtest.Options{Plan: "fault lose-request point=http.feed", Budget: time.Millisecond}
			report := runAlone(t, o, func(context.Context, *simtest.World) {
				if _, err := http.Get("http://feed/"); err != nil {
					loop()
				}
			})
			wantViolation(t, report, noSpinning, "computes without end", "\n    spin_test.go:")
		})
	}
}

func TestAnAbsurdAllocationEndsOnlyItsProcess(t *testing.T) {
	var record []byte
	length := uint64(1) << 40
	report := runAlone(t, simtest.Options{Plan: "\n"}, func(context.Context, *simtest.World) { record = make([]byte, length) })
	if wantViolation(t, report, "no process panics", "cannot allocate 1024 GiB", "spin_test.go:"); record != nil {
		t.Error("the allocation has succeeded")
	}
}

func TestASlowRunIsAbandonedAndNamed(t *testing.T) {
	defer func(old time.Duration) { simos.LeastOverrun = old }(simos.LeastOverrun)
	simos.LeastOverrun = 0
	// The budget is spent at once, so the search runs only its first plan, which must be a slow
	// one.
	o := simtest.Options{Budget: time.Nanosecond, Runs: simtest.NoRuns, Limit: 1000 * time.Hour}
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		if entry.Kind != faults.LoseCall {
			o.Without = append(o.Without, entry.Kind)
		}
	}
	report := runAlone(t, o, func(context.Context, *simtest.World) {
		if _, err := http.Get("http://feed/"); err != nil {
			for block := make([]byte, 1<<20); ; time.Sleep(time.Second) {
				block[0] = sha256.Sum256(block)[0]
			}
		}
	})
	notes := strings.Join(report.NotSimulated, "\n")
	if len(report.Failures) > 0 || !strings.Contains(notes, "a run was abandoned") || !strings.Contains(notes, `plan "fault `) {
		t.Errorf("failures %v, notes %q", report.Failures, notes)
	}
}

// On a loaded machine, a run can be overdue before its first process has started.
func TestARunThatIsAbandonedWhileItsWorldIsBuiltEndsCleanly(t *testing.T) {
	twins.NeedRuntime(t)
	defer func(old time.Duration) { simos.LeastOverrun = old }(simos.LeastOverrun)
	simos.LeastOverrun = 0
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")
	var builds atomic.Int32
	_, err := simtest.Explore(simtest.Options{Budget: time.Nanosecond, Runs: simtest.NoRuns}, func(w *simtest.World) {
		w.Serve("feed", http.NotFoundHandler())
		w.Finally("nothing", func() error { return nil })
		w.Go("app", func(context.Context, *simtest.Process) error {
			_, _ = http.Get("http://feed/")
			return nil
		})
		if builds.Add(1) > 2 { // the run without faults is played twice
			simos.Outside(func() { time.Sleep(2 * time.Second) })
		}
	})
	if err == nil || !strings.Contains(err.Error(), "was spent before any fault hit the workload") {
		t.Error(err)
	}
}
