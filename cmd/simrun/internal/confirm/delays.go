package confirm

// The sets of delays that are tried for a finding.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// delay sleeps in the window of a hold, at some visits of its line.
type delay struct {
	finding.Hold
	// first and last are the visits that sleep, from 1.
	first, last int
	span        time.Duration
}

// isBare reports whether the delay may as well sleep at every visit, since the simulated run has
// had no visit that it leaves out. Then it needs no counter.
func (d delay) isBare() bool { return d.first == 1 && d.Visits > 0 && d.Visits <= d.last }

// total is the time that the delay adds to a run at most.
func (d delay) total() time.Duration { return time.Duration(d.last-d.first+1) * d.span }

// A shape turns the holds of a finding into delays.
type shape struct {
	name string
	// sleep is the delay of the first hold, and step is added for each later one.
	sleep, step time.Duration
	// maxVisits is how many visits of a line sleep. Zero selects only the simulated visit.
	maxVisits int
	// pauseFactor scales the holds in which time has passed. Zero leaves those holds out.
	pauseFactor float64
}

const short, long = 2 * time.Millisecond, 25 * time.Millisecond

// shapes lists what is tried, in order. Real goroutines visit a line in another order than
// simulated ones, so most shapes delay every visit, up to a bound that keeps the test within its
// timeouts.
var shapes = []shape{
	{name: "short sleep at every visit", sleep: short, maxVisits: 500, pauseFactor: 1.1},
	{name: "long sleep at the simulated visit", sleep: long, pauseFactor: 1.6},
	{name: "long sleep at every visit, without pauses", sleep: long, maxVisits: 40},
	{name: "short sleep at every visit, without pauses", sleep: short, maxVisits: 500},
	{name: "wake in order", sleep: short, step: long, pauseFactor: 2.1},
	{name: "wake in reverse order", sleep: 3 * long, step: -long / 2, pauseFactor: 2.6},
	{name: "wake in order, at every visit", sleep: short, step: 2 * short, maxVisits: 200, pauseFactor: 3.1},
}

func (s shape) delays(holds []finding.Hold) []delay {
	var delays []delay
	for i, h := range holds {
		isPause := h.Span > finding.MereSwitch
		if isPause && s.pauseFactor == 0 {
			continue
		}
		d := delay{Hold: h, first: 1, last: s.maxVisits, span: max(short, s.sleep+time.Duration(i)*s.step)}
		if isPause || s.maxVisits == 0 {
			d.first = max(1, h.Hit)
			d.last = d.first
			d.span += time.Duration(s.pauseFactor * float64(h.Span)).Round(time.Millisecond)
		}
		delays = append(delays, d)
	}
	return delays
}

// attempts returns the distinct sets of delays that the shapes make.
func attempts(holds []finding.Hold) [][]delay {
	var all [][]delay
	for _, s := range shapes {
		delays := s.delays(holds)
		isKnown := slices.ContainsFunc(all, func(other []delay) bool { return slices.EqualFunc(delays, other, sameSleep) })
		if len(delays) > 0 && !isKnown {
			all = append(all, delays)
		}
	}
	return all
}

func sameSleep(a, b delay) bool {
	sameVisits := (a.isBare() && b.isBare()) || (a.first == b.first && a.last == b.last)
	return a.At() == b.At() && a.span == b.span && sameVisits
}
