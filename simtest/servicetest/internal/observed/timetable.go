package observed

// When the requests of a run have taken effect, beside those of its reference.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
)

// sentRequests has the steps and the reads, in the order of the flow.
func (o *Observation) sentRequests() []Step {
	all := slices.DeleteFunc(slices.Concat(o.Steps, o.Reads), func(s Step) bool { return !s.IsSent() })
	slices.SortFunc(all, func(a, b Step) int { return a.Place.Compare(b.Place) })
	return all
}

func (o *Observation) sentAt(place history.Place) (_ Step, ok bool) {
	all := o.sentRequests()
	if i := slices.IndexFunc(all, func(s Step) bool { return s.Place == place }); i >= 0 {
		return all[i], true
	}
	return Step{}, false
}

func (s Step) took() time.Duration { return s.Answered().Time - s.Released().Time }

// Timetable returns when a run without faults must send each request, to get its answer as late as
// this run has. The client can only wait for whole ticks.
func (o *Observation) Timetable(usual *Observation, tick time.Duration) history.Timetable {
	timetable := history.Timetable{history.Setup: o.Started.Time}
	for _, s := range o.sentRequests() {
		var slower time.Duration
		if same, ok := usual.sentAt(s.Place); ok {
			slower = max(0, s.took()-same.took())
		}
		timetable[s.Place] = s.Released().Time + slower.Round(tick)
	}
	return timetable
}

// LongestDelay names the request at which a timetable loses most time against the reference, and
// says how late that request is in all.
func (o *Observation) LongestDelay(usual *Observation, timetable history.Timetable) (request string, late time.Duration) {
	var soFar, mostLost time.Duration
	for _, s := range o.sentRequests() {
		same, ok := usual.sentAt(s.Place)
		if !ok {
			continue
		}
		delay := timetable[s.Place] - same.Released().Time
		if delay-soFar > mostLost && delay > 0 {
			mostLost = delay - soFar
			request = s.Name
			late = delay
		}
		soFar = delay
	}
	return request, late
}
