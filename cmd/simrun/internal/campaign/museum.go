package campaign

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/museum"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// ExhibitResult is the result of running one twin (faulty or fixed) of an exhibit.
type ExhibitResult struct {
	Name       string `json:"name"`
	Source     string `json:"source"`
	Story      string `json:"story"`
	Promise    string `json:"promise"`
	Strikes    string `json:"strikes"`
	Fixed      bool   `json:"fixed"`
	Seed       uint64 `json:"seed"`
	Runs       int    `json:"runs"`
	Broken     string `json:"broken,omitempty"` // the first violation
	Step       int    `json:"step,omitempty"`
	Finished   int    `json:"finished"` // jobs, over all runs
	Hash       string `json:"hash"`     // of the last journal
	AsExpected bool   `json:"as_labelled"`

	last *journal.Journal
	time time.Duration
}

// Museum runs public bugs of job queues, each in a faulty and a fixed version.
type Museum struct {
	Fixed, JSON bool
	Seed        uint64
	Runs        int
	Report      string // a folder
}

// Run runs the named exhibit, or all if the name is empty.
func (v Museum) Run(name string, out io.Writer) (holds bool, err error) {
	if name == "" && v.Report != "" {
		return false, errors.New("museum --report needs the name of one bug")
	}
	if name == "" {
		return v.runAll(out)
	}
	exhibit, err := museum.Lookup(name)
	if err != nil {
		return false, err
	}
	return v.runOne(exhibit, out)
}

// runTwin runs an exhibit until its invariant is violated, at most v.Runs times.
func (v Museum) runTwin(e *museum.Exhibit) (*ExhibitResult, error) {
	s := &ExhibitResult{
		Name: e.Name, Source: e.Source, Story: e.Story, Promise: e.Promise, Strikes: e.Strikes, Fixed: v.Fixed,
		Seed: v.Seed,
	}
	for ; s.Runs < v.Runs && s.Broken == ""; s.Runs++ {
		s.Seed = v.Seed + uint64(s.Runs)
		result, err := e.Run(museum.Options{Fixed: v.Fixed, Seed: s.Seed, Shuffled: v.Runs > 1})
		if err != nil {
			return nil, err
		}
		s.Finished += result.Finished
		s.last, s.Hash = result.Journal, result.Journal.Hash()
		if result.Broken != nil {
			s.Broken, s.Step, s.time = result.Broken.What, result.Broken.Step, result.Broken.Time
		}
	}
	s.AsExpected = (s.Broken == "") == v.Fixed
	return s, nil
}

// runAll runs both twins of every exhibit.
func (v Museum) runAll(out io.Writer) (holds bool, err error) {
	holds = true
	var results []*ExhibitResult
	for i := range museum.Exhibits {
		for _, v.Fixed = range []bool{false, true} {
			s, err := v.runTwin(&museum.Exhibits[i])
			if err != nil {
				return false, err
			}
			holds = holds && s.AsExpected
			results = append(results, s)
		}
	}
	if v.JSON {
		return holds, WriteJSON(out, results)
	}
	var b strings.Builder
	for _, s := range results {
		if !s.Fixed {
			fmt.Fprintf(&b, "%s: %s\n  %s\n  expects  %s\n  fault    %s\n", s.Name, s.Story, s.Source, s.Promise, s.Strikes)
		}
		fmt.Fprintf(&b, "  %s\n", s.verdict())
		if s.Fixed {
			b.WriteString("\n")
		}
	}
	b.WriteString("simrun museum NAME shows the timeline.\n")
	_, err = io.WriteString(out, b.String())
	return holds, err
}

// verdict summarizes the result in one line.
func (s *ExhibitResult) verdict() string {
	twin, unexpected := "faulty", ""
	if s.Fixed {
		twin = "fixed "
	}
	if !s.AsExpected {
		unexpected = "   UNEXPECTED"
	}
	if s.Broken == "" {
		return fmt.Sprintf("%s   holds; runs: %d, jobs done: %d%s", twin, s.Runs, s.Finished, unexpected)
	}
	return fmt.Sprintf("%s   violated with seed %d, at step %d (%v): %s%s", twin, s.Seed, s.Step, s.time, s.Broken, unexpected)
}

// runOne runs one twin of an exhibit and prints the timeline of its last run.
func (v Museum) runOne(e *museum.Exhibit, out io.Writer) (holds bool, err error) {
	s, err := v.runTwin(e)
	if err != nil {
		return false, err
	}
	if err := v.writeReport(s); err != nil {
		return false, err
	}
	if v.JSON {
		return s.AsExpected, WriteJSON(out, s)
	}
	fmt.Fprintf(out, "%s: %s\n%s\n\nexpects  %s\nfault    %s\n\n", s.Name, s.Story, s.Source, s.Promise, s.Strikes)
	if err := museum.Timeline(out, s.last, s.Step); err != nil {
		return false, err
	}
	_, err = fmt.Fprintf(out, "\n%s\n\njournal   %s\nreproduce %s\n", s.verdict(), s.Hash, v.reproduce(s))
	return s.AsExpected, errors.Join(err, PrintReportFiles(out, v.Report))
}

func (v Museum) reproduce(s *ExhibitResult) string {
	twin := ""
	if v.Fixed {
		twin = " --fixed"
	}
	return fmt.Sprintf("%s%s --seed %d --runs %d", shell.Simrun("museum", s.Name), twin, v.Seed, v.Runs)
}

// writeReport writes the last run of the twin.
func (v Museum) writeReport(s *ExhibitResult) error {
	if v.Report == "" {
		return nil
	}
	check := reports.Check{Name: s.Promise}
	if s.Broken != "" {
		check.Violations = []reports.Violation{{What: s.Broken, Step: s.Step, Time: s.time, Reproduce: v.reproduce(s)}}
	}
	result := reports.Result{
		Kind: "museum", Name: s.Name + ": " + s.Story, Runs: s.Runs, Failed: len(check.Violations),
		Checks: []reports.Check{check}, Reproduce: v.reproduce(s),
	}
	page := reports.PageOfRecord(&scenarios.Run{Seed: s.Seed, Journal: s.last}, result)
	page.Sentence = museum.Sentence()
	if err := reports.WriteFiles(v.Report, []reports.Result{result}); err != nil {
		return err
	}
	return writeFile(filepath.Join(v.Report, "index.html"), page.Write)
}
