package servicetest

// Reading what a run leaves behind, once that has stopped changing.

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

const (
	// patience is for how many times Recovery a state must stand before it is reported, or becomes
	// a reference. After restless times, a state that still changes is reported as such.
	patience, restless = 3, 20

	accepted = "is accepted"
)

type settling struct {
	// last is the state since traffic.idle, and readAt when it was last read.
	last   outcome.Snapshot
	readAt time.Duration
	// judged says that the run has its outcome, or cannot get one.
	judged  bool
	outcome outcome.Outcome
}

// read returns the state, or an error for a store that cannot be read now.
func (d *serviceDriver) read() ([]state.Record, error) {
	records := slices.Clone(d.calls)
	for _, r := range d.listed {
		if len(r.deliveries) > 0 {
			answer := state.New(state.Answer, r.Name)
			answer.Fields[outcome.AnswerField] = r.finalAnswer()
			records = append(records, answer)
		}
	}
	for _, store := range d.run.Stores() {
		more, err := store.List()
		if err != nil {
			return nil, fmt.Errorf("%s cannot be read: %w", store.Name, err)
		}
		records = append(records, more...)
	}
	return d.service.anonymous(records), nil
}

// anonymous gives all replicas the name of the first, since it is no outcome which one has worked.
func (s Service) anonymous(records []state.Record) []state.Record {
	var pairs []string
	for _, group := range s.workers() {
		for _, replica := range group[1:] {
			pairs = append(pairs, replica, group[0])
		}
	}
	if len(pairs) == 0 {
		return records
	}
	rename := strings.NewReplacer(pairs...)
	for _, r := range records {
		for field, value := range r.Fields {
			r.Fields[field] = rename.Replace(value)
		}
	}
	return records
}

// finalAnswer is what the sender believes in the end.
func (r *request) finalAnswer() string {
	if slices.ContainsFunc(r.Ops, func(op *history.Op) bool { return op.Result == history.Succeeded }) {
		return accepted
	}
	if answer, ok := errors.AsType[*statusError](r.deliveries[0].failure); ok && answer.status < 500 {
		return fmt.Sprint("is refused with ", answer.status)
	}
	return "is not accepted"
}

func (d *serviceDriver) beginProbe() {
	d.probe.before, _ = d.read() // the reading at the end reports an error
	for _, store := range d.run.Stores() {
		if d.probe.skipsNumbers && store.SkipNumbers != nil {
			store.SkipNumbers()
		}
	}
}

// endProbe waits for a fixed time, since it has no masks yet to tell work from heartbeats.
func (d *serviceDriver) endProbe(now time.Duration) {
	if now < d.active+(patience+1)*d.recovery {
		return
	}
	var err error
	d.probe.after, err = d.read()
	if err != nil {
		d.run.Refuse(fmt.Errorf("servicetest: %w", err))
	}
	d.judged = true
}

func (d *serviceDriver) failSetup() {
	if d.probe != nil {
		d.probe.setupErr = d.setupErr
	}
	d.outcome = outcome.Of(outcome.Difference{Class: outcome.Changed, Line: "the setup fails"})
	d.judged = true
}

// settle is called at each tick once all requests have their answers.
func (d *serviceDriver) settle(now crashtable.Moment) {
	if d.probe != nil {
		d.endProbe(now.Time)
		return
	}
	if now.Time < d.run.Calm() || (d.readAt > 0 && now.Time <= d.readAt+d.recovery/2) {
		return
	}
	d.readAt = now.Time
	isRestless := now.Time > max(d.active, d.run.Calm())+restless*d.recovery
	records, err := d.read()
	if err != nil {
		if isRestless {
			d.giveUp(err.Error())
		}
		return
	}
	if snapshot := d.references.masks.Apply(records); d.last == nil || !snapshot.Equal(d.last) {
		d.last = snapshot
		d.idle = now
	}
	switch {
	case d.run.IsQuiet(d.idle.Time, now.Time):
		d.compare(d.run.IsQuiet(d.idle.Time+(patience-1)*d.recovery, now.Time))
	case isRestless && d.idle == now:
		d.compare(true, outcome.NotSettled)
	}
}

// compare ends the run if its outcome is harmless, or if it has waited long enough.
func (d *serviceDriver) compare(final bool, also ...outcome.Difference) {
	o, ok := d.references.compare(d.last, d.isPossible)
	if !ok {
		d.giveUp("the run of that order of requests fails without any fault, so there is no reference")
		return
	}
	if d.references.warning != "" {
		d.run.Warn(d.references.warning)
	}
	o = outcome.Of(append(o, also...)...)
	if final || len(o) == 0 || d.approvals.Approves(o) {
		d.outcome = o
		d.judged = true
	}
}

func (d *serviceDriver) giveUp(why string) {
	d.run.Warn("not checked: the outcome of some runs, since " + why)
	d.run.Unjudged = true
	d.judged = true
}

// isPossible reports whether an order puts no request before one that had its answer by the time
// that this was first sent.
func (d *serviceDriver) isPossible(order []int) bool {
	for i, earlier := range order {
		sent := d.listed[earlier].Ops[0].Submitted
		for _, later := range order[i+1:] {
			if slices.ContainsFunc(d.listed[later].Ops, func(op *history.Op) bool { return op.IsDone() && op.Answered.Event < sent.Event }) {
				return false
			}
		}
	}
	return true
}

var words = map[outcome.Class]string{
	outcome.Missing: history.Missing, outcome.Doubled: history.Twice, outcome.Unsettled: history.Restless, outcome.Changed: history.Differs,
}

// checkOutcome is a history.Checker.
func (d *serviceDriver) checkOutcome(f *history.Facts) []history.Harm {
	if len(d.outcome) == 0 || d.probe != nil {
		return nil
	}
	harm := history.Harm{Outcome: words[d.outcome[0].Class], Subject: d.outcome.Line(), What: d.outcome.String(), IsEnding: true}
	reordered := func(r reference) bool { return r.snapshot.Equal(d.last) && !d.isPossible(r.order) }
	if slices.ContainsFunc(d.references.all, reordered) {
		harm.What += ", as if the requests had come in another order"
	}
	if !d.approvals.Approves(d.outcome) {
		harm.Breaks = history.EndsAlike
	}
	for _, op := range f.Ops {
		harm.Evidence = append(harm.Evidence, op.Submitted, op.Answered)
	}
	return []history.Harm{harm}
}
