package queuetest

// The processes of a run. They call the adapter, and tell the driver what they see.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
)

const (
	producer = "producer"
	observer = crashtable.Observer
)

var workers = []string{"worker-1", "worker-2"}

var (
	errJobFails   = errors.New("the job fails, as the test intends")
	errJobPanics  = errors.New("the job panics, as the test intends")
	errUnknownJob = errors.New("the test has not enqueued this job")
	errWorkEnded  = errors.New("Queue.Work has returned nil before its context ended")
)

func build(claims Claims, open func(*simtest.World) Queue) func(*simtest.World) {
	scenes := claims.scenes()
	return func(w *simtest.World) {
		d := newDriver(claims)
		subject := claims.subject(scenes)
		subject.Spans = d.spans
		d.run = w.CrashTable(subject)
		d.scene = sceneNamed(scenes, d.run.Scene)
		queue := open(w)
		d.run.Subject.Grammar = claims.grammar(d.run.HasOwnChecks())
		ops, err := d.run.GeneratedOps()
		if err := cmp.Or(queue.check(claims), err); err != nil {
			w.Stores().Fail(err)
			return
		}
		if d.run.Scene == crashtable.Generated {
			d.scene = claims.generatedScene(ops)
		}
		w.Go(producer, func(ctx context.Context, p *simtest.Process) error { return produce(ctx, p, d, queue) })
		for _, name := range workers {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error { return work(ctx, p, d, queue) })
		}
		w.Client(observer, func(ctx context.Context, p *simtest.Process) error {
			return d.run.Watch(ctx, actorOf(p), d)
		})
	}
}

func (q Queue) check(claims Claims) error {
	switch {
	case q.Enqueue == nil || q.Work == nil:
		return errors.New("queuetest: the Queue needs both Enqueue and Work")
	case claims.Delays && q.EnqueueAfter == nil:
		return errors.New("queuetest: Claims.Delays needs Queue.EnqueueAfter")
	case !claims.Delays && q.EnqueueAfter != nil:
		return errors.New("queuetest: Queue.EnqueueAfter is called only with Claims.Delays")
	}
	return nil
}

func actorOf(p *simtest.Process) crashtable.Actor {
	return crashtable.Actor{Process: p.Name(), Life: p.Life()}
}

// produce enqueues each job that the driver has released, those of a burst without a pause.
func produce(ctx context.Context, p *simtest.Process, d *driver, queue Queue) error {
	for crashtable.Sleep(ctx, d.run.Tick()) == nil {
		var next *job
		d.run.Inspect(func(crashtable.Moment) { next = d.toEnqueue() })
		for next != nil {
			job := next
			text := fmt.Sprintf("▶ enqueues %s, which %s", job.Name, job.script.description)
			d.run.Report(actorOf(p), text, func(crashtable.Moment) {
				d.run.Record(history.Entry{Kind: history.Submit, Op: job.op.ID, Actor: actorOf(p)})
			})
			if err := queue.enqueue(ctx, p, job); err != nil {
				return err
			}
			d.run.Report(actorOf(p), "■ the queue has accepted "+job.Name, func(crashtable.Moment) {
				d.accepted(job)
				next = d.toEnqueue()
			})
		}
	}
	return nil
}

func (q Queue) enqueue(ctx context.Context, p *simtest.Process, job *job) error {
	if job.script.delay > 0 {
		if err := q.EnqueueAfter(ctx, p, job.Name, job.script.delay); err != nil {
			return fmt.Errorf("Queue.EnqueueAfter: %w", err)
		}
		return nil
	}
	if err := q.Enqueue(ctx, p, job.Name); err != nil {
		return fmt.Errorf("Queue.Enqueue: %w", err)
	}
	return nil
}

func work(ctx context.Context, p *simtest.Process, d *driver, queue Queue) error {
	if d.scene != nil && p.Life() == 1 {
		if p.Name() != workers[0] && crashtable.Sleep(ctx, d.scene.secondStart) != nil {
			return nil
		}
		d.run.Inspect(func(now crashtable.Moment) { d.workBegan[p.Name()] = now })
	}
	err := queue.Work(ctx, p, func(ctx context.Context, id string) error { return handle(ctx, p, d, id) })
	if err == nil && ctx.Err() == nil {
		return errWorkEnded
	}
	return err
}

// handle runs one attempt as the driver directs. It stops as soon as its context ends.
func handle(ctx context.Context, p *simtest.Process, d *driver, id string) error {
	var a *attempt
	d.run.Report(actorOf(p), "▶ starts "+id, func(crashtable.Moment) { a = d.started(id, actorOf(p)) })
	if a == nil {
		return errUnknownJob
	}
	err := ctx.Err()
	if err == nil {
		err = crashtable.Sleep(ctx, a.takes)
	}
	if err == nil && a.job.script.lingers {
		err = linger(ctx, d, a)
	}
	how, text := history.Succeeded, "■ has done "+id
	switch {
	case err != nil:
		how, text = history.Cancelled, "■ stops "+id+": its context has ended"
	case a.fails && a.job.script.panics:
		d.run.Report(actorOf(p), "■ panics in "+id, func(crashtable.Moment) { d.ended(a, history.Failed) })
		panic(errJobPanics)
	case a.fails:
		how, text = history.Failed, "■ returns an error for "+id
		err = errJobFails
	}
	d.run.Report(actorOf(p), text, func(crashtable.Moment) { d.ended(a, how) })
	return err
}

func linger(ctx context.Context, d *driver, a *attempt) error {
	for {
		var more time.Duration
		d.run.Inspect(func(crashtable.Moment) { more = d.lingerFor(a) })
		if more <= 0 {
			return nil
		}
		if err := crashtable.Sleep(ctx, more); err != nil {
			return err
		}
	}
}
