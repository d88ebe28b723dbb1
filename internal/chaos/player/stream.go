package player

// The proxy drops notifications: it removes them from the replies of a worker's change stream. The
// stream stays open, and its resume token moves on, so the worker cannot notice the loss.

import (
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// withoutDropped returns a reply without the notifications that are due to be dropped, or nil if it
// has none of those. Of a worker of the protocol, only the streams of its events are affected.
func (l *incarnation) withoutDropped(reply bson.D) bson.D {
	cursor, _ := document.Get(reply, "cursor").(bson.D)
	if !document.Has(cursor, "postBatchResumeToken") {
		return nil
	}
	if kindOf(document.Text(cursor, "ns")) != "events" && !l.run.record.isForeign() {
		return nil
	}
	l.watches.Store(true)
	for _, field := range []string{"firstBatch", "nextBatch"} {
		batch, _ := document.Get(cursor, field).(bson.A)
		kept := slices.DeleteFunc(slices.Clone(batch), l.dropIfDue)
		if len(kept) < len(batch) {
			return withPath(reply, []string{"cursor", field}, kept, false)
		}
	}
	return nil
}

// dropIfDue counts a notification, and records its loss if a fault is due.
func (l *incarnation) dropIfDue(notification any) bool {
	r := l.run
	due := r.drops.due(l.process, "", anyPosition)
	if len(due) == 0 {
		return false
	}
	change, _ := notification.(bson.D)
	key, _ := document.Get(change, "documentKey").(bson.D)
	obstacle := &journal.Obstacle{Key: fmt.Sprint(document.Get(key, "_id")), Fault: due[0]}
	r.record.mu.Lock()
	r.record.injected = append(r.record.injected, due[0])
	r.record.add(journal.Event{Kind: journal.Withheld, Process: l.index, Data: obstacle})
	r.record.mu.Unlock()
	l.noteFault("drop a notification")
	r.say(l.name, "drop the notification of event "+obstacle.Key)
	return true
}

// plan adds faults to the queue of their kind.
func (r *run) plan(planned ...faults.Fault) {
	for _, fault := range planned {
		if fault.Kind == faults.Drop {
			r.drops.add(fault)
		} else {
			r.faults.add(fault)
		}
	}
}

// awaitStreams waits until all workers are ready and have opened a change stream, since a
// notification that nobody waits for cannot be dropped. Workers that only poll never open one.
func (r *run) awaitStreams() error {
	if err := r.awaitWorkers(); err != nil {
		return err
	}
	isDeaf := func(p *process) bool {
		l := p.alive(0)
		return p.name != publisher && (l == nil || !l.watches.Load())
	}
	_, err := r.wait(pollingTime, func() bool { return !slices.ContainsFunc(r.processes, isDeaf) })
	return err
}
