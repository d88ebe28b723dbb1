package invariant

// Which events the engine's audit must find, as the journal shows it.

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// audit is a subscription's guarantee for late events. It is zero if there is none, as with a short
// retention or an earlier release.
type audit struct {
	version int64          // of the policy
	after   bson.Timestamp // it covers later stamps
	kept    time.Duration  // the retention of history; negative for ever
}

// auditOf returns a subscription's audit after a write.
func (s *State) auditOf(c *Change[Subscription], stored bson.D) audit {
	stamp, started := document.Get(stored, "auditSequence").(bson.Timestamp)
	now := audit{
		version: integer(stored, "auditVersion"),
		after:   stamp,
		kept:    time.Duration(integer(stored, "historyRetentionMs")) * time.Millisecond,
	}
	switch {
	case c.Before != nil && c.Before.audit != (audit{}) && c.Before.audit.version == c.After.version:
		return c.Before.audit // only a new policy ends the guarantee
	case !started || now.version != c.After.version || (now.kept >= 0 && now.kept < protocol.MinAuditedRetention):
		return audit{}
	case c.Before == nil:
	default: // replicas may start it concurrently, each at its own time
		now.after = bson.Timestamp{T: uint32(s.start.Add(max(s.latest(s.Now), s.jumpedTo)).Unix()) + 1}
	}
	return now
}

// stampedAt converts a stamp to virtual time.
func (s *State) stampedAt(stamp bson.Timestamp) time.Duration {
	return time.Unix(int64(stamp.T), 0).Sub(s.start)
}

// orphaned reports whether cursors may pass the event: one of its stamps became visible late, and
// its publisher has not confirmed that it has replaced it.
func (s *State) orphaned(event *Event) bool {
	return !event.Acknowledged && event.lateBy >= protocol.VisibilitySeconds*time.Second
}

// auditCovers reports whether the group's audit must find the event, if it runs by the given time.
// The audit of a deleted subscription starts anew once that is restored.
func (s *State) auditCovers(subscription *Subscription, event *Event, by time.Duration) bool {
	a := subscription.audit
	if a == (audit{}) || subscription.gone || event.Gone || !event.First.Sequence.After(a.after) {
		return false
	}
	age := by - min(s.stampedAt(event.First.Sequence), event.created)
	return s.latest(event.lateBy) < protocol.AuditWindow && (a.kept < 0 || age < a.kept/2)
}

// isAuditDeadline reports whether the date is the one until which an audit may deliver the event.
func isAuditDeadline(date bson.DateTime, event *Event, kept time.Duration) bool {
	return event != nil && kept >= protocol.MinAuditedRetention &&
		int64(date) == int64(event.First.Sequence.T)*1000+kept.Milliseconds()/2
}

// idleClusterTime is how long the cluster time of an idle replica set can stand still.
const idleClusterTime = 10 * time.Second

// auditDelay is how long an event can wait for the audit once faults have stopped. A dead process
// may hold the discovery lease.
func (s *State) auditDelay(group string) time.Duration {
	pace := s.paceOf(group)
	return protocol.AuditWindow + protocol.AuditInterval + idleClusterTime + protocol.SweepLeases*pace.lock + followUpPolls*pace.poll
}
