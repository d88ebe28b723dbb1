package discovery

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol"
)

const (
	// slowestWrite is the elapsed time after which a stamp is late, regardless of cluster time. The
	// rest of StuckWindow is a margin for clock drift and for reads from a deposed primary.
	slowestWrite = protocol.StuckWindow * 3 / 4
	// readingInterval bounds the readings that a Clock keeps.
	readingInterval = protocol.StuckWindow / 24
)

// Clock relates cluster time to the process's monotonic clock.
//
// Cluster time never goes back. After a primary whose clock was ahead, its seconds are stuck until
// real time catches up, and only its counter runs. A stamp's age then follows from when this
// process read an earlier or a later cluster time. A standalone server has no cluster time at all,
// and is treated alike.
type Clock struct {
	Time bson.Timestamp // the newest that a query has returned

	readings  []reading      // of the last StuckWindow, oldest first
	old       bson.Timestamp // stamps before it were issued a StuckWindow before Time was read
	recent    bson.Timestamp // stamps after it were issued within slowestWrite of that
	stuckAt   uint32         // the second that is known to be ahead of the primary's clock
	estimated bool           // the readings are estimates of a standalone's clock, and Time is zero
}

type reading struct {
	at             bson.Timestamp
	sent, received time.Duration
}

// Observe records the cluster time of a reply, with the monotonic times of its round trip.
func (c *Clock) Observe(at bson.Timestamp, sent, received time.Duration) {
	if at.After(c.Time) {
		c.Time = at
	}
	c.read(c.Time, sent, received)
}

// ObserveStandalone is Observe for a server that stamps by its wall clock, with an estimate of
// that. The margin of slowestWrite covers the error.
func (c *Clock) ObserveStandalone(estimate time.Time, sent, received time.Duration) {
	c.estimated = true
	c.read(bson.Timestamp{T: uint32(estimate.Unix())}, sent, received)
}

func (c *Clock) read(at bson.Timestamp, sent, received time.Duration) {
	for len(c.readings) > 0 && sent-c.readings[0].received >= protocol.StuckWindow {
		c.old, c.readings = c.readings[0].at, c.readings[1:]
		c.old.I++
	}
	if n := len(c.readings); n == 0 || received-c.readings[n-1].received >= readingInterval {
		c.readings = append(c.readings, reading{at, sent, received})
	}
	c.recent = at
	for _, r := range c.readings {
		if received-r.sent < slowestWrite {
			c.recent = r.at
			break
		}
	}
}

// SeemsStuck reports whether the seconds of cluster time have not advanced for a StuckWindow, and
// ConfirmStuck has not been called since. Stalled replication has the same symptom.
func (c *Clock) SeemsStuck() bool { return c.old.T == c.Time.T && c.stuckAt != c.Time.T }

// ConfirmStuck records that cluster time is ahead of the primary's clock.
func (c *Clock) ConfirmStuck() { c.stuckAt = c.Time.T }

// Horizon returns a stamp such that every earlier event was visible at Time, or will be restamped.
func (c *Clock) Horizon() bson.Timestamp {
	if c.estimated || (c.stuckAt != 0 && c.stuckAt == c.Time.T) {
		return c.old
	}
	return WindowStart(c.Time, 0).Sequence
}

// isLate is IsLate for an event that a query has returned. A stamp of unknown age counts as late,
// because another process may know that cluster time is stuck.
func (c *Clock) isLate(stamp bson.Timestamp) bool {
	return IsLate(stamp, c.Time) || !stamp.After(c.recent)
}
