package player

// The proxy drops notifications: it removes them from the replies of a worker's change stream. The
// stream stays open, and its resume token moves on, so the worker cannot notice the loss.

import (
	"fmt"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// passNotifications removes those from a reply that are due to be dropped. Of a worker of the
// protocol, only the streams of its events are affected.
func (p *Process) passNotifications(x *rig.Exchange) {
	cursor, _ := document.Get(x.Reply, "cursor").(bson.D)
	if !document.Has(cursor, "postBatchResumeToken") {
		return
	}
	p.run.noteResumeToken(document.Get(cursor, "postBatchResumeToken"))
	if !strings.HasSuffix(document.Text(cursor, "ns"), ".events") && !p.run.IsForeign() {
		return
	}
	p.watches.Store(true)
	for _, field := range []string{"firstBatch", "nextBatch"} {
		batch, _ := document.Get(cursor, field).(bson.A)
		if kept := slices.DeleteFunc(slices.Clone(batch), p.dropIfDue); len(kept) < len(batch) {
			x.SetReply(mongocmd.With(x.Reply, kept, "cursor", field))
		}
	}
}

// dropIfDue counts a notification, and records its loss if a fault is due.
func (p *Process) dropIfDue(notification any) bool {
	r := p.run
	change, _ := notification.(bson.D)
	r.noteResumeToken(document.Get(change, "_id"))
	due := r.Drops.due(p.Program, "", anyPosition)
	if len(due) == 0 {
		return false
	}
	key, _ := document.Get(change, "documentKey").(bson.D)
	obstacle := &journal.Obstacle{Key: fmt.Sprint(document.Get(key, "_id")), Fault: due[0]}
	r.Journal.Dropped(p.actor, obstacle)
	p.record(history.Step{Kind: history.Injection, Name: "drop a notification"})
	r.say(p.Name, "drop the notification of event "+obstacle.Key)
	return true
}

func (r *Run) noteResumeToken(token any) {
	if fields, ok := token.(bson.D); ok && r.options.HasTrials {
		r.resumeTokens.Store(document.Text(fields, "_data"), true)
	}
}

// IsResumeToken reports whether a change stream has given a process that text as its position.
func (r *Run) IsResumeToken(text string) bool {
	_, ok := r.resumeTokens.Load(text)
	return ok
}
