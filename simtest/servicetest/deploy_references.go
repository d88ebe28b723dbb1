package servicetest

// What a run with a deploy is compared with. One at rest must leave what both versions leave alone.
// One in flight must leave what the deploys at rest before and after its step both leave.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// deployPlan is what the runs without faults have shown about the two versions.
type deployPlan struct {
	strategies []strategy
	// steps counts the first ones, which both versions accept. isCut says that the flow goes on.
	steps int
	isCut bool
	// endsAsleep says that the flow sleeps for long after its last step.
	endsAsleep bool
	// repeatable lists the steps that a client may send again, counted from 1.
	repeatable []int
	// outline is that of the old version.
	outline outline
	form    *outcome.Form
	// before is the state that the old version begins with, and ends has what each run leaves. It
	// lacks those that do not come to their end.
	before outcome.Listing
	ends   map[deployRun]outcome.Listing
	// volatile has the fields that a restart changes.
	volatile []string
}

// deployRun names a reference: a version alone, or a strategy with the requests before it.
type deployRun struct {
	alone           version
	strategy        string
	after, repeated int
	isControl       bool
}

// learnDeploys adds the lines for the result to the references.
func (a *application) learnDeploys(r *references, service Service, play crashtable.Player) error {
	if service.DeployedFrom == "" || len(r.all) == 0 {
		return nil
	}
	p, unfit, err := a.surveyOld(service, play)
	if err != nil {
		return err
	}
	if p != nil {
		a.deploys = p
		unfit, err = a.probeDeploys(service, play)
	}
	if unfit != nil {
		a.deploys = nil
		r.warnings = append(r.warnings, fmt.Sprintf("not checked: the deploy from %s, since %s. "+
			"If that version needs other arguments, give them in Service.OldPrograms", a.from, clip.To(redact.Text(unfit.Error()), 600)))
		return err
	}
	r.report = append(r.report, fmt.Sprintf("deployed from %s: %s", a.from, strings.Join(service.deployedRoles(a.from), ", ")))
	r.report = append(r.report, a.from.Notes...)
	if p.isCut {
		r.report = append(r.report, fmt.Sprintf("not checked in deploys: the flow after %d of its %d steps, since the old version fails it there", p.steps, len(a.outline.steps)))
	}
	r.list("not checked in deploys, since a restart changes them", p.volatile)
	differing := p.form.CommonTo(p.volatile, p.ends[deployRun{alone: old}], p.ends[deployRun{alone: current}]).Differing()
	r.list(crashtable.Differing, differing)
	return err
}

// surveyOld runs the old version alone. unfit says why it cannot begin the flow.
func (a *application) surveyOld(service Service, play crashtable.Player) (_ *deployPlan, unfit, err error) {
	v := fewVariations[0]
	v.isSurvey = true
	v.waits = cmp.Or(a.outline.maxWait, service.Recovery)
	slow, err := a.probeOnce(script{isPaced: true, deploy: alone(old)}, v, play)
	if err != nil {
		return nil, nil, err
	}
	p := &deployPlan{outline: slow.outline, ends: map[deployRun]outcome.Listing{}}
	for i, s := range slow.outline.steps[:min(len(slow.outline.steps), len(a.outline.steps))] {
		if p.steps == i && s.name == a.outline.steps[i].name && s.answer == a.outline.steps[i].answer {
			p.steps++
		}
	}
	p.isCut = p.steps < len(a.outline.steps) || slow.flowErr != nil
	p.endsAsleep = !p.isCut && a.outline.sleepsAfter(p.steps)
	switch {
	case slow.stageErr != nil:
		return nil, fmt.Errorf("in that version %w", slow.stageErr), nil
	case slow.setupErr != nil:
		return nil, fmt.Errorf("that version fails the setup: %w", slow.setupErr), nil
	case slow.after.Records == nil:
		return nil, errors.New("that version fails without any fault"), nil
	case p.isCut && p.steps == 0:
		return nil, fmt.Errorf("that version fails the flow from its start: %w", cmp.Or(slow.flowErr, slow.refusal, errOtherAnswer)), nil
	}
	roles := service.deployedRoles(a.from)
	hasDisk := func(role string) bool { return a.outline.writesFiles(role) || p.outline.writesFiles(role) }
	p.strategies = strategies(roles, slices.DeleteFunc(slices.Clone(roles), hasDisk))
	if isSet(service.Migrate) && hasDisk(roles[0]) { // the migration needs that disk
		p.strategies = slices.DeleteFunc(p.strategies, func(s strategy) bool { return s.stages[0].starts[0] != roles[0] })
	}
	return p, nil, nil
}

var errOtherAnswer = errors.New("its first step has another answer")

func (o outline) sleepsAfter(steps int) bool {
	return slices.ContainsFunc(o.pauses, func(p pause) bool { return p.steps == steps })
}

// writesFiles reports whether a program keeps data on its disk, which a second replica would lack.
func (o outline) writesFiles(role string) bool {
	writes := func(deed crashtable.Deed) bool {
		return deed.Process == role && deed.Object == window.Files && deed.Writes
	}
	return slices.ContainsFunc(o.steps, func(s stepOutline) bool { return slices.ContainsFunc(slices.Concat(s.handling, s.background), writes) })
}

// probeDeploys plays the references, and learns their form. That is not the form of the other rows,
// which are the same with and without DeployedFrom.
func (a *application) probeDeploys(service Service, play crashtable.Player) (unfit, err error) {
	p := a.deploys
	var samples [][]outcome.Sample
	add := func(name deployRun, d *deploy, variations []variation) bool {
		probes, playErr := a.probeAll(p.script(d), variations, play)
		err = cmp.Or(err, playErr)
		if len(probes) > 1 {
			samples = append(samples, samplesOf(probes))
			p.ends[name] = probes[0].after
		}
		if len(probes) > 1 && name == (deployRun{alone: old}) {
			p.before = probes[0].before
		}
		return len(probes) > 1
	}
	for _, v := range []version{current, old} {
		if !add(deployRun{alone: v}, alone(v), allVariations(service.roles())) {
			return fmt.Errorf("%s has no reference for the first %d steps", v, p.steps), err
		}
	}
	for step := 1; step <= p.steps && !service.SendsOnce; step++ {
		isKnown := true
		for _, v := range []version{current, old} {
			isKnown = isKnown && add(deployRun{alone: v, repeated: step}, &deploy{first: v, repeated: step}, fewVariations)
		}
		if isKnown {
			p.repeatable = append(p.repeatable, step)
		}
	}
	// A migration may write what no fresh start does.
	add(deployRun{strategy: p.strategies[0].name, after: p.steps}, p.strategies[0].at(p.steps), fewVariations)
	p.form, _ = outcome.Learn(samples, &a.approvals.Ignored)
	return nil, cmp.Or(err, a.probeRests(play))
}

// probeRests plays the deploys at rest that those in flight are compared with, and their controls.
func (a *application) probeRests(play crashtable.Player) error {
	p := a.deploys
	for _, s := range slices.DeleteFunc(slices.Clone(p.strategies), func(s strategy) bool { return s.effort == 0 }) {
		for _, after := range p.rests() {
			for _, d := range []*deploy{s.at(after), s.at(after).control()} {
				played, err := a.probeOnce(p.script(d), fewVariations[0], play)
				if err != nil {
					return err
				}
				isWhole := played.after.Records != nil && answersOf(played.after) == answersOf(p.ends[deployRun{alone: old}])
				if isWhole {
					p.ends[deployRun{strategy: s.name, after: after, isControl: d.isControl}] = played.after
				}
				if isWhole && d.isControl && s.tested() == 0 {
					p.volatile = p.form.CommonTo(p.volatile, p.ends[deployRun{alone: old}], played.after).Fields()
				}
			}
		}
	}
	return nil
}

// deployReferences returns those of a run, and those of its control. If a deploy at rest has none,
// its own scene says why.
func (d *serviceDriver) deployReferences() (wanted, ofControl []outcome.Listing) {
	p, deploy := d.deploys, d.script.deploy
	if deploy.stages[deploy.tested()].after == atFault {
		last := d.inFlight
		if d.outline.sleepsAfter(d.inFlight) { // the work that follows the step may come after the next rest
			last++
		}
		for i, after := range p.rests() {
			end, isKnown := p.ends[deployRun{strategy: deploy.name, after: after}]
			control, hasControl := p.ends[deployRun{strategy: deploy.name, after: after, isControl: true}]
			if d.inFlight-1 <= i && i <= last && isKnown && hasControl {
				wanted = append(wanted, end)
				ofControl = append(ofControl, control)
			}
		}
	}
	if len(wanted) > 1 {
		return wanted, ofControl
	}
	wanted = []outcome.Listing{p.ends[deployRun{alone: old, repeated: deploy.repeated}], p.ends[deployRun{alone: current, repeated: deploy.repeated}]}
	return wanted, wanted[deploy.tested():][:1]
}

// compareDeploy is compare for a run with a deploy. The control run leaves out the same fields as
// the other, so that the same difference has the same words in both.
func (d *serviceDriver) compareDeploy(final bool, also []outcome.Difference) {
	p := d.deploys
	if len(d.stages) > 0 { // the plan has no deploy
		d.judged = true
		return
	}
	references, ofControl := d.deployReferences()
	fields := d.run.Usual.Restart.Fields
	if d.script.deploy.isControl {
		fields = p.form.CommonTo(nil, ofControl[0], d.listing).Fields()
		d.run.Restart.Fields = fields
	}
	common := p.form.CommonTo(slices.Concat(p.volatile, fields), references...)
	if d.script.deploy.isControl {
		references = ofControl
	}
	var wants []*outcome.Snapshot
	for _, reference := range references {
		wants = append(wants, common.Apply(reference))
	}
	o := common.Compare(common.Apply(p.before), wants, common.Apply(d.listing))
	d.judgeDeploy(outcome.Of(append(d.withoutConsequences(o), also...)...), final)
}

// withoutConsequences keeps only the steps that are refused, or else the flow's failure, if there
// is one. What those steps would have done is missing anyway.
func (d *serviceDriver) withoutConsequences(o outcome.Outcome) outcome.Outcome {
	var refusals outcome.Outcome
	for i, s := range d.steps[:min(len(d.steps), d.deploys.steps)] {
		if s.isSent() && s.err != nil && s.finalAnswer() != d.outline.steps[i].answer {
			why := []string{"  " + clip.To(redact.Text(s.err.Error()), 200)}
			refusals = append(refusals, outcome.Difference{Class: outcome.Failed, Line: s.Name + " " + s.finalAnswer(), Diff: why})
		}
	}
	switch {
	case len(refusals) > 0:
		return refusals
	case d.flow.failure != nil:
		return d.flow.difference()
	}
	return o
}

// judgeDeploy ends the run if a restart would have the outcome too, if that is harmless, or if the
// run has waited long enough.
func (d *serviceDriver) judgeDeploy(o outcome.Outcome, final bool) {
	if d.script.deploy.isControl {
		d.run.Restart.Clauses = o.Clauses()
		d.judged = final || len(o)+len(d.run.Restart.Fields) == 0
		return
	}
	isOfRestart := func(one outcome.Difference) bool { return slices.Contains(d.run.Usual.Restart.Clauses, one.Line) }
	own := slices.DeleteFunc(slices.Clone(o), isOfRestart)
	if len(own) == 0 && len(o) > 0 && !d.run.HasFaults && o[0].Class == outcome.Failed {
		why := "after any restart"
		if len(d.stages) > 0 && d.script.deploy.tested() > 0 {
			why = "in the rollout before it"
		}
		d.run.Warn(fmt.Sprintf("not checked: a part of the row %q, since %s %s", d.script.deploy.window, why, o[0].Line))
		d.run.Unjudged = true
	}
	var verdicts []*outcome.Verdict
	if len(own) > 0 {
		verdicts = append(verdicts, d.approvals.Judge(outcome.Ending{Outcome: own, Causes: []outcome.Cause{{Kind: d.stage.cause}}}, nil))
	}
	if final || len(verdicts) == 0 || verdicts[0].Status != outcome.NotApproved {
		d.verdicts = verdicts
		d.judged = true
	}
}
