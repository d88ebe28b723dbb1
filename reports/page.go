package reports

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Page is the report of one run, as a self-contained HTML file. The same run gives the same bytes.
type Page struct {
	Result Result
	// Failure is the violation that the page is about; nil if the run holds.
	Failure *explore.Failure
	Run     *scenarios.Run
	Subject explore.Subject // reproduces the run; nil if that is impossible
	// Sentence describes an event, or returns "" to omit it. Default: as Timeline.
	Sentence func(*journal.Event) string
	// Evidence holds the journal indexes of events that the failure's story must include.
	Evidence []int
	// Table is the crash table of the run's test, or nil.
	Table *CrashTable
	// HasIndex says that the page lies beside an index.html, to which it links.
	HasIndex bool
	// Mutant names the bug that is planted in the run, if any.
	Mutant string
}

// PageOf returns the page of a run and its result from Checked. bug is the mutant planted in it.
func PageOf(run *scenarios.Run, bug scenarios.Bug, result Result) *Page {
	p := &Page{Result: result, Run: run, Subject: rerun(run, bug)}
	if outcome := explore.Judge(run); len(outcome.Violations) > 0 {
		p.Failure = &explore.Failure{Subject: p.Subject, Outcome: outcome, Violation: outcome.Violations[0]}
	}
	return p
}

// LeadWith makes the page about the first violation of the invariant with this ID, if the run has
// one. The run's other violations follow it.
func (p *Page) LeadWith(id string) {
	if p.Failure == nil || id == "" {
		return
	}
	for _, v := range p.Failure.Outcome.Violations {
		if idOf(v.Property) == id {
			p.Failure.Violation = v
			return
		}
	}
}

// rerun returns the subject that repeats the run; nil for a stored journal, which this build would
// attribute to the wrong source lines.
func rerun(run *scenarios.Run, bug scenarios.Bug) explore.Subject {
	if run.StoredHash != "" {
		return nil
	}
	return explore.Load{Workload: run.Workload, Bug: bug}
}

// PageOfFailure is the page of a run that a search has found.
func PageOfFailure(name string, found Found) *Page {
	j, result := found.Outcome.Journal, Result{Name: name, Runs: 1, Failed: 1, Reproduce: found.Reproduce}
	if slices.ContainsFunc(j.Events, func(e journal.Event) bool { return e.Kind == journal.EngineOpened }) {
		for _, verdict := range properties.Check(j) {
			check := checkOf(verdict.Property)
			check.Exercise = new(verdict.Exercise())
			result.Checks = append(result.Checks, check)
		}
	}
	for _, v := range found.Outcome.Violations {
		id, rest, _ := strings.Cut(v.Property, " ")
		at := slices.IndexFunc(result.Checks, func(c Check) bool { return c.ID == id && c.Name == rest })
		if at < 0 {
			at = slices.IndexFunc(result.Checks, func(c Check) bool { return c.Name == v.Property })
		}
		if at < 0 {
			result.Checks = append(result.Checks, Check{Name: v.Property})
			at = len(result.Checks) - 1
		}
		result.Checks[at].Violations = append(result.Checks[at].Violations, Violation{What: v.What, Step: v.Step, Time: v.Time})
	}
	return &Page{Result: result, Failure: found.Failure, Run: found.Outcome.Run, Subject: found.Subject}
}

// PageOfRecord returns the page of a run that cannot be replayed, such as one of real processes.
// The result holds its checks.
func PageOfRecord(run *scenarios.Run, result Result) *Page {
	p := &Page{Result: result, Run: run}
	for _, check := range result.Checks {
		if len(check.Violations) == 0 || p.Failure != nil && (check.ID == "" || idOf(p.Failure.Violation.Property) != "") {
			continue // prefer the first invariant to other checks
		}
		v := check.Violations[0]
		first := properties.Violation{Property: check.Title(), Step: v.Step, Time: v.Time, What: v.What}
		p.Failure = &explore.Failure{Outcome: &explore.Outcome{Run: run}, Violation: first}
	}
	return p
}

// Write writes the page.
func (p *Page) Write(out io.Writer) error {
	j, sentence := p.Run.Journal, p.Sentence
	if sentence == nil {
		sentence = Sentence(j)
	}
	names, run := namesOf(j), (&explore.Failure{Subject: p.Subject, Outcome: &explore.Outcome{Run: p.Run}}).Core()
	core := page.Page{
		Title: p.Result.Name, Reproduce: p.Result.Reproduce, Status: string(p.Result.Look()), Hash: p.Run.StoredHash,
		Run: run.Outcome, Subject: run.Subject, Checks: pageChecks(p.Result.Checks), Evidence: p.Evidence, Table: p.Table,
		Sentences: sentencesOf(j, sentence), HasIndex: p.HasIndex,
		Protocol: page.Protocol{Names: names, Draw: drawEngine(j, names), Lede: describeOutcome(j), Window: windowOf(j)},
	}
	if s := p.Run.Scenario; s != nil {
		core.Title, core.Variant, core.Headline = s.Name, p.Run.Variant.String(), s.Title
		if p.Result.Status() == Holds {
			core.Account = accountOf(p.Run, p.Result.Checks, core.Sentences)
		}
	}
	if p.Result.Status() == Skipped {
		core.Verdict = "Not checked"
		core.Headline = p.Result.unfinished().Reason
	}
	if p.Result.Status() == Skipped && p.Result.Inconclusive {
		core.Verdict = "Failed: it is inconclusive"
		core.Lede = strings.TrimSpace(p.Result.advice() + " " + core.Lede)
	}
	for _, remark := range p.Result.Remarks {
		core.Lede = strings.TrimSpace(core.Lede + " " + page.SentenceOf(remark))
	}
	if p.Mutant != "" {
		core.Title += " with the mutant " + p.Mutant
	}
	if p.Failure != nil {
		v := p.Failure.Violation
		core.Failure, core.InvariantID, core.Explanation = p.Failure.Core(), idOf(v.Property), staleWrite(j, v, names)
		// A user's own invariant names no document of the engine that a story could follow.
		if p.Sentence == nil || core.InvariantID != "" {
			core.Path = func() []int { return leadingTo(j, v, p.Evidence, names, core.Sentences) }
		}
	}
	return core.Write(out)
}

func pageChecks(checks []Check) (all []page.Check) {
	for _, c := range inDisplayOrder(checks) {
		check := page.Check{Label: c.Label(), Statement: c.Statement, Notes: c.Notes, Vacuous: c.Vacuous()}
		if c.Exercise != nil {
			check.Exercise = c.Exercise.String()
		}
		if len(c.Violations) > 0 {
			v := c.Violations[0]
			check.Violation = &properties.Violation{Property: c.Title(), Step: v.Step, Time: v.Time, What: v.What}
		}
		all = append(all, check)
	}
	return all
}

// describeOutcome summarizes the outcomes of all deliveries.
func describeOutcome(j *journal.Journal) string {
	outcomes := scenarios.Outcomes(j)
	starts, effects, ended := 0, 0, map[string]int{}
	for _, o := range outcomes {
		starts, effects = starts+o.Starts, effects+o.Effects
		ended[o.Status]++
	}
	if len(outcomes) == 0 {
		return ""
	}
	counts := fmt.Sprintf("%s, %s.", page.Plural(starts, "handler start"), page.Plural(effects, "side effect"))
	if len(outcomes) == 1 {
		took := " after " + page.FormatDuration(lastEnd(j)-outcomes[0].Stored)
		switch outcomes[0].Status {
		case "success":
			return "The event was delivered" + took + ": " + counts
		case "error":
			return "The delivery failed" + took + ": " + counts
		case "pending":
			return "The event was never delivered: " + counts
		}
		return "The event was never discovered: " + counts
	}
	text := fmt.Sprintf("%d of %d deliveries succeeded", ended["success"], len(outcomes))
	if failed := ended["error"]; failed > 0 {
		text += fmt.Sprintf(", %d failed", failed)
	}
	if left := len(outcomes) - ended["success"] - ended["error"]; left > 0 {
		text += fmt.Sprintf(", %d did not end", left)
	}
	return text + ": " + counts
}

// lastEnd is when the last delivery ended.
func lastEnd(j *journal.Journal) (end time.Duration) {
	for i := range j.Events {
		write, is := j.Events[i].Data.(*journal.Write)
		if is && (write.Point == string(protocol.DeliverySucceed) || write.Point == string(protocol.DeliveryFail)) {
			end = j.Events[i].Time
		}
	}
	return end
}

// windowOf describes the crash window in which a process died, using the crash table's text.
func windowOf(j *journal.Journal) string {
	for i := range j.Events {
		fault, is := j.Events[i].Data.(*journal.Fault)
		if !is || fault.Kind != faults.Crash {
			continue
		}
		for _, s := range scenarios.All {
			row := s.Row
			if row == nil || fault.Point != row.After && fault.Position != faults.Before ||
				fault.Point != row.Before && fault.Position == faults.Before {
				continue
			}
			return row.String()
		}
	}
	return ""
}
