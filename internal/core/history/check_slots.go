package history

import (
	"fmt"
	"slices"
	"time"
)

// AtCapacity finds a worker that runs more jobs at once than it has slots. It also says that one
// may have lost a slot, if the checkup's handlers had to end before a deadline could tell.
func AtCapacity(f *Facts) (harms []Harm) {
	if f.Slots == 0 {
		return nil
	}
	for _, a := range f.Holds {
		at := f.awakeFrom(a.Begin.Time+time.Millisecond, a.Actor)
		if load := f.Load(a.Actor, a.Begin.Time, at); load > f.Slots && at <= f.Now {
			what := fmt.Sprintf("%s runs %d jobs at once, and Claims.Slots is %d", a.Process, load, f.Slots)
			harms = append(harms, Harm{Outcome: Crowded, Breaks: HasSlots, Subject: a.Process, What: what})
		}
	}
	if !f.Final {
		return harms
	}
	for _, worker := range f.Live {
		peak := f.Peak(worker)
		if peak == 0 || peak >= f.Slots {
			continue
		}
		harm := Harm{Outcome: Unfilled, Subject: worker, What: fmt.Sprintf("%s has run only %d of %d jobs at once", worker, peak, f.Slots)}
		if f.Usual.FillsSlots && f.hasKeptWaiting(worker) {
			harm.Breaks = HasSlots
			harm.What += fmt.Sprintf(", although others have waited for more than %v (Claims.Recovery)", f.Recovery)
		} else {
			harm.What += "; a LongestJob above Recovery would tell whether it can run more"
		}
		harms = append(harms, harm)
	}
	return harms
}

// hasKeptWaiting reports whether a worker has begun a job of the checkup only after Recovery, and
// has run others meanwhile.
func (f *Facts) hasKeptWaiting(worker string) bool {
	own := filter(f.HoldsSince(f.Checkup.Time), func(a *Hold) bool { return a.Process == worker && a.Key.IsOfCheckup() })
	return slices.ContainsFunc(own, func(late *Hold) bool {
		offered := late.Key.Ops[0].Offer.At.Time
		return late == late.Key.Holds[0] && slices.ContainsFunc(own, func(a *Hold) bool {
			return a.Begin.Time >= offered && f.IsQuiet(a.Begin.Time, late.Begin.Time)
		})
	})
}

// Peak returns the most jobs that a worker has run at once in the checkup.
func (f *Facts) Peak(worker string) int {
	peak := 0
	for _, a := range f.HoldsSince(f.Checkup.Time) {
		if a.Process == worker && a.Key.IsOfCheckup() {
			peak = max(peak, 1, f.Load(a.Actor, a.Begin.Time, a.Begin.Time))
		}
	}
	return peak
}
