package table

// Data that a program may keep at best effort: the time of a last visit, a cache, a rate limit or a
// log. A revocation, a voucher or a ledger looks the same, so a control run fails the write. If the
// program goes on without it, a difference there may be right or wrong.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// mayBeDispensable reports whether a difference is in a file that is appended to, or in a key that
// expires and is missing or has another number. A stale key does harm even in a cache.
func (r *trial) mayBeDispensable(d outcome.Difference) bool {
	isNoNumber := func(kind outcome.Kind) bool { return kind != outcome.Higher && kind != outcome.Lower }
	isNeeded := func(record outcome.Record) bool {
		return !record.Expires || record.IsExtra() || slices.ContainsFunc(record.Changes, isNoNumber)
	}
	return len(d.Records) > 0 && (r.files.IsAppended(d.Source) || !slices.ContainsFunc(d.Records, isNeeded))
}

// tolerateQuietLosses is for a control run. It marks the differences if they are all that a failed
// write has caused, and the client has noticed nothing.
func (r *trial) tolerateQuietLosses() {
	end := r.judgement.End
	isHarm := func(d outcome.Difference) bool { return d.Tolerated == "" && !r.mayBeDispensable(d) }
	if !judge.HasGoneOn(r.seen) || slices.ContainsFunc(end, isHarm) {
		return
	}
	for i := range end {
		end[i].Tolerated = outcome.Uncompared
	}
}

// isBestEffort reports whether the program goes on if the call that writes such data fails. It may
// then lose that data in a crash too, or count a retry in it. A worker that drops its job on that
// error looks the same as one that fills a cache last.
func (r *trial) isBestEffort(d outcome.Difference) bool {
	isTime := d.KeepsOldTime()
	if r.surveyed == nil || (!isTime && !r.mayBeDispensable(d)) {
		return false
	}
	isLostQuietly := func(lost outcome.Difference) bool {
		return lost.Tolerated != "" && (lost.Line == d.Line || (!isTime && lost.Source == d.Source))
	}
	var tried []observed.Call
	for _, c := range slices.Backward(r.surveyed.Calls) {
		isTried := slices.ContainsFunc(tried, func(other observed.Call) bool { return isSameWrite(c, other) })
		if isTried || c.Event < r.surveyed.Begun.Event || !mayWriteTo(c, d.Source) {
			continue
		}
		tried = append(tried, c)
		if slices.ContainsFunc(r.withoutWrite(c), isLostQuietly) {
			return true
		}
	}
	return false
}

// withoutWrite returns the differences of the control runs in which a call fails. A driver hides a
// single failure by a retry, whereas a burst may also hit the calls that follow.
func (r *trial) withoutWrite(c observed.Call) (all outcome.Outcome) {
	once := c.Fault(faults.LoseCall, faults.Before)
	burst := once
	burst.Count = crashtable.BurstLength
	failures := []faults.Fault{once, burst}
	if c.IsEmbedded() || c.OnFile != "" {
		failures = []faults.Fault{c.Fault(faults.IOError, faults.Before)}
	}
	for _, failure := range failures {
		all = append(all, r.run.Try(history.Experiment{Timetable: history.Timetable{}, Faults: []faults.Fault{failure}})...)
	}
	return all
}
