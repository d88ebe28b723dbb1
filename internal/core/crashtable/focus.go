package crashtable

// Running a part of an application's table, as a developer does between two edits.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// Focus says which part is wanted. The zero value asks for the whole table.
type Focus struct {
	// IsQuick selects the likely plans.
	IsQuick bool
	// FailsFast ends the table at its first important finding, or with a minor one after the likely
	// plans.
	FailsFast bool
	// Finding is an outcome.Query. It selects the faults of the steps in its name, and ends the
	// table at the first run that shows the bug. Step selects those of one more step.
	Finding, Step string
}

// Turn is the time from the release of a step to the next release.
type Turn struct {
	Route    string
	From, To time.Duration
}

// stepsAt returns Plan.Steps. A fault that needs no call counts from the start of its span.
func (p *Planner) stepsAt(s search.Site) (routes []string) {
	if p.span.Window == otherWorkloads {
		return []string{otherWorkloads}
	}
	if p.baseline.Routes != nil {
		return p.baseline.Routes
	}
	at := max(s.Time, p.span.From.Time)
	for _, turn := range p.baseline.Turns {
		if turn.From <= at && at <= turn.To {
			routes = append(routes, turn.Route)
		}
	}
	if routes == nil {
		return []string{outcome.TheStart}
	}
	return routes
}

// mentions reports whether the name of a finding has a route.
func mentions(name, route string) bool { return strings.Contains(" "+name+" ", " "+route+" ") }

// selection is a Focus that has met its table.
type selection struct {
	Focus
	// query is Finding, and steps has the routes that get faults, or nil for all.
	query outcome.Query
	steps []string
	// seen has the status of each symptom that the query finds, and seenAs its name today.
	// ofOtherCause has the names of those that differ from the finding only in their cause.
	seen                 []outcome.Status
	seenAs, ofOtherCause []string
	// unplayed has lines about scenes that were asked for, but could not be run.
	unplayed []string
	// endedAt says why the table has ended early, or is "".
	endedAt string
	// isPastLikely says that the likely plans have run.
	isPastLikely bool
}

func (s *selection) parse() (err error) {
	if s.Finding != "" {
		s.query, err = outcome.ParseQuery(s.Finding)
		s.Finding = s.query.Text
	}
	return err
}

func (s *selection) chooseSteps(plans []Plan, subject *Subject) error {
	// A known bug prints no command, which would say if its fault lies in another step.
	// A flow's failure is named after the request that has noticed it.
	isAnywhere := func(name string) bool {
		return subject.Approvals.Knows(name) || strings.HasPrefix(name, outcome.FlowFails.Of("").Line)
	}
	if s.Step == "" && slices.ContainsFunc(s.query.Names, isAnywhere) {
		return nil
	}
	var all []string
	if len(subject.Grammar.Fields) > 0 {
		all = append(all, otherWorkloads)
	}
	for _, plan := range plans {
		all = append(all, plan.Steps...)
	}
	for _, scene := range subject.Scenes {
		all = append(all, scene.Routes...)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	if s.Step != "" && !slices.Contains(all, s.Step) {
		return fmt.Errorf("-simtest.step: no fault is injected in %q; the steps are %q", s.Step, all)
	}
	for _, route := range all {
		if route == s.Step || mentions(s.Finding, route) {
			s.steps = append(s.steps, route)
		}
	}
	return nil
}

func (s *selection) isOfRace() bool { return strings.Contains(s.Finding, outcome.RacesWith) }

// asksFor reports whether a scene has a race of the step, or that of the finding.
func (s *selection) asksFor(scene Scene) bool {
	isUnnamed := func(route string) bool { return !mentions(s.Finding, route) }
	return slices.Contains(scene.Routes, s.Step) || (s.isOfRace() && !slices.ContainsFunc(scene.Routes, isUnnamed))
}

func (s *selection) selects(plan Plan) bool {
	isOfStep := slices.ContainsFunc(plan.Steps, func(route string) bool { return slices.Contains(s.steps, route) })
	return (plan.IsLikely || !s.IsQuick) && (isOfStep || s.steps == nil || plan.Steps == nil)
}

// note takes each run's verdict in the order of the plans.
func (s *selection) note(v *Verdict, hasFailed bool) {
	endsNow := s.isPastLikely
	for _, harm := range v.harms {
		if harm.ending == nil {
			endsNow = endsNow || harm.Invariant != ""
			continue
		}
		endsNow = endsNow || harm.ending.HasUrgent()
		for i, symptom := range harm.ending.Symptoms {
			status := harm.ending.StatusOf(i)
			switch {
			case !s.query.HasName(harm.ending, i):
			case status != outcome.Approved && !s.query.HasCause(harm.ending, i):
				s.ofOtherCause = append(s.ofOtherCause, symptom.Origin.Name())
			default:
				s.seen = append(s.seen, status)
				s.seenAs = append(s.seenAs, symptom.Origin.Name())
			}
		}
	}
	if s.isStillThere() {
		s.endedAt = "the table has ended at the first run with that finding"
	}
	if hasFailed && endsNow {
		s.failFast()
	}
}

func (s *selection) failFast() {
	if s.FailsFast && s.Finding == "" {
		s.endedAt = "-failfast has ended the table"
	}
}

func (s *selection) isStillThere() bool {
	return slices.Contains(s.seen, outcome.NotApproved) || slices.Contains(s.seen, outcome.Known)
}

// lacks says which runs were left out, or returns "".
func (s *selection) lacks() string {
	what := "faults"
	if s.IsQuick {
		what = "likely faults"
	}
	switch {
	case s.endedAt != "":
		return s.endedAt + "."
	case s.steps != nil:
		return fmt.Sprintf("only the %s of %s were injected.", what, strings.Join(s.steps, " and "))
	case s.IsQuick:
		return "only the likely faults were injected, as Options.Quick or FENCEPOST_QUICK asks."
	}
	return ""
}

// Answer is what has become of Focus.Finding. Text is "" if none was asked for.
type Answer struct {
	Text         string
	IsStillThere bool
}

// answer takes whether every selected plan has a verdict.
func (s *selection) answer(t *Table, hasFailed, isComplete bool) Answer {
	var others []string
	for i, f := range t.Findings {
		names, _ := outcome.ParseName(f.Name) // without names it is not asked for
		t.Findings[i].isAsked = slices.ContainsFunc(names, func(name string) bool { return slices.Contains(s.seenAs, name) })
		isNear := s.steps == nil || slices.ContainsFunc(s.steps, func(route string) bool { return mentions(f.Name, route) })
		switch {
		case slices.ContainsFunc(names, func(name string) bool { return slices.Contains(s.ofOtherCause, name) }):
			t.Findings[i].isAsked = true
			others = append(others, fmt.Sprintf("another cause does the same harm: %s when: %s", f.Name, strings.Join(f.Causes, ", ")))
		case isNear && f.IsKnown:
			others = append(others, "still known: "+f.Name)
		case isNear:
			others = append(others, fmt.Sprintf("in its place, or beside it: %s (%s, %s)", f.Name, f.Severity, f.cause))
		}
	}
	text := "gone: " + s.Finding
	switch {
	case s.Finding == "":
		return Answer{}
	case s.isStillThere():
		text = s.knownStories(t) + "still there: " + s.Finding
		if len(s.query.Names) > 1 { // a fix may have removed the other origins
			text += "\nits first run shows: " + strings.Join(slices.Compact(slices.Sorted(slices.Values(s.seenAs))), "; ")
		}
		return Answer{Text: text, IsStillThere: true}
	case !isComplete || s.IsQuick:
		text = "not seen, but some of its runs are missing: " + s.Finding
	case len(s.ofOtherCause) > 0 && s.query.Cause == outcome.NoFault:
		text = "gone without a fault: " + s.Finding
	case len(s.ofOtherCause) > 0:
		text = "gone for that cause: " + s.Finding
	case len(s.seen) > 0:
		text = "only its approved harm is left: " + s.Finding
	}
	for _, other := range slices.Concat(slices.Compact(s.unplayed), others) {
		text += "\n" + other
	}
	if hasFailed && len(others) == 0 {
		text += "\nThe test fails for something else."
	}
	return Answer{Text: text, IsStillThere: len(s.ofOtherCause) > 0}
}

// knownStories tells the bug if it is a known one, of which a test prints only a line.
func (s *selection) knownStories(t *Table) (text string) {
	for _, f := range t.Findings {
		if f.IsKnown && f.isAsked {
			text += f.Story()
		}
	}
	return text
}

// noteSteps completes each finding whose name alone would not select its example.
func (t *Table) noteSteps(plans []Plan) {
	byKey := map[string]Plan{}
	for _, plan := range plans {
		byKey[plan.Key()] = plan
	}
	for i := range t.Findings {
		f := &t.Findings[i]
		example := byKey[f.FullPlan]
		isNamed := slices.ContainsFunc(example.Steps, func(route string) bool { return mentions(f.checkedAs, route) })
		isSpare := slices.ContainsFunc(t.scenes, func(s Scene) bool {
			return s.Name == example.Scene && (s.IsSpare || (s.IsOptional && !strings.Contains(f.checkedAs, outcome.RacesWith)))
		})
		if len(example.Steps) > 0 && (!isNamed || isSpare) {
			f.step = example.Steps[0]
		}
	}
}

// FocusOn returns what checks whether a finding is fixed.
func FocusOn(f *Finding) Focus {
	return Focus{Finding: f.checkedAs, Step: f.step}
}
