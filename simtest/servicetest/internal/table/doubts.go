package table

// The differences that a correct program can have as well as a faulty one. No run can decide them,
// so they are no finding. The result names them, and the test passes only in part.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// addDoubts looks at the differences that fail the run, and reports whether it has found a new one
// that may be right.
func (r *trial) addDoubts() bool {
	if !r.hasControls() {
		return false
	}
	known := len(r.doubts)
	for _, v := range r.ofEnd {
		for i, s := range v.Symptoms {
			if v.StatusOf(i) != outcome.NotApproved {
				continue
			}
			if reason := r.doubtAbout(v, s.Of); reason != "" {
				r.doubts[v.Outcome[s.Of].Line] = reason
			}
		}
	}
	return len(r.doubts) > known
}

// doubtAbout says why the difference with an index may be right, or returns "".
func (r *trial) doubtAbout(v *outcome.Verdict, index int) string {
	d := v.Outcome[index]
	isWork := func(s outcome.Symptom) bool { return s.Of == index && !s.MayCountTries }
	switch {
	case !slices.ContainsFunc(v.Symptoms, isWork):
		return "a further try has raised or filled in the field, which is right for a note of tries and wrong for an amount"
	case r.mayLimitRate(d):
		return "the key expires and grows with each request, which is right for a rate limit and wrong for a credit"
	case r.isBestEffort(d):
		return "the program goes on if that write fails, which is right for a cache, a log or a last visit, and wrong for other data"
	}
	return ""
}

// mayLimitRate reports whether a key that expires has only grown, as it does for a plain repeat
// that skips other work.
func (r *trial) mayLimitRate(d outcome.Difference) bool {
	isOther := func(record outcome.Record) bool {
		hasGrown := record.IsExtra() || slices.Equal(record.Changes, []outcome.Kind{outcome.Higher})
		return !record.Expires || !hasGrown
	}
	return slices.Contains(r.Library.Logs, d.Source) && len(d.Records) > 0 && !slices.ContainsFunc(d.Records, isOther)
}
