// Package audit compares what a finding says with the journal of its run. Names and classes are
// derived from final states, so a rule can claim what has never happened.
//
// Each check is a condition that the journal must meet if the claim is true. A call does not show
// which request it serves, so a check can miss a false claim, but it accuses no true one. Only
// Fencepost's own tests are audited.
package audit

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// Run is a run that has a verdict.
type Run struct {
	Journal
	// Usual is a run of the same flow without faults.
	Usual Journal
}

// claim is something that a finding may say.
type claim struct {
	words  string
	isMade func(outcome.Symptom, outcome.Difference) bool
	// check returns what the journal shows instead, or nil.
	check func(Run, outcome.Origin) error
}

var claims = []claim{
	{"told success", hasClass(outcome.ToldSuccess), Run.toldSuccess},
	{"told failure", hasClass(outcome.Refused), Run.toldFailure},
	{outcome.HasHadEffect, says(outcome.HasHadEffect), Run.loserHasWritten},
	{outcome.ARetryOf, beginsWith(outcome.ARetryOf), Run.hasRetried},
	{"completed", beginsWith(outcome.ARetryOfCompleted), Run.hasWritten},
	{"repeats", hasShape(outcome.Duplicates), Run.hasRepeated},
	{"stops halfway", hasShape(outcome.Stops, outcome.StopsWithExtra), Run.hasStoppedHalfway},
	{scene.AnotherUser, hasRival(scene.AnotherUser), Run.hasTwoUsers},
}

// Check returns an error for each claim of an ending that the journal contradicts.
func (r Run) Check(e outcome.Ending) error {
	var all []error
	for _, s := range e.Symptoms {
		for _, c := range claims {
			if !c.isMade(s, e.Outcome[s.Of]) {
				continue
			}
			if err := c.check(r, s.Origin); err != nil {
				all = append(all, fmt.Errorf("the finding %q says %q, but %w", s.Origin.Name(), c.words, err))
			}
		}
	}
	return errors.Join(slices.CompactFunc(all, func(a, b error) bool { return a.Error() == b.Error() })...)
}

func hasClass(class outcome.Severity) func(outcome.Symptom, outcome.Difference) bool {
	return func(s outcome.Symptom, _ outcome.Difference) bool { return s.Severity == class }
}

func hasShape(shapes ...outcome.Shape) func(outcome.Symptom, outcome.Difference) bool {
	return func(s outcome.Symptom, _ outcome.Difference) bool { return slices.Contains(shapes, s.Origin.Shape) }
}

func hasRival(rival string) func(outcome.Symptom, outcome.Difference) bool {
	return func(s outcome.Symptom, _ outcome.Difference) bool { return s.Origin.Rival == rival }
}

func beginsWith(words string) func(outcome.Symptom, outcome.Difference) bool {
	return func(s outcome.Symptom, _ outcome.Difference) bool { return strings.HasPrefix(s.Origin.Name(), words) }
}

func says(words string) func(outcome.Symptom, outcome.Difference) bool {
	return func(_ outcome.Symptom, d outcome.Difference) bool {
		return slices.ContainsFunc(d.Diff, func(line string) bool { return strings.Contains(line, words) })
	}
}

// isAsUsual also holds for a refusal that the flow expects.
func (r Run) isAsUsual(s observed.Step) bool {
	return s.Answer.IsAccepted || slices.ContainsFunc(r.Usual.requestsOf(s.Route), func(usual observed.Step) bool {
		return usual.Answer == s.Answer
	})
}

// toldSuccess takes the work of a start for that of every request.
func (r Run) toldSuccess(o outcome.Origin) error {
	own := r.requestsOf(o.Step, o.Rival)
	if slices.ContainsFunc(own, r.isAsUsual) {
		return nil
	}
	if len(own) == 0 {
		own = r.requests()
	}
	for _, s := range own {
		if !r.isAsUsual(s) {
			return fmt.Errorf("%s %s", s.Name, s.Answer)
		}
	}
	return nil
}

// toldFailure takes any request, since a refusal often follows from the step before it.
func (r Run) toldFailure(outcome.Origin) error {
	for _, s := range r.requests() {
		isRefused := func(c observed.Copy) bool { return !c.IsAccepted || c.RefusedWith != 0 }
		if slices.ContainsFunc(s.Copies, isRefused) || s.RedirectsToError() {
			return nil
		}
	}
	return errors.New("no try of the client has got an error")
}

// loserHasWritten does not count what is written while the winner is the only one that can run.
func (r Run) loserHasWritten(outcome.Origin) error {
	if r.Race == nil {
		return errors.New("no two requests have raced")
	}
	held, rival := r.Race.Held, r.Race.Rival
	for _, c := range r.writesSince(held.Released()) {
		isHeld := slices.ContainsFunc(r.Disturbance.Periods, func(p observed.Period) bool { return p.From < c.Time && c.Time < p.To })
		isOfRival := isHeld && rival.IsDuring(c)
		mayBeOfHeld := !isOfRival && (!held.Answer.IsAccepted || rival.Answer.IsAccepted)
		mayBeOfRival := c.Event >= rival.Released().Event && (!rival.Answer.IsAccepted || held.Answer.IsAccepted)
		if mayBeOfHeld || mayBeOfRival {
			return nil
		}
	}
	return errors.New("the refused request has committed no write")
}

func (r Run) hasRepeated(o outcome.Origin) error {
	own := r.requestsOf(o.Step)
	if o.Effect == outcome.ASuccess {
		if !slices.ContainsFunc(own, observed.Step.IsAcceptedTwice) {
			return errors.New("no two of its copies were accepted")
		}
		return nil
	}
	if len(own) == 0 || !slices.ContainsFunc(r.Usual.Calls, writesTo(o.Effect)) { // as by a script
		return nil
	}
	if len(r.Usual.requestsOf(o.Step)) == 0 { // the flow has taken another way
		return nil
	}
	// A repeat may come in the time of a later step, which may itself lose a write.
	for _, s := range own {
		got := count(r.withoutRestart(r.writesSince(s.Released())), writesTo(o.Effect))
		if got > r.Usual.fewestWrites(o.Step, o.Effect) {
			return nil
		}
	}
	return fmt.Errorf("%s has not been written more often than usual", o.Effect)
}

// withoutRestart leaves out what a program writes at its first start too.
func (r Run) withoutRestart(writes []observed.Call) []observed.Call {
	return slices.DeleteFunc(writes, func(c observed.Call) bool {
		isOfFirstStart := func(usual observed.Call) bool {
			return usual.Event < r.Usual.Started.Event && usual.Point == c.Point && usual.Target == c.Target
		}
		return slices.Contains(r.Restart.Events, c.Event) && slices.ContainsFunc(r.Usual.Calls, isOfFirstStart)
	})
}

func (r Run) hasWritten(o outcome.Origin) error {
	for _, s := range r.requestsOf(o.Step) {
		if len(r.withoutRestart(r.writesSince(s.Released()))) > 0 {
			return nil
		}
	}
	return errors.New("nothing has been committed since it was sent")
}

func (r Run) hasRetried(o outcome.Origin) error {
	for _, s := range r.requestsOf(o.Step) {
		if !s.Answer.IsAccepted && s.Copies[0].Tries > 1 {
			return nil
		}
	}
	return errors.New("no retry of it has been refused")
}

// hasStoppedHalfway needs some work that is done. A handler also needs a try that has failed.
func (r Run) hasStoppedHalfway(o outcome.Origin) error {
	own := r.requestsOf(o.Step)
	if len(own) == 0 { // a start or a timed job
		return nil
	}
	if err := r.hasWritten(o); err != nil {
		return err
	}
	for _, s := range own {
		hasFailed := func(c observed.Copy) bool { return c.Tries > 1 || !c.IsAccepted }
		if o.Worker != "" || slices.ContainsFunc(s.Copies, hasFailed) {
			return nil
		}
	}
	return errors.New("its first try was accepted")
}

func (r Run) hasTwoUsers(outcome.Origin) error {
	switch {
	case r.Race == nil:
		return errors.New("no two requests have raced")
	case r.HasGivenRival: // the user's function edits the request after it has been recorded
		return nil
	}
	held, rival := r.Race.Held.Request, r.Race.Rival.Request
	for _, name := range []string{"Authorization", "Cookie"} {
		if len(held.Header[name]) > 0 && slices.Equal(held.Header[name], rival.Header[name]) {
			return fmt.Errorf("both requests have the same header %s", name)
		}
	}
	if held.Target == rival.Target && held.Body == rival.Body {
		return errors.New("both requests are equal")
	}
	return nil
}
