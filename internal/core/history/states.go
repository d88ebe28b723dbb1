package history

// The coarse states that a run passes through, to tell whether a workload reaches something new.

import "time"

// State describes a worker in the middle of some work.
type State struct {
	// Busy says that it has other work too, and Backlog that much work is waiting.
	Busy, Backlog bool
	// Deserted says that a client of the work has given up.
	Deserted bool
}

// Situation is a state that a process is in at a time.
type Situation struct {
	State
	Process string
	At      time.Duration
}

// Situations lists one for each hold and each effect.
func (h *History) Situations() []Situation {
	const into, backlog = 200 * time.Millisecond, 8
	var all []Situation
	for _, e := range h.Entries {
		actor, at := e.Actor, e.At.Time+into
		if e.Kind == Effect && len(e.Causes) > 0 {
			actor = e.Causes[0].Actor
		} else if e.Kind != Begin {
			continue
		}
		waiting := filter(h.Holds, func(hold *Hold) bool { return hold.Asked <= at && at < hold.Begin.Time })
		deserters := filter(h.Entries, func(a Entry) bool {
			return a.Kind == Answer && a.Result == Cancelled && e.At.Time <= a.At.Time && a.At.Time <= at
		})
		state := State{Busy: h.Load(actor, at, at) > 1, Backlog: len(waiting) > backlog, Deserted: len(deserters) > 0}
		all = append(all, Situation{state, actor.Process, at})
	}
	return all
}
