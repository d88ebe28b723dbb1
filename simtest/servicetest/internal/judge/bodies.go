package judge

// A body that ends early may leave anything that says so, such as a row with the status "failed".
// It must not leave a part of its content in a record that looks complete, and after a retry each
// of its rows must be there once.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// storedAsComplete takes the reference that has the states before and after the whole step.
func (r *Reference) storedAsComplete(got *observed.Observation, logs []string) outcome.Outcome {
	parts, others := r.partsIn(r.Before, r.Ends[0], r.Form.Apply(got.State))
	isAccepted := slices.ContainsFunc(got.Steps, func(s observed.Step) bool { return s.AcceptsPart })
	hasMissedError := isAccepted && !slices.ContainsFunc(others, isWork)
	for i, d := range parts {
		// A step that has noticed the error may still log what has arrived, or how much. Unless a
		// repeat has shown the source to be a log, such a record may be right or wrong. A size that
		// is all the step stores is its work.
		isOfContent := slices.ContainsFunc(d.Records, hasOtherContent)
		mayBeLog := d.Records[0].Noun != state.File && (isOfContent || slices.ContainsFunc(others, isWork))
		switch {
		case isNote(d, logs) && (!hasMissedError || !isOfContent):
			parts[i].Tolerated = "a broken upload can leave a part of its body in"
		case mayBeLog && !hasMissedError:
			parts[i].Tolerated = outcome.Uncompared
		}
	}
	return parts
}

// partsIn splits the differences from the state after the whole body.
func (r *Reference) partsIn(before, whole, got *outcome.Snapshot) (parts, others outcome.Outcome) {
	written := map[uint64]bool{}
	for _, d := range r.Form.Compare(nil, before, got) {
		for _, record := range d.Records {
			written[record.Is] = true
		}
	}
	isPart := func(record outcome.Record) bool {
		return record.Was != 0 && record.Is != 0 && written[record.Is] && looksComplete(record)
	}
	for _, d := range r.Form.Compare(before, whole, got) {
		if slices.ContainsFunc(d.Records, isPart) {
			parts = append(parts, d)
		} else {
			others = append(others, d)
		}
	}
	return parts, others
}

func hasOtherContent(r outcome.Record) bool { return slices.Contains(r.Changes, outcome.OtherValue) }

// looksComplete takes how a record differs from that of the whole body. A file has only its name to
// say that it is incomplete.
func looksComplete(r outcome.Record) bool {
	isOfContent := func(kind outcome.Kind) bool { return kind == outcome.Lower || kind == outcome.OtherValue }
	return r.Noun == state.File || (r.IsShorter && !slices.ContainsFunc(r.Changes, func(kind outcome.Kind) bool { return !isOfContent(kind) }))
}

// afterRetry keeps the differences in which rows of an accepted upload are missing or doubled. What
// the broken try has noted of itself is fine, and storedAsComplete judges a shortened record.
func afterRetry(all outcome.Outcome, got *observed.Observation, upload *scene.RetriedUpload) outcome.Outcome {
	if upload.Step >= len(got.Steps) || !got.Steps[upload.Step].Answer.IsAccepted {
		return nil
	}
	return filter(all, func(d outcome.Difference) bool {
		isDoubled := d.Class == outcome.Doubled && d.Kind != outcome.HasAnother && !d.IsTally() && !slices.Contains(upload.Repeated, d.Source)
		return len(d.Records) > 0 && (d.Class == outcome.Missing || isDoubled)
	})
}
