package crashtable

// Running a part of an application's table, as a developer does between two edits.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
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
	// Only is a scene and a column, as in "in-order, crash". It selects the plans that have both.
	Only string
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
	// scene and column are those of Only, or "". table has the cell of each plan.
	scene, column string
	table         *Table
	// broken has a line for each other violation, such as a panic.
	broken []string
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

func (s *selection) parse(subject *Subject) (err error) {
	if s.Only != "" {
		s.scene, s.column, _ = strings.Cut(s.Only, ", ")
		s.IsQuick = false
		if !slices.Contains(subject.columns(), s.column) {
			return fmt.Errorf("-simtest.only takes a scene and a column, as in \"in-order, crash\"; the columns are %q", subject.columns())
		}
	}
	if !slices.Contains(subject.SceneNames(), s.scene) { // a fix may have removed or renamed the race
		s.scene = ""
	}
	if s.Finding != "" {
		s.query, err = outcome.ParseQuery(s.Finding)
		s.Finding = s.query.Text
	}
	return err
}

// scenesOf returns those that get a run without faults at once. The first tells polls from work.
func (s *selection) scenesOf(subject *Subject) (all []Scene) {
	for i, scene := range subject.Scenes {
		if !scene.IsDeferred && (i == 0 || s.scene == "" || s.scene == scene.Name) {
			all = append(all, scene)
		}
	}
	return all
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
	isAsked := func(route string) bool { return route == s.Step || strings.HasPrefix(route, s.Step+"?") }
	if s.Step != "" && !slices.ContainsFunc(all, isAsked) {
		return fmt.Errorf("-simtest.step: no fault is injected in %q; the steps are %q", s.Step, all)
	}
	for _, route := range all {
		if isAsked(route) || mentions(s.Finding, route) {
			s.steps = append(s.steps, route)
		}
	}
	return nil
}

func (s *selection) isOfRace() bool { return strings.Contains(s.Finding, outcome.RacesWith) }

// asksFor reports whether a scene has a race of the step, or that of the finding.
func (s *selection) asksFor(scene Scene) bool {
	isUnnamed := func(route string) bool { return !mentions(s.Finding, route) }
	return scene.Name == s.scene || slices.Contains(scene.Routes, s.Step) || (s.isOfRace() && !slices.ContainsFunc(scene.Routes, isUnnamed))
}

func (s *selection) selects(plan Plan) bool {
	isOfStep := slices.ContainsFunc(plan.Steps, func(route string) bool { return slices.Contains(s.steps, route) })
	isOfCell := s.column == "" || len(plan.Faults) == 0 || s.table.Cells[plan.Cell].Fault == s.column
	isOfScene := s.scene == "" || plan.Scene == s.scene
	return isOfCell && isOfScene && (plan.IsLikely || !s.IsQuick) && (isOfStep || s.steps == nil || plan.Steps == nil)
}

// note takes each run's verdict in the order of the plans.
func (s *selection) note(v *Verdict, hasFailed bool) {
	endsNow := s.isPastLikely
	for _, harm := range v.harms {
		if harm.ending == nil {
			if harm.Invariant != "" {
				endsNow = true
				s.broken = append(s.broken, "beside it: "+clip.FirstLine(harm.What))
			}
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
	case s.Only != "":
		return fmt.Sprintf("only the runs of %q were made.", s.Only)
	case s.steps != nil:
		return fmt.Sprintf("only the %s of %s were injected.", what, strings.Join(s.steps, " and "))
	case s.IsQuick:
		return "only the likely faults were injected, as Options.Quick or FENCEPOST_QUICK asks."
	}
	return ""
}

// Answer is what has become of Focus.Finding. Text is "" if none was asked for. Its first line has
// the verdict, which alone decides the test.
type Answer struct {
	Text   string
	IsGone bool
}

// answer takes whether every selected plan has a verdict. It leaves the table only the findings
// that it is about.
func (s *selection) answer(t *Table, isComplete bool) Answer {
	if s.Finding == "" {
		return Answer{}
	}
	lines := []string{"gone: " + s.Finding}
	if s.isStillThere() {
		lines[0] = "still there: " + s.Finding
		if len(s.query.Names) > 1 { // a fix may have removed the other origins
			lines = append(lines, "its first run shows: "+strings.Join(slices.Compact(slices.Sorted(slices.Values(s.seenAs))), "; "))
		}
	} else if !isComplete || s.IsQuick {
		lines[0] = "not seen, but some of its runs are missing: " + s.Finding
	} else if len(s.seen) > 0 {
		lines = append(lines, "only its approved harm is left")
	}
	var asked []Finding
	for _, f := range t.Findings {
		names, _ := outcome.ParseName(f.Name) // without names it is not asked for
		isAmong := func(seen []string) bool {
			return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(seen, name) })
		}
		switch {
		case isAmong(s.seenAs) && s.isStillThere():
			asked = append(asked, f)
			if f.IsKnown { // of which a test prints only a line
				lines = append(lines, f.Story())
			}
		case isAmong(s.ofOtherCause):
			lines = append(lines, fmt.Sprintf("another cause does the same harm: %s when: %s", f.Name, strings.Join(f.Causes, ", ")))
		case f.IsKnown:
			lines = append(lines, "still known: "+f.Name)
		default:
			lines = append(lines, fmt.Sprintf("in its place, or beside it: %s (%s, %s)", f.Name, f.Severity, f.cause))
		}
	}
	t.Findings = asked
	if t.review != nil {
		lines = append(lines, t.review.Gone...)
	}
	slices.Sort(s.broken)
	lines = slices.Concat(lines, slices.Compact(s.unplayed), firstOf(slices.Compact(s.broken), maxBlocks, "violations"))
	return Answer{Text: strings.Join(lines, "\n"), IsGone: !s.isStillThere() && isComplete && !s.IsQuick}
}

// noteSteps gives each finding the part of the table that has its example.
func (t *Table) noteSteps(plans []Plan) {
	for i := range t.Findings {
		f := &t.Findings[i]
		k := slices.IndexFunc(plans, func(plan Plan) bool { return t.Cells[plan.Cell].Fault == f.Fault && plan.Key() == f.FullPlan })
		if k < 0 {
			continue
		}
		example := plans[k]
		f.only = example.Scene + ", " + f.Fault
		if len(example.Steps) > 0 && !slices.ContainsFunc(example.Steps, func(route string) bool { return mentions(f.checkedAs, route) }) {
			f.step = example.Steps[0]
		}
	}
}

// FocusOn returns what checks whether a finding is fixed.
func FocusOn(f *Finding) Focus {
	return Focus{Finding: f.checkedAs, Step: f.step, Only: f.only}
}
