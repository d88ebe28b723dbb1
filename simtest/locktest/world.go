package locktest

// The processes of a run. They call the adapter, and tell the driver what they see.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
)

const observer = crashtable.Observer

var contenders = []string{"node-1", "node-2", "node-3"}

func build(claims Claims, open func(*simtest.World) Lock) func(*simtest.World) {
	scenes := claims.scenes()
	return func(w *simtest.World) {
		d := &driver{Claims: claims, scene: claims.withoutScene(), returns: map[string]int{}}
		subject := claims.subject(scenes)
		subject.Spans = d.spans
		d.run = w.CrashTable(subject)
		d.checks = d.run.IsScripted()
		ops, err := d.run.GeneratedOps()
		if d.run.Scene == crashtable.Generated {
			d.scene = claims.generatedScene(ops)
		} else if d.checks {
			d.scene = &scenes[slices.Index(subject.SceneNames(), d.run.Scene)]
		}
		lock := open(w)
		if err := cmp.Or(lock.check(claims), err); err != nil {
			w.Stores().Fail(err)
			return
		}
		for i, name := range contenders {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				return contend(ctx, p, d, lock, d.scene.firstTries[i])
			})
		}
		w.Client(observer, func(ctx context.Context, p *simtest.Process) error {
			return d.run.Watch(ctx, actorOf(p), d)
		})
	}
}

func (l Lock) check(claims Claims) error {
	switch {
	case claims.SharedClient && (l.Open == nil || l.Hold != nil):
		return errors.New("locktest: with Claims.SharedClient, the Lock needs Open and no Hold")
	case !claims.SharedClient && (l.Hold == nil || l.Open != nil):
		return errors.New("locktest: the Lock needs Hold, or else Open with Claims.SharedClient")
	}
	return nil
}

func (l Lock) client(ctx context.Context, p *simtest.Process) (Client, error) {
	if l.Open == nil {
		return func(ctx context.Context, work Work) error { return l.Hold(ctx, p, work) }, nil
	}
	client, err := l.Open(ctx, p)
	if err == nil && client == nil {
		err = errors.New("it has returned no client")
	}
	if err != nil {
		return nil, fmt.Errorf("Lock.Open: %w", err)
	}
	return client, nil
}

func actorOf(p *simtest.Process) crashtable.Actor {
	return crashtable.Actor{Process: p.Name(), Life: p.Life()}
}

func contend(ctx context.Context, p *simtest.Process, d *driver, lock Lock, wait time.Duration) error {
	client, err := lock.client(ctx, p)
	if err != nil {
		return err
	}
	for _, asker := range d.scene.impatient {
		if asker.process == p.Name() && p.Life() == 1 {
			go askOnce(ctx, p, d, client, asker)
		}
	}
	for ; crashtable.Sleep(ctx, wait) == nil; wait = rest {
		if abstains(p, d) {
			continue
		}
		t := ask(p, d)
		err := client(ctx, func(ctx context.Context, token int64) { hold(ctx, d, t, token) })
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("Lock.Hold: %w", err)
		}
		d.run.Inspect(func(now crashtable.Moment) { t.returned = now })
	}
	return nil
}

func abstains(p *simtest.Process, d *driver) (abstains bool) {
	d.run.Inspect(func(crashtable.Moment) { abstains = d.abstains(p.Name()) })
	return abstains
}

func ask(p *simtest.Process, d *driver) *turn {
	t := &turn{Actor: actorOf(p)}
	d.run.Report(t.Actor, "▶ asks for the lock", func(crashtable.Moment) { d.asked(t) })
	return t
}

// askOnce is the goroutine of an impatient contender.
func askOnce(ctx context.Context, p *simtest.Process, d *driver, client Client, asker impatient) {
	if crashtable.Sleep(ctx, asker.at) != nil {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t := ask(p, d)
	patience := time.AfterFunc(asker.patience, func() {
		d.run.Report(t.Actor, "■ one of its goroutines gives up waiting", func(now crashtable.Moment) { t.gaveUp = now })
		cancel()
	})
	defer patience.Stop()
	// The process goes on with its client, whatever this goroutine is told.
	_ = client(ctx, func(ctx context.Context, token int64) {
		if patience.Stop() {
			hold(ctx, d, t, token)
		}
	})
	d.run.Inspect(func(now crashtable.Moment) {
		t.returned = now
		d.returns[t.Process]++
	})
}

// hold keeps the lock for as long as the driver directs, or until its context ends.
func hold(ctx context.Context, d *driver, t *turn, token int64) {
	if ctx.Err() != nil { // the lock has said in time that it is lost
		return
	}
	text := "▶ holds the lock"
	if token != 0 {
		text += fmt.Sprint(", with token ", token)
	}
	var takes time.Duration
	d.run.Report(t.Actor, text, func(crashtable.Moment) { takes = d.entered(t, token) })
	text = "■ has finished its work"
	how := history.Succeeded
	if crashtable.Sleep(ctx, takes) != nil {
		how = history.Cancelled
		text = "■ stops its work: its context has ended"
	}
	d.run.Report(t.Actor, text, func(crashtable.Moment) { d.left(t, how) })
}
