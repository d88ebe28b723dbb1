//go:build fencepost_integration

package runtime

import (
	"context"
	"errors"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

const noLeaks = "no goroutine leaks"

// withTimeout abandons a slow call. With an unbuffered channel, its goroutine can never send.
func withTimeout(buffer int) func(*simtest.World) {
	return func(w *simtest.World) {
		w.NoLeaks()
		w.Serve("bank.example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		w.Go("shop", func(_ context.Context, p *simtest.Process) error {
			result := make(chan error, buffer)
			go func() {
				response, err := p.HTTPClient().Get("http://bank.example/")
				if err == nil {
					err = response.Body.Close()
				}
				result <- err
			}()
			select {
			case <-result:
			case <-time.After(500 * time.Millisecond):
			}
			return nil
		})
	}
}

func TestATimeoutLeaksItsGoroutine(t *testing.T) {
	t.Run("faulty", func(t *testing.T) {
		text := twins.Fails(t, noLeaks, withTimeout(0))
		for _, want := range []string{"1 goroutine [chan send]\n    leaks_test.go:35 ", "started at\n    leaks_test.go:30 "} {
			if !strings.Contains(text, want) {
				t.Errorf("no %q in %s", want, text)
			}
		}
	})
	t.Run("fixed", func(t *testing.T) { twins.Passes(t, withTimeout(1)) })
}

type pool struct {
	mutex sync.Mutex
	jobs  chan func()
}

func newPool() *pool {
	p := &pool{jobs: make(chan func())}
	for range 3 {
		go p.work()
	}
	return p
}

func (p *pool) work() {
	for job := range p.jobs {
		job()
	}
}

// leakOf runs a main function without faults for ten seconds, and returns what NoLeaks reports.
func leakOf(t *testing.T, main func(context.Context), exceptions ...simtest.LeakException) string {
	t.Helper()
	twins.NeedRuntime(t)
	report, err := simtest.Explore(simtest.Options{Plan: "\n", Limit: 10 * time.Second}, func(w *simtest.World) {
		w.NoLeaks(exceptions...)
		w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
			main(ctx)
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(report.Failures) == 0 {
		return ""
	}
	return report.Failures[0].Violation.String()
}

func TestEachKindOfWaitCanLeak(t *testing.T) {
	for want, main := range map[string]func(context.Context){
		"3 goroutines [chan receive]": func(context.Context) { newPool() },
		"[chan receive (nil chan)]":   func(context.Context) { go func() { <-chan int(nil) }() },
		"[sync.WaitGroup.Wait]": func(context.Context) {
			group := new(sync.WaitGroup)
			group.Add(1)
			go func() { group.Wait() }()
		},
		"[sync.Cond.Wait]": func(context.Context) {
			cond := sync.NewCond(new(sync.Mutex))
			go func() { cond.L.Lock(); cond.Wait() }()
		},
		"[mutex]": func(context.Context) { // and the sender that it would wake
			p := &pool{jobs: make(chan func())}
			go func() { p.mutex.Lock(); <-p.jobs; p.mutex.Unlock() }()
			time.Sleep(time.Second)
			go func() { p.mutex.Lock(); p.jobs <- nil; p.mutex.Unlock() }()
		},
		"1 goroutine [mutex]": func(context.Context) { // so small that it would share its block
			mutex := new(sync.Mutex)
			mutex.Lock()
			go func() { mutex.Lock() }()
		},
		"1 goroutine [chan receive]": func(context.Context) { // next to a sync.Pool
			owner := &struct {
				buffers sync.Pool
				jobs    chan int
			}{jobs: make(chan int)}
			owner.buffers.Put(new(int))
			go func() { <-owner.jobs }()
		},
		"[select]": func(ctx context.Context) { // in a service that goes on
			inner, cancel := context.WithCancel(context.Background())
			_ = cancel
			go func() {
				select {
				case <-inner.Done():
				case <-make(chan int):
				}
			}()
			<-ctx.Done()
		},
		"[chan send]": func(ctx context.Context) { // at shutdown
			stopped := make(chan error)
			go func() { <-ctx.Done(); stopped <- ctx.Err() }()
			<-ctx.Done()
		},
	} {
		if got := leakOf(t, main); !strings.HasPrefix(got, noLeaks) || !strings.Contains(got, want) {
			t.Errorf("want a leak with %s, got %q", want, got)
		}
	}
}

func TestWhatCanBeWokenIsNoLeak(t *testing.T) {
	for name, main := range map[string]func(context.Context){
		"idle workers of a server": func(ctx context.Context) {
			p := newPool()
			server := &http.Server{Addr: ":80", Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { p.jobs <- func() {} })}
			context.AfterFunc(ctx, func() { server.Close() })
			if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
				panic(err)
			}
		},
		"workers that a timer feeds": func(context.Context) {
			p := newPool()
			time.AfterFunc(time.Hour, func() { close(p.jobs) })
		},
		"a waiter behind a sleeping holder": func(context.Context) {
			p := new(pool)
			for range 2 {
				go func() { p.mutex.Lock(); time.Sleep(time.Hour); p.mutex.Unlock() }()
			}
		},
		"a waiter for the context": func(ctx context.Context) { go func() { <-ctx.Done() }() },
		"a waiter for a timer":     func(context.Context) { go func() { <-time.After(time.Hour) }() },
		"a waiter for SIGHUP": func(context.Context) {
			reload := make(chan os.Signal, 1)
			signal.Notify(reload, syscall.SIGHUP)
			go func() { <-reload }()
		},
		"an empty select": func(context.Context) { go func() { select {} }() },
	} {
		if got := leakOf(t, main); got != "" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestExceptionsNameAFunction(t *testing.T) {
	const folder = "github.com/fencepost-sim/fencepost/tests/harness/"
	for exception, ignored := range map[simtest.LeakException]bool{
		simtest.IgnoreTopFunction(folder + "runtime.(*pool).work"): true,
		simtest.IgnoreAnyFunction("runtime.(*pool).work"):          true,
		simtest.IgnoreCreatedBy("runtime.newPool"):                 true,
		simtest.IgnoreTopFunction("runtime.newPool"):               false,
		simtest.IgnoreCreatedBy("runtime.(*pool).work"):            false,
		{}: false,
	} {
		if got := leakOf(t, func(context.Context) { newPool() }, exception); (got == "") != ignored {
			t.Errorf("%+v: %q", exception, got)
		}
	}
}

func TestAProgramIsCheckedWhenItIsStopped(t *testing.T) {
	twins.NeedRuntime(t)
	for _, forgetsPool := range []bool{true, false} {
		report, err := simtest.Explore(simtest.Options{Plan: "\n", Limit: 10 * time.Second}, func(w *simtest.World) {
			w.NoLeaks()
			w.Exec("server", simtest.Program{Main: func() {
				p := newPool()
				if forgetsPool {
					p = nil
				}
				_ = http.ListenAndServe(":80", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { p.jobs <- func() {} }))
			}})
		})
		if err != nil || (len(report.Failures) > 0) != forgetsPool || forgetsPool && report.Failures[0].Violation.Property != noLeaks {
			t.Errorf("it forgets its pool: %t; got %v, %v", forgetsPool, report, err)
		}
	}
}
