package reports

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Result is the outcome of one checked item: a run, many runs, a mutant or a test. Every format is
// written from a list of them; see Formats.
type Result struct {
	// Kind groups results: "scenario", "explore", "mutant", "go test".
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Runs is how many simulated runs it covers, and Failed how many of them had a violation.
	Runs   int `json:"runs,omitempty"`
	Failed int `json:"failed,omitempty"`
	// Took is wall-clock time. Without it, a result is reproducible byte for byte.
	Took time.Duration `json:"took,omitempty"`
	// Note says what a reader must know, such as that a limit cut a search short.
	Note string `json:"note,omitempty"`
	// Remarks, if set, replace the note on a page, where each is a sentence of its own.
	Remarks []string `json:"-"`
	// OnlyNote says that the result has nothing but its note, which concerns a whole search. No
	// format counts it, or lists it among the results.
	OnlyNote bool `json:"-"`
	// Skipped says why nothing was checked. A skipped result does not count as one that holds.
	Skipped string `json:"skipped,omitempty"`
	// Inconclusive says that a skipped result fails its command, which had to check it.
	Inconclusive bool `json:"inconclusive,omitempty"`
	// IsError says that an error has stopped an inconclusive result. Skipped has its whole text.
	IsError bool `json:"error,omitempty"`
	// Advice, if set, says what to do about an inconclusive result.
	Advice string `json:"-"`
	// IsExcused says that a skipped result leaves nothing to check: its failure is known, or its
	// window does not exist. A strict gate lets it pass.
	IsExcused bool `json:"-"`
	// IsAbsent says that it is the window that does not exist. Such a result does not limit a pass.
	IsAbsent bool `json:"-"`
	// IsRow says that the result is a row of a crash table, which JUnit shows as one test case.
	IsRow bool `json:"-"`
	// Checks lists what was checked. A result without any holds, unless it was skipped.
	Checks []Check `json:"checks"`
	// Reproduce is the command line that repeats it.
	Reproduce string `json:"reproduce,omitempty"`
	// Page is the file of its own page, if there is one beside the results.
	Page string `json:"page,omitempty"`
	// Origin is the line that asks for the result, such as an entry of the gate file. Code scanning
	// shows a violation there if it has no line of its own.
	Origin Location `json:"-"`
	// Causes lists the causes of which the result is the best example. A format adds those
	// of the violations that have none yet.
	Causes []Cause `json:"causes,omitempty"`
	// Margins lists the lines that fail only on a slow machine. Only stress sets it.
	Margins []Margin `json:"margins,omitempty"`
	// CrashTables lists the crash tables of a package's tests, or that of the engine. Only the gate
	// sets it.
	CrashTables []TestTable `json:"crashTables,omitempty"`
}

// Check is one condition that must hold, such as an invariant, with its violations.
type Check struct {
	ID         string      `json:"id,omitempty"` // "I3", if it has one
	Name       string      `json:"name"`
	Statement  string      `json:"statement,omitempty"`
	Violations []Violation `json:"violations"`
	Notes      []string    `json:"notes,omitempty"` // exemptions that a conditional invariant applied
	// Unlisted is the number of violations that were counted, less the length of Violations. A
	// search lists only one for each invariant.
	Unlisted int `json:"-"`
	// Exercise is what an invariant checked, in the result of one run. Runs is in how many runs it
	// checked something, in that of several.
	Exercise *properties.Exercise `json:"exercise,omitempty"`
	Runs     *explore.RunCount    `json:"runs,omitempty"`
}

// Violation is one failure of a check, with the context needed to understand it.
type Violation struct {
	What string `json:"what"`
	// Harm, if set, says in a few words what the violation means for a service. It is the headline.
	Harm string `json:"-"`
	// Fix, if set, is the usual remedy.
	Fix string `json:"-"`
	// Test, Invariant, Message, Seed and Locations are set for the failure of a simulated run. Test
	// includes the subtest, and for the engine it names the run.
	Test      string  `json:"test,omitempty"`
	Invariant string  `json:"invariant,omitempty"`
	Message   string  `json:"message,omitempty"`
	Seed      *uint64 `json:"seed,omitempty"`
	// Finding names the bug, if the violation is an outcome of an application. The name outlasts
	// edits of the code.
	Finding string `json:"finding,omitempty"`
	// Class says what that application's client was told, such as "told success". IsMinor says
	// that findings of that class seldom need a fix. They fail the test all the same.
	Class   string `json:"class,omitempty"`
	IsMinor bool   `json:"is_minor,omitempty"`
	// Locations lists the lines to look at, the most telling first.
	Locations []Location `json:"locations,omitempty"`
	// Window has the calls of the crash window, in their order.
	Window []WindowCall `json:"window,omitempty"`
	// Step and Time are the scheduler's step and the virtual time, of simulated runs.
	Step int           `json:"step,omitempty"`
	Time time.Duration `json:"time,omitempty"`
	// Plan is the run's plan, one fault or scheduling decision per line.
	Plan []string `json:"plan,omitempty"`
	// Story is the run's timeline, or an excerpt of a long one, as multi-line text.
	Story string `json:"story,omitempty"`
	// Path is the few events that lead to the violation, each with its source line.
	Path []Turn `json:"path,omitempty"`
	// Lines is the call stack that issued the step's command, innermost first.
	Lines     []explore.Line `json:"lines,omitempty"`
	Reproduce string         `json:"reproduce,omitempty"`
	// Page is the file of the run's page, if there is one beside the results.
	Page string `json:"page,omitempty"`
	// Cause is the rank of its Cause, or zero if it has none.
	Cause int `json:"cause,omitempty"`

	// found is the cause in its record, or nil.
	found *finding.Cause
	// causeTitle is set if its cause has no story, so that a format shows the violation's own.
	causeTitle string
	// isWorded says that What is a whole sentence, which needs no step before it.
	isWorded bool
}

// WindowCall is a call that a fault has come before or after.
type WindowCall struct {
	Call string `json:"call"`
	// Fate says what has become of it, such as "done" or "never sent".
	Fate string `json:"fate"`
	// Location is zero if no line of the user's code makes the call.
	Location Location `json:"location,omitzero"`
}

// Turn is an event on the way to a violation.
type Turn struct {
	What string       `json:"what"`
	Line explore.Line `json:"line"`
}

// Status is the verdict of a result.
type Status string

// The statuses.
const (
	Holds    Status = "holds"
	Violated Status = "violated"
	Skipped  Status = "skipped"
)

// Status says whether all checks hold.
func (r *Result) Status() Status {
	switch {
	case slices.ContainsFunc(r.Checks, func(c Check) bool { return len(c.Violations) > 0 }):
		return Violated
	case r.Skipped != "":
		return Skipped
	}
	return Holds
}

// Fails reports whether the result fails its command: it has a violation, or is inconclusive.
func (r *Result) Fails() bool { return r.Status() == Violated || r.Inconclusive }

// Title names the check with its ID.
func (c *Check) Title() string { return strings.TrimSpace(c.ID + " " + c.Name) }

// Label is Title for people: it has the plain name.
func (c *Check) Label() string { return properties.Plain(c.Title()) }

// Add merges in the result of another run of the same item.
func (r *Result) Add(other Result) {
	if r.Runs > 0 {
		r.Count(other.exercised())
	}
	r.Runs, r.Failed, r.Took = r.Runs+other.Runs, r.Failed+other.Failed, r.Took+other.Took
	for _, check := range other.Checks {
		i := slices.IndexFunc(r.Checks, func(c Check) bool { return c.Title() == check.Title() })
		if i < 0 {
			r.Checks = append(r.Checks, check)
			continue
		}
		r.Checks[i].Violations = append(r.Checks[i].Violations, check.Violations...)
		r.Checks[i].Unlisted += check.Unlisted
	}
}

// CountViolations counts the violations of a further run, without listing them.
func (r *Result) CountViolations(s *Summary) {
	for i := range r.Checks {
		check := &r.Checks[i]
		if check.Name == asExpected {
			check.Unlisted += len(s.Unexpected)
		}
		for _, p := range s.Properties {
			if p.ID == check.ID {
				check.Unlisted += len(p.Violations)
			}
		}
	}
}

// asExpected names the check of a scenario's outcome.
const asExpected = "as expected"

// Checked checks a run against all invariants and its scenario's expectations. bug is the mutant
// planted in it.
func Checked(run *scenarios.Run, bug scenarios.Bug) Result { return checked(run, bug, true) }

// maxListed is how many violations of one check a run's result lists. A broken engine can repeat
// one thousands of times, and each has a timeline.
const maxListed = 10

// checked is Checked. Without context the violations have no timeline and no lines of source, which
// take a replay of the run.
func checked(run *scenarios.Run, bug scenarios.Bug, withContext bool) Result {
	summary := Summarize(run)
	result := Result{
		Kind: "scenario", Name: strings.TrimSpace(summary.Scenario + " " + summary.Variant), Runs: 1,
		Reproduce: summary.Reproduce,
	}
	if run.Scenario == nil {
		result.Kind = "run"
	}
	reporter := violationReporter{name: cmp.Or(result.Name, result.Kind), run: run, bug: bug, reproduce: summary.Reproduce}
	describe := reporter.violation
	if !withContext {
		describe = func(v properties.Violation) Violation { return Violation{What: v.What, Step: v.Step, Time: v.Time} }
	}
	if summary.Compared {
		check := Check{Name: asExpected, Statement: "The run comes out as its scenario says.", Violations: []Violation{}}
		for _, difference := range summary.Unexpected {
			check.Violations = append(check.Violations, describe(properties.Violation{
				Property: check.Name, Step: summary.Steps, Time: lastTime(run), What: difference,
			}))
		}
		result.Checks = append(result.Checks, check)
	}
	for _, verdict := range properties.Check(run.Journal) {
		check := checkOf(verdict.Property)
		check.Notes, check.Exercise = verdict.Notes, new(verdict.Exercise())
		check.Unlisted = max(0, len(verdict.Violations)-maxListed)
		for _, violation := range verdict.Violations[:len(verdict.Violations)-check.Unlisted] {
			check.Violations = append(check.Violations, describe(violation))
		}
		result.Checks = append(result.Checks, check)
	}
	if result.Status() == Violated {
		result.Failed = 1
	}
	return result
}

func lastTime(run *scenarios.Run) time.Duration {
	return run.Journal.Events[len(run.Journal.Events)-1].Time
}

func checkOf(p properties.Property) Check {
	return Check{ID: p.ID, Name: p.Name, Statement: p.Statement, Violations: []Violation{}}
}

// Found is a failure from a search, with the command line that reproduces it.
type Found struct {
	*explore.Failure
	Reproduce string
}

// Searched returns the result of a search: a check for every invariant, with the failures found.
func Searched(name string, runs, failed int, found []Found) Result {
	result := Result{Kind: "explore", Name: name, Runs: runs, Failed: failed}
	for _, p := range properties.Everything() {
		check := checkOf(p)
		for _, f := range found {
			if f.Violation.Property == check.Title() {
				check.Violations = append(check.Violations, f.describe())
			}
		}
		result.Checks = append(result.Checks, check)
	}
	return result
}

func (f Found) describe() Violation {
	reporter := violationReporter{name: f.Name, run: f.Outcome.Run, subject: f.Subject, reproduce: f.Reproduce}
	return reporter.violation(f.Violation)
}

// violationReporter adds context to the violations of one run. It computes what they share once, on
// first use.
type violationReporter struct {
	name      string
	run       *scenarios.Run
	bug       scenarios.Bug
	subject   explore.Subject // nil: the run's workload
	reproduce string

	callers   *explore.Callers
	names     *names
	sentences []string // of each event
}

func (t *violationReporter) violation(v properties.Violation) Violation {
	if t.callers == nil {
		if t.subject == nil {
			t.subject = rerun(t.run, t.bug)
		}
		t.callers = explore.CallersOf(t.subject, &explore.Outcome{Run: t.run})
		t.names = namesOf(t.run.Journal)
		sentence := Sentence(t.run.Journal)
		for i := range t.run.Journal.Events {
			t.sentences = append(t.sentences, sentence(&t.run.Journal.Events[i]))
		}
	}
	failure := explore.Failure{Outcome: &explore.Outcome{Run: t.run}, Violation: v}
	record := runner.Explain(failure.Core()).Record
	record.TestName = t.name
	record.Issuers = t.callers.SourcesAt(v.Step)
	record.Reproduce = t.reproduce
	violation := ViolationOf(record, v.What, timelineAround(t.run.Journal, t.sentences, v))
	violation.isWorded = false
	violation.Lines = t.callers.At(v.Step)
	violation.Path = t.path(v)
	return violation
}

// path omits events without a source line, such as a crash before the first command.
func (t *violationReporter) path(v properties.Violation) (turns []Turn) {
	for _, i := range leadingTo(t.run.Journal, v, nil, t.names, t.sentences) {
		event := &t.run.Journal.Events[i]
		if lines := t.callers.At(event.Step); len(lines) > 0 {
			what := fmt.Sprintf("%s, %s: %s", page.FormatDuration(event.Time), t.run.Journal.ProcessName(event.Process),
				t.names.Abbreviate(t.sentences[i]))
			turns = append(turns, Turn{what, lines[0]})
		}
	}
	return turns
}

// sentence says what is wrong, and where.
func (v *Violation) sentence() string {
	if v.Step == 0 || v.isWorded {
		return v.What
	}
	return fmt.Sprintf("at step %d (%v): %s", v.Step, v.Time, v.What)
}

// details returns the full text of a violation.
func (v *Violation) details() string {
	var b strings.Builder
	b.WriteString(v.sentence() + "\n")
	if v.Fix != "" && !strings.Contains(v.Story, v.Fix) {
		fmt.Fprintf(&b, "\nfix       %s\n", v.Fix)
	}
	if len(v.Lines) > 0 {
		fmt.Fprintf(&b, "\nissued by %s:%d (%s)\n", v.Lines[0].File, v.Lines[0].Line, v.Lines[0].Function)
	}
	if v.causeTitle != "" {
		fmt.Fprintf(&b, "\ncause     %s\n", v.causeTitle)
	}
	if len(v.Plan) > 0 {
		fmt.Fprintf(&b, "\n%s\n", strings.Join(v.Plan, "\n"))
	}
	if v.Story != "" {
		fmt.Fprintf(&b, "\n%s", v.Story)
	}
	if v.Reproduce != "" {
		fmt.Fprintf(&b, "\nreproduce %s\n", v.Reproduce)
	}
	return b.String()
}
