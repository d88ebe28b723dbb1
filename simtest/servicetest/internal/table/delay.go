package table

// Which differences of a run are due to the mere delay of its requests.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

// traceDelay returns the clauses of those differences, and adds the delay to the first one. A race
// and a deploy have control runs of their own.
func (r *trial) traceDelay() []string {
	want := r.entry.References
	usual := r.library.Usual(rows.InAnyOrder)
	isControl := r.run.Timetable != nil
	if isControl || usual == nil || want.AnyOf != rows.InAnyOrder || want.Mixture != nil || r.seen.Race != nil {
		return nil
	}
	tick := crashtable.Tick(r.run.Recovery)
	timetable := r.seen.Timetable(usual.Plain, tick)
	request, delay := r.seen.LongestDelay(usual.Plain, timetable)
	if delay < tick {
		return nil
	}
	end := r.judgement.End
	clauses := judge.OfDelay(end, r.run.IfLate(timetable))
	if len(clauses) > 0 {
		first := slices.Index(end.Clauses(), clauses[0])
		const why = "also without any fault, if the requests are as late; %s is %v later than usual"
		end[first] = end[first].Because(fmt.Sprintf(why, request, delay.Round(100*time.Millisecond)))
	}
	return clauses
}
