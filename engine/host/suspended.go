package host

import (
	"sync/atomic"
	"time"
)

const (
	// clockJitter is the noise between readings of two clocks. Ignoring it keeps the meter constant
	// while the machine is awake.
	clockJitter = time.Millisecond
	// readingTTL is how long a reading is cached while the clocks show no jump.
	readingTTL = time.Second
)

// suspendMeter measures how long the machine has been suspended since the meter was created. It is
// safe for concurrent use.
//
// Querying the kernel takes three system calls, which cost many times as much as time.Now. So the
// meter queries only after readingTTL, or when the wall clock has jumped against Go's monotonic
// clock, which stops during a suspension. Linux adds suspended time to both the wall clock and
// CLOCK_BOOTTIME, so a suspension shows at once. Setting the wall clock causes a harmless query.
type suspendMeter struct {
	read     func() time.Duration // the sum of all suspensions since the machine was booted
	origin   time.Time
	baseline time.Duration // suspended before the meter was created
	known    atomic.Int64  // nanoseconds
	// readAt is the time of the last query, in monotonic nanoseconds since origin.
	readAt atomic.Int64
	// drift is how far the wall clock was ahead of the monotonic one then, in nanoseconds.
	drift atomic.Int64
}

func newSuspendMeter(read func() time.Duration) *suspendMeter {
	return &suspendMeter{read: read, origin: time.Now(), baseline: read()}
}

// at returns the suspended time. now must be a fresh result of time.Now.
func (m *suspendMeter) at(now time.Time) time.Duration {
	awake := now.Sub(m.origin)
	return m.sum(awake, time.Duration(now.UnixNano()-m.origin.UnixNano())-awake)
}

// sum implements at. awake is the monotonic time since origin, and drift is how much further the
// wall clock has moved.
func (m *suspendMeter) sum(awake, drift time.Duration) time.Duration {
	moved := (drift - time.Duration(m.drift.Load())).Abs() > clockJitter
	if !moved && awake-time.Duration(m.readAt.Load()) < readingTTL {
		return time.Duration(m.known.Load())
	}
	sum := int64(m.read() - m.baseline)
	for known := m.known.Load(); sum-known > int64(clockJitter) && !m.known.CompareAndSwap(known, sum); {
		known = m.known.Load() // lost a race; the clock must not go back
	}
	m.readAt.Store(int64(awake)) // after known, so that a reader of this sees the new sum
	m.drift.Store(int64(drift))
	return time.Duration(m.known.Load())
}
