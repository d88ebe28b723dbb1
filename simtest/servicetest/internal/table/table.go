// Package table puts an application into a crash table. It first plays the scenes without faults,
// which become the references. For each later run it lets package player play a scene of package
// rows, lets package judge compare the result, and asks the user's lines for the verdict.
package table

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/diskstate"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/origin"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// Test is a valid servicetest.Service, which documents its fields.
type Test struct {
	App player.Application
	// Subject has the claims.
	Subject                 crashtable.Subject
	DeployedFrom            string
	SetupOnce               bool
	OrderIndependent        bool
	Ignore, Approved, Known []string
}

// Table is what all runs of a test share. It changes only while it learns, when no other run is
// under way.
type Table struct {
	// Open is called once for every run.
	Open func(*simtest.World) (Test, error)
	// IsSearched says that the general search follows the table. That confirms no jumps.
	IsSearched bool
	Approvals  outcome.Approvals
	// Tracing, if set, gets all that origins are derived from. The yardstick keeps that.
	Tracing func(origin.Work, origin.Run, outcome.Ending)

	learned
	// probe is the run without faults that is under way, or nil.
	probe *probe
	spent spent
}

// learned is what the runs without faults have shown.
type learned struct {
	Library   judge.Library
	described report
	// warnings say why a pass would mean little.
	warnings []string
	steps
	// ofSetup is that of the work in a fresh run, if the others are not.
	ofSetup []string
	// earlier is nil unless the test has lines that may have been printed while more was compared.
	earlier func() []view
	files   *diskstate.Files
	// omitted has the records that are no part of the state.
	omitted omissions
	// vacuous says that no request is accepted.
	vacuous error

	workload rows.Workload
	// deploys is zero unless the table has their rows. differing is that of crashtable.Subject.
	deploys   rows.Deploys
	differing []string
	// entries is nil until all is learned.
	entries []rows.Entry
	// further has the race of each deferred scene. Those are learned from inOrder, which has the
	// runs of the whole flow.
	further map[string]*furtherRace
	inOrder []*probe
	// startSamples is nil unless the flow needs the IDs that a plain start generates.
	startSamples []outcome.Sample
	// free has the results of freedomOf.
	free map[string]freedom

	// isSlow says that the runs must be as slow as the survey, or they would end otherwise.
	isSlow bool
	// maxWait is the longest wait between two steps that is known to let nothing expire. It is 0 if
	// the flow tolerates any.
	maxWait time.Duration
	// copyRefusals is that of player.Pace. Only a flow that cannot wait has any.
	copyRefusals map[int]bool
	// saved is set if runs begin with what the first start has left.
	saved *player.SavedStart
}

// steps says what each step does, so that a difference can be traced to one.
type steps struct {
	work origin.Work
	// surveyed is the run that has shown that work.
	surveyed *observed.Observation
}

// Report describes the references.
func (t *Table) Report() []string { return t.described.lines }

// Build adds the processes of one run to its world.
func (t *Table) Build(w *simtest.World) {
	if err := t.build(w); err != nil {
		w.Stores().Fail(fmt.Errorf("servicetest: %w", err))
	}
}

func (t *Table) build(w *simtest.World) error {
	test, err := t.Open(w)
	if err != nil {
		return err
	}
	test.App.From = t.workload.App.From
	test.App.Routes = t.workload.App.Routes
	workload := rows.Workload{App: test.App, HasHosts: len(test.App.Hosts)+len(w.Stores().Hosts()) > 0, SetupOnce: test.SetupOnce}
	run := w.CrashTable(t.subject(test, workload))
	if t.probe != nil {
		t.probe.listRefusals = w.Stores().Refusals
		test.App.Caches = slices.Concat(test.App.Caches, t.probe.caches)
		play(w, run, test.App.AsReference(), t.probe.scene, t.probe.options(t, run))
		return nil
	}
	actions, err := traffic.Generated(run)
	if err != nil {
		return err
	}
	r := &trial{Table: t, run: run, entry: t.entryOf(run.Scene, actions), library: &t.Library, steps: t.steps, seen: &observed.Observation{}}
	if race := t.further[run.Scene]; race != nil {
		if race.err != nil {
			return race.err
		}
		r.library = race.library
		r.steps = *cmp.Or(race.steps, &r.steps)
	}
	run.Staging = r.entry.Staging
	run.MaxHold = r.entry.MaxHold
	run.Subject.Liveness = append(run.Subject.Liveness, r.harms)
	run.Subject.Manners = append(slices.Clip(run.Subject.Manners), r.manners)
	run.Subject.Spans = func() []crashtable.Span { return t.workload.Spans(r.entry, r.seen, run.FirstCheckup) }
	run.Subject.Turns = func() []crashtable.Turn { return rows.Turns(r.seen) }
	r.player = play(w, run, test.App, r.entry.Scene, r.options())
	return nil
}

func play(w *simtest.World, run *crashtable.Run, app player.Application, s scene.Scene, options player.Options) *player.Player {
	app = app.In(s)
	run.Subject.Workers = app.Workers()
	for _, name := range app.Effects.Names() {
		run.Effects = append(run.Effects, history.NamedEffect{Name: name})
	}
	return player.Play(w, run, app, s, options)
}

// entryOf returns the scene of a plan. If the plan names none of the table, that has its actions.
func (t *Table) entryOf(name string, actions scene.Actions) rows.Entry {
	entries := t.entries
	if race := t.further[name]; race != nil { // it may have chosen another meeting since
		entries = race.entries()
	}
	if i := slices.IndexFunc(entries, func(e rows.Entry) bool { return e.Listed.Name == name }); i >= 0 {
		return entries[i]
	}
	if i := slices.IndexFunc(entries, func(e rows.Entry) bool { return e.Listed.Apart == name }); i >= 0 && name != "" {
		return entries[i].Apart()
	}
	return t.workload.Generated(actions)
}

// sceneOf implements crashtable.Subject.SceneOf.
func (t *Table) sceneOf(name string) crashtable.Scene {
	if t.probe != nil {
		return crashtable.Scene{Start: t.probe.start}
	}
	listed := t.entryOf(name, nil).Listed
	if t.saved == nil {
		listed.Start = crashtable.Fresh
	}
	listed.HasOwnReferences = t.further[name] != nil
	return listed
}

func (t *Table) subject(test Test, workload rows.Workload) crashtable.Subject {
	s := test.Subject
	s.Rules.NeverGivesUp = true // an effect that may be lost is approved, and not named
	s.Grammar = workload.Grammar()
	s.PlainScene = rows.InOrder
	s.OutageIn = rows.RowOf(test.App.Roles()[0])
	if steps := t.workload.Outline.Steps; len(steps) > 0 {
		s.OutageIn = rows.RowOf(steps[0].Role)
	}
	if test.App.Flow != nil {
		s.MayIdle = player.MaxSleep + player.MaxSteps*player.Patience*test.App.Recovery
	}
	if test.SetupOnce {
		s.SlowScene = rows.FirstStart
	}
	s.Unreached = "a place in Service.Programs or Service.Funcs"
	s.Approvals = &t.Approvals
	s.Learn = func(play crashtable.Player) error {
		return (&learner{Table: t, test: test, play: play}).learn(workload)
	}
	s.Prepare = func(scene string, play crashtable.Player) (crashtable.Prepared, error) {
		return (&learner{Table: t, test: test, play: play}).prepare(scene)
	}
	s.SceneOf = t.sceneOf
	s.Spent = func(inStart string) string { return t.spent.describe(t.saved != nil, inStart) }
	s.Reference = t.Report()
	s.Unchecked = t.described.unchecked
	s.Differing = t.differing
	s.Vacuous = t.vacuous
	for _, e := range t.entries {
		if e.IsUnlisted {
			s.Unlisted = append(s.Unlisted, e.Listed)
		} else if !e.Listed.IsControl {
			s.Scenes = append(s.Scenes, e.Listed)
		}
	}
	return s
}

// paceOf gives each step as long as its work has taken, in whichever version the scene may run.
func (t *Table) paceOf(s scene.Scene) player.Pace {
	longest := cmp.Or(t.maxWait, t.workload.App.Recovery)
	pace := player.Pace{FurtherWork: longest, MaxWait: t.maxWait, CopyRefusals: t.copyRefusals, Pauses: t.workload.Outline.Pauses}
	if t.isSlow {
		return pace
	}
	pace.SkipsIdle = !t.IsSearched
	for i, step := range t.workload.Outline.Steps {
		lag := step.Lag
		if old := t.deploys.Old.Steps; s.Versions != nil && i < len(old) {
			lag = max(lag, old[i].Lag)
		}
		pace.Work = append(pace.Work, min(longest, lag))
	}
	return pace
}

func invalid(problem error) error {
	return fmt.Errorf("%w: servicetest: %w", simtest.ErrInvalid, problem)
}
