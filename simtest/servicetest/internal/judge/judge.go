// Package judge says how an observation differs from the references of its scene. It is a pure
// function of that data, and imports no world. Whether a difference is harmless is not its
// business: only the user's file of approved outcomes says that.
package judge

import (
	"errors"
	"regexp"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// Judgement has the differences of one run.
type Judgement struct {
	// End is how the run has ended otherwise than its nearest reference.
	End outcome.Outcome
	// Course has what the final state does not show. Each is an outcome of its own, so that they do
	// not multiply the lines to approve.
	Course []outcome.Outcome
	// Excused has the differences that the control run has too. End lacks them.
	Excused outcome.Outcome
	// Restart is what a control run has shown. Such a run has no differences of its own.
	Restart history.Restart
	// Unjudged says why the run could not be compared, or is nil.
	Unjudged error
}

var errNoReference = errors.New("the run of that order of requests fails without any fault, so there is no reference")

var errNoRace = errors.New("the flow has ended before it came to both requests of a race")

// Control is what other runs of the same scene have shown. The zero value excuses nothing.
type Control struct {
	history.Control
	// Usual has the differences of the scene's run without faults.
	Usual []string
	// Doubts has the clauses that may be right or wrong in this run, each with the reason.
	Doubts map[string]string
}

// Judge compares a run with its references.
func (l *Library) Judge(got *observed.Observation, want scene.References, control Control) Judgement {
	var j Judgement
	switch {
	case got.Unreadable != nil:
		return Judgement{Unjudged: got.Unreadable}
	case got.Setup != nil:
		return Judgement{End: outcome.Of(DifferenceOf(got.Setup))}
	case got.Stage != nil:
		j.End = outcome.Of(DifferenceOf(got.Stage))
	case len(got.Deploy.Pending) > 0: // the plan has no fault that begins the deploy
	case want.Mixture != nil:
		j.End, j.Restart.Fields = l.againstMixture(got, want.Mixture, control.Restart.Fields)
	case got.HasRefusedKey(): // each retry is refused too, so all further harm has the same fix
		j.Course = reusedKeys(got)
	case want.IsCheckup:
		j.End = halted(got)
	case want.NeedsRace && got.Race == nil:
		return Judgement{Unjudged: errNoRace}
	case len(l.possibleOrders(got, want.AnyOf)) == 0:
		return Judgement{Unjudged: errNoReference}
	case want.IsCut:
		j.End = l.Usual(want.AnyOf).storedAsComplete(got, l.Logs)
	case want.Retried != nil:
		j.End = afterRetry(l.againstOrders(got, want.AnyOf), got, want.Retried)
	case want.Before != "":
		j.End = afterLastTry(got, l.Usual(want.Before), l.Usual(want.AnyOf))
	case want.LosesPower:
		j.End = l.Usual(want.AnyOf).filesLostIn(got)
	case want.IsReordered:
		j.End = l.Usual(want.AnyOf).AgainstListedOrder(got)
	default:
		j.End = withoutAllowedRetries(l.againstOrders(got, want.AnyOf), got.Steps)
		j.End = l.withoutThoseOfWarm(j.End, want)
		if got.Disturbance.Demotes {
			j.End = withoutConsequences(j.End, got.Steps)
		}
		if want.Overlap != nil && got.Race != nil {
			doubted := filter(j.End, control.doubts)
			j.End = append(l.ofOverlap(got, want, control, slices.DeleteFunc(j.End, control.doubts)), doubted...)
		}
		if control.leavesNoHarm(j.End) {
			j.End = append(j.End, halted(got)...)
		}
		if control.leavesNoHarm(j.End) {
			j.End = append(j.End, l.notRenewed(got, want.AnyOf)...)
		}
		if !want.IsContest() { // the flow's own order has those of the course too
			spare, undeleted := l.surplusKeys(got, want.AnyOf)
			if control.leavesNoHarm(j.End) {
				j.End = append(j.End, undeleted...)
			}
			j.Course = l.course(got, want, spare)
		}
		if control.leavesNoHarm(j.End) { // or else the answers may only follow from the state
			j.Course = append(j.Course, l.wrongAnswers(got, want.AnyOf)...)
		}
		l.addHang(&j, got, want)
		l.explainFreshKeys(j.End, got)
		if loop := got.Restarts; loop != nil && len(j.End) > 0 { // as a difference, it would void the user's lines
			j.End[0].Diff = slices.Insert(j.End[0].Diff, 0, "  "+DifferenceOf(loop).Line+": "+loop.Text)
		}
	}
	if want.Mixture != nil && want.Mixture.IsControl {
		j.Restart.Clauses = j.End.Clauses()
		return Judgement{Restart: j.Restart}
	}
	for i, d := range j.End {
		if control.doubts(d) {
			j.End[i].Tolerated = outcome.Uncompared
		}
	}
	excuses := control.Restart.Clauses
	if want.ExcusesHold {
		excuses = slices.DeleteFunc(slices.Clone(control.OfHold), control.isUsual)
	}
	j.excuse(excuses)
	return j
}

// withoutConsequences keeps only the first step that has failed for good, if there is one. A
// program that cannot write any more lacks all later work, and an earlier step would be blamed for
// a record that still is as that step has left it.
func withoutConsequences(o outcome.Outcome, steps []observed.Step) outcome.Outcome {
	for _, s := range steps {
		own := filter(o, func(d outcome.Difference) bool { return d.Kind == outcome.OtherAnswer && d.Subject == s.Name })
		if len(own) > 0 && !s.Answer.IsAccepted {
			return own
		}
	}
	return o
}

// leavesNoHarm reports whether each difference may be right, so that none can explain another harm.
func (c Control) leavesNoHarm(o outcome.Outcome) bool {
	return !slices.ContainsFunc(o, func(d outcome.Difference) bool { return d.Tolerated != outcome.Uncompared && !c.doubts(d) })
}

func (c Control) doubts(d outcome.Difference) bool { return c.Doubts[d.Line] != "" }

func (c Control) isUsual(clause string) bool { return slices.Contains(c.Usual, clause) }

// hasHold reports whether the held call of a race causes a difference by itself.
func (c Control) hasHold(d outcome.Difference) bool {
	return slices.Contains(c.OfHold, d.Line) && !c.isUsual(d.Line)
}

func (j *Judgement) excuse(clauses []string) {
	all := j.End
	j.End = nil
	for _, d := range all {
		if slices.Contains(clauses, d.Line) {
			j.Excused = append(j.Excused, d)
		} else {
			j.End = append(j.End, d)
		}
	}
}

// firstWords tells one assertion of the user's from another, and leaves out its line and its
// values.
var firstWords = regexp.MustCompile(`^(?:\S+:\d+: )?([A-Za-z][a-z]{0,14}(?: [a-z]{1,14}\b){1,5})`)

// DifferenceOf returns the one that a failure is.
func DifferenceOf(f *observed.Failure) (d outcome.Difference) {
	switch words := firstWords.FindStringSubmatch(f.Text); {
	case f.Kind == outcome.FlowFails && words != nil:
		d = outcome.FlowFailure(f.Kind, words[1], f.Subject)
	case f.Kind == outcome.FlowFails, f.Kind == outcome.FlowHangs:
		d = outcome.FlowFailure(f.Kind, "", f.Subject)
	default:
		d = f.Kind.Of(f.Subject)
	}
	if f.Text != "" {
		d = d.Because(f.Text)
	}
	if f.Output != "" {
		d = d.Because("the last output, of " + f.Output)
	}
	return d
}

// unrecorded returns the differences at the end of a run that no record shows.
func unrecorded(got *observed.Observation) (all outcome.Outcome) {
	if got.IsRestless {
		all = append(all, outcome.NotSettled.Of(""))
	}
	if got.Flow != nil {
		all = append(all, DifferenceOf(got.Flow))
	}
	return all
}

// halted has a difference for each program that has failed its checkup.
func halted(got *observed.Observation) (all outcome.Outcome) {
	for _, duty := range got.Neglected {
		why := "it is alive, but no longer polls with " + duty.Points[0]
		if duty.IsReaction {
			why = "it is alive, but does not react when the step is sent again, as it does without faults with " + duty.Points[0]
		}
		all = append(all, outcome.Halts.Of(duty.Role).Because(why))
	}
	return outcome.Of(all...)
}
