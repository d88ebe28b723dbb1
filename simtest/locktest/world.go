package locktest

// The processes of a run. They call the adapter, and tell the judge what they see.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
)

const observer = "observer"

var contenders = []string{"node-1", "node-2", "node-3"}

const (
	// stagger is off the usual periods of timers.
	stagger = 730 * time.Millisecond
	// rest is the time between a release and the next try, in which another contender gets its
	// turn.
	rest = 3 * time.Second
)

// firstTries has the delay of each contender. Two of them race for the free lock, which shows an
// acquisition that is not atomic. Under a fault that would look like an expired lease.
var firstTries = []time.Duration{stagger, stagger, 2 * stagger}

func build(claims Claims, open func(*simtest.World) Lock) func(*simtest.World) {
	return func(w *simtest.World) {
		j := &judge{Claims: claims}
		j.run = w.CrashTable(crashtable.Subject{
			Title: "lock", Windows: windows, Outcomes: outcomes, Recovery: claims.Recovery,
			Workers: contenders, Helpers: []string{observer}, Spans: j.spans,
		})
		lock := open(w)
		if lock.Hold == nil {
			w.Stores().Fail(errors.New("locktest: the Lock needs Hold"))
			return
		}
		for i, name := range contenders {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				return contend(ctx, p, j, lock, firstTries[i])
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

func contend(ctx context.Context, p *simtest.Process, j *judge, lock Lock, wait time.Duration) error {
	for ; crashtable.Sleep(ctx, wait) == nil; wait = rest {
		t := &turn{Actor: actorOf(p)}
		j.run.Report(t.Actor, "▶ asks for the lock", func(now crashtable.Moment) { t.asked = now })
		err := lock.Hold(ctx, p, func(ctx context.Context, token int64) { hold(ctx, j, t, token) })
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("Lock.Hold: %w", err)
		}
		j.run.Inspect(func(now crashtable.Moment) { t.returned = now })
	}
	return nil
}

// hold keeps the lock for as long as the judge directs, or until its context ends.
func hold(ctx context.Context, j *judge, t *turn, token int64) {
	if ctx.Err() != nil { // the lock has said in time that it is lost
		return
	}
	text := "▶ holds the lock"
	if token != 0 {
		text += fmt.Sprint(", with token ", token)
	}
	var takes time.Duration
	j.run.Report(t.Actor, text, func(now crashtable.Moment) { takes = j.entered(t, token, now) })
	text = "■ has finished its work"
	if crashtable.Sleep(ctx, takes) != nil {
		text = "■ stops its work: its context has ended"
	}
	j.run.Report(t.Actor, text, func(now crashtable.Moment) { j.left(t, now) })
}
