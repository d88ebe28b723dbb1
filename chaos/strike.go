package chaos

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Restart is a fault that only real runs have: the process is asked for an orderly end and started
// again, as a deployment does.
const Restart faults.Kind = "restart"

// kinds are the faults that can be done to real processes.
var kinds = []faults.Kind{
	faults.Crash, faults.Freeze, faults.Stall, faults.LoseCall, faults.LoseReply, faults.Partition, faults.Late, faults.Conflict, faults.Failover, Restart,
}

// planned are the faults that have not found their place.
type planned struct {
	mu      sync.Mutex
	pending []*waiting
}

// waiting is a fault with how often its place was come to.
type waiting struct {
	faults.Fault
	seen     int
	anywhere bool // it waits for its place no longer
}

func (p *planned) add(faults ...faults.Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range faults {
		p.pending = append(p.pending, &waiting{Fault: f})
	}
}

// due counts that a process has come to a point, and returns the faults that strike there now.
func (p *planned) due(process *process, point string) (due []faults.Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending = slices.DeleteFunc(p.pending, func(w *waiting) bool {
		if w.anywhere && process.name != publisher && slices.Contains(places(w.Kind), point) {
			w.Point = point
		}
		if w.Point != point || w.Process != faults.AnyProcess && w.Process != process.name {
			return false
		}
		if process.spared && (w.Kind == faults.Crash || w.Kind == Restart) {
			return false
		}
		if w.seen++; w.seen != w.Occurrence {
			return false
		}
		due = append(due, w.Fault)
		return true
	})
	return due
}

// hurry lets the faults that wait strike at the next place where a worker can be struck.
func (p *planned) hurry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.pending {
		w.anywhere = true
	}
}

func (p *planned) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending = nil
}

// left are the faults that have not struck.
func (p *planned) left() (left []faults.Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.pending {
		left = append(left, w.Fault)
	}
	return left
}

// fate is what becomes of whoever has come to a point.
type fate uint8

const (
	answered fate = iota
	lost          // there is no answer
	refused       // it did not happen
	unheard       // it happens, and whoever asked has given up
)

// around lets something happen, with the faults that strike before and after. hangUp ends the
// connection of whoever asked.
func (l *life) around(point string, task int, happen, hangUp func()) fate {
	due := l.run.faults.due(l.process, point)
	fate := answered
	for _, fault := range due {
		if fault.Position == faults.Before && fate == answered {
			fate = l.strike(fault, task, hangUp)
		}
	}
	switch {
	case fate == lost || fate == refused:
		return fate
	case fate == answered && l.isOver():
		return lost // it died before it could do it
	}
	happen()
	for _, fault := range due {
		if fault.Position != faults.Before && l.strike(fault, task, hangUp) != answered {
			return lost
		}
	}
	if fate == unheard || l.isOver() {
		return lost
	}
	return answered
}

// strike makes a fault happen. To kill a process after it has seen a reply is the same as to kill
// it before: nobody can tell, since it has not done anything with the reply.
func (l *life) strike(fault faults.Fault, task int, hangUp func()) fate {
	r, recorded := l.run, &journal.Fault{Fault: fault}
	r.record.mu.Lock()
	r.record.injected = append(r.record.injected, fault)
	r.record.add(journal.Event{Kind: journal.FaultStruck, Process: l.index, Task: task, Data: recorded})
	r.record.mu.Unlock()
	r.say(l.name, fault)
	switch fault.Kind {
	case faults.Crash:
		l.kill(fault.Span)
		return lost
	case faults.Freeze:
		if thawed := l.freeze(fault.Span); fault.Position == faults.Before {
			<-thawed // what it was about to send is still in it
		}
	case faults.Stall:
		r.during(fault.Span, func() {})
	case faults.LoseCall, faults.LoseReply:
		return lost
	case faults.Partition:
		l.cutOff(fault.Span)
		r.tasks.Go(func() { r.during(fault.Span, func() {}) })
		return lost
	case faults.Late:
		hangUp()
		r.during(fault.Span, func() {})
		return unheard
	case faults.Conflict:
		return refused
	case faults.Failover, killPrimary, pausePrimary:
		l.failOver(recorded)
	case Restart:
		l.leave(false)
	}
	return answered
}

// say tells of a fault at once.
func (r *run) say(process string, fault faults.Fault) {
	if r.options.Say == nil {
		return
	}
	lasts := ""
	if entry, _ := faults.Lookup(fault.Kind); fault.Span > 0 {
		lasts = fmt.Sprintf(", %s %v", cmp.Or(entry.Span, "for"), fault.Span)
	}
	r.saying.Lock()
	defer r.saying.Unlock()
	fmt.Fprintf(r.options.Say, "%12s  %-10s  %s %s %s%s\n", journal.Clock(r.record.now()), process, fault.Kind, fault.Position, fault.Point, lasts)
}

// during lets a fault last, and then something happen. The run is not over before.
func (r *run) during(span time.Duration, over func()) {
	r.underway.Add(1)
	defer r.underway.Add(-1)
	sleep(r.context, span)
	over()
}

func sleep(ctx context.Context, span time.Duration) {
	timer := time.NewTimer(span)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
