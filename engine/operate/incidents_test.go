package operate_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

var errDown = errors.New("provider down")

func incidents() (all []incident) {
	// The operator crashes, so a replica must complete the action. Faults then hit that replica.
	orphan := func(in incident, point store.Point) incident {
		in.name, in.operators = in.name+", orphaned", 1
		in.faults = []faults.Fault{{
			Kind: faults.Crash, Process: "operator-1", Point: string(point),
			Position: faults.Unanswered, Occurrence: 1, Span: time.Second,
		}}
		return in
	}
	early, late := retryAt(3*time.Second, false), retryAt(15*time.Second, true) // late: it has an expiry
	for _, in := range []incident{early, late, retryAll(), skip(), pause(true), pause(false)} {
		two := in
		in.operators, two.operators, two.name = 1, 2, in.name+", two operators"
		all = append(all, in, two)
	}
	return append(all, runNow(), cancel(), remove(), skipThenRetry(), orphan(late, protocol.RetryReopen), orphan(skip(), protocol.SkipAttempt))
}

// retryAt has a first event that always fails, so that a second retry would show. Its third attempt
// is slow, so that stale writes arrive while it runs.
func retryAt(at time.Duration, unordered bool) incident {
	return incident{
		name:    fmt.Sprint("retry at ", at),
		options: engine.SubscribeOptions{Unordered: unordered, MaxRetries: 1, RetryDelay: time.Millisecond},
		handle: func(ctx context.Context, e engine.Event[int]) error {
			switch {
			case e.Data > 0:
				return nil
			case e.Attempt > 2:
				_ = sim.Sleep(ctx, 8*time.Second)
			}
			return errDown
		},
		script: []step{{at, func(ctx context.Context, c *operate.Client, id string) (operate.Result, error) {
			return c.Retry(ctx, operate.Ref{EventID: id, Attempt: 2}, request)
		}}},
		check: func(o outcome) string {
			d := o.events[0]
			return cmp.Or(recordedOnce(o, d),
				expect(d.State == operate.Failed && len(d.Attempts) == 2+len(d.Actions), "one attempt a retry", d))
		},
	}
}

func expect[T any](holds bool, what string, got T) string {
	if holds {
		return ""
	}
	return fmt.Sprintf("expected %s; saw %+v", what, got)
}

// recordedOnce checks the stored actions against the results that the operators got.
func recordedOnce(o outcome, targets ...operate.Detail) (problem string) {
	recorded := 0
	for _, d := range targets {
		recorded += len(d.Actions)
		problem = cmp.Or(problem, expect(len(d.Actions) == 1 || len(d.Actions) == 0 && !o.finished, "one action", d))
	}
	return cmp.Or(problem, expect(o.changed <= recorded, "a record of each change", o.changed))
}

func retryAll() incident {
	return incident{
		name:    "retry all",
		options: engine.SubscribeOptions{Unordered: true, MaxRetries: engine.NoRetries},
		handle: func(_ context.Context, e engine.Event[int]) error {
			if e.Attempt == 1 {
				return errDown
			}
			return nil
		},
		script: []step{{25 * time.Second, func(ctx context.Context, c *operate.Client, _ string) (operate.Result, error) {
			return c.RetryAll(ctx, operate.Filter{}, request)
		}}},
		check: func(o outcome) string {
			problem := recordedOnce(o, o.events...)
			for _, d := range o.events {
				problem = cmp.Or(problem, expect(len(d.Attempts) == 1+len(d.Actions) && !d.EndedAt.IsZero(), "one attempt a retry", d))
			}
			return problem
		},
	}
}

// skip has a head whose attempts take 8 s and begin 4 s apart, so that a late skip meets a claim.
func skip() incident {
	return incident{
		name:    "skip",
		options: engine.SubscribeOptions{MaxRetries: 3, RetryDelay: 4 * time.Second, RetryMultiplier: 1},
		handle: func(ctx context.Context, e engine.Event[int]) error {
			if e.Data > 0 {
				return nil
			}
			if e.Attempt > 1 {
				_ = sim.Sleep(ctx, 8*time.Second)
			}
			return errDown
		},
		script: []step{{time.Second, func(ctx context.Context, c *operate.Client, id string) (operate.Result, error) {
			return c.Skip(ctx, billing(id), request)
		}}},
		check: func(o outcome) string {
			head := o.events[0]
			return cmp.Or(recordedOnce(o, head),
				expect((head.State == operate.Skipped) == (len(head.Actions) == 1), "a skip to end the head", head),
				allSucceeded(o.events[1:]))
		},
	}
}

// skipThenRetry has a head that would wait for long, and succeeds when it is retried.
func skipThenRetry() incident {
	in := skip()
	in.name, in.operators, in.options.RetryDelay = "skip, then retry", 1, 30*time.Second
	in.script = append(in.script, retryAt(5*time.Second, false).script...)
	in.handle = func(ctx context.Context, e engine.Event[int]) error {
		switch {
		case e.Data > 0:
			return nil
		case e.Attempt == 1:
			return errDown
		}
		return sim.Sleep(ctx, 8*time.Second)
	}
	in.check = func(o outcome) string {
		head := o.events[0]
		if len(head.Actions) == 1 {
			return expect(!o.finished && head.State == operate.Skipped, "a retry after the skip", head)
		}
		return expect(head.State != operate.Skipped && head.State != operate.Failed, "the head to run", head)
	}
	return in
}

// runNow has a first event whose retry would wait for 30 s.
func runNow() incident {
	in := retryAt(time.Second, true)
	in.name, in.operators, in.options.RetryDelay = "run now", 2, 30*time.Second
	in.handle = func(_ context.Context, e engine.Event[int]) error {
		if e.Data == 0 && e.Attempt == 1 {
			return errDown
		}
		return nil
	}
	in.check = func(o outcome) string {
		d := o.events[0]
		waited := d.Attempts[len(d.Attempts)-1].DueAt.Sub(d.Attempts[0].EndedAt)
		return cmp.Or(recordedOnce(o, d), allSucceeded(o.events),
			expect(len(d.Attempts) == 2 && (waited < 30*time.Second) == (len(d.Actions) == 1), "the same retry, earlier", d))
	}
	return in
}

// cancel skips an event of an unordered topic.
func cancel() incident {
	in := skip()
	in.name, in.operators, in.options.Unordered = "skip, unordered", 1, true
	return in
}

// remove pauses and removes a group whose replicas have stopped.
func remove() incident {
	return incident{
		name: "remove", operators: 2, stopAt: 20 * time.Second,
		handle: func(context.Context, engine.Event[int]) error { return nil },
		script: []step{
			{25 * time.Second, func(ctx context.Context, c *operate.Client, _ string) (operate.Result, error) {
				return unlessGone(c.Pause(ctx, jobs, request))
			}},
			{26 * time.Second, func(ctx context.Context, c *operate.Client, _ string) (operate.Result, error) {
				return unlessGone(c.Remove(ctx, jobs, request))
			}},
		},
		check: func(o outcome) string {
			return expect(o.stored == 0 || !o.finished, "no document of the group", o.stored)
		},
	}
}

func unlessGone(r operate.Result, err error) (operate.Result, error) {
	if errors.Is(err, operate.ErrNotFound) {
		return r, nil
	}
	return r, err
}

func allSucceeded(events []operate.Detail) (problem string) {
	for _, d := range events {
		problem = cmp.Or(problem, expect(d.State == operate.Succeeded, "success", d))
	}
	return problem
}

// pause has an event that runs when the pause begins, and two that arrive during it.
func pause(unordered bool) incident {
	return incident{
		name:    fmt.Sprint("pause, unordered ", unordered),
		options: engine.SubscribeOptions{Unordered: unordered}, spacing: 3 * time.Second,
		handle: func(ctx context.Context, _ engine.Event[int]) error { return sim.Sleep(ctx, 4*time.Second) },
		script: []step{
			{time.Second, func(ctx context.Context, c *operate.Client, _ string) (operate.Result, error) {
				return c.Pause(ctx, jobs, request)
			}},
			{8 * time.Second, func(ctx context.Context, c *operate.Client, _ string) (operate.Result, error) {
				return c.Resume(ctx, jobs, request)
			}},
		},
		check: func(o outcome) string {
			if o.topic.Paused {
				const paused, resumed = 0, 1 // steps of the script
				return expect(!o.follows(resumed, paused), "the resume to last", o.topic)
			}
			return cmp.Or(allSucceeded(o.events), expect(o.changed <= len(o.topic.Actions), "a record of each change", o))
		},
	}
}
