package lifecycle

import (
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// In a group that orders by key, only the head of a key has an attempt. The head is the key's
// oldest delivery that is pending or has failed. So workers claim as in an unordered topic, and
// never read what is blocked.
//
// A process that has created or ended deliveries then reads the heads of their keys. The creator
// gives an attempt to each new delivery that is a head, and the other to each head that it finds.
// Both write before they read, so one sees the other. The unique index on attempts removes
// duplicates.

const (
	// OrderingKey is a field of events, and of the deliveries and attempts of such a group.
	OrderingKey = "orderingKey"
	// QueuedKey is a copy of a delivery's OrderingKey, which it has while it is in its key's queue.
	// Pending and failed deliveries both have it, so the queue is one range of an index, and a
	// query cannot miss a head whose status changes while it runs.
	QueuedKey = "queuedKey"

	// IndexKeys has the deliveries with a QueuedKey, by key and then in the topic's order.
	IndexKeys = "fencepost_deliveries_keys"
)

// Key is the ordering key of a delivery or an attempt. It is zero unless its group orders by key.
type Key struct {
	Name    string // events without a key share the empty one
	Ordered bool
}

func decodeKey(value any) (k Key) {
	k.Name, k.Ordered = value.(string)
	return k
}

func (k Key) field() bson.D {
	if !k.Ordered {
		return nil
	}
	return bson.D{is(OrderingKey, k.Name)}
}

// TopicsPerCommand bounds the stages of a pipeline that has one for each topic. Atlas's smallest
// clusters allow 50.
const TopicsPerCommand = 40

// HeadsOf finds the head of each delivery's key, in up to TopicsPerCommand topics. The server seeks
// from key to key in the index, and so reads one document for each, however long its queue is. It
// does that only for a sort like the index's, followed by a group that takes nothing but the first
// document.
func (c *Commands) HeadsOf(deliveries []Delivery) store.Command {
	var pipeline []bson.D
	for i, ofTopic := range GroupBy(deliveries, func(d Delivery) string { return d.Topic }) {
		keys := Map(ofTopic, func(d Delivery) string { return d.Key.Name })
		slices.Sort(keys)
		stages := []bson.D{
			match(c.ofGroup, is("topic", ofTopic[0].Topic), in(QueuedKey, slices.Compact(keys))),
			{is("$sort", append(Ascending(QueuedKey), byOrderKey...))},
			{is("$group", bson.D{is("_id", "$"+QueuedKey), is("head", bson.D{is("$first", "$$ROOT")})})},
		}
		if i > 0 {
			stages = []bson.D{union(c.Deliveries, stages...)}
		}
		pipeline = append(pipeline, stages...)
	}
	return store.Command{
		Point: protocol.KeyHeads, Kind: store.Aggregate, Collection: c.Deliveries, Hint: IndexKeys,
		Pipeline: append(pipeline, bson.D{is("$addFields", bson.D{withNow})}),
	}
}

// Heads is the result of HeadsOf. A head that has failed holds its key, and is in no list.
type Heads struct {
	Now      bson.DateTime
	Pending  []Delivery
	Finished []Delivery // skipped or dismissed, and still to be dequeued
}

// DecodeHeads decodes the result of HeadsOf.
func DecodeHeads(found []bson.D) (h Heads) {
	for _, key := range found {
		stored, _ := document.Get(key, "head").(bson.D)
		h.Now = DecodeNow(key)
		switch head := DecodeDelivery(stored); {
		case head.Failed():
		case head.Status != Pending:
			h.Finished = append(h.Finished, head)
		default:
			h.Pending = append(h.Pending, head)
		}
	}
	return h
}

// Dequeue takes finished deliveries out of their keys' queues, unless an operator has retried them
// since they were read.
func (c *Commands) Dequeue(finished []Delivery) store.Command {
	dequeue := func(d Delivery) store.Statement {
		return store.Statement{Filter: bson.D{is("_id", d.ID), NotRetriedSince(d.RetriedAfter + 1)}, Update: bson.D{unset(QueuedKey)}}
	}
	return store.Command{
		Point: protocol.KeyDequeue, Kind: store.Update, Collection: c.Deliveries,
		Statements: Map(finished, dequeue), Unordered: true, Hint: indexID,
	}
}

// leasedOfKeys is the stage that finds the leased attempts which share a key with the given ones.
func (c *Commands) leasedOfKeys(attempts []Attempt) bson.D {
	keys := among(OrderingKey, attempts, func(a Attempt) string { return a.Key.Name })
	return union(c.History, match(append(c.PendingIn(attempts[0].Topic), keys)...), match(is("lockToken", present)))
}

// HasRival reports whether an attempt that was just leased under the token must give way to another
// of its key. A key has two if an event became visible late, or an operator has retried an old one.
// Each worker reads the leased attempts after its own claim, so at least one sees the other. Within
// one batch the first goes on.
//
// A unique index could refuse the second attempt, but earlier releases do not open beside one.
func (a Attempt) HasRival(token string, leased []Attempt) bool {
	return a.Key.Ordered && slices.ContainsFunc(leased, func(other Attempt) bool {
		return other.Key == a.Key && other.ID != a.ID && (other.LockToken != token || other.ID < a.ID)
	})
}

// GiveWay is Release with a later due date, for an attempt that has a rival.
func (c *Commands) GiveWay(attempt Held, delay time.Duration) store.Command {
	return store.Command{
		Point: protocol.KeyYield, Kind: store.Update, Collection: c.History, Filter: attempt.fence(), Hint: indexID,
		Pipeline: append(setStage(is("nextAttemptAt", nowPlus(delay))), bson.D{is("$unset", array(lockFields))}),
	}
}
