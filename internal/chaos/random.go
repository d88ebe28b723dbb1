package chaos

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/storm"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// randomRun collects the rounds of a run with random faults.
type randomRun struct {
	*Report
	config *Config
	out    io.Writer

	events     int
	injected   []faults.Fault
	hitWorker  bool
	uncompared []string       // the service's own collections
	vitals     []storm.Vitals // after each round
}

func (r *randomRun) addRound(round *storm.Round) error {
	j := round.Journal
	r.events += round.Events
	r.injected = append(r.injected, round.Faults...)
	r.hitWorker = r.hitWorker || slices.ContainsFunc(j.Events, func(e journal.Event) bool {
		return e.Kind == journal.FaultStruck && strings.HasPrefix(j.ProcessName(e.Process), "worker-")
	})
	r.vitals = append(r.vitals, round.Vitals)
	r.stall = max(r.stall, round.Slow)
	known := len(r.accepted)
	result := r.judge(round)
	verdict := "everything holds"
	if len(r.accepted) > known {
		verdict = "only known failures"
	}
	r.uncompared = round.Data.Unlisted
	if result.Failed > 0 {
		verdict = fmt.Sprint("VIOLATIONS: ", len(violationLines(result.Checks...)))
		if path, err := r.keep(round, result); err != nil {
			r.warn(fmt.Sprintf("could not save round %d: %v", round.Number, err))
		} else {
			verdict += "; " + path + " lists all, with the timeline"
		}
	}
	r.Result.Add(result)
	if round.Events+len(round.Faults)+result.Failed == 0 {
		return nil // The time was up when the round began.
	}
	_, err := fmt.Fprintf(r.out, "round %d: %d events, %d faults, %.1f s%s: %s\n", round.Number,
		round.Events, len(round.Faults), round.Lasted.Seconds(), resources(round.Vitals), verdict)
	for _, c := range result.Checks {
		if lines := violationLines(c); len(lines) > 0 {
			fmt.Fprintf(r.out, "  FAIL  %s\n", lines[0]) // The file has the others.
			printStory(r.out, c)
		}
	}
	return err
}

// judge returns the result of a round without its known failures.
func (r *randomRun) judge(round *storm.Round) reports.Result {
	var checks []reports.Check
	for _, c := range r.checksOf(round.Round) {
		f, isFailed := check.FindingOf(c)
		if !isFailed {
			checks = append(checks, c)
			continue
		}
		c = r.config.explain(f, "", &observed{journal: round.Journal})
		if line := r.config.Known.Accepting(f.Name(), ""); line != "" {
			r.accept(c, line)
		} else {
			checks = append(checks, c)
		}
	}
	return r.resultWith(checks)
}

// keep saves a failed round, since its timing cannot be replayed.
func (r *randomRun) keep(round *storm.Round, result reports.Result) (path string, err error) {
	file := fmt.Sprintf("round-%d.html", round.Number)
	page := reports.PageOfRecord(&scenarios.Run{Journal: round.Journal}, result)
	r.Pages = append(r.Pages, Page{file, page})
	for _, c := range result.Checks {
		for i := range c.Violations {
			c.Violations[i].Page = file
		}
	}
	var record bytes.Buffer
	violations := strings.Join(violationLines(result.Checks...), "\n")
	fmt.Fprintf(&record, "%s\n\n%s\n\n", result.Reproduce, violations)
	if err := reports.Timeline(&record, round.Journal); err != nil {
		return "", err
	}
	fmt.Fprintf(&record, "\njournal\n%s\n", strings.Join(round.Journal.Lines(), "\n"))
	return r.config.saveRound(round, record.Bytes())
}

// resources lists what a process holds, as far as it is known.
func resources(v storm.Vitals) (text string) {
	for _, held := range []struct {
		count int
		unit  string
	}{{v.Memory, "MB"}, {v.Files, "files"}, {v.Goroutines, "goroutines"}} {
		if held.count > 0 {
			text += fmt.Sprintf(", %d %s", held.count, held.unit)
		}
	}
	return text
}

// finish adds the checks that span all rounds.
func (r *randomRun) finish() {
	if len(r.uncompared) > 0 {
		r.warn(`random faults have no reference, so only "simrun table" compares ` + strings.Join(r.uncompared, ", "))
	}
	steady := reports.Check{Name: "steady", Statement: "A long-lived worker leaks no resources."}
	for _, grown := range storm.Grown(r.vitals) {
		steady.Violations = append(steady.Violations, reports.Violation{What: grown})
		fmt.Fprintf(r.out, "  FAIL  steady: worker-1 leaks %s\n", grown)
	}
	r.Result.Checks = append(r.Result.Checks, steady)
	switch {
	case r.events == 0:
		r.inconclusive("no event was published")
	case !r.hitWorker:
		r.inconclusive("no fault was injected into a worker; try a longer --duration")
	default:
		r.Result.Checks = append(r.Result.Checks, reports.Check{
			Name: "put to the test", Statement: "Events were published, and a fault hit a worker.",
		})
	}
	counts := map[faults.Kind]int{}
	for _, fault := range r.injected {
		counts[fault.Kind]++
	}
	var kinds []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		kinds = append(kinds, fmt.Sprintf("%s %d", kind, counts[kind]))
	}
	fmt.Fprintf(r.out, "\n%d events and %d faults: %s\n",
		r.events, len(r.injected), strings.Join(kinds, ", "))
}
