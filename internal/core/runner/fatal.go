package runner

// Fatal errors, such as a stack overflow, end the whole test binary. Package worker starts another,
// in which the run that caused one is a finding.

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Suspect is a search that may have ended an earlier worker.
type Suspect struct {
	// Search is its name for the supervisor.
	Search string
	// Run runs a plan without announcing it.
	Run func(plan faults.Plan, seed uint64)
	// Given says that it runs one plan of the user's, which stays as it is.
	Given bool
	// Start is the virtual time at which its runs start.
	Start time.Time
}

// FatalFailure returns the failure with which the search has ended an earlier worker, or nil.
func (s Suspect) FatalFailure() *finding.Failure {
	death := worker.Fatal(s.Search, s.try)
	if death == nil {
		return nil
	}
	run := fatalRun{announced: death.Runs[0], violation: fatalViolation(death.Report), start: s.Start}
	run.violation.Measured = run.announced.Measured
	plan, _ := faults.Parse(run.announced.Plan)                    // this binary has printed it
	outcome, _ := run.Run(plan, run.announced.Seed, world.Hooks{}) // it fails only for another plan
	return &finding.Failure{Name: fmt.Sprint("seed ", outcome.Seed), Subject: run, Outcome: outcome, Violation: run.violation, Shrunk: true}
}

// try repeats the runs that were under way when a worker died. Each death costs a process, so there
// is no shrinking, but each single fault is tried before its whole plan.
func (s Suspect) try(suspects []worker.Run) {
	const maxSingles = 32
	var all []worker.Run
	for _, suspect := range suspects {
		all = append(all, suspect)
		plan, _ := faults.Parse(suspect.Plan) // this binary has printed it
		for i := 0; i < min(len(plan.Faults), maxSingles) && !s.Given; i++ {
			single := search.WithoutFaults(plan)
			single.Faults = plan.Faults[i : i+1]
			suspect.Plan = single.String()
			all = append(all, suspect)
		}
	}
	slices.SortStableFunc(all, func(a, b worker.Run) int { return strings.Count(a.Plan, "\n") - strings.Count(b.Plan, "\n") })
	for _, run := range all {
		plan, _ := faults.Parse(run.Plan)
		done := worker.Announce(run)
		s.Run(plan, run.Seed)
		done()
	}
}

// fatalRun stands in for a subject that must not run again. It cannot be shrunk, and has no events.
type fatalRun struct {
	announced worker.Run
	violation finding.Violation
	start     time.Time
}

// Run implements finding.Subject.
func (f fatalRun) Run(plan faults.Plan, seed uint64, _ world.Hooks) (*finding.Outcome, error) {
	if seed != f.announced.Seed || plan.String() != f.announced.Plan {
		return nil, errors.New("simtest: another plan might end the test binary again")
	}
	j := &journal.Journal{}
	j.Append(journal.Event{Kind: journal.RunStarted, Data: &journal.Start{Clock: f.start.UnixMilli()}})
	j.Append(journal.Event{Kind: journal.RunEnded, Data: &journal.End{Reason: "a fatal error"}})
	if plan.Goroutines != nil {
		j.Goroutines.Switches = plan.Goroutines.Switches
	}
	return &finding.Outcome{Seed: seed, Plan: plan, Journal: j, Violations: []finding.Violation{f.violation}}, nil
}

// printedFrame matches a function and its line in a traceback.
var printedFrame = regexp.MustCompile(`(?m)^(?:created by )?(\S+?)(?:\([^()]*\))?(?: in goroutine \d+)?\n\t(.*\.go:\d+)`)

// fatalViolation shortens the runtime's report to its message and to the stack of the run. The
// report is all that a dead process leaves, so here text has to be parsed.
func fatalViolation(report string) finding.Violation {
	const maxFrames = 12
	_, message, _ := strings.Cut(report, "fatal error: ")
	v := finding.Violation{Property: finding.NoFatal, What: firstLine(message), InCode: true}
	for goroutine := range strings.SplitSeq(report, "\n\n") {
		if header := firstLine(goroutine); !strings.Contains(header, "synctest bubble") || v.Site != "" {
			continue
		}
		shown, last := 0, ""
		for _, frame := range printedFrame.FindAllStringSubmatch(goroutine, -1) {
			site := path.Base(frame[2])
			if site != last && shown < maxFrames && simos.OfUser(frame[1], frame[2][:strings.LastIndex(frame[2], ":")]) {
				if shown++; shown == 1 {
					v.Site, v.InCode = site, !strings.Contains(site, "_test.go:")
					file, _, _ := strings.Cut(frame[2], ".go:")
					v.At = simos.SourceOf(runtime.Frame{Function: frame[1], File: file + ".go", Line: finding.LineAmong(site).Line})
				}
				v.What, last = v.What+"\n    "+site+" "+path.Base(frame[1]), site
			}
		}
	}
	return v
}

func firstLine(text string) string {
	first, _, _ := strings.Cut(text, "\n")
	return first
}
