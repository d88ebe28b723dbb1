package history

import (
	"fmt"
	"slices"
	"time"
)

// ExitTakes is how long an idle process may take to exit. It is just within the grace period of
// Kubernetes, and covers a long poll.
const ExitTakes = 25 * time.Second

// Exits finds a process that goes on after SIGTERM, although its work and all faults have ended.
func Exits(f *Facts) []Harm {
	for _, stop := range slices.Concat(f.Faults, f.Stops) {
		if !stop.Is(Graceful) || stop.Is(Global) || f.Now <= stop.From.Time+ExitTakes {
			continue
		}
		until, exited := f.exitOf(stop.Actor)
		if !exited {
			until = f.Now
		}
		if until > f.freeToExit(stop, until)+ExitTakes {
			what := fmt.Sprintf("%s still runs %v after SIGTERM and the end of the work that it had then", stop.Process, ExitTakes)
			return misbehaves(Lingers, what, stop.From)
		}
	}
	return nil
}

// freeToExit counts the holds that begin within a second of the signal, since a fetch may have been
// on its way.
func (f *Facts) freeToExit(stop Interval, until time.Duration) time.Duration {
	free := stop.From.Time
	for _, i := range f.Faults {
		switch {
		case i == stop || i.From.Time > until:
		case i.Active && !i.Is(Hangs):
			return until
		default:
			free = max(free, i.Calm)
		}
	}
	for _, h := range f.Holds {
		switch {
		case h.Actor != stop.Actor || h.Begin.Time > stop.From.Time+time.Second:
		case h.Result == Open:
			return until
		default:
			free = max(free, h.End.Time)
		}
	}
	return free
}
