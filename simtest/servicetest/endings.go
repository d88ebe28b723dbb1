package servicetest

// The ways in which a run has ended otherwise than its reference, each with its cause.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/outcome/released"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// longRefusal is longer than a retry with backoff takes, or a circuit breaker. It also outlasts the
// locks of a transaction whose end MongoDB has not heard, which no program can free.
const longRefusal = 90 * time.Second

// judge returns no verdict for an empty outcome.
func (d *serviceDriver) judge(o outcome.Outcome, old []released.Difference) []*outcome.Verdict {
	if len(o) == 0 {
		return nil
	}
	verdict := d.approvals.Judge(d.run.EndingOf(o, d.workloadCauses(o)), old)
	if !d.run.JoinsApprovals {
		verdict.Unjoin()
	}
	return []*outcome.Verdict{verdict}
}

// workloadCauses names the hosts that have declined a call, first those that the outcome is about.
// A client that has hung up does not know its result.
func (d *serviceDriver) workloadCauses(o outcome.Outcome) []outcome.Cause {
	var named, others []outcome.Cause
	for _, name := range slices.Sorted(maps.Keys(d.declinedAt)) {
		cause := outcome.CauseOf(injection.FailedCall, name)
		if !slices.Contains(d.service.hosts(), name) { // a mail server, as its other causes name it
			cause.Peer = string(faultspec.SMTP)
		}
		if strings.Contains(o.Line(), " "+name) {
			named = append(named, cause)
		} else {
			others = append(others, cause)
		}
	}
	for _, s := range d.steps {
		if slices.ContainsFunc(s.deliveries, func(sent *delivery) bool { return sent.givesUp }) {
			others = append(others, outcome.CauseOf(injection.UnknownResult, s.role))
		}
	}
	if len(named)+len(others) == 0 {
		return []outcome.Cause{outcome.NoFault}
	}
	return append(named, others...)
}

// judgeState takes the difference from the nearest reference, and those that no record shows.
func (d *serviceDriver) judgeState(o outcome.Outcome, also []outcome.Difference) []*outcome.Verdict {
	if d.flow.failure != nil {
		o = slices.DeleteFunc(o, func(one outcome.Difference) bool { return strings.HasSuffix(one.Line, outcome.NotSent) })
	}
	o = outcome.Of(append(o, also...)...)
	if len(o) == 0 {
		return nil
	}
	isImpossible := func(r reference) bool {
		return r.rival == 0 && d.script.rival == 0 && r.Ends[0].Equal(d.last) && !d.isPossible(r.order)
	}
	if slices.ContainsFunc(d.references.all, isImpossible) {
		o[0].Diff = append(o[0].Diff, "  as if the requests had come in another order")
	}
	old := d.references.compareAsReleased(d.listing, d.isPossible)
	for _, difference := range also {
		old = append(old, released.Difference{Line: difference.Line})
	}
	return d.judge(o, old)
}

// judgeCourse judges what the final state does not show. Each is an ending of its own, so that they
// do not multiply the lines to approve.
func (d *serviceDriver) judgeCourse() (all []*outcome.Verdict) {
	outcomes := append(d.impossibleAnswers(), d.staleAnswers())
	for _, source := range slices.Sorted(maps.Keys(d.reusedKeys)) {
		outcomes = append(outcomes, outcome.Outcome{{Class: outcome.Changed, Line: source + " reuses its key with another body"}})
	}
	for _, s := range d.sentSteps() {
		outcomes = append(outcomes, d.longWait(s.request))
	}
	if d.run.Scene == inOrder && len(d.run.Faults) == 0 {
		outcomes = append(outcomes, d.references.races()...)
	}
	for _, o := range outcomes {
		all = append(all, d.judge(o, nil)...)
	}
	return all
}

// races returns the outcomes that another schedule has given the requests in their usual order.
func (r *references) races() (all []outcome.Outcome) {
	for _, race := range r.all[0].Races {
		o := slices.Clone(race)
		o[0].Diff = append(slices.Clone(o[0].Diff), "  in another run without faults, as by a race between goroutines")
		all = append(all, o)
	}
	return all
}

// longWait finds a request that is refused long after a call has gone wrong, although it is
// accepted in the end. After a crash that is no outcome, since only a lease can free its key.
func (d *serviceDriver) longWait(r *request) outcome.Outcome {
	since := max(d.run.Calm(), d.lastDecline())
	lives := 1
	if d.needsMigration() {
		lives++
	}
	hasRestarted := func(worker string) bool { return d.run.Current(worker).Life > lives || d.run.IsGone(worker) }
	isAboutProcess := d.run.Has(history.Kills|history.Suspends|history.Corrupts) || slices.ContainsFunc(slices.Concat(d.service.workers()...), hasRestarted)
	if since == 0 || isAboutProcess || r.finalAnswer() != accepted {
		return nil
	}
	for _, sent := range r.deliveries {
		waited := sent.refusedAt - max(since, sent.Offer.At.Time)
		if sent.Result == history.Succeeded && waited > longRefusal {
			how := fmt.Sprintf("  for %v after the call had gone wrong, last with status %d", waited.Round(time.Second), sent.refusedWith)
			return outcome.Outcome{{Class: outcome.Changed, Line: r.Name + " is refused for long", Diff: []string{how}}}
		}
	}
	return nil
}

func (d *serviceDriver) failSetup() {
	d.judged = true
	if d.probe != nil {
		d.probe.setupErr = d.setupError()
		d.probe.clues = d.clues()
		return
	}
	d.verdicts = d.judge(outcome.Outcome{{Class: outcome.Changed, Line: "the setup fails", Diff: []string{"  " + firstLineOf(d.setupErr)}}}, nil)
}

// setupError has the first error too. A later try often fails only because the first was half done.
func (d *serviceDriver) setupError() error {
	if d.firstSetupErr.Error() == d.setupErr.Error() {
		return d.setupErr
	}
	return fmt.Errorf("%w\nits first try: %w", d.setupErr, d.firstSetupErr)
}

var words = map[outcome.Class]string{
	outcome.Failed: history.Differs, outcome.Missing: history.Missing, outcome.Doubled: history.Twice,
	outcome.Unsettled: history.Restless, outcome.Changed: history.Differs,
}

// checkOutcome is a history.Checker.
func (d *serviceDriver) checkOutcome(f *history.Facts) (harms []history.Harm) {
	for _, v := range d.verdicts {
		harm := history.Harm{Outcome: words[v.Outcome[0].Class], Subject: v.Outcome.Line(), What: v.Outcome.Headline(), Ending: v}
		if v.Status != outcome.Approved {
			harm.Breaks = history.EndsAlike
		}
		for _, op := range f.Ops {
			harm.Evidence = append(harm.Evidence, op.Submitted, op.Answered)
		}
		harms = append(harms, harm)
	}
	return harms
}
