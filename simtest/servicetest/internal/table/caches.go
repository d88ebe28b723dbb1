package table

// The replay that shows whether a cache has given a read its unusual answer.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

// staleRead returns the first read that gets its usual answer only without the caches, or nil. Of
// the reads by which a flow polls, it takes the last.
func (r *trial) staleRead() outcome.Outcome {
	mayBeStale := len(r.workload.App.Caches) > 0 && r.seen.Disturbance.HasFault && r.entry.References.AnyOf == rows.InAnyOrder
	if !mayBeStale || !r.hasControls() || slices.ContainsFunc(r.ofEnd, fails) {
		return nil
	}
	reads := r.seen.Reads
	for i, s := range reads {
		isRepeated := i+1 < len(reads) && reads[i+1].Place.Step == s.Place.Step && reads[i+1].Request.Target == s.Request.Target
		if isRepeated || !s.IsSent() {
			continue
		}
		own := r.Library.AgainstUsualRead(s, r.Library.Usual(rows.InAnyOrder))
		if len(own) == 0 || len(own[0].StandsFor) == 0 {
			continue
		}
		replay := history.Experiment{IsReplay: true, Timetable: history.Timetable{history.Eviction: s.Released().Time}}
		if stale := judge.StaleRead(own, r.run.Try(replay)); stale != nil {
			return stale
		}
	}
	return nil
}

// ofExperiment returns crashtable.Run.OfExperiment. A replay without the caches has only the read
// that it was played for.
func (r *trial) ofExperiment() outcome.Outcome {
	at, evicts := r.run.Timetable[history.Eviction]
	if !evicts {
		return r.judgement.End
	}
	i := slices.IndexFunc(r.seen.Reads, func(s observed.Step) bool { return s.IsSent() && s.Released().Time == at })
	if i < 0 {
		return nil
	}
	return r.Library.AgainstUsualRead(r.seen.Reads[i], r.Library.Usual(rows.InAnyOrder))
}
