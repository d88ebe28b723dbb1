package reports

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Result is what came of one thing that was checked: a run, many runs, a mutant, a test. Every
// machine format is written from a list of them; see Formats.
type Result struct {
	// Kind groups results: "scenario", "explore", "mutant", "go test".
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Runs is how many simulated runs it stands for, and Failed how many of them violated
	// something.
	Runs   int `json:"runs,omitempty"`
	Failed int `json:"failed,omitempty"`
	// Took is the machine's time. A result without it is the same each time, byte for byte.
	Took time.Duration `json:"took,omitempty"`
	// Note says what a reader must know, such as that a limit cut a search short.
	Note string `json:"note,omitempty"`
	// Skipped says why nothing was checked. A skipped result does not count as one that holds.
	Skipped string `json:"skipped,omitempty"`
	// Checks are what was looked at. Without any, the result is about itself: it holds.
	Checks []Check `json:"checks"`
	// Reproduce is the command line that does it again.
	Reproduce string `json:"reproduce,omitempty"`
	// Page is the file of its own page, if there is one beside the results.
	Page string `json:"page,omitempty"`
}

// Check is one thing that must hold, such as a property, and where it did not.
type Check struct {
	ID         string      `json:"id,omitempty"` // "I3", if it has one
	Name       string      `json:"name"`
	Statement  string      `json:"statement,omitempty"`
	Violations []Violation `json:"violations"`
	Notes      []string    `json:"notes,omitempty"` // excuses that a conditional property has taken
}

// Violation is one place where a check does not hold, with what is needed to understand it.
type Violation struct {
	What string `json:"what"`
	// Step and Time are the scheduler's step and the virtual time, of simulated runs.
	Step int           `json:"step,omitempty"`
	Time time.Duration `json:"time,omitempty"`
	// Plan is what was chosen for the run, one fault or scheduling decision a line.
	Plan []string `json:"plan,omitempty"`
	// Story is what happened, as text of many lines.
	Story string `json:"story,omitempty"`
	// Path is the few events that lead to it, each with the line of source behind it.
	Path []Turn `json:"path,omitempty"`
	// Lines are the line of source that issued the command of the step, and those that called it.
	Lines     []explore.Line `json:"lines,omitempty"`
	Reproduce string         `json:"reproduce,omitempty"`
	// Page is the file of the run's page, if there is one beside the results.
	Page string `json:"page,omitempty"`
}

// Turn is an event on the way to a violation.
type Turn struct {
	What string       `json:"what"`
	Line explore.Line `json:"line"`
}

// Status is how a result came out.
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

// Title names the check with its ID.
func (c *Check) Title() string { return strings.TrimSpace(c.ID + " " + c.Name) }

// Add joins the result of another run of the same thing.
func (r *Result) Add(other Result) {
	r.Runs, r.Failed, r.Took = r.Runs+other.Runs, r.Failed+other.Failed, r.Took+other.Took
	for _, check := range other.Checks {
		i := slices.IndexFunc(r.Checks, func(c Check) bool { return c.Title() == check.Title() })
		if i < 0 {
			r.Checks = append(r.Checks, check)
			continue
		}
		r.Checks[i].Violations = append(r.Checks[i].Violations, check.Violations...)
	}
}

// Checked checks all properties of a run, and what its scenario expects. The bug is the one that
// was planted in it.
func Checked(run *scenarios.Run, bug scenarios.Bug) Result {
	summary := Summarize(run)
	result := Result{Kind: "scenario", Name: strings.TrimSpace(summary.Scenario + " " + summary.Variant), Runs: 1, Reproduce: summary.Reproduce}
	if run.Scenario == nil {
		result.Kind = "run"
	}
	teller := teller{run: run, bug: bug, reproduce: summary.Reproduce}
	if summary.Compared {
		check := Check{Name: "as expected", Statement: "The run comes out as its scenario says.", Violations: []Violation{}}
		for _, difference := range summary.Unexpected {
			check.Violations = append(check.Violations, teller.violation(properties.Violation{Step: summary.Steps, Time: lastTime(run), What: difference}))
		}
		result.Checks = append(result.Checks, check)
	}
	for _, verdict := range properties.Check(run.Journal) {
		check := checkOf(verdict.Property)
		check.Notes = verdict.Notes
		for _, violation := range verdict.Violations {
			check.Violations = append(check.Violations, teller.violation(violation))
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

// Found is a failure that a search has found, and the command line that shows it again.
type Found struct {
	*explore.Failure
	Reproduce string
}

// Searched is the result of a search through many runs: every property, with what was found.
func Searched(name string, runs, failed int, found []Found) Result {
	result := Result{Kind: "explore", Name: name, Runs: runs, Failed: failed}
	for _, p := range properties.Everything() {
		check := checkOf(p)
		for _, f := range found {
			if f.Violation.Property == check.Title() {
				check.Violations = append(check.Violations, f.tell())
			}
		}
		result.Checks = append(result.Checks, check)
	}
	return result
}

func (f Found) tell() Violation {
	teller := teller{run: f.Outcome.Run, subject: f.Subject, reproduce: f.Reproduce}
	return teller.violation(f.Violation)
}

// teller says of one run what is needed to understand its violations. What all of them have in
// common it finds out once, and only if there are any.
type teller struct {
	run       *scenarios.Run
	bug       scenarios.Bug
	subject   explore.Subject // nil: the run's workload
	reproduce string

	callers *explore.Callers
	story   string
	names   *names
	say     []string // of each event
}

func (t *teller) violation(v properties.Violation) Violation {
	if t.callers == nil {
		if t.subject == nil {
			t.subject = rerun(t.run, t.bug)
		}
		t.callers = explore.CallersOf(t.subject, &explore.Outcome{Run: t.run})
		t.listen()
	}
	return Violation{
		What: v.What, Step: v.Step, Time: v.Time, Plan: planLines(t.run), Story: t.story, Lines: t.callers.At(v.Step), Path: t.path(v), Reproduce: t.reproduce,
	}
}

// listen puts the run into words.
func (t *teller) listen() {
	j := t.run.Journal
	t.names, t.say = namesOf(j), make([]string, len(j.Events))
	sentence, next := Sentence(j), 0
	var story strings.Builder
	// a strings.Builder does not fail
	_ = j.Tell(&story, func(event *journal.Event) string {
		t.say[next] = sentence(event)
		next++
		return t.say[next-1]
	})
	t.story = story.String()
}

// path leaves out what no line of source is behind, such as a crash before the first command.
func (t *teller) path(v properties.Violation) (turns []Turn) {
	for _, i := range leadingTo(t.run.Journal, v, nil, t.names, t.say) {
		event := &t.run.Journal.Events[i]
		if lines := t.callers.At(event.Step); len(lines) > 0 {
			what := fmt.Sprintf("%s, %s: %s", short(event.Time), t.run.Journal.ProcessName(event.Process), t.names.in(t.say[i]))
			turns = append(turns, Turn{what, lines[0]})
		}
	}
	return turns
}

// sentence says what is wrong, and where.
func (v *Violation) sentence() string {
	if v.Step == 0 {
		return v.What
	}
	return fmt.Sprintf("at step %d (%v): %s", v.Step, v.Time, v.What)
}

// details is everything about a violation, as text.
func (v *Violation) details() string {
	var b strings.Builder
	b.WriteString(v.sentence() + "\n")
	if len(v.Lines) > 0 {
		fmt.Fprintf(&b, "\nissued by %s:%d (%s)\n", v.Lines[0].File, v.Lines[0].Line, v.Lines[0].Function)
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
