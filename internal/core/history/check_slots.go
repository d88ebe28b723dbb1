package history

import (
	"fmt"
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
		if peak := f.Peak(worker); 0 < peak && peak < f.Slots {
			what := fmt.Sprintf("%s has run only %d of %d jobs at once; a LongestJob above Recovery would tell whether it can run more",
				worker, peak, f.Slots)
			harms = append(harms, Harm{Outcome: Unfilled, Subject: worker, What: what})
		}
	}
	return harms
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
