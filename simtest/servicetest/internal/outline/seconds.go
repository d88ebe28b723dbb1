package outline

// Which steps store the time in whole seconds.

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// StoresSeconds reports whether the state after a step has the time of its answer without a
// fraction: as a Unix time, on a clock, or as in 20060102150405. The run needs its Between.
func (s Step) StoresSeconds(run *observed.Observation) bool {
	if s.Place.IsRead() {
		return false
	}
	after := run.After(s.Place.Step)
	at := after.Start.Add(s.Answered().Time).UTC()
	const pattern = `(\b%d|\d:%s|%s.?%s)(\.0+)?([^.\d]|$)`
	whole := regexp.MustCompile(fmt.Sprintf(pattern, at.Unix(), at.Format("04:05"), at.Format("20060102"), at.Format("150405")))
	return slices.ContainsFunc(after.Records, func(r state.Record) bool {
		return slices.ContainsFunc(r.Values, func(v state.Value) bool { return whole.MatchString(v.Text) })
	})
}
