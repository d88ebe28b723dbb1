package simtest

// Calls that fail only because they are not simulated, and the violations that follow from them.

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/notes"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// refusalError says that a run cannot be simulated. It wraps ErrInvalid.
type refusalError struct {
	// cause is what the run has done. lead and advice surround it in the message for simtest's
	// users.
	lead, cause, advice string
}

func (e *refusalError) Error() string { return ErrInvalid.Error() + ": " + e.lead + e.cause + e.advice }
func (e *refusalError) Unwrap() error { return ErrInvalid }

// Cause implements stress.Refusal.
func (e *refusalError) Cause() string { return e.cause }

func (w *World) refusedCall(key, text string) {
	if !slices.ContainsFunc(w.refusals, func(l notes.Note) bool { return l.Key == key }) {
		refusal := notes.Note{Key: key, Text: text}
		w.limits = append(w.limits, refusal)
		w.refusals = append(w.refusals, refusal)
	}
}

// blameRefusal turns a violation into an error, unless the program is known to do without what was
// refused, as it does without an optional socket for logs.
func (e execution) blameRefusal(outcome *finding.Outcome, refusals []notes.Note) error {
	faultFree := isFaultFree(e.Plan)
	// A race is the program's own, whatever has led to it.
	if !slices.ContainsFunc(outcome.Violations, func(v finding.Violation) bool { return v.Property != noRace }) {
		for _, refusal := range refusals {
			if faultFree { // so that the verdict does not depend on the order of runs
				e.seen.harmless.Store(refusal.Key, true)
			}
		}
		return nil
	}
	suspect := func(l notes.Note) bool {
		_, harmless := e.seen.harmless.Load(l.Key)
		return !harmless
	}
	if !faultFree && slices.ContainsFunc(refusals, suspect) { // a replay has no run without faults yet
		plain := e
		plain.Plan = faults.Plan{}
		plain.Hooks = world.Hooks{}
		if _, err := plain.simulate(); err != nil {
			return err
		}
	}
	if i := slices.IndexFunc(refusals, suspect); i >= 0 {
		advice := ". The run cannot be judged; it ended with: " + outcome.Violations[0].What
		return &refusalError{lead: "not simulated: ", cause: refusals[i].Text, advice: advice}
	}
	return nil
}

// withRefusals puts the refusals of a fault-free run before the error that nothing has happened in
// it, which may only follow from them.
func (o *observations) withRefusals(err error) error {
	refused := o.refused.Load()
	mayFollow := errors.Is(err, ErrNothingHappens) && !errors.Is(err, errNoInvariant)
	if !mayFollow || refused == nil || len(*refused) == 0 {
		return err
	}
	return fmt.Errorf("%w: not simulated: %s.\nAfter that, %w", ErrInvalid, strings.Join(*refused, ".\n"), err)
}
