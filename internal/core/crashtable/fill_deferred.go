package crashtable

// Scenes that need references of their own. Those are played only when the scene's turn has come,
// so they delay neither the first finding nor the replay of another scene.

import (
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
}

// Omission says what is not checked of a race, and why. The zero value says nothing.
type Omission struct{ Title, Race string }

const spareTitle = "not raced unless -simtest.step names one of the two, since the flow has too many races"

// runDeferred returns the plans that it adds to those of the planner.
func (t *Filler) runDeferred() (all []Plan) {
	for _, scene := range t.Subject.Scenes {
		if !scene.IsDeferred || !t.selection.selects(Plan{Steps: scene.Routes, IsLikely: scene.IsLikely}) {
			continue
		}
		if scene.IsSpare && !t.selection.asksFor(scene) {
			t.omitted = append(t.omitted, Omission{spareTitle, scene.Race})
			continue
		}
		if t.Err != nil || t.IsEnough() {
			break
		}
		if t.Budget.IsCutOff() {
			t.selection.endedAt = "-timeout has left no time for some races"
			break
		}
		var plans []Plan
		plans, t.Err = t.planDeferred(scene)
		all = append(all, plans...)
	}
	t.runAll("further races", t.Shard, all)
	return all
}

func (t *Filler) planDeferred(scene Scene) ([]Plan, error) {
	prepared, err := t.Subject.Prepare(scene.Name, t.Simulate.play)
	t.Table.describe(prepared.Report)
	t.omitted = append(t.omitted, Omission{prepared.Omitted, scene.Race})
	if prepared.IsUnplayable && t.selection.asksFor(scene) {
		t.selection.unplayed = append(t.selection.unplayed, prepared.Omitted+": "+scene.Race)
	}
	if err != nil || prepared.IsUnplayable {
		return nil, err
	}
	baselines, err := t.runBaselines([]Scene{scene})
	if err != nil {
		return nil, err
	}
	return t.planner.addDeferred(baselines[0]), nil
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

func (t *Table) listOmissions(all []Omission) {
	races := map[string][]string{}
	for _, o := range all {
		if o.Title != "" && !slices.Contains(races[o.Title], o.Race) {
			races[o.Title] = append(races[o.Title], o.Race)
		}
	}
	for _, title := range slices.Sorted(maps.Keys(races)) {
		t.describe(ListAll(title, races[title]))
	}
	t.unchecked.Parts += len(races)
}
