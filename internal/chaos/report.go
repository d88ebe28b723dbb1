package chaos

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/study"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Report is the outcome of a chaos run. A run that is inconclusive, or whose fault is out of the
// service's reach, has the status reports.Skipped. Only the first of those fails.
type Report struct {
	Result reports.Result // of all rounds
	Pages  []Page

	observer

	// A scenario has one run, and the outcomes of the events that its fault has hit.
	run      *scenarios.Run
	outcomes []scenarios.Outcome
	// A row of a table has its name, and the timeline of its run.
	window, timeline string

	accepted    []reports.Check // the failed checks that are known
	knownLines  []string        // that have accepted those
	provisos    []string        // which end the line of a pass
	connections []string        // see Config.connections
}

// Page is the HTML page of a run or a round.
type Page struct {
	file string
	page *reports.Page
}

// Holds is false after a violation, and for a run that was skipped.
func (r *Report) Holds() bool { return r.Result.Status() == reports.Holds }

// Write writes the result and the pages. The page of a scenario replaces the overview.
func (r *Report) Write(dir string) error {
	result := r.Result
	result.Remarks = r.limits()
	if result.Note != "" {
		result.Remarks = append(result.Remarks, result.Note)
	}
	if err := reports.WriteFiles(dir, []reports.Result{result}); err != nil {
		return err
	}
	for _, p := range r.Pages {
		p.page.Result.Remarks = result.Remarks
		if p.file == "index.html" { // the run may have become inconclusive after its page was made
			p.page.Result.Skipped = result.Skipped
			p.page.Result.Inconclusive = result.Inconclusive
		}
	}
	return WritePages(dir, r.Pages)
}

// WritePages writes pages into an existing directory.
func WritePages(dir string, pages []Page) error {
	for _, p := range pages {
		var html bytes.Buffer
		p.page.HasIndex = p.file != "index.html"
		if err := p.page.Write(&html); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, p.file), []byte(redact.Known(html.String())), 0o666); err != nil {
			return err
		}
	}
	return nil
}

// PrefixPages prepares the report for a shared directory. Only a row or a failed run keeps its
// pages.
func (r *Report) PrefixPages(prefix string) {
	if !r.Result.Fails() && r.window == "" {
		r.Pages = nil
	}
	for i := range r.Pages {
		r.Pages[i].file = prefix + r.Pages[i].file
	}
	for _, c := range r.Result.Checks {
		for i := range c.Violations {
			if v := &c.Violations[i]; v.Page != "" {
				v.Page = prefix + v.Page
			} else if len(r.Pages) > 0 && r.Pages[0].file == prefix+scenarioPage {
				v.Page = r.Pages[0].file
			}
		}
	}
}

func (r *Report) warn(warning string) {
	r.Result.Note = strings.TrimPrefix(r.Result.Note+"; "+warning, "; ")
}

const (
	inconclusivePrefix = "inconclusive: "
	notCheckedPrefix   = "not checked: "
	absentPrefix       = "no such window: "
)

// inconclusive keeps the first reason why the run proves nothing. A violation still wins.
func (r *Report) inconclusive(reason string) {
	if !r.Result.Inconclusive {
		r.Result.Inconclusive = true
		r.Result.Skipped = inconclusivePrefix + strings.TrimPrefix(reason, inconclusivePrefix)
	}
}

// accept keeps a known failure out of the result, so that it does not look like a check that has
// passed.
func (r *Report) accept(c reports.Check, line string) {
	r.accepted = append(r.accepted, c)
	if !slices.Contains(r.knownLines, line) {
		r.knownLines = append(r.knownLines, line)
	}
}

// knownNote names the known failures of a report, or is empty.
func (r *Report) knownNote() string {
	if len(r.knownLines) == 0 {
		return ""
	}
	return "known failure: " + strings.Join(r.knownLines, "; known failure: ")
}

// unlessInconclusive returns the error, unless it only makes the run inconclusive.
func (r *Report) unlessInconclusive(ctx context.Context, err error) error {
	why := study.WhyInconclusive(ctx, err)
	if why == "" {
		return err
	}
	r.inconclusive(why)
	return nil
}

// resultWith returns the result of one run, without adding it to the report.
func (r *Report) resultWith(checks []reports.Check) reports.Result {
	result := r.Result
	result.Runs, result.Failed, result.Checks = 1, 0, checks
	for _, c := range checks {
		for i := range c.Violations {
			c.Violations[i].Reproduce = result.Reproduce
			result.Failed = 1
		}
	}
	return result
}

// invariantChecks checks the invariants with the IDs, or all for nil.
func invariantChecks(j *journal.Journal, ids []string) (checks []reports.Check) {
	for _, verdict := range properties.Check(j) {
		p := verdict.Property
		if ids != nil && !slices.Contains(ids, p.ID) {
			continue
		}
		c := reports.Check{ID: p.ID, Name: p.Name, Statement: p.Statement, Notes: verdict.Notes}
		c.Exercise = new(verdict.Exercise())
		for _, v := range verdict.Violations {
			c.Violations = append(c.Violations, reports.Violation{What: v.What, Step: v.Step, Time: v.Time})
		}
		checks = append(checks, c)
	}
	return checks
}

// recoveryCheck fails if deliveries were still pending when the run stopped waiting.
func recoveryCheck(settled bool) reports.Check {
	c := reports.Check{
		Name:      "recovery in time",
		Statement: "Every delivery completes within a minute of the last fault, or for a service, of the previous delivery.",
	}
	if !settled {
		c.Violations = []reports.Violation{{
			What: "expected recovery within a minute; saw pending deliveries or unsubscribed workers",
		}}
	}
	return c
}

// violationLines has a line for each violation.
func violationLines(checks ...reports.Check) (lines []string) {
	for _, c := range checks {
		for _, v := range c.Violations {
			where := ""
			if v.Step > 0 {
				where = fmt.Sprintf(", at step %d (%s)", v.Step, journal.Clock(v.Time))
			}
			lines = append(lines, c.Label()+where+": "+v.What)
		}
	}
	return lines
}

func (r *Report) conclude(out io.Writer) error {
	r.printRemarks(out, r.Result)
	_, err := fmt.Fprintf(out, "%s.\nThe faults repeat, their timing does not. Again: %s\n",
		r.verdict(), r.Result.Reproduce)
	return err
}

// limits returns a sentence, without its full stop, for each thing that the run could not observe.
func (r *Report) limits() []string { return append(r.observer.limits(), r.connections...) }

// printRemarks says what limits the verdict on the results.
func (r *Report) printRemarks(out io.Writer, results ...reports.Result) {
	for _, limit := range r.limits() {
		fmt.Fprintf(out, "%s.\n", limit)
	}
	if r.Result.Note != "" {
		fmt.Fprintf(out, "Warning: %s.\n", r.Result.Note)
	}
	if unchecked := reports.Unchecked(results...); unchecked != "" {
		fmt.Fprintln(out, unchecked)
	}
}

func (r *Report) verdict() string {
	switch r.Result.Status() {
	case reports.Violated:
		return "IT DOES NOT HOLD: see the lines with FAIL"
	case reports.Skipped:
		return "INCONCLUSIVE: " + strings.TrimPrefix(r.Result.Skipped, inconclusivePrefix)
	}
	verdict := "IT HOLDS: no check has failed"
	if len(r.accepted) > 0 {
		verdict = "IT HOLDS, apart from its known failures"
	}
	return strings.Join(append([]string{verdict}, r.provisos...), ". ")
}
