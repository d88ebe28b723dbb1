package executor

import (
	"context"
	"log/slog"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/handlertime"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
)

// A goroutine cannot be killed, and a handler that went on without its worker would break the
// topic's order and its concurrency limit. So a stuck handler keeps both, and is made visible.

// longRunningLeases is after how many lock timeouts a handler without a timeout counts as stuck.
const longRunningLeases = 4

// stuckReason says why a handler counts as stuck.
type stuckReason struct {
	label, warning string
	lostWorkers    int // 0 if the handler may well be at work, and otherwise 1
}

var (
	longRunning = &stuckReason{
		"long_running", "fencepost: handler is running very long; bound it with SubscribeOptions.Timeout", 0,
	}
	longWaiting         = &stuckReason{"long_running", "fencepost: handler's guard is waiting very long for its store or a claim", 1}
	ignoresCancellation = &stuckReason{
		"ignores_cancellation", "fencepost: handler ignores the cancellation of its context, and keeps its worker", 1,
	}
)

// watchdog is a worker that waits for its handler.
type watchdog struct {
	*execution
	started time.Duration
	stuck   *stuckReason
}

// await returns when the handler has. It cancels the handler at its timeout, and at the lease's
// deadline, before any other worker can start. Without a timeout, clock is nil.
func (x *execution) await(cancel context.CancelCauseFunc, timeout time.Duration, clock *handlertime.Clock) {
	w := watchdog{execution: x, started: x.Now()}
	cause := w.untilDeadline(timeout, clock)
	if cause != nil {
		cancel(cause)
		w.afterCancel()
	}
	w.setStuck(nil)
}

// untilDeadline returns the cause with which to cancel the handler, or nil if that has returned.
func (w *watchdog) untilDeadline(timeout time.Duration, clock *handlertime.Clock) error {
	tooLong := w.started + longRunningLeases*w.LockTimeout
	for w.result == nil {
		now, wake, reason := w.Now(), w.deadline, longRunning
		if w.state == lost || now >= w.deadline {
			return process.ErrLeaseLost
		}
		if clock != nil {
			spent, waiting := clock.Read()
			switch left := timeout - spent; {
			case waiting: // the clock can start again at any moment
				wake, reason = min(wake, now+max(left, min(timeout, w.LockTimeout)/10, time.Millisecond)), longWaiting
			case left <= 0:
				return process.ErrHandlerTimeout
			default:
				wake, reason = min(wake, now+left), nil
			}
		}
		if reason != nil && now < tooLong {
			wake, reason = min(wake, tooLong), nil
		}
		if w.stuck == nil && reason != nil {
			w.setStuck(reason)
			continue
		}
		w.signal.Wait(context.Background(), wake-now)
	}
	return nil
}

// afterCancel gives the handler the lease's safety margin to return.
func (w *watchdog) afterCancel() {
	limit := w.Now() + w.LockTimeout/10
	for w.result == nil {
		switch left := limit - w.Now(); {
		case left > 0:
			w.signal.Wait(context.Background(), left)
		case w.stuck != ignoresCancellation:
			w.setStuck(ignoresCancellation)
		default:
			w.signal.Wait(context.Background(), -1)
		}
	}
}

// setStuck updates the counts. With a reason it logs, which yields the turn.
func (w *watchdog) setStuck(reason *stuckReason) {
	if w.stuck != nil {
		w.stuckHandlers -= w.stuck.lostWorkers
		w.Telemetry.Stuck(w.Context, w.topic.Name, w.stuck.label, -1)
	}
	w.stuck = reason
	if reason == nil {
		return
	}
	w.stuckHandlers += reason.lostWorkers
	w.Telemetry.Stuck(w.Context, w.topic.Name, reason.label, 1)
	w.Log(slog.LevelWarn, reason.warning, slog.String("topic", w.topic.Name), slog.String("event", w.attempt.EventID),
		slog.Int64("attempt", w.attempt.Number), slog.Duration("running", (w.Now()-w.started).Round(time.Millisecond)))
}

// StuckHandlers is how many handlers ignore their cancellation, or have waited very long for
// their guard.
func (e *Executor) StuckHandlers() int { return e.stuckHandlers }
