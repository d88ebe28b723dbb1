package table

// The stored data that cannot be compared. Unless the user has ignored it, the result names it, and
// the test passes only in part.

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// omissions selects records. The zero value selects none.
type omissions struct {
	// outlives says for each source of the survey whether its keys with a TTL are compared. Any
	// other key is if its TTL exceeds horizon.
	outlives map[string]bool
	horizon  time.Duration
	// isPeriodic is nil unless a job stores records without any request.
	isPeriodic func(state.Record) bool
	// named has the sources of what a run can still have in the end, by the reason.
	named map[string][]string
}

func (o *omissions) has(r state.Record) bool {
	outlives, isKnown := o.outlives[r.Source]
	if !isKnown {
		outlives = r.TTL > o.horizon
	}
	return (r.TTL > 0 && !outlives) || (o.isPeriodic != nil && o.isPeriodic(r))
}

func (o *omissions) without(records []state.Record) []state.Record {
	return slices.DeleteFunc(slices.Clone(records), o.has)
}

func (o *omissions) name(reason, source string) {
	if o.named == nil {
		o.named = map[string][]string{}
	}
	o.named[reason] = append(o.named[reason], source)
}

func (l *learner) describeOmissions() {
	for _, reason := range slices.Sorted(maps.Keys(l.omitted.named)) {
		l.skipStored(reason, slices.Sorted(slices.Values(l.omitted.named[reason])))
	}
}

// skipStored reports data that no run compares. A name may be that of a file after its process, and
// may end in a remark.
func (l *learner) skipStored(reason string, names []string) {
	var shown []string
	for _, name := range names {
		source, _, _ := strings.Cut(name, " (")
		if process, file, ok := strings.Cut(source, ":"); ok && l.workload.App.Runs(process) && reason == unlisted {
			source = state.FilePrefix + file
		}
		if !l.Approvals.Ignored.Has(source) && !slices.Contains(shown, name) {
			shown = append(shown, name)
			l.unchecked.Uncompared = append(l.unchecked.Uncompared, source)
		}
	}
	l.unchecked.Values += len(shown)
	l.say(crashtable.ListAll("not checked, since "+reason, shown)...)
}

const unlisted = "they look like logs, belong to no step, or cannot be listed"

// uncompared implements crashtable.Run.Uncompared, for data that the references may lack.
func (r *trial) uncompared() map[string][]string {
	var surplus []string
	for _, v := range r.verdicts {
		for _, d := range v.Tolerated() {
			if d.Tolerated == outcome.Surplus {
				surplus = append(surplus, outcome.SurplusOf(d.Source))
			}
		}
	}
	return map[string][]string{
		"a surplus key that expires may be a spare session or a second voucher": surplus,
		"a fault leaves them, and they may be logs or temporary files":          r.files.Uncompared(r.run.Storage),
	}
}
