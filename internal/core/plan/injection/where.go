package injection

// The vocabulary in which backends say where a fault applies, and for how long.

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

// Where selects sites.
type Where func(Site, *Setting) bool

// Anywhere selects every site.
func Anywhere(Site, *Setting) bool { return true }

// Call selects calls to another machine.
func Call(s Site, _ *Setting) bool { return s.Call && !s.Of(faultspec.Files) && !s.IsEmbedded() }

// Embedded selects the calls of a store that is a library.
func Embedded(s Site, _ *Setting) bool { return s.IsEmbedded() }

// Request selects the calls that have a reply, which a packet has not.
func Request(s Site, x *Setting) bool { return Call(s, x) && !s.Of(faultspec.Network) }

// Early selects the first two calls at each point.
func Early(s Site, x *Setting) bool { return Call(s, x) && s.Occurrence <= 2 }

// Passive selects what a process reaches without doing anything: a time, or a packet's arrival.
func Passive(s Site, _ *Setting) bool { return faultspec.Passive(s.Point) }

// Acted selects the first call after a process has reported an effect.
func Acted(s Site, _ *Setting) bool { return s.Acted }

// Of selects the sites of the backends.
func Of(backends ...faultspec.Backend) Where {
	return func(s Site, _ *Setting) bool { return s.Of(backends...) }
}

// Doing selects the operations that have the effect.
func Doing(effect operation.Effect) Where {
	return func(s Site, _ *Setting) bool { return s.Has(effect) }
}

// Point selects the injection points that begin with one of the prefixes.
func Point(prefixes ...string) Where {
	return func(s Site, _ *Setting) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s.Point, prefix) })
	}
}

// And selects what all of its arguments select.
func And(all ...Where) Where {
	return func(s Site, x *Setting) bool {
		return !slices.ContainsFunc(all, func(where Where) bool { return !where(s, x) })
	}
}

// Or selects what either of its arguments selects.
func Or(a, b Where) Where { return func(s Site, x *Setting) bool { return a(s, x) || b(s, x) } }

// Not selects what its argument does not.
func Not(where Where) Where { return func(s Site, x *Setting) bool { return !where(s, x) } }

// AtPoint is the requirement of a fault that acts only at some injection points.
func AtPoint(prefixes ...string) Requirement {
	return Requirement{"the point " + strings.Join(prefixes, " or "), Point(prefixes...)}
}

// Common spans.
const (
	// ShortSpan is one that a retry survives: it is below the usual timeouts of clients.
	ShortSpan    = time.Second
	RestartDelay = 5 * time.Second
	// MaxPause is a little longer than the common period of five seconds. A goroutine that alone
	// stands still for much longer is not plausible.
	MaxPause = 6 * time.Second
	// MinWait is the shortest gap in a process's activity that counts as a wait. Requests reach the
	// world up to 10 ms late.
	MinWait = 20 * time.Millisecond
)

// Spans returns the spans to try at a site.
type Spans func(Site, *Setting) []time.Duration

// Lasting returns the same spans everywhere.
func Lasting(spans ...time.Duration) Spans {
	return func(Site, *Setting) []time.Duration { return spans }
}

// Leases puts the short span last, so that OneLease is a long one, which finds more.
func Leases(_ Site, x *Setting) []time.Duration {
	short := min(1, len(x.LeaseSpans))
	return slices.Concat(x.LeaseSpans[short:], x.LeaseSpans[:short])
}

// OneLease is the first of Leases.
func OneLease(s Site, x *Setting) []time.Duration { return Leases(s, x)[:min(1, len(x.LeaseSpans))] }

// LongestLease is for a fault that has to outlast a failure detector, which misses several
// heartbeats before it acts.
func LongestLease(_ Site, x *Setting) []time.Duration {
	return []time.Duration{slices.Max(x.LeaseSpans)}
}
