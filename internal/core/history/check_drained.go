package history

import (
	"fmt"
	"slices"
	"time"
)

// Drained finds a handler that SIGTERM cuts short, or whose success it leaves unrecorded.
func Drained(f *Facts) (harms []Harm) {
	stop, ok := f.drain()
	if !ok {
		return nil
	}
	for _, a := range f.Draining() {
		if took := a.End.Time - stop.at.Time; a.isCutShort() && took < f.Drain-JustOver {
			what := fmt.Sprintf("%s has stopped %s %v after SIGTERM, and Claims.Drain is %v", a.Process, a.Key.Name, rounded(took), f.Drain)
			harms = append(harms, a.Key.harm(Aborted, Drains, what))
		}
	}
	// A worker that had to give up a job may have had no time left, or may record jobs only in
	// order.
	if slices.ContainsFunc(f.Holds, (*Hold).isCutShort) {
		return harms
	}
	for _, a := range f.Holds {
		inTime := a.Actor == stop.Actor && a.Result == Succeeded && a.End.Time <= stop.at.Time+f.Drain-time.Second
		if next := a.next(); inTime && next != nil && next.Begin.Event > max(a.End.Event, stop.at.Event) && f.succeeds(a.Key) {
			what := fmt.Sprintf("%s starts %s again: %s has done it, but has not recorded that after SIGTERM", next.Process, a.Key.Name, a.Process)
			harms = append(harms, a.Key.harm(Aborted, Drains, what))
		}
	}
	return harms
}

// drain returns the shutdown to which the claim Drain applies.
func (f *Facts) drain() (shutdown, bool) {
	stop, ok := f.onlyShutdown()
	return stop, ok && f.Drain > 0 && stop.grace >= f.Drain
}

// Draining lists the attempts that were running when that shutdown began. Later ones may be
// refused.
func (f *Facts) Draining() []*Hold {
	stop, ok := f.drain()
	return filter(f.Holds, func(a *Hold) bool { return ok && a.Actor == stop.Actor && a.isOpenAt(stop.at) })
}
