package crashtable

// Scenes that need references of their own. Those are played only when the scene's turn has come,
// so they delay neither the first finding nor the replay of another scene.

import (
	"errors"
	"maps"
	"slices"
)

// Prepared is what the references of a deferred scene have shown.
type Prepared struct {
	// Report continues Subject.Reference.
	Report []string
	// Omitted, if set, is the Title of an Omission.
	Omitted string
	// IsUnplayable says that the scene has no reference, and so gets no run.
	IsUnplayable bool
	// IsUntried says that its race may well happen all the same.
	IsUntried bool
	// Runs counts those of the references.
	Runs int
}

// Omission says what is not checked of a race, and why. The zero value says nothing.
type Omission struct{ Title, Race string }

const spareTitle = "not raced unless -simtest.step names one of the two, since the flow has too many races"

// The optional scenes may add a fifth to a table, with their references. A small table takes
// little time, so it may grow by more. One more scene is begun while it is likely to fit.
const shareOfOptional, minOptionalRuns, runsOfOptional = 5, 60, 15

// deferred is how far the deferred scenes have come.
type deferred struct {
	plans []Plan
	// optionalRuns counts those of the optional scenes.
	optionalRuns int
}

func (t *Filler) isSpare(scene Scene) bool {
	limit := max(minOptionalRuns, (len(t.planner.Plans)-len(t.deferred.plans))/shareOfOptional)
	return scene.IsSpare || (scene.IsOptional && t.deferred.optionalRuns+runsOfOptional > limit)
}

// runDeferred runs the likely scenes, or else the others.
func (t *Filler) runDeferred(likely bool) {
	for _, scene := range t.Subject.Scenes {
		if !scene.IsDeferred || scene.IsLikely != likely || !t.selection.selects(Plan{Trial: Trial{Scene: scene.Name}, Steps: scene.Routes, IsLikely: scene.IsLikely}) {
			continue
		}
		if t.isSpare(scene) && !t.selection.asksFor(scene) {
			t.omitted = append(t.omitted, Omission{spareTitle, scene.Race})
			t.Table.addUntried(scene.Race)
			continue
		}
		if t.Err != nil || t.IsEnough() {
			break
		}
		if t.Budget.IsCutOff() {
			t.selection.endedAt = noTimeForRaces
			break
		}
		var plans []Plan
		plans, t.Err = t.planDeferred(scene)
		t.deferred.plans = append(t.deferred.plans, plans...)
	}
	t.runAll("further races", t.Shard, t.deferred.plans)
}

const noTimeForRaces = "-timeout has left no time for some races"

// prepare ends early near the timeout, since the references of one race can take a dozen runs.
func (t *Filler) prepare(scene Scene) (_ Prepared, isCut bool, err error) {
	prepared, err := t.Subject.Prepare(scene.Name, func(v Variation) error {
		isCut = isCut || t.Budget.IsCutOff()
		if isCut {
			return errors.New(noTimeForRaces)
		}
		return t.Simulate.play(v)
	})
	return prepared, isCut, err
}

func (t *Filler) planDeferred(scene Scene) ([]Plan, error) {
	prepared, isCut, err := t.prepare(scene)
	if isCut {
		t.selection.endedAt = noTimeForRaces
		return nil, nil
	}
	t.deferred.count(scene, prepared.Runs)
	t.Table.describe(prepared.Report)
	t.omitted = append(t.omitted, Omission{prepared.Omitted, scene.Race})
	if prepared.IsUntried {
		t.Table.addUntried(scene.Race)
	}
	if prepared.IsUnplayable && prepared.Omitted != "" && t.selection.asksFor(scene) {
		t.selection.unplayed = append(t.selection.unplayed, prepared.Omitted+": "+scene.Race)
	}
	if err != nil || prepared.IsUnplayable {
		return nil, err
	}
	baselines, err := t.runBaselines([]Scene{scene})
	if err != nil {
		return nil, err
	}
	plans := t.planner.addDeferred(baselines[0])
	t.deferred.count(scene, len(plans))
	return plans, nil
}

func (d *deferred) count(scene Scene, runs int) {
	if scene.IsOptional {
		d.optionalRuns += runs
	}
}

// addDeferred returns the plans that it adds.
func (p *Planner) addDeferred(baseline Baseline) []Plan {
	known := len(p.Plans)
	p.baselines = append(p.baselines, baseline)
	p.baseline = &baseline
	p.trial = Trial{Scene: baseline.Name}
	p.withoutFaults()
	if !baseline.Failed {
		p.inSpans()
	}
	return p.Plans[known:]
}

// describe adds nothing twice, since the scenes of one race have the same references.
func (t *Table) describe(lines []string) {
	t.Reference = slices.Clone(t.Reference) // the subject has it too
	for _, line := range lines {
		if !slices.Contains(t.Reference, line) {
			t.Reference = append(t.Reference, line)
		}
	}
}

// addUntried makes a pass partial.
func (t *Table) addUntried(race string) {
	if !slices.Contains(t.unchecked.Untried, race) {
		t.unchecked.Untried = append(slices.Clip(t.unchecked.Untried), race)
	}
}

func (t *Table) listOmissions(all []Omission) {
	races := map[string][]string{}
	for _, o := range all {
		if o.Title != "" && !slices.Contains(races[o.Title], o.Race) {
			races[o.Title] = append(races[o.Title], o.Race)
		}
	}
	for _, title := range slices.Sorted(maps.Keys(races)) {
		t.describe(ListAll(title, races[title]))
		t.unchecked.Races += len(races[title])
	}
}
