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

// traceDelay returns the clauses of those differences, and adds the delay to the first one unless
// the run is ahead of its control run. A race and a deploy have control runs of their own.
func (r *trial) traceDelay() (clauses []string, isAhead bool) {
	want := r.entry.References
	usual := r.library.Usual(rows.InAnyOrder)
	isControl := r.run.Timetable != nil
	if isControl || usual == nil || want.AnyOf != rows.InAnyOrder || want.Mixture != nil || r.seen.Race != nil {
		return nil, false
	}
	tick := crashtable.Tick(r.run.Recovery)
	timetable := r.seen.Timetable(usual.Plain, tick)
	request, delay := r.seen.LongestDelay(usual.Plain, timetable)
	if delay < tick {
		return nil, false
	}
	end := r.judgement.End
	control := r.run.IfLate(timetable)
	clauses = judge.OfDelay(end, control)
	isAhead = judge.IsAheadOfDelay(end, control)
	if len(clauses) > 0 && !isAhead {
		first := slices.Index(end.Clauses(), clauses[0])
		const why = "also without any fault, if the requests are as late; %s is %v later than usual"
		end[first] = end[first].Because(fmt.Sprintf(why, request, delay.Round(100*time.Millisecond)))
	}
	return clauses, isAhead
}
