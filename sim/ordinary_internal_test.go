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
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
	"github.com/fencepost-sim/fencepost/internal/runtime/bubble"
)

// TestAHandlerHearsThatItsLeaseIsLostWhenNoTaskHasItsTurn ends the handler's context in the turn of
// a task, which lets every goroutine run that can.
func TestAHandlerHearsThatItsLeaseIsLostWhenNoTaskHasItsTurn(t *testing.T) {
	bubble.Run(func() {
		w, err := New(Config{InBubble: true})
		if err != nil {
			t.Fatal(err)
		}
		var heard atomic.Bool
		early, cause, lost := false, error(nil), errors.New("the lease is lost")
		ctx, cancel := context.WithCancelCause(context.Background())
		w.Add("a", func(_ context.Context, p *Process) error {
			host := &simulatedHost{p, p.instance}
			p.Go("handler", func() {
				_ = host.Handle(ctx, observe.Attempt{Event: "E1"}, func(ctx context.Context) error {
					<-ctx.Done()
					heard.Store(true)
					cause = context.Cause(ctx)
					return nil
				})
			})
			_ = p.Sleep(context.Background(), time.Second) // which is never done
			cancel(lost)
			for range 1000 {
				runtime.Gosched()
			}
			early = heard.Load()
			return nil
		})
		w.Run()
		if early || !heard.Load() || !errors.Is(cause, lost) {
			t.Errorf("heard: %t, in the turn of a task: %t, cause: %v", heard.Load(), early, cause)
		}
	})
}

func TestGuardedIsNotForOrdinaryCode(t *testing.T) {
	bubble.Run(func() {
		w, err := New(Config{InBubble: true})
		if err != nil {
			t.Fatal(err)
		}
		said := ""
		w.Add("a", func(ctx context.Context, p *Process) error {
			guarded := Guarded(func(context.Context, engine.Event[int]) error { return nil })
			return (&simulatedHost{p, p.instance}).Handle(ctx, observe.Attempt{Event: "E1"}, func(ctx context.Context) error {
				defer func() { said = fmt.Sprint(recover()) }()
				return guarded(ctx, engine.Event[int]{})
			})
		})
		w.Run()
		if !strings.Contains(said, "redistest.NewMemory") {
			t.Error(said)
		}
	})
}
