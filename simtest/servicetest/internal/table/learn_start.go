package table

// How the runs begin. With Service.SetupOnce, one run saves what the first start and the setup
// leave in the stores, and records the setup's answers. Memory cannot be saved, so another run has
// to show that it can be spared. From then on the references begin with those stores too. Only
// deploys and the scene of the first start are fresh, and have references of their own.

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/origin"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// savingSeed is that of no other run, which would generate the IDs that the stores already have.
const savingSeed = 0x5e7095e7095e7095

// learnBeginning settles the names of the requests, and how the runs begin. It takes the first
// survey, and returns one that has both.
func (l *learner) learnBeginning(first *probe) (*probe, error) {
	if !first.IsComplete() || (l.test.App.Flow == nil && !l.test.SetupOnce) {
		return first, nil
	}
	l.workload.Outline = outline.Of(first.Observation, l.test.App.Recovery)
	l.maxWait = first.waits
	defer func() { l.maxWait = 0 }()
	variations := fewVariations[1:2]
	if l.test.SetupOnce {
		variations = fewVariations[1:]
	}
	fresh, err := l.probeAll(first.scene, variations, first)
	if err != nil {
		return nil, err
	}
	var renames bool
	if l.test.App.Flow != nil {
		l.workload.App.Routes, renames = player.LearnRoutes(observationsOf(fresh)...)
	}
	if l.test.SetupOnce {
		resumed, err := l.saveAndResume(fresh)
		if err == nil {
			l.skip("not checked: faults while the programs still have the first start and Setup in memory, except at start-up. The runs begin as after a restart")
			return resumed, nil
		}
		l.saved = nil
		reason, _, _ := strings.Cut(redact.Text(err.Error()), "\n")
		l.note("Service.SetupOnce saves no time, since after a restart from the stores of the first start " + reason)
	}
	if renames {
		return l.survey()
	}
	return first, nil
}

func observationsOf(probes []*probe) (all []*observed.Observation) {
	for _, p := range probes {
		all = append(all, p.Observation)
	}
	return all
}

// saveAndResume sets saved, and returns a survey that begins with it. The last variation of the
// clock must work too, which it does not if the login of the setup expires soon.
func (l *learner) saveAndResume(fresh []*probe) (*probe, error) {
	l.saved = &player.SavedStart{}
	saving := varied(outcome.Plain, savingSeed, 1)
	saving.start = crashtable.Saving
	saved, err := l.probeOnce(scene.Scene{}, saving)
	if saved.Setup != nil {
		err = errors.Join(err, saved.Setup.Err)
	}
	if err != nil {
		return nil, fmt.Errorf("nothing can be run: %w", err)
	}
	var resumed *probe
	for _, v := range []variation{latest, fresh[0].variation} {
		if resumed, err = l.probeOnce(fresh[0].scene, v); err != nil {
			return nil, fmt.Errorf("nothing can be run: %w", err)
		}
		if err := resumed.otherCourse(fresh[0]); err != nil {
			return nil, err
		}
	}
	return resumed, l.compareWithFresh(resumed, fresh)
}

// otherCourse returns nil if the client of a run is told the same as that of another.
func (p *probe) otherCourse(usual *probe) error {
	if p.Setup != nil {
		return fmt.Errorf("the setup fails: %w", p.Setup.Err)
	}
	if p.Flow != nil {
		return fmt.Errorf("the flow fails: %w", p.Flow.Err)
	}
	if !p.IsComplete() || len(p.Sent()) != len(usual.Sent()) {
		return errors.New("the run fails")
	}
	for i, s := range p.Sent() {
		if s.Answer != usual.Sent()[i].Answer {
			return fmt.Errorf("%s %s", s.Name, s.Answer)
		}
	}
	return nil
}

// compareWithFresh allows the records that any restart adds. It also prepares the scene of the
// first start, which needs the fresh survey.
func (l *learner) compareWithFresh(resumed *probe, fresh []*probe) error {
	reference := referenceOf(rows.InAnyOrder, fresh)
	form := new(judge.Library).Learn(&l.Approvals.Ignored, reference)
	work := origin.WorkOf(fresh[0].Observation, l.workload.Outline, form, nil, &l.Approvals.Ignored)
	harms := slices.DeleteFunc(form.Compare(reference.Before, reference.Ends[0], form.Apply(resumed.State)), func(d outcome.Difference) bool {
		// The answers have no records. They are the same, although their steps may have new names.
		return !slices.ContainsFunc(d.Records, func(r outcome.Record) bool { return !work.IsBookkeeping(d.Source, r) })
	})
	if len(harms) > 0 {
		return errors.New(harms.Headline())
	}
	l.ofSetup = work.OfSetup
	survey, firstOutline := fresh[0].Observation, l.workload.Outline
	l.further[rows.FirstStart] = &furtherRace{
		entries: func() []rows.Entry { return l.entries },
		learn:   func(l *learner, own *furtherRace) error { return l.learnFirstStart(own, survey, firstOutline) },
	}
	return nil
}

// learnFirstStart plays the references of that scene.
func (l *learner) learnFirstStart(own *furtherRace, survey *observed.Observation, o outline.Outline) error {
	l.startsFresh = true
	probes, err := l.probeAll(l.workload.Scene(rows.Each(l.usual().Order)), l.variationsOfOrders())
	if err != nil || len(probes) == 0 {
		return err
	}
	references := withStart(l.samplesOfStart(probes), []*judge.Reference{referenceOf(rows.InAnyOrder, probes)})
	own.library.Form = own.library.Learn(&l.Approvals.Ignored, references...)
	own.steps = &steps{origin.WorkOf(survey, o, own.library.Form, own.library.Renewals, &l.Approvals.Ignored), survey}
	return nil
}
