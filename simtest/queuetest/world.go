package queuetest

// The processes of a run. They call the adapter, and tell the judge what they see.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
)

const (
	producer = "producer"
	observer = "observer"
)

var workers = []string{"worker-1", "worker-2"}

var (
	errJobFails   = errors.New("the job fails, as the test intends")
	errUnknownJob = errors.New("the test has not enqueued this job")
	errWorkEnded  = errors.New("Queue.Work has returned nil before its context ended")
)

func build(claims Claims, open func(*simtest.World) Queue) func(*simtest.World) {
	return func(w *simtest.World) {
		j := newJudge(claims)
		j.run = w.CrashTable(crashtable.Subject{
			Title: "job queue", Windows: windows, Outcomes: outcomes, Recovery: claims.Recovery,
			Workers: workers, Helpers: []string{producer, observer}, Spans: j.spans,
		})
		queue := open(w)
		if queue.Enqueue == nil || queue.Work == nil {
			w.Stores().Fail(errors.New("queuetest: the Queue needs both Enqueue and Work"))
			return
		}
		w.Go(producer, func(ctx context.Context, p *simtest.Process) error { return produce(ctx, p, j, queue) })
		for _, name := range workers {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				err := queue.Work(ctx, p, func(ctx context.Context, id string) error { return handle(ctx, p, j, id) })
				if err == nil && ctx.Err() == nil {
					return errWorkEnded
				}
				return err
			})
		}
		w.Client(observer, func(ctx context.Context, p *simtest.Process) error {
			return j.run.Watch(ctx, actorOf(p), j.step)
		})
	}
}

func actorOf(p *simtest.Process) crashtable.Actor {
	return crashtable.Actor{Process: p.Name(), Life: p.Life()}
}

// produce enqueues each job that the judge has released.
func produce(ctx context.Context, p *simtest.Process, j *judge, queue Queue) error {
	for crashtable.Sleep(ctx, j.run.Tick()) == nil {
		var next *job
		j.run.Inspect(func(crashtable.Moment) { next = j.toEnqueue() })
		if next == nil {
			continue
		}
		text := fmt.Sprintf("▶ enqueues %s, which %s", next.id, next.script.description)
		j.run.Report(actorOf(p), text, func(now crashtable.Moment) { j.enqueuing(next, now) })
		if err := queue.Enqueue(ctx, p, next.id); err != nil {
			return fmt.Errorf("Queue.Enqueue: %w", err)
		}
		j.run.Report(actorOf(p), "■ the queue has accepted "+next.id, func(now crashtable.Moment) { j.accepted(next, now) })
	}
	return nil
}

// handle runs one attempt as the judge directs. It stops as soon as its context ends.
func handle(ctx context.Context, p *simtest.Process, j *judge, id string) error {
	var a *attempt
	var takes time.Duration
	var fails bool
	j.run.Report(actorOf(p), "▶ starts "+id, func(now crashtable.Moment) {
		if a = j.started(id, actorOf(p), now); a != nil {
			takes = a.takes
			fails = a.fails
		}
	})
	if a == nil {
		return errUnknownJob
	}
	err := ctx.Err()
	if err == nil {
		err = crashtable.Sleep(ctx, takes)
	}
	how, text := succeeded, "■ has done "+id
	switch {
	case err != nil:
		how, text = cancelled, "■ stops "+id+": its context has ended"
	case fails:
		how, text = failed, "■ returns an error for "+id
		err = errJobFails
	}
	j.run.Report(actorOf(p), text, func(now crashtable.Moment) { j.ended(a, how, now) })
	return err
}
