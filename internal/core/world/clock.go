package world

import (
	"math/bits"
	"time"
)

// clock is a process's clock. It may be offset from true virtual time and drift. The zero value is
// accurate.
type clock struct {
	offset    time.Duration // of the wall clock
	rate      time.Duration // drift per hour
	since     time.Duration // when the rate was set
	priorGain time.Duration // drift accumulated before that
}

// gained is by how much the clock has run ahead of true time since the world began.
func (c *clock) gained(now time.Duration) time.Duration {
	return c.priorGain + scaled(now-c.since, c.rate, time.Hour)
}

// drift sets the rate from now on.
func (c *clock) drift(now, rate time.Duration) {
	c.priorGain, c.since, c.rate = c.gained(now), now, rate
}

// trueTime converts a wait on this clock to true time. A negative wait means forever and is
// returned unchanged.
func (c *clock) trueTime(wait time.Duration) time.Duration {
	if c.rate == 0 || wait <= 0 {
		return wait
	}
	// Round up by a nanosecond: a timer must not fire early on its process's clock.
	return scaled(wait, time.Hour, time.Hour+c.rate) + 1
}

// scaled returns value * numerator / denominator, rounded towards zero. Integer arithmetic is the
// same on every machine, and the product may need 128 bits.
func scaled(value, numerator, denominator time.Duration) time.Duration {
	negative := (value < 0) != (numerator < 0)
	high, low := bits.Mul64(magnitude(value), magnitude(numerator))
	quotient, _ := bits.Div64(high, low, uint64(denominator))
	if negative {
		return -time.Duration(quotient)
	}
	return time.Duration(quotient)
}

func magnitude(d time.Duration) uint64 {
	return uint64(max(d, -d))
}

// Now is the wall clock of the process.
func (p *Process) Now() time.Time {
	return p.world.ServerNow().Add(p.clock.offset + p.clock.gained(p.world.now))
}

// Uptime is how long the incarnation has run, by its own clock.
func (p *Process) Uptime() time.Duration {
	return p.world.now - p.started + p.clock.gained(p.world.now) - p.gainAtStart
}

// TrueTime converts a wait on the clock of the process to true time.
func (p *Process) TrueTime(wait time.Duration) time.Duration { return p.clock.trueTime(wait) }

// Drift lets the clock of the process gain that much in an hour.
func (p *Process) Drift(rate time.Duration) { p.clock.drift(p.world.now, rate) }
