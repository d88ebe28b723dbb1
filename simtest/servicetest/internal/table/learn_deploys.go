package table

// The references of the rows with a deploy: each version alone, and the deploys between steps.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/revision"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

func (l *learner) linkRevision() (err error) {
	if l.test.DeployedFrom == "" {
		return nil
	}
	l.workload.App.From, err = revision.Lookup(l.test.DeployedFrom)
	if err != nil {
		return err
	}
	return l.workload.App.CheckRevision()
}

// learnDeploys returns the scenes of those rows.
func (l *learner) learnDeploys() ([]rows.Entry, error) {
	app := l.workload.App
	if app.From == nil || l.usual() == nil {
		return nil, nil
	}
	unfit, err := l.surveyOld()
	if unfit == nil && err == nil {
		unfit, err = l.learnVersions()
	}
	if unfit != nil {
		l.warnings = append(l.warnings, fmt.Sprintf("not checked: the deploy from %s, since %s. "+
			"If that version needs other arguments, give them in Service.OldPrograms", app.From, clip.To(redact.Text(unfit.Error()), 600)))
	}
	if unfit != nil || err != nil {
		return nil, err
	}
	if err := l.learnBetweenSteps(); err != nil {
		return nil, err
	}
	l.differing = l.Library.VersionsForm.CommonTo(l.Library.Volatile, l.alone(scene.Old).State, l.alone(scene.Current).State).Differing()
	l.describeDeploys()
	return l.deploys.Entries(), nil
}

func (l *learner) alone(v scene.Version) *observed.Observation {
	return l.Library.Usual(rows.AloneID(v, 0)).Plain
}

var errOtherAnswer = errors.New("its first step has another answer")

// surveyOld runs the old version alone. unfit says why it cannot begin the flow.
func (l *learner) surveyOld() (unfit, err error) {
	d := &l.deploys
	d.Workload = l.workload
	_, whole := d.Alone(scene.Old, 0)
	slow, err := l.probeOnce(whole, survey(cmp.Or(l.maxWait, d.App.Recovery)))
	if err != nil {
		return nil, err
	}
	d.Old = outline.Of(slow.Observation, d.App.Recovery)
	for i, s := range d.Old.Steps[:min(len(d.Old.Steps), len(d.Outline.Steps))] {
		if today := d.Outline.Steps[i]; d.Steps == i && s.Name == today.Name && s.Answer == today.Answer {
			d.Steps++
		}
	}
	d.IsCut = d.Steps < len(d.Outline.Steps) || slow.Flow != nil
	switch {
	case slow.Stage != nil:
		return fmt.Errorf("in that version %w", slow.stageError()), nil
	case slow.Setup != nil:
		return fmt.Errorf("that version fails the setup: %w", slow.Setup.Err), nil
	case !slow.IsComplete():
		return errors.New("that version fails without any fault"), nil
	case !d.IsCut || d.Steps > 0:
		return nil, nil
	}
	why := cmp.Or(l.refusal(slow), errOtherAnswer)
	if slow.Flow != nil {
		why = slow.Flow.Err
	}
	return fmt.Errorf("that version fails the flow from its start: %w", why), nil
}

// learnVersions plays each version alone, and learns the form of both.
func (l *learner) learnVersions() (unfit, err error) {
	d := &l.deploys
	var references []*judge.Reference
	add := func(id scene.ID, s scene.Scene, variations []variation) bool {
		probes, playErr := l.probeAll(s, variations)
		err = cmp.Or(err, playErr)
		if len(probes) > 1 {
			references = append(references, referenceOf(id, probes))
		}
		return len(probes) > 1
	}
	addAlone := func(v scene.Version, repeated int, variations []variation) bool {
		id, s := d.Alone(v, repeated)
		return add(id, s, variations)
	}
	for _, v := range []scene.Version{scene.Current, scene.Old} {
		if !addAlone(v, 0, allVariations(d.App.Roles())) {
			return fmt.Errorf("%s has no reference for the first %d steps", v, d.Steps), err
		}
	}
	for step := 1; step <= d.Steps && !d.App.SendsOnce; step++ {
		if addAlone(scene.Current, step, fewVariations) && addAlone(scene.Old, step, fewVariations) {
			d.Repeatable = append(d.Repeatable, step)
		}
	}
	// A migration may write what no fresh start does.
	migrated, _ := d.At(d.Strategies()[0], d.BetweenSteps()[d.Steps])
	add(migrated.ID(), migrated.Scene, fewVariations)
	l.Library.VersionsForm = l.Library.Learn(&l.Approvals.Ignored, references...)
	return nil, err
}

// learnBetweenSteps plays the deploys that those in flight are compared with, and their controls.
func (l *learner) learnBetweenSteps() error {
	old := l.alone(scene.Old)
	for _, strategy := range slices.DeleteFunc(l.deploys.Strategies(), func(s rows.Strategy) bool { return !s.MeetsWork() }) {
		for _, at := range l.deploys.BetweenSteps() {
			deploy, control := l.deploys.At(strategy, at)
			for _, e := range []rows.Entry{deploy, control} {
				played, err := l.probeOnce(e.Scene, plain)
				if err != nil {
					return err
				}
				if played.IsComplete() && played.HasAnswersOf(old) {
					l.Library.Add(&judge.Reference{ID: e.ID(), Plain: played.Observation})
				}
			}
			if restarted := l.Library.Usual(control.ID()); restarted != nil && strategy.From() == scene.Old {
				l.Library.Volatile = l.Library.VersionsForm.CommonTo(l.Library.Volatile, old.State, restarted.Plain.State).Fields()
			}
		}
	}
	return nil
}
