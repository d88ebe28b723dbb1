package sim

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
)

// A task cancels the handler's context and then calls runtime.Gosched. The handler must not wake
// until that task has yielded.
func TestHandlerContextIsCancelledBetweenTasks(t *testing.T) {
	bubble.Run(func() {
		w, err := New(Config{InBubble: true})
		if err != nil {
			t.Fatal(err)
		}
		var cancelled atomic.Bool
		early, cause, lost := false, error(nil), errors.New("the lease is lost")
		ctx, cancel := context.WithCancelCause(context.Background())
		w.Add("a", func(_ context.Context, p *Process) error {
			host := &simulatedHost{p, p.instance}
			p.Go("handler", func() {
				_ = host.Handle(ctx, observe.Attempt{Event: "E1"}, func(ctx context.Context) error {
					<-ctx.Done()
					cancelled.Store(true)
					cause = context.Cause(ctx)
					return nil
				})
			})
			_ = p.Sleep(context.Background(), time.Second) // the context is never done
			cancel(lost)
			for range 1000 {
				runtime.Gosched()
			}
			early = cancelled.Load()
			return nil
		})
		w.Run()
		if early || !cancelled.Load() || !errors.Is(cause, lost) {
			t.Errorf("cancelled: %t, while a task ran: %t, cause: %v", cancelled.Load(), early, cause)
		}
	})
}

func TestGuardedPanicsInBubble(t *testing.T) {
	bubble.Run(func() {
		w, err := New(Config{InBubble: true})
		if err != nil {
			t.Fatal(err)
		}
		message := ""
		w.Add("a", func(ctx context.Context, p *Process) error {
			guarded := Guarded(func(context.Context, engine.Event[int]) error { return nil })
			return (&simulatedHost{p, p.instance}).Handle(ctx, observe.Attempt{Event: "E1"}, func(ctx context.Context) error {
				defer func() { message = fmt.Sprint(recover()) }()
				return guarded(ctx, engine.Event[int]{})
			})
		})
		w.Run()
		if !strings.Contains(message, "redistest.NewMemory") {
			t.Error(message)
		}
	})
}
