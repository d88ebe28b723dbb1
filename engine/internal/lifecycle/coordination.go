package lifecycle

import (
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// The collection of coordination has what engines share across groups: the collector's lease,
// where the new groups of a topic start, and how far each schedule is. No stored event is lost or
// repeated without these documents.

const collectorID = "collector"

// CollectorLease is the stored right to run a pass of the collector.
type CollectorLease struct {
	Token    string
	LockedAt bson.DateTime
	PassedAt bson.DateTime // when the last complete pass began, or zero
}

// DecodeCollectorLease decodes the result of AcquireCollector.
func DecodeCollectorLease(stored bson.D) (l CollectorLease) {
	l.Token = document.Text(stored, "lockToken")
	l.LockedAt, _ = document.Get(stored, "lockedAt").(bson.DateTime)
	l.PassedAt, _ = document.Get(stored, "passedAt").(bson.DateTime)
	return l
}

// AcquireCollector takes the collector's lease, unless that is held or a complete pass has begun
// within the given time. It returns the document in either case. A date in the future is from
// before the clock was set back, and delays nothing.
func (c *Commands) AcquireCollector(token string, within time.Duration) store.Command {
	unless := func(field string, until any) bson.D {
		inFuture := bson.D{is("$gt", bson.A{"$" + field, "$$NOW"})}
		return bson.D{is("$or", bson.A{until, inFuture})}
	}
	allowed := bson.D{is("$and", bson.A{
		unless("lockedAt", LeaseExpired.Value), unless("passedAt", bson.D{is("$lte", bson.A{"$passedAt", nowPlus(-within)})}),
	})}
	take := func(field string, value any) bson.E {
		return is(field, bson.D{is("$cond", bson.A{allowed, value, "$" + field})})
	}
	return store.Command{
		Point: protocol.CollectLease, Kind: store.FindAndModify, Collection: c.Coordination, Upsert: true,
		Filter:   bson.D{is("_id", collectorID)},
		Pipeline: setStage(take("lockToken", token), take("lockedAt", "$$NOW"), take("lockedUntil", c.leaseEnd)),
	}
}

// RenewCollector extends the collector's lease.
func (c *Commands) RenewCollector(token string) store.Command {
	return store.Command{
		Point: protocol.CollectRenew, Kind: store.Update, Collection: c.Coordination,
		Filter: bson.D{is("_id", collectorID), is("lockToken", token)}, Pipeline: setStage(is("lockedUntil", c.leaseEnd)),
	}
}

// ReleaseCollector frees the collector's lease, and stores its PassedAt.
func (c *Commands) ReleaseCollector(l CollectorLease) store.Command {
	return store.Command{
		Point: protocol.CollectRelease, Kind: store.Update, Collection: c.Coordination,
		Filter: bson.D{is("_id", collectorID), is("lockToken", l.Token)},
		Update: append(set(is("passedAt", l.PassedAt)), unset("lockToken", "lockedAt", "lockedUntil")),
	}
}

func startID(topic string) bson.E { return is("_id", "start of "+topic) }

// ProposeStart stores the start of the topic's new groups, which for zero is the current cluster
// time. It fails with a duplicate key if another group has stored one since the given time.
func (c *Commands) ProposeStart(topic string, start bson.Timestamp, since bson.DateTime) store.Command {
	update := bson.D{is("$currentDate", bson.D{stampField, is("createdAt", true)})}
	if !start.IsZero() {
		update = append(set(is("sequence", start)), is("$currentDate", bson.D{is("createdAt", true)}))
	}
	return store.Command{
		Point: protocol.SubscriptionStart, Kind: store.Update, Collection: c.Coordination, Upsert: true,
		Filter: bson.D{startID(topic), is("createdAt", bson.D{is("$lte", since)})}, Update: update,
	}
}

// FindStart finds what ProposeStart has stored. The start is its sequence.
func (c *Commands) FindStart(topic string, asOf bson.Timestamp) store.Command {
	return store.Command{
		Point: protocol.SubscriptionGroups, Kind: store.Find, Collection: c.Coordination, Filter: bson.D{startID(topic)}, After: asOf,
	}
}

// StartSchedule stores a periodic job, and returns its document. Ticks other than those with which
// the job last started begin now, also if it has had them before.
func (c *Commands) StartSchedule(topic, name, ticks string) store.Command {
	isSame := bson.D{is("$eq", bson.A{"$ticks", ticks})}
	begunAt := bson.D{is("$cond", bson.A{isSame, "$begunAt", "$$NOW"})}
	return c.setSchedule(topic, name, is("doneUntil", ifNull("doneUntil", "$$NOW")), is("ticks", ticks), is("begunAt", begunAt))
}

// AdvanceSchedule raises the date up to which a periodic job's ticks are published, and returns the
// document. A job whose document is gone is done up to now.
func (c *Commands) AdvanceSchedule(topic, name, ticks string, published bson.DateTime) store.Command {
	done := bson.D{is("$max", bson.A{ifNull("doneUntil", "$$NOW"), published})}
	return c.setSchedule(topic, name, is("doneUntil", done), is("ticks", ifNull("ticks", ticks)))
}

func (c *Commands) setSchedule(topic, name string, fields ...bson.E) store.Command {
	return store.Command{
		Point: protocol.ScheduleAdvance, Kind: store.FindAndModify, Collection: c.Coordination, Upsert: true,
		Filter:   bson.D{is("_id", fmt.Sprintf("schedule %q of %q", name, topic))},
		Pipeline: setStage(append(fields, is("checkedAt", "$$NOW"))...),
	}
}

// Schedule is the stored progress of a periodic job.
type Schedule struct {
	BegunAt   bson.DateTime // when its ticks last changed
	DoneUntil bson.DateTime
	Now       bson.DateTime
}

// DecodeSchedule decodes the result of StartSchedule or AdvanceSchedule.
func DecodeSchedule(stored bson.D) (s Schedule) {
	s.BegunAt, _ = document.Get(stored, "begunAt").(bson.DateTime)
	s.DoneUntil, _ = document.Get(stored, "doneUntil").(bson.DateTime)
	s.Now, _ = document.Get(stored, "checkedAt").(bson.DateTime)
	return s
}
