package servicetest

// Reading what a run leaves behind, once that has stopped changing.

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/diskstate"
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
	disks state.Store
	// last is the state since traffic.idle. listing is its latest reading, at readAt.
	last    *outcome.Snapshot
	listing outcome.Listing
	readAt  time.Duration
	// judged says that the run has its verdicts, or cannot get them.
	judged   bool
	verdicts []*outcome.Verdict
}

// stores adds the disks here, so that package simtest does not link database/sql.
func (d *serviceDriver) stores() []state.Store {
	if d.disks.List == nil {
		d.disks = diskstate.Store(d.run.Storage)
	}
	return append(d.run.Stores(), d.disks)
}

// read returns the state, or an error for a store that cannot be read now.
func (d *serviceDriver) read() (outcome.Listing, error) {
	records := slices.Clone(d.calls)
	for _, r := range d.steps {
		if len(r.deliveries) > 0 {
			answer := state.New(state.Answer, r.Name)
			answer.Set(outcome.AnswerField, r.finalAnswer())
			records = append(records, answer)
		}
	}
	for _, store := range d.stores() {
		more, err := store.List()
		if err != nil {
			return outcome.Listing{}, fmt.Errorf("%s cannot be read: %w", store.Name, err)
		}
		records = append(records, more...)
	}
	listing := outcome.Listing{Records: d.service.anonymous(d.withoutCaches(records)), Start: d.run.Start(), Lasted: d.run.Now}
	if d.resumes != nil { // the stores have times from then on
		listing.Start = d.resumes.began
		listing.Lasted += d.run.Start().Sub(d.resumes.began)
	}
	for _, fault := range d.run.Faults {
		if fault.Is(history.Corrupts) { // it may have moved a clock
			listing.Lasted += fault.Span
		}
	}
	return listing, nil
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
	for i := range records {
		values := slices.Clone(records[i].Values)
		for k, value := range values {
			if utf8.ValidString(value.Text) && !strings.ContainsFunc(value.Text, isBinary) {
				values[k].Text = rename.Replace(value.Text)
			}
		}
		records[i].Values = values
	}
	return records
}

// isBinary keeps a name in protobuf as it is, since another length would damage the message.
func isBinary(r rune) bool { return r < ' ' && !unicode.IsSpace(r) }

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
	isRestless := now.Time > max(d.active, d.flow.heard, d.run.Calm())+restless*d.recovery
	listing, err := d.read()
	if err != nil {
		if isRestless {
			d.giveUp(err.Error())
		}
		return
	}
	form := d.references.form
	if d.script.deploy != nil {
		form = d.deploys.form
	}
	snapshot := form.Apply(listing)
	if d.last == nil || !snapshot.Equal(d.last) {
		d.idle = now
	}
	d.last = snapshot
	d.listing = listing
	switch {
	case d.run.IsQuiet(d.idle.Time+d.lateness(), now.Time):
		d.compare(d.run.IsQuiet(d.idle.Time+(patience-1)*d.recovery, now.Time))
	case isRestless && d.idle == now:
		d.compare(true, outcome.NotSettled)
	}
}

// lateness is by how much jumps may have delayed a timer.
func (d *serviceDriver) lateness() time.Duration {
	if d.run.HasJumped() {
		return d.recovery
	}
	return 0
}

// compare ends the run if its outcome is harmless, or if it has waited long enough.
func (d *serviceDriver) compare(final bool, also ...outcome.Difference) {
	if d.script.deploy != nil {
		d.compareDeploy(final, also)
		return
	}
	o, ok := d.references.compare(d.last, d.isPossible)
	if !ok {
		d.giveUp("the run of that order of requests fails without any fault, so there is no reference")
		return
	}
	sent := len(d.sentSteps())
	isPart := sent < len(d.outline.steps)
	if want := d.usualState(); want != nil && d.flow.failure != nil && d.script.rival == 0 && isPart {
		o = d.references.form.Compare(d.references.all[0].before, want, d.last) // the later steps are missing anyway
	}
	hasValues := func(one outcome.Difference) bool { return len(one.Diff) > 0 }
	if i := slices.IndexFunc(o, hasValues); i >= 0 && isPart && d.service.Flow != nil {
		o[i].Diff = slices.Insert(o[i].Diff, 0, fmt.Sprintf("  against the reference after %d of its %d steps:", sent, len(d.outline.steps)))
	}
	for _, warning := range d.references.warnings {
		d.run.Warn(warning)
	}
	verdicts := d.judgeState(o, append(also, d.flow.difference()...))
	if final || len(verdicts) == 0 || verdicts[0].Status != outcome.NotApproved {
		d.verdicts = append(verdicts, d.judgeCourse()...)
		d.judged = true
		d.keepReplies()
	}
}

// keepReplies is for the runs of this scene with a hold; see answerEarly.
func (d *serviceDriver) keepReplies() {
	if d.script.rival == 0 {
		return
	}
	for _, s := range d.steps {
		d.run.Replies = append(d.run.Replies, s.reply)
	}
}

func (d *serviceDriver) giveUp(why string) {
	d.run.Warn("not checked: the outcome of some runs, since " + why)
	d.run.Unjudged = true
	d.judged = true
}

// isPossible reports whether an order is one of the scene, and puts no request before one that had
// its answer by the time that this was first sent.
func (d *serviceDriver) isPossible(o order) bool {
	if o.rival != d.script.rival {
		return false
	}
	for i, earlier := range o.requests {
		sent := d.steps[earlier].Ops[0].Submitted
		for _, later := range o.requests[i+1:] {
			if slices.ContainsFunc(d.steps[later].Ops, func(op *history.Op) bool { return op.IsDone() && op.Answered.Event < sent.Event }) {
				return false
			}
		}
	}
	return true
}
