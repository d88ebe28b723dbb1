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
	errJobPanics  = errors.New("the job panics, as the test intends")
	errUnknownJob = errors.New("the test has not enqueued this job")
	errWorkEnded  = errors.New("Queue.Work has returned nil before its context ended")
)

func build(claims Claims, open func(*simtest.World) Queue) func(*simtest.World) {
	scenes := claims.scenes()
	return func(w *simtest.World) {
		j := newJudge(claims)
		subject := claims.subject(scenes)
		subject.Spans = j.spans
		j.run = w.CrashTable(subject)
		j.scene = sceneNamed(scenes, j.run.Scene)
		queue := open(w)
		if err := queue.check(claims); err != nil {
			w.Stores().Fail(err)
			return
		}
		w.Go(producer, func(ctx context.Context, p *simtest.Process) error { return produce(ctx, p, j, queue) })
		for _, name := range workers {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error { return work(ctx, p, j, queue) })
		}
		w.Client(observer, func(ctx context.Context, p *simtest.Process) error {
			return j.run.Watch(ctx, actorOf(p), j.step)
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

// produce enqueues each job that the judge has released, those of a burst without a pause.
func produce(ctx context.Context, p *simtest.Process, j *judge, queue Queue) error {
	for crashtable.Sleep(ctx, j.run.Tick()) == nil {
		var next *job
		j.run.Inspect(func(crashtable.Moment) { next = j.toEnqueue() })
		for next != nil {
			job := next
			text := fmt.Sprintf("▶ enqueues %s, which %s", job.id, job.script.description)
			j.run.Report(actorOf(p), text, func(now crashtable.Moment) { j.enqueuing(job, now) })
			if err := queue.enqueue(ctx, p, job); err != nil {
				return err
			}
			j.run.Report(actorOf(p), "■ the queue has accepted "+job.id, func(now crashtable.Moment) {
				j.accepted(job, now)
				next = j.toEnqueue()
			})
		}
	}
	return nil
}

func (q Queue) enqueue(ctx context.Context, p *simtest.Process, job *job) error {
	if job.script.delay > 0 {
		if err := q.EnqueueAfter(ctx, p, job.id, job.script.delay); err != nil {
			return fmt.Errorf("Queue.EnqueueAfter: %w", err)
		}
		return nil
	}
	if err := q.Enqueue(ctx, p, job.id); err != nil {
		return fmt.Errorf("Queue.Enqueue: %w", err)
	}
	return nil
}

func work(ctx context.Context, p *simtest.Process, j *judge, queue Queue) error {
	if j.scene != nil && p.Life() == 1 {
		if p.Name() != workers[0] && crashtable.Sleep(ctx, j.scene.secondStart) != nil {
			return nil
		}
		j.run.Inspect(func(now crashtable.Moment) { j.workBegan[p.Name()] = now })
	}
	err := queue.Work(ctx, p, func(ctx context.Context, id string) error { return handle(ctx, p, j, id) })
	if err == nil && ctx.Err() == nil {
		return errWorkEnded
	}
	return err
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
	if err == nil && a.job.script.lingers {
		err = linger(ctx, j, a)
	}
	how, text := succeeded, "■ has done "+id
	switch {
	case err != nil:
		how, text = cancelled, "■ stops "+id+": its context has ended"
	case fails && a.job.script.panics:
		j.run.Report(actorOf(p), "■ panics in "+id, func(now crashtable.Moment) { j.ended(a, failed, now) })
		panic(errJobPanics)
	case fails:
		how, text = failed, "■ returns an error for "+id
		err = errJobFails
	}
	j.run.Report(actorOf(p), text, func(now crashtable.Moment) { j.ended(a, how, now) })
	return err
}

func linger(ctx context.Context, j *judge, a *attempt) error {
	for {
		var more time.Duration
		j.run.Inspect(func(now crashtable.Moment) { more = j.lingerFor(a, now.Time) })
		if more <= 0 {
			return nil
		}
		if err := crashtable.Sleep(ctx, more); err != nil {
			return err
		}
	}
}
