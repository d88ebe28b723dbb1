package reports

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Summary is the result of one run, for machines.
type Summary struct {
	Scenario string   `json:"scenario"`
	Variant  string   `json:"variant"`
	Guard    string   `json:"guard,omitempty"` // overrides the scenario's guard
	Seed     uint64   `json:"seed"`
	Plan     []string `json:"plan"`
	// Unstruck lists the planned faults that were not triggered.
	Unstruck   []string            `json:"unstruck,omitempty"`
	Hash       string              `json:"hash"`
	Steps      int                 `json:"steps"`
	Holds      bool                `json:"holds"`
	Events     []scenarios.Outcome `json:"events"`
	Compared   bool                `json:"compared"` // with the scenario's expected outcome
	Unexpected []string            `json:"unexpected"`
	Properties []PropertyResult    `json:"properties"`
	Reproduce  string              `json:"reproduce"`

	// names is set if a check has failed.
	names *names
}

// PropertyResult is the verdict of one property.
type PropertyResult struct {
	ID         string   `json:"id"`
	Name       string   `json:"name"`
	Holds      bool     `json:"holds"`
	Violations []string `json:"violations"`
	Notes      []string `json:"notes,omitempty"` // exemptions that a conditional invariant applied
	properties.Exercise
}

// Summarize checks all properties and the scenario's expectation.
func Summarize(run *scenarios.Run) *Summary {
	s := &Summary{
		Scenario: "custom workload", Guard: string(run.Guard), Seed: run.Seed,
		Plan: planLines(run), Hash: cmp.Or(run.StoredHash, run.Journal.Hash()), Steps: run.Journal.Steps(),
		Events: scenarios.Outcomes(run.Journal), Compared: run.Compared(), Unexpected: run.Unexpected(), Reproduce: Reproduce(run),
	}
	for _, fault := range run.Unstruck {
		s.Unstruck = append(s.Unstruck, fault.String())
	}
	if s.Unexpected == nil {
		s.Unexpected = []string{} // encode as [], not null
	}
	if run.Scenario != nil {
		s.Scenario, s.Variant = run.Scenario.Name, run.Variant.String()
	}
	s.Holds = len(s.Unexpected) == 0
	for _, verdict := range properties.Check(run.Journal) {
		result := PropertyResult{
			ID: verdict.Property.ID, Name: verdict.Property.Name, Holds: len(verdict.Violations) == 0,
			Violations: []string{}, Notes: verdict.Notes, Exercise: verdict.Exercise(),
		}
		for _, violation := range verdict.Violations {
			result.Violations = append(result.Violations, violation.String())
		}
		s.Holds = s.Holds && result.Holds
		s.Properties = append(s.Properties, result)
	}
	if !s.Holds {
		s.names = namesOf(run.Journal)
	}
	return s
}

func planLines(run *scenarios.Run) []string {
	return strings.FieldsFunc(run.Plan.String(), func(r rune) bool { return r == '\n' })
}

// Reproduce is the command line that repeats a run from a file, or of a scenario's own plan. It is
// empty for a custom workload that is not saved.
func Reproduce(run *scenarios.Run) string {
	if run.Scenario == nil || run.Command != "" {
		return run.Command
	}
	line := shell.Simrun("--scenario", run.Scenario.Name, "--variant", run.Variant.String(),
		"--seed", fmt.Sprint(run.Seed))
	if run.Guard != "" {
		line += " --guard " + string(run.Guard)
	}
	if run.Plan.Schedule != "" {
		line += " --schedule " + string(run.Plan.Schedule)
	}
	if run.Workload.Through != scenarios.ThroughModel {
		line += " --through " + string(run.Workload.Through)
	}
	return line
}

// ReproduceFile is the command line that replays a saved run. mutant may be empty.
func ReproduceFile(path, mutant string) string {
	if strings.HasPrefix(path, "-") {
		path = "./" + path
	}
	if mutant != "" {
		return shell.Simrun("replay", path, "--mutant", mutant)
	}
	return shell.Simrun("replay", path)
}

// WriteJSON writes the summary as one JSON object.
func (s *Summary) WriteJSON(out io.Writer) error {
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	return encoder.Encode(s)
}

// WriteText writes the verdicts as text.
func (s *Summary) WriteText(out io.Writer) error {
	var b strings.Builder
	names := cmp.Or(s.names, &names{})
	for _, event := range s.Events {
		name := strings.TrimSpace(names.short[event.EventID] + " " + event.EventID)
		fmt.Fprintf(&b, "%s  group %s: handler starts: %d, side effects: %d, idempotency keys: %d, attempts: %s, delivery: %s\n",
			name, event.Group, event.Starts, event.Effects, len(event.Keys), numbered(event.Attempts), event.Status)
		if event.Executions > 0 {
			fmt.Fprintf(&b, "%s  executions under the guard: %d\n", name, event.Executions)
		}
	}
	b.WriteString("\n")
	atLeastOnce := strings.HasPrefix(s.Variant, string(engine.AtLeastOnce))
	again := slices.ContainsFunc(s.Events, func(event scenarios.Outcome) bool { return event.Effects > 1 })
	if again && atLeastOnce && s.Holds {
		b.WriteString("A side effect happened more than once. At-least-once delivery allows that.\n\n")
	}
	for _, fault := range s.Unstruck {
		fmt.Fprintf(&b, "  --    fault not triggered: %s\n", fault)
	}
	switch {
	case !s.Compared && s.Variant == "":
		b.WriteString("  --    no expected outcome: the workload is not a scenario\n")
	case !s.Compared:
		b.WriteString("  --    not compared with what the scenario expects, since this run has another guard\n")
	case len(s.Unexpected) == 0:
		b.WriteString("  ok    as the scenario expects\n")
	}
	for _, difference := range s.Unexpected {
		fmt.Fprintf(&b, "  FAIL  %s\n", names.Abbreviate(difference))
	}
	sorted := slices.Clone(s.Properties)
	slices.SortStableFunc(sorted, func(a, b PropertyResult) int { return properties.CompareIDs(a.ID, b.ID) })
	for _, p := range sorted {
		if p.Holds {
			b.WriteString(passedLine(p.ID, p.Name, p.Exercise))
		}
		for _, note := range p.Notes {
			fmt.Fprintf(&b, "  note  %-5s %s\n", p.ID, note)
		}
		for _, violation := range p.Violations {
			fmt.Fprintf(&b, "  FAIL  %s\n", names.Abbreviate(violation))
		}
		if statement := properties.StatementOf(p.ID); len(p.Violations) > 0 && statement != "" {
			fmt.Fprintf(&b, "        the guarantee: %s\n", statement)
		}
	}
	fmt.Fprintf(&b, "\njournal   %s (%d steps)\n", s.Hash, s.Steps)
	if s.Reproduce != "" {
		fmt.Fprintf(&b, "reproduce %s\n", s.Reproduce)
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// passedLine describes a check without a violation. It says "ok" only if something was checked.
func passedLine(id, name string, exercise properties.Exercise) string {
	mark, label := "ok", properties.Label(id, name)
	if exercise.Vacuous() {
		mark = "--"
	}
	if id != "" {
		label = fmt.Sprintf("%-4s %s", id, strings.TrimPrefix(label, id+" "))
	}
	if properties.IsConformance(id) {
		label += " (conformance)"
	}
	if counts := exercise.String(); counts != "" {
		label += ": " + counts
	}
	return fmt.Sprintf("  %s    %s\n", mark, label)
}

// PassedLines describes the checks without a violation, one per line.
func PassedLines(checks []Check) string {
	var b strings.Builder
	for _, check := range inDisplayOrder(checks) {
		if len(check.Violations) == 0 {
			b.WriteString(passedLine(check.ID, check.Name, *cmp.Or(check.Exercise, &properties.Exercise{})))
		}
	}
	return b.String()
}

func inDisplayOrder(checks []Check) []Check {
	sorted := slices.Clone(checks)
	slices.SortStableFunc(sorted, func(a, b Check) int { return properties.CompareIDs(a.ID, b.ID) })
	return sorted
}

func numbered(attempts []string) string {
	parts := make([]string, len(attempts))
	for i, attempt := range attempts {
		parts[i] = fmt.Sprintf("%d %s", i+1, attempt)
	}
	return strings.Join(parts, ", ")
}
