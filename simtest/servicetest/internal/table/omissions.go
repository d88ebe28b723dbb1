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
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
)

// omissions selects records. The zero value selects none.
type omissions struct {
	// outlives says for each source of the survey whether its keys with a TTL are compared. Any
	// other key is if its TTL exceeds horizon.
	outlives map[string]bool
	horizon  time.Duration
	// revoked has the sources that are not compared, but whose deletions are.
	revoked map[string]bool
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

// nameOf returns the name to ignore, which must not hide a deletion that fails.
func (o *omissions) nameOf(source string) string {
	if o.revoked[source] {
		return outcome.KeptOf(source)
	}
	return source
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

// omits implements player.Options.Omits. A file that no reference has may be a dump, a dead letter
// or a refund, so it is not compared either.
func (r *trial) omits(record state.Record) bool {
	return r.omitted.has(record) || r.isOddFile(record)
}

func (r *trial) isOddFile(record state.Record) bool {
	if record.Kind != state.File || r.files.IsUsual(record.Source) {
		return false
	}
	form := r.library.FormOf(r.entry.References)
	isAlike := func(other state.Record) bool {
		return other.Kind == state.File && form.SourceOf(other) == form.SourceOf(record)
	}
	return !r.library.HasRecord(isAlike) && !r.Library.HasRecord(isAlike)
}

// uncompared implements crashtable.Run.Uncompared, for data that the references may lack.
func (r *trial) uncompared() map[string][]string {
	const (
		ofFault   = "only a fault leaves them, and they may be logs or temporary files"
		ofSurplus = "a surplus key that expires may be a spare session or a second voucher"
	)
	named := map[string][]string{ofFault: r.files.Uncompared(r.run.Storage)}
	for _, record := range r.seen.State.Omitted {
		// The references wait longer, so a key that they have seen expire is about to do so here.
		_, isUsual := r.omitted.outlives[record.Source]
		switch {
		case r.isOddFile(record):
			named[ofFault] = append(named[ofFault], record.Source)
		case record.TTL > 0 && (!isUsual || record.TTL > (player.Patience+1)*r.run.Recovery):
			named[shortLived] = append(named[shortLived], r.omitted.nameOf(record.Source))
		}
	}
	for _, v := range r.verdicts {
		for _, d := range v.Tolerated() {
			if reason := r.doubts[d.Line]; reason != "" {
				named[reason] = append(named[reason], d.Names()...)
			} else if d.Tolerated == outcome.Surplus {
				named[ofSurplus] = append(named[ofSurplus], outcome.SurplusOf(d.Source))
			}
		}
	}
	return named
}
