package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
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

	stall time.Duration // the longest, of the machine or the database

	// A scenario has one run, and the outcomes of the events that its fault has hit.
	window   string // the row of a table
	run      *scenarios.Run
	outcomes []scenarios.Outcome

	// A service's row has a round, whose job has that life.
	round *player.Round
	life  *queue.Description
	// isAbsent says that the queue has no such window. isSummary says that the report is no row.
	isAbsent, isSummary bool
	// isAtMostOnce says that the job's subscription allows no retry.
	isAtMostOnce bool

	ofService   bool
	sawHandlers bool     // of the service, in some round
	collections []string // the service's own, which are compared
	isForeign   bool     // the service does not follow the protocol
	known       *Known
	accepted    []reports.Check // the failed checks that are known
	knownLines  []string        // that have accepted those
	assumptions []string        // see study.Study.Assumptions
	doubt       string          // why a pass holds only in part, or ""
	provisos    []string        // which end the line of a pass
	connections []string        // see Config.connections
	unknown     map[string]int  // the service's commands that were not recognized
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

// requireOneChecked makes the rows inconclusive if all are out of the service's reach, since they
// would pass without having checked anything.
func requireOneChecked(rows ...*Report) {
	if slices.ContainsFunc(rows, func(r *Report) bool { return r.Holds() || r.Result.Fails() }) {
		return
	}
	for _, r := range rows {
		r.inconclusive(strings.TrimPrefix(r.Result.Skipped, notCheckedPrefix))
	}
}

// unlessInconclusive returns the error, unless it only makes the run inconclusive.
func (r *Report) unlessInconclusive(ctx context.Context, err error) error {
	why := whyInconclusive(ctx, err)
	if why == "" {
		return err
	}
	r.inconclusive(why)
	return nil
}

// whyInconclusive returns "" for no error, and for one that leaves nothing to report. After Ctrl-C
// the runs so far still count.
func whyInconclusive(ctx context.Context, err error) string {
	switch {
	case err != nil && ctx.Err() != nil:
		return "interrupted"
	case errors.Is(err, rig.ErrInconclusive):
		return strings.TrimPrefix(err.Error(), inconclusivePrefix)
	}
	return ""
}

// judge checks the invariants with the IDs, or all for nil, after the checks that the caller has
// made.
func (r *Report) judge(j *journal.Journal, ids []string, first ...reports.Check) reports.Result {
	result := r.Result
	result.Runs, result.Failed, result.Checks = 1, 0, first
	var verdicts []properties.Verdict
	if ids == nil || len(ids) > 0 {
		verdicts = properties.Check(j)
	}
	for _, verdict := range verdicts {
		p := verdict.Property
		if ids != nil && !slices.Contains(ids, p.ID) {
			continue
		}
		c := reports.Check{ID: p.ID, Name: p.Name, Statement: p.Statement, Notes: verdict.Notes}
		c.Exercise = new(verdict.Exercise())
		for _, v := range verdict.Violations {
			c.Violations = append(c.Violations, reports.Violation{
				What: v.What, Step: v.Step, Time: v.Time, Reproduce: result.Reproduce,
			})
		}
		result.Checks = append(result.Checks, c)
	}
	if result.Status() == reports.Violated {
		result.Failed = 1
	}
	return result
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
func (r *Report) limits() (all []string) {
	if r.stall > 0 {
		all = append(all, fmt.Sprintf("The machine or the database stalled for up to %v. "+
			"Timing checks are relaxed around a stall", r.stall.Round(time.Millisecond)))
	}
	if r.ofService && !r.sawHandlers && !r.isForeign {
		all = append(all, "Handlers were not judged: "+invisibleHandlers)
	}
	return append(all, r.connections...)
}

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
	if r.doubt != "" {
		verdict = strings.Replace(verdict, "HOLDS", "HOLDS ONLY IN PART", 1) + ". " + r.doubt
	}
	return strings.Join(append([]string{verdict}, r.provisos...), ". ")
}
