package history

import (
	"fmt"
	"time"
)

// ExitTakes is how long an idle process may take to exit. It is just within the grace period of
// Kubernetes, and covers a long poll.
const ExitTakes = 25 * time.Second

// Exits finds a process that goes on after SIGTERM, although its work and all faults have ended.
func Exits(f *Facts) []Harm {
	for _, stop := range f.shutdowns() {
		if f.Now <= stop.at.Time+ExitTakes {
			continue
		}
		until, exited := f.exitOf(stop.Actor)
		if !exited {
			until = f.Now
		}
		if until > f.freeToExit(stop, until)+ExitTakes {
			what := fmt.Sprintf("%s still runs %v after SIGTERM and the end of the work that it had then", stop.Process, ExitTakes)
			return misbehaves(Lingers, what, stop.at)
		}
	}
	return nil
}

// freeToExit counts the holds that begin within a second of the signal, since a fetch may have been
// on its way.
func (f *Facts) freeToExit(stop shutdown, until time.Duration) time.Duration {
	free := f.unhinderedFrom(stop, until)
	if free == never {
		return until
	}
	for _, h := range f.Holds {
		switch {
		case h.Actor != stop.Actor || h.Begin.Time > stop.at.Time+time.Second:
		case h.Result == Open:
			return until
		default:
			free = max(free, h.End.Time)
		}
	}
	return free
}
