package sim

import (
	"context"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// EffectCollection is the MongoDB collection whose documents count as side effects.
const EffectCollection = "sim.effects"

// DocumentEffect performs a side effect that is a write in MongoDB. insert must store the document
// in EffectCollection. The journal records the effect when a majority has it, so one in an aborted
// transaction never happened. It panics in a world with Config.InBubble.
func DocumentEffect(ctx context.Context, key string, insert func(bson.D) error) error {
	r, err := fromContext(ctx)
	if err != nil {
		return err
	}
	w := r.process.world
	w.panicInBubble("DocumentEffect")
	due := w.core.CountHit(w.core.Current(), protocol.Effect)
	if w.core.Inject(w.core.Current(), due, faults.Before) {
		return ErrNoAnswer
	}
	err = insert(bson.D{
		{Key: "_id", Value: r.process.Host().NewID()},
		{Key: "key", Value: key},
		{Key: "delivery", Value: r.delivery},
		{Key: "attempt", Value: int64(r.attempt)},
	})
	if w.core.Inject(w.core.Current(), due, faults.Unanswered) {
		err = ErrNoAnswer
	}
	w.core.Inject(w.core.Current(), due, faults.After)
	return err
}

func (w *World) recordDocumentEffect(by world.Author, entry *mongosim.Entry) {
	if entry.Collection != EffectCollection || entry.Before != nil {
		return
	}
	effect := &journal.Effect{
		Name: "document", Row: true,
		Key: document.Text(entry.After, "key"), Delivery: document.Text(entry.After, "delivery"),
	}
	effect.Number, _ = document.Get(entry.After, "attempt").(int64)
	w.core.Record(journal.Event{Kind: journal.EffectPerformed, Process: by.Process, Task: by.Task, Data: effect})
}
