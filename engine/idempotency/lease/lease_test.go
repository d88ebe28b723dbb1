package lease_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/lease"
	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// port makes the single-threaded Redis model safe for concurrent use, and delays each call.
type port struct {
	mu    sync.Mutex
	inner *redissim.Client
	delay time.Duration
}

// change sets the fault injector and the delay while the port is in use.
func (p *port) change(inject func(string) redissim.Fault, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inner.Strike, p.delay = inject, delay
}

func (p *port) Run(ctx context.Context, calls ...redisport.Call) ([]redisport.Reply, error) {
	p.mu.Lock()
	delay := p.delay
	p.mu.Unlock()
	time.Sleep(delay)
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.inner.Run(ctx, calls...)
}

func (p *port) Scan(ctx context.Context, scan redisport.Scan) (redisport.Page, error) {
	return p.inner.Scan(ctx, scan)
}

func (p *port) Check(ctx context.Context) error { return p.inner.Check(ctx) }

func newModel() *port {
	return &port{inner: &redissim.Client{Server: redissim.New(redissim.Options{}), Now: time.Now}}
}

const ttl = 10 * time.Second

func single(t *testing.T, p redisport.Port) *lease.Single {
	t.Helper()
	return named(t, p, "job")
}

func named(t *testing.T, p redisport.Port, name string) *lease.Single {
	t.Helper()
	s, err := lease.Over(p, name, lease.Options{TTL: ttl, OnError: func(err error) { t.Logf("reported: %v", err) }})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func acquire(t *testing.T, s *lease.Single) *lease.Handle {
	t.Helper()
	h, err := s.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func release(t *testing.T, h *lease.Handle) {
	t.Helper()
	if err := h.Release(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestOneHolderAtATimeWithIncreasingFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newModel()
		first := acquire(t, single(t, p))
		_, err := single(t, p).Acquire(t.Context())
		var held *lease.HeldError
		if !errors.As(err, &held) || held.Left <= 0 || held.Left > ttl || !errors.Is(err, lease.ErrHeld) {
			t.Errorf("a second holder: %v", err)
		}
		release(t, acquire(t, named(t, p, "another-job")))
		release(t, first)
		if context.Cause(first.Context()) != lease.ErrReleased {
			t.Errorf("the context of the work ended by %v", context.Cause(first.Context()))
		}
		second := acquire(t, single(t, p))
		if second.Fence() <= first.Fence() {
			t.Errorf("fence %d after %d", second.Fence(), first.Fence())
		}
		release(t, first) // a second Release does nothing
		release(t, second)
	})
}

func TestEvictingServerIsRejected(t *testing.T) {
	p := &redissim.Client{Server: redissim.New(redissim.Options{Evicts: true}), Now: time.Now}
	if _, err := single(t, p).Acquire(t.Context()); !errors.Is(err, redisport.ErrEvicts) {
		t.Errorf("got %v", err)
	}
}

func TestLongJobKeepsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newModel()
		err := single(t, p).Do(t.Context(), func(ctx context.Context, fence uint64) error {
			for range 20 * 4 {
				time.Sleep(ttl / 4)
				if _, err := single(t, p).Acquire(ctx); !errors.Is(err, lease.ErrHeld) {
					t.Fatalf("another holder: %v", err)
				}
			}
			return ctx.Err()
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestRenewalAtHalfTTLToleratesOneFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, renewals, start := newModel(), []time.Duration{}, time.Now()
		p.inner.Strike = func(string) redissim.Fault {
			renewals = append(renewals, time.Since(start))
			if len(renewals) == 2 { // the first renewal
				return redissim.LoseRequest
			}
			return redissim.NoFault
		}
		h := acquire(t, single(t, p))
		time.Sleep(ttl + time.Second)
		synctest.Wait()
		if h.Context().Err() != nil {
			t.Errorf("one lost renewal stopped the work: %v", context.Cause(h.Context()))
		}
		if want := ttl / 2; renewals[1] != want || renewals[2] <= want || renewals[2] > ttl*3/4 {
			t.Errorf("renewed at %v", renewals)
		}
		release(t, h)
	})
}

func TestWorkIsCancelledBeforeLeaseExpires(t *testing.T) {
	for name, cut := range map[string]func(p *port){
		"every renewal is lost": func(p *port) {
			p.change(func(string) redissim.Fault { return redissim.LoseRequest }, 0)
		},
		"every renewal hangs": func(p *port) { p.change(nil, time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, start := newModel(), time.Now()
				h := acquire(t, single(t, p))
				cut(p)
				<-h.Context().Done()
				if elapsed := time.Since(start); context.Cause(h.Context()) != lease.ErrLost || elapsed > ttl-ttl/5 || elapsed < ttl/2 {
					t.Errorf("cancelled after %v: %v", elapsed, context.Cause(h.Context()))
				}
				p.change(nil, 0)
				if err := h.Release(t.Context()); !errors.Is(err, lease.ErrLost) {
					t.Errorf("release: %v", err)
				}
				time.Sleep(2 * time.Minute) // the hung call returns, with no effect
			})
		})
	}
}

// slowReplyPort delays each reply by a quarter of the TTL.
type slowReplyPort struct{ *port }

func (p slowReplyPort) Run(ctx context.Context, calls ...redisport.Call) ([]redisport.Reply, error) {
	replies, err := p.port.Run(ctx, calls...)
	time.Sleep(ttl / 4)
	return replies, err
}

// Redis starts the lease when it receives the renewal, before it replies.
func TestSlowRenewalReplyDoesNotExtendDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, steps, renewed := newModel(), 0, time.Time{}
		p.inner.Strike = func(string) redissim.Fault {
			if steps++; steps > 2 {
				return redissim.LoseRequest
			}
			renewed = time.Now()
			return redissim.NoFault
		}
		h := acquire(t, single(t, slowReplyPort{p}))
		<-h.Context().Done()
		if elapsed := time.Since(renewed); elapsed >= ttl {
			t.Errorf("cancelled %v after the last renewal, which held for %v", elapsed, ttl)
		}
		if err := h.Release(t.Context()); !errors.Is(err, lease.ErrLost) {
			t.Errorf("release: %v", err)
		}
	})
}

func TestStaleHolderIsCancelledAndCannotRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newModel()
		first := acquire(t, single(t, p))
		time.Sleep(time.Millisecond)
		p.inner.Server.Flush() // data loss: the lease is free
		second := acquire(t, single(t, p))
		<-first.Context().Done()
		if context.Cause(first.Context()) != lease.ErrLost || second.Fence() <= first.Fence() {
			t.Errorf("%v; fence %d after %d", context.Cause(first.Context()), second.Fence(), first.Fence())
		}
		if err := first.Release(t.Context()); !errors.Is(err, lease.ErrLost) {
			t.Errorf("release: %v", err)
		}
		if _, err := single(t, p).Acquire(t.Context()); !errors.Is(err, lease.ErrHeld) {
			t.Errorf("the second holder lost its lease: %v", err)
		}
		release(t, second)
	})
}

func TestDoAlwaysReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, failure := newModel(), errors.New("no luck")
		s := single(t, p)
		if err := s.Do(t.Context(), func(context.Context, uint64) error { return failure }); err != failure {
			t.Errorf("got %v", err)
		}
		func() {
			defer func() {
				if value := recover(); value != "boom" {
					t.Errorf("recovered %v", value)
				}
			}()
			_ = s.Do(t.Context(), func(context.Context, uint64) error { panic("boom") })
		}()
		ctx, cancel := context.WithCancel(t.Context())
		err := s.Do(ctx, func(inner context.Context, _ uint64) error {
			cancel()
			<-inner.Done()
			return inner.Err()
		})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
		release(t, acquire(t, s))
	})
}

func TestReleaseIgnoresCancelledContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newModel()
		ctx, cancel := context.WithCancel(t.Context())
		h, err := single(t, &ctxCheckingPort{p}).Acquire(ctx)
		if err != nil {
			t.Fatal(err)
		}
		cancel() // a shutdown
		if err := h.Release(ctx); err != nil {
			t.Error(err)
		}
		release(t, acquire(t, single(t, p)))
	})
}

// As in a deploy, the work is cancelled and takes a while to stop.
func TestLeaseIsHeldWhileWorkCleansUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := single(t, newModel())
		ctx, terminate := context.WithCancel(t.Context())
		err := s.Do(ctx, func(ctx context.Context, _ uint64) error {
			terminate()
			<-ctx.Done()
			for range 8 {
				time.Sleep(ttl / 4)
				if _, err := s.Acquire(t.Context()); !errors.Is(err, lease.ErrHeld) {
					t.Fatalf("another holder: %v", err)
				}
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
		release(t, acquire(t, s))
	})
}

// ctxCheckingPort fails calls whose context is done, as go-redis does.
type ctxCheckingPort struct{ *port }

func (o *ctxCheckingPort) Run(ctx context.Context, calls ...redisport.Call) ([]redisport.Reply, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return o.port.Run(ctx, calls...)
}

func TestCrashedHolderIsReplacedAfterTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, dead := newModel(), newModel()
		dead.inner.Server = p.inner.Server
		acquire(t, single(t, dead))
		dead.change(func(string) redissim.Fault { return redissim.LoseRequest }, 0)
		time.Sleep(ttl - time.Millisecond)
		if _, err := single(t, p).Acquire(t.Context()); !errors.Is(err, lease.ErrHeld) {
			t.Errorf("too early: %v", err)
		}
		time.Sleep(time.Millisecond)
		release(t, acquire(t, single(t, p)))
	})
}

// The counter is lost, and the new master's clock is behind by less than the downtime.
func TestFenceIncreasesAcrossLossyFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, last := newModel(), uint64(0)
		for range 50 {
			h := acquire(t, single(t, p))
			if h.Fence() <= last {
				t.Fatalf("fence %d after %d", h.Fence(), last)
			}
			last = h.Fence()
			release(t, h)
			time.Sleep(time.Second)
			p.inner.Server.Failover(2, -900*time.Millisecond)
		}
	})
}

func TestInvalidOptionsAreRejected(t *testing.T) {
	for _, c := range []struct {
		options lease.Options
		want    string
	}{
		{lease.Options{TTL: 100*time.Millisecond - 1}, "Options.TTL is 99.999999ms"},
		{lease.Options{TTL: time.Hour + 1}, "Options.TTL is 1h0m0.000000001s"},
		{lease.Options{TTL: 100 * time.Millisecond}, ""}, {lease.Options{TTL: time.Hour, Margin: 1}, ""},
		{lease.Options{Margin: -1}, "Options.Margin is -1ns"},
		{lease.Options{TTL: time.Second, Margin: time.Second / 2}, "Options.Margin is 500ms"},
		{lease.Options{TTL: time.Second, Margin: time.Second/2 - 1}, ""},
	} {
		s, err := lease.Over(newModel(), "job", c.options)
		if refused := errors.Is(err, idempotency.ErrConfiguration); refused == (c.want == "") ||
			refused == (s != nil) || refused && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c.options, err)
		}
	}
	if _, err := lease.Over(nil, "job", lease.Options{}); !errors.Is(err, idempotency.ErrConfiguration) {
		t.Errorf("no port: %v", err)
	}
	client := redis.NewClient(&redis.Options{ContextTimeoutEnabled: true})
	defer client.Close()
	for name, client := range map[string]redis.UniversalClient{"job": nil, "": client} {
		if _, err := lease.New(client, name, lease.Options{}); !errors.Is(err, idempotency.ErrConfiguration) {
			t.Errorf("client %v, name %q: %v", client != nil, name, err)
		}
	}
	for _, name := range []string{"", "a*", "a b"} {
		if _, err := lease.Over(newModel(), name, lease.Options{}); !errors.Is(err, idempotency.ErrConfiguration) {
			t.Errorf("name %q: %v", name, err)
		}
	}
}

// realTTL is wall-clock time: a machine that stalls this long correctly loses the lease.
const realTTL = 1200 * time.Millisecond

func TestLateGrantStartsNoWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newModel()
		p.change(nil, ttl)
		err := single(t, p).Do(t.Context(), func(context.Context, uint64) error {
			t.Error("the work has begun")
			return nil
		})
		if !errors.Is(err, lease.ErrLate) || errors.Is(err, lease.ErrLost) {
			t.Errorf("got %v", err)
		}
		p.change(nil, 0)
		handle := acquire(t, single(t, p)) // it was released
		if err := handle.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// repeating sends every call twice, like a client that lost the reply.
type repeating struct{ *port }

func (r repeating) Run(ctx context.Context, calls ...redisport.Call) ([]redisport.Reply, error) {
	if _, err := r.port.Run(ctx, calls...); err != nil {
		return nil, err
	}
	return r.port.Run(ctx, calls...)
}

func TestReleaseFailureDoesNotFailWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newModel()
		work := func(context.Context, uint64) error { return nil }
		if err := single(t, repeating{p}).Do(t.Context(), work); err != nil {
			t.Errorf("the release was sent twice: %v", err)
		}
		loseAll := func(string) redissim.Fault { return redissim.LoseRequest }
		if err := single(t, p).Do(t.Context(), func(context.Context, uint64) error { p.change(loseAll, 0); return nil }); err != nil {
			t.Errorf("the release was lost: %v", err)
		}
		time.Sleep(ttl)
		p.change(nil, 0)
		err := single(t, p).Do(t.Context(), func(ctx context.Context, _ uint64) error { p.change(loseAll, 0); <-ctx.Done(); return nil })
		if !errors.Is(err, lease.ErrLost) {
			t.Errorf("the lease was lost, and so was the release: %v", err)
		}
	})
}

func TestBackgroundErrorsAreLogged(t *testing.T) {
	before, logged := slog.Default(), &bytes.Buffer{}
	slog.SetDefault(slog.New(slog.NewTextHandler(logged, nil)))
	defer slog.SetDefault(before)
	synctest.Test(t, func(t *testing.T) {
		p := newModel()
		s, err := lease.Over(p, "job", lease.Options{})
		if err != nil {
			t.Fatal(err)
		}
		loseAll := func(string) redissim.Fault { return redissim.LoseRequest }
		if err := s.Do(t.Context(), func(context.Context, uint64) error { p.change(loseAll, 0); return nil }); err != nil {
			t.Error(err)
		}
	})
	if !strings.Contains(logged.String(), "releasing lease job") {
		t.Errorf("the log has %q", logged)
	}
}

func TestNilFunctionIsRejectedBeforeAcquire(t *testing.T) {
	p := newModel()
	if err := single(t, p).Do(t.Context(), nil); !errors.Is(err, idempotency.ErrConfiguration) {
		t.Errorf("got %v", err)
	}
	if err := acquire(t, single(t, p)).Release(t.Context()); err != nil {
		t.Error(err)
	}
}
