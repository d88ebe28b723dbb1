//go:build fencepost_integration

package runtime

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"runtime"
	"runtime/metrics"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func TestMain(m *testing.M) {
	simtest.Setup()
	goleak.VerifyTestMain(m)
}

type mainFunc = func(ctx context.Context, p *simtest.Process, wrong *simtest.Wrong) error

// oneProcess builds a world with a single process, "a".
func oneProcess(main mainFunc) func(*simtest.World) {
	return func(w *simtest.World) {
		wrong := w.Never("something wrong")
		w.Go("a", func(ctx context.Context, p *simtest.Process) error { return main(ctx, p, wrong) })
	}
}

func write(ctx context.Context, p *simtest.Process) error {
	_, err := simmongo.Database(p).Collection("notes").InsertOne(ctx, bson.M{})
	return err
}

func concurrently(functions ...func()) {
	var all sync.WaitGroup
	for _, f := range functions {
		all.Go(f)
	}
	all.Wait()
}

func contains(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in %s", want, text)
		}
	}
}

// runPlan runs one plan, which must not fail.
func runPlan(t *testing.T, plan string, build func(*simtest.World)) {
	t.Helper()
	twins.NeedRuntime(t)
	simtest.Check(t, simtest.Options{Plan: "\n" + plan}, build)
}

var packageMutex sync.Mutex

func TestMutexesMayBeHeldAcrossCallsAndCrashes(t *testing.T) {
	twins.Passes(t, func(w *simtest.World) {
		var state sync.RWMutex
		inside, done := w.AtMostOne("one goroutine is inside"), w.AtLeastOnce("it ends", "work")
		w.Always("a check may lock too", func() error {
			state.RLock()
			defer state.RUnlock()
			return nil
		})
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			work := func() {
				packageMutex.Lock()
				defer packageMutex.Unlock()
				state.Lock()
				defer state.Unlock()
				inside.Enter(p)
				_ = write(ctx, p) // only an injection point
				inside.Leave(p)
			}
			concurrently(work, work)
			done.Did(p, "work")
			return nil
		})
	})
}

// Assigning to a struct resets its mutex too, which is then free without an Unlock.
func TestAMutexThatIsOverwrittenIsFree(t *testing.T) {
	twins.Passes(t, oneProcess(func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
		type cache struct {
			plain  sync.Mutex
			shared sync.RWMutex
		}
		c := new(cache)
		for _, lock := range []sync.Locker{&c.plain, &c.plain, &c.shared, c.shared.RLocker(), &c.shared} {
			lock.Lock()
			*c = cache{}
			_ = write(ctx, p) // only an injection point
		}
		return nil
	}))
}

func TestAMutexMayBeHandedToANewGoroutine(t *testing.T) {
	for name, c := range map[string]struct {
		startsUnderLock bool
		work            time.Duration
		deadlock        bool
	}{
		"which is still at work":  {true, time.Hour, false},
		"which forgets to unlock": {true, time.Second, true},
		"but not to an older one": {false, time.Hour, true},
	} {
		t.Run(name, func(t *testing.T) {
			report := runAlone(t, simtest.Options{Plan: "\n"}, func(context.Context, *simtest.World) {
				var mutex sync.Mutex
				go func() {
					if c.startsUnderLock {
						mutex.Lock()
					}
					go time.Sleep(c.work)
					if !c.startsUnderLock {
						mutex.Lock()
					}
				}()
				time.Sleep(time.Second)
				go mutex.Lock()
				time.Sleep(2 * time.Minute)
			})
			if c.deadlock {
				wantViolation(t, report, "no process deadlocks", "has returned")
			} else if len(report.Failures) > 0 {
				t.Error(report.Failures)
			}
		})
	}
}

func TestARaceInsideOneProcessIsFound(t *testing.T) {
	counting := func(atomically bool) func(*simtest.World) {
		return oneProcess(func(_ context.Context, p *simtest.Process, wrong *simtest.Wrong) error {
			var mutex sync.Mutex
			count := 0
			increment := func() {
				mutex.Lock()
				defer mutex.Unlock()
				read := count
				if !atomically {
					mutex.Unlock()
					read = max(read, 0)
					mutex.Lock()
				}
				count = read + 1
			}
			if concurrently(increment, increment); count != 2 {
				wrong.Saw(p, "a lost update")
			}
			return nil
		})
	}
	twins.Check(t, "something wrong", counting(false), counting(true))
}

func nested(outer, inner sync.Locker) func() {
	return func() {
		outer.Lock()
		defer outer.Unlock()
		inner.Lock()
		defer inner.Unlock()
	}
}

func TestADeadlockIsAFindingWithItsStacks(t *testing.T) {
	for name, row := range map[string]struct {
		stacks int
		main   func(a, b *sync.RWMutex)
	}{
		"lock order": {2, func(a, b *sync.RWMutex) { concurrently(nested(a, b), nested(b, a)) }},
		"recursive read lock": {2, func(a, b *sync.RWMutex) {
			concurrently(nested(a.RLocker(), a.RLocker()), nested(b, a))
		}},
		"missing unlock": {2, func(a, _ *sync.RWMutex) { concurrently(a.Lock, a.Lock) }},
		"no receiver":    {2, func(_, _ *sync.RWMutex) { concurrently(func() { make(chan int) <- 1 }) }},
	} {
		t.Run(name, func(t *testing.T) {
			world := oneProcess(func(context.Context, *simtest.Process, *simtest.Wrong) error {
				row.main(new(sync.RWMutex), new(sync.RWMutex))
				return nil
			})
			description := twins.Fails(t, "no process deadlocks", world)
			if strings.Count(description, "\n  goroutine ") != row.stacks {
				t.Errorf("want %d stacks: %s", row.stacks, description)
			}
		})
	}
}

func TestADeadlockInADeferredCallNamesThePanic(t *testing.T) {
	twins.NeedRuntime(t)
	report, err := simtest.Explore(simtest.Options{Plan: "\n"}, oneProcess(func(context.Context, *simtest.Process, *simtest.Wrong) error {
		var mutex sync.Mutex
		defer mutex.Lock()
		mutex.Lock()
		panic("the first cause")
	}))
	if err != nil || len(report.Failures) == 0 {
		t.Fatal("no finding:", err)
	}
	contains(t, report.Failures[0].Violation.String(), "is deadlocked", "during the panic: the first cause")
}

func TestAPanicIsAFindingWithItsPlan(t *testing.T) {
	for _, call := range []func(...func()){concurrently, func(f ...func()) { f[0]() }} {
		world := oneProcess(func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
			call(func() {
				if err := write(ctx, p); err != nil {
					panic("cannot write")
				}
			})
			return nil
		})
		contains(t, twins.Fails(t, "no process panics", world), "cannot write", "process_test.go:", "fault ")
		simtest.Check(t, simtest.Options{AllowPanics: true, Runs: 1}, world)
	}
}

func TestExitEndsOneProcessAndRunsNoDeferredFunction(t *testing.T) {
	starts := 0
	runPlan(t, "", oneProcess(func(_ context.Context, p *simtest.Process, _ *simtest.Wrong) error {
		defer t.Error("a deferred function ran")
		if starts = p.Life(); starts == 1 {
			concurrently(func() { log.New(io.Discard, "", 0).Fatal("fatal") })
		}
		os.Exit(0)
		return nil
	}))
	if starts != 2 {
		t.Errorf("%d lives, want a restart after status 1 and none after status 0", starts)
	}
}

func TestAProcessThatIgnoresSIGTERMIsKilled(t *testing.T) {
	var starts []time.Time
	const plan = "fault terminate process=a point=driver.insert position=after span=10s"
	runPlan(t, plan, oneProcess(func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
		starts = append(starts, time.Now())
		defer time.Sleep(time.Minute)
		return write(ctx, p)
	}))
	if len(starts) != 2 || starts[1].Sub(starts[0]).Round(time.Second) != 11*time.Second {
		t.Errorf("started at %v", starts)
	}
}

func TestEachProcessHasItsOwnIdentityAndClock(t *testing.T) {
	identities := func() map[string][]string {
		all := map[string][]string{}
		runPlan(t, "fault set-clock process=b point=process.start position=before span=25s", func(w *simtest.World) {
			for _, name := range []string{"a", "b"} {
				w.Go(name, func(context.Context, *simtest.Process) error {
					host, err := os.Hostname()
					all[host] = []string{
						time.Now().UTC().Format(time.TimeOnly), fmt.Sprint(os.Getpid()),
						bson.NewObjectID().Hex()[8:18], uuid.Must(uuid.NewV7()).String(),
					}
					return err
				})
			}
		})
		return all
	}
	first := identities()
	if again := identities(); fmt.Sprint(first) != fmt.Sprint(again) || first["b"][0] != "00:00:25" {
		t.Fatalf("%v, then %v", first, again)
	}
	for i, value := range first["a"] {
		if value == first["b"][i] {
			t.Errorf("both have %s", value)
		}
	}
}

func TestRealMemoryStatisticsAreNamedAsACauseOfNondeterminism(t *testing.T) {
	twins.NeedRuntime(t)
	for name, read := range map[string]func() uint64{
		"MemStats": func() uint64 {
			var stats runtime.MemStats
			runtime.ReadMemStats(&stats)
			return stats.TotalAlloc
		},
		"metrics": func() uint64 {
			samples := []metrics.Sample{{Name: "/gc/cycles/forced:gc-cycles"}}
			runtime.GC()
			metrics.Read(samples)
			return samples[0].Value.Uint64()
		},
	} {
		world := oneProcess(func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
			p.Note(fmt.Sprint(read()))
			return write(ctx, p)
		})
		report, err := simtest.Explore(simtest.Options{Runs: simtest.NoRuns, Budget: time.Hour}, world)
		if err != nil || !strings.Contains(report.Warning, "describe the real test binary, and are read by a;") {
			t.Error(name, report, err)
		}
	}
}

func TestClockSkewStaysWithinItsBound(t *testing.T) {
	twins.NeedRuntime(t)
	for _, bound := range []time.Duration{simtest.NoSkew, 500 * time.Millisecond} {
		simtest.Check(t, simtest.Options{ClockSkew: bound, Runs: 5}, skewWorld(skewByOwnClock))
	}
}

func TestCodeMayConnectByAConnectionStringAlone(t *testing.T) {
	report := twins.Passes(t, oneProcess(func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
		client, err := mongo.Connect(options.Client().ApplyURI(simmongo.URI(p)))
		if err == nil {
			_, err = client.Database("app").Collection("notes").InsertOne(ctx, bson.M{})
		}
		return err
	}))
	if report.Windows != 1 {
		t.Errorf("%d calls reached the database", report.Windows)
	}
}

func TestStateFromOutsideFailsOneTestWithTheLine(t *testing.T) {
	twins.NeedRuntime(t)
	var client *mongo.Client
	outside, flags := make(chan error), flag.NewFlagSet("", flag.PanicOnError)
	for want, main := range map[string]mainFunc{
		"made in another run": func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
			if client == nil {
				client = simmongo.Client(p)
			}
			return client.Ping(ctx, nil)
		},
		"only in the second run": func(context.Context, *simtest.Process, *simtest.Wrong) error {
			flags.String("port", "", "")
			return nil
		},
		"made outside the simulation": func(context.Context, *simtest.Process, *simtest.Wrong) error {
			return <-outside
		},
	} {
		_, err := simtest.Explore(simtest.Options{}, oneProcess(main))
		if !errors.Is(err, simtest.ErrInvalid) {
			t.Fatalf("%s: %v", want, err)
		}
		contains(t, err.Error(), want, "process_test.go:", "main function of the process")
	}
}

func TestAMainFunctionThatBlocksOnPurposeIsNoDeadlock(t *testing.T) {
	twins.Passes(t, oneProcess(func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
		forever := make(chan error)
		go func() {
			_ = write(ctx, p) // only an injection point
			<-ctx.Done()
		}()
		return <-forever
	}))
}

func TestOnlyAReplayPrints(t *testing.T) {
	twins.NeedRuntime(t)
	file, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	defer func(stderr *os.File) { os.Stderr = stderr }(os.Stderr)
	os.Stderr = file
	printing := oneProcess(func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
		fmt.Fprint(os.Stderr, runtime.NumCPU(), runtime.GOMAXPROCS(0), " cores")
		return write(ctx, p)
	})
	twins.Passes(t, printing)
	runPlan(t, "", printing)
	if text, _ := os.ReadFile(file.Name()); !strings.HasPrefix(string(text), "4 4 cores") || strings.Count(string(text), " cores") != 1 {
		t.Errorf("printed %q", text)
	}
}

func TestSynctestWaitsForTheGoroutinesOfOneProcess(t *testing.T) {
	twins.Passes(t, func(w *simtest.World) {
		done := w.AtLeastOnce("each process ends", "a", "b")
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(_ context.Context, p *simtest.Process) error {
				woken := false
				go func() {
					time.Sleep(time.Second)
					woken = true
				}()
				if synctest.Sleep(time.Second); !woken {
					panic("the goroutine has not run")
				}
				done.Did(p, name)
				return nil
			})
		}
	})
}
