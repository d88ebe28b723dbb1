package locktest

// The processes of a run. They call the adapter, and tell the judge what they see.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
)

const observer = "observer"

var contenders = []string{"node-1", "node-2", "node-3"}

func build(claims Claims, open func(*simtest.World) Lock) func(*simtest.World) {
	scenes := claims.scenes()
	return func(w *simtest.World) {
		j := &judge{Claims: claims, scene: claims.withoutScene()}
		subject := claims.subject(scenes)
		subject.Spans = j.spans
		j.run = w.CrashTable(subject)
		if i := slices.Index(subject.SceneNames(), j.run.Scene); i >= 0 {
			j.scene = &scenes[i]
		}
		lock := open(w)
		if err := lock.check(claims); err != nil {
			w.Stores().Fail(err)
			return
		}
		for i, name := range contenders {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				return contend(ctx, p, j, lock, j.scene.firstTries[i])
			})
		}
		w.Client(observer, func(ctx context.Context, p *simtest.Process) error {
			return j.run.Watch(ctx, actorOf(p), j.step)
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

func contend(ctx context.Context, p *simtest.Process, j *judge, lock Lock, wait time.Duration) error {
	client, err := lock.client(ctx, p)
	if err != nil {
		return err
	}
	for _, asker := range j.scene.impatient {
		if asker.process == p.Name() && p.Life() == 1 {
			go askOnce(ctx, p, j, client, asker)
		}
	}
	for ; crashtable.Sleep(ctx, wait) == nil; wait = rest {
		if j.inScene() && abstains(p, j) {
			continue
		}
		t := ask(p, j)
		err := client(ctx, func(ctx context.Context, token int64) { hold(ctx, j, t, token) })
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("Lock.Hold: %w", err)
		}
		j.run.Inspect(func(now crashtable.Moment) { t.returned = now })
	}
	return nil
}

func abstains(p *simtest.Process, j *judge) (abstains bool) {
	j.run.Inspect(func(crashtable.Moment) { abstains = j.abstains(p.Name()) })
	return abstains
}

func ask(p *simtest.Process, j *judge) *turn {
	t := &turn{Actor: actorOf(p)}
	j.run.Report(t.Actor, "▶ asks for the lock", func(now crashtable.Moment) {
		t.asked = now
		j.asks = append(j.asks, t)
	})
	return t
}

// askOnce is the goroutine of an impatient contender.
func askOnce(ctx context.Context, p *simtest.Process, j *judge, client Client, asker impatient) {
	if crashtable.Sleep(ctx, asker.at) != nil {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t := ask(p, j)
	patience := time.AfterFunc(asker.patience, func() {
		j.run.Report(t.Actor, "■ one of its goroutines gives up waiting", func(now crashtable.Moment) { t.gaveUp = now })
		cancel()
	})
	defer patience.Stop()
	// The process goes on with its client, whatever this goroutine is told.
	_ = client(ctx, func(ctx context.Context, token int64) {
		if patience.Stop() {
			hold(ctx, j, t, token)
		}
	})
	j.run.Inspect(func(now crashtable.Moment) { t.returned = now })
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
	cancelled := crashtable.Sleep(ctx, takes) != nil
	if cancelled {
		text = "■ stops its work: its context has ended"
	}
	j.run.Report(t.Actor, text, func(now crashtable.Moment) { j.left(t, cancelled, now) })
}
