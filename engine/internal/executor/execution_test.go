package executor

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/process/processtest"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
)

func TestStackOfANestedPanicIsThatOfTheHandler(t *testing.T) {
	failure := guard(func() error {
		defer func() { panic("and again") }()
		panic("once")
	})
	// Mutation testing adds frames of this package.
	frame, more, _ := strings.Cut(failure.Stack, "\n")
	if !strings.Contains(frame, "executor/execution_test.go:") || strings.Count(more, "\n") != strings.Count(more, "executor/failure.go:") {
		t.Errorf("got %q", failure.Stack)
	}
}

// The lease or the subscription can end while the handler's task waits for its turn.
func TestHandlerStartsOnlyUnderItsLease(t *testing.T) {
	for _, c := range []struct {
		left                     time.Duration
		lost, subscribed, starts bool
	}{{1, false, true, true}, {0, false, true, false}, {1, true, true, false}, {1, false, false, false}} {
		e := &Executor{Process: processtest.New(process.Config{})}
		x := e.newExecution(&subscription.Topic{Subscribed: c.subscribed}, "owner", nil)
		x.signal, x.deadline = e.Host.NewSignal(), c.left
		if c.lost {
			x.state.on(leaseGone)
		}
		started := false
		handler := func(context.Context, lifecycle.Event, lifecycle.Attempt) error { started = true; return nil }
		if x.call(t.Context(), handler, lifecycle.Event{}); started != c.starts || x.result.started != c.starts {
			t.Errorf("%+v: started %v, with the result %+v", c, started, *x.result)
		}
	}
}
