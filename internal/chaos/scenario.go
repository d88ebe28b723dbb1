package chaos

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/storm"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

const scenarioPage = "index.html"

// judgeScenario makes the report that of a scenario's run on the built-in worker.
func (r *Report) judgeScenario(run *storm.Result) {
	r.stall = run.Slow
	if slices.ContainsFunc(run.Unstruck, func(f faults.Fault) bool { return f.Kind == faults.Drop }) {
		r.inconclusive("no worker got a notification that could be dropped")
	}
	expected, open := expectedCheck(run.Unexpected(), run.Slow, run.Workload.LockTimeout)
	if open != "" {
		r.inconclusive(open)
	}
	expected.Violations = append(recoveryCheck(run.Settled).Violations, expected.Violations...)
	r.Result = r.resultWith(append([]reports.Check{expected}, invariantChecks(run.Journal, nil)...))
	r.keepRun(run.Run, scenarios.Outcomes(run.Journal)...)
}

// expectedCheck fails for the differences from a scenario's outcome. open says why it has no
// answer.
func expectedCheck(differences []string, stall, lease time.Duration) (c reports.Check, open string) {
	c = reports.Check{Name: "as in the simulation", Statement: "The outcome matches the scenario."}
	for _, difference := range differences {
		// A stall that can cost a lease is one more fault, which the scenario does not expect.
		if stall > lease/2 {
			open = "a stall may have changed the outcome: " + difference
		} else {
			c.Violations = append(c.Violations, reports.Violation{What: difference})
		}
	}
	return c, open
}

// keepRun keeps the only run of a report that has been judged.
func (r *Report) keepRun(run *scenarios.Run, outcomes ...scenarios.Outcome) {
	r.run = run
	r.outcomes = outcomes
	r.Pages = append(r.Pages, Page{scenarioPage, reports.PageOfRecord(run, r.Result)})
}

// printRun prints the timeline and the checks of a scenario's run.
func (r *Report) printRun(out io.Writer, s *scenarios.Scenario, isCompared bool) error {
	if err := reports.Timeline(out, r.run.Journal); err != nil {
		return err
	}
	fmt.Fprintln(out)
	switch {
	case !r.ofService || r.sawHandlers:
		for _, e := range r.outcomes {
			fmt.Fprintf(out, "handler starts: %d, side effects: %d, idempotency keys: %d, attempts: %s, delivery: %s\n\n",
				e.Starts, e.Effects, len(e.Keys), strings.Join(e.Attempts, ", "), e.Status)
		}
	case s.Name == "crash-after-side-effect" && r.Result.Skipped == "" && !isCompared:
		fmt.Fprint(out, "The handler ran twice for one event. Only your service knows whether its effect happened twice.\n\n")
	}
	fmt.Fprint(out, reports.PassedLines(r.Result.Checks))
	for _, c := range r.Result.Checks {
		for _, line := range violationLines(c) {
			fmt.Fprintf(out, "  FAIL  %s\n", line)
		}
		if isViolated(c) {
			printStory(out, c)
		}
	}
	_, err := fmt.Fprint(out, "\n", recoveryOf(r.run.Journal))
	return err
}

// printStory prints the details of a check's first violation: the values, and how to accept it.
func printStory(out io.Writer, c reports.Check) {
	for line := range strings.Lines(c.Violations[0].Story) {
		fmt.Fprint(out, "        ", inert.Text(line))
	}
}

// recovery is a run's first fault, and the end of its last delivery.
type recovery struct {
	fault               string // empty if there was none
	injected, completed time.Duration
}

func recoveryOf(j *journal.Journal) (r recovery) {
	inject := func(event journal.Event, what string) {
		if r.fault == "" {
			r.injected = event.Time
			r.fault = j.ProcessName(event.Process) + ": " + what
		}
	}
	for _, event := range j.Events {
		switch data := event.Data.(type) {
		case *journal.Fault:
			inject(event, fmt.Sprintf("%s, %s %s", data.Kind, data.Position, data.Point))
		case *journal.Obstacle:
			inject(event, "a dropped notification")
		case *journal.Write:
			switch data.Point {
			case string(protocol.DeliverySucceed), string(protocol.DeliveryFail):
				r.completed = event.Time
			}
		}
	}
	return r
}

func (r recovery) String() string {
	if r.fault == "" {
		return ""
	}
	text := "Injected into " + r.fault + ".\n"
	if r.completed > r.injected {
		text += fmt.Sprintf("The last delivery completed %.1f s later.\n", (r.completed - r.injected).Seconds())
	}
	return text
}

// label returns the time of the recovery, and its text in a table.
func (r recovery) label() (time.Duration, string) {
	switch {
	case r.fault == "":
		return 0, "no fault"
	case r.completed == 0:
		return 0, "never"
	}
	took := max(0, r.completed-r.injected)
	return took, fmt.Sprintf("%.1fs", took.Seconds())
}

func wrap(text string, width int) string {
	line := regexp.MustCompile(fmt.Sprintf(`(.{1,%d})( |$)`, width))
	return strings.TrimSpace(line.ReplaceAllString(strings.Join(strings.Fields(text), " "), "$1\n"))
}
