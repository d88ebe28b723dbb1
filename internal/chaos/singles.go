package chaos

// Runs each single fault on a service, and sums them up: one report for the runs, and one for each
// window.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/chaos/study"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// singles is the progress of the single faults.
type singles struct {
	*Report
	table   *Table
	service *study.Study
	judging *sync.Mutex // see rowRunner
	out     io.Writer

	started int // trials so far
	planned int // those of them that are reported
	runs    []singleRun
	offered []string // the names of the trials, whatever --only selects
}

// singleRun is a trial that has been judged.
type singleRun struct {
	number int // of its trial in the plan
	name   string
	// window is the command of the fault, or the name of a run without an injection point.
	window string
	fault  string // its kind and position; empty if it has no injection point
	// unreached says why the fault was not injected.
	unreached            string
	hasFault, isCompared bool
	isRefused            bool // see checksOfRefusal
	failed, accepted     []reports.Check
	knownLines           []string
	page                 *reports.Page // of a failed run
}

func (t *Table) newSingles(service *study.Study, judging *sync.Mutex, out io.Writer) *singles {
	report := t.newReport()
	report.Result.Name = "single faults"
	report.isSummary = true
	return &singles{Report: report, table: t, service: service, judging: judging, out: out}
}

// inject runs the faults. If it cannot run all, the report says so.
func (s *singles) inject(ctx context.Context) error {
	err := s.runAll()
	why := whyInconclusive(ctx, err)
	if why == "" {
		return err
	}
	s.inconclusive("not all were run: " + why)
	return nil
}

// runAll runs the scenes, which have no fault, and then the faults at the commands that they show.
// The table of a foreign queue always has some, which cover what its rows leave out.
func (s *singles) runAll() (err error) {
	q, plain := s.service.Queue(), s.service.Plain
	scenes := rows.Scenes(q, s.table.Plan.Workers, s.table.Service.Concurrency)
	var runs []*history.Run
	if s.table.SingleFaults {
		runs, err = s.tryEach(scenes)
	} else {
		scenes = scenes[:1]
		runs = []*history.Run{&plain.Run}
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(runs, func(run *history.Run) bool { return !run.Settled }) {
		return study.ErrUnsettled // no fault could be judged
	}
	trials := rows.SingleFaults(q, scenes, runs)
	if s.table.SingleFaults {
		trials = append(rows.Hazards(len(s.table.Service.Events)), trials...) // they take longest
	} else {
		trials = slices.DeleteFunc(trials, func(trial rows.Trial) bool { return !rows.IsUsual(q, trial) })
	}
	if !q.IsProtocol() {
		trials = append(trials, rows.CrashesInBatch(&plain.Run)...)
	}
	s.offered = rows.NamesOf(trials)
	_, err = s.tryEach(s.table.selected(trials))
	return err
}

// tryEach runs trials side by side. A scene that --only leaves out is reported only if it does not
// settle.
func (s *singles) tryEach(trials []rows.Trial) ([]*history.Run, error) {
	first := s.started
	s.started += len(trials)
	s.planned += len(s.table.selected(slices.Clone(trials)))
	runs := make([]*history.Run, len(trials))
	var group errgroup.Group
	group.SetLimit(s.service.Benches())
	for i, trial := range trials {
		group.Go(func() error {
			round, checks, err := s.service.Try(trial)
			if err != nil {
				return err
			}
			if s.table.selects(trial) || !round.Settled {
				s.add(first+i, trial, round, checks)
			}
			// Hundreds of whole rounds would fill the memory.
			runs[i] = &history.Run{Settled: round.Settled, Lease: round.Lease, Visits: round.Visits}
			return nil
		})
	}
	return runs, group.Wait()
}

// add judges a round, and prints its verdict.
func (s *singles) add(number int, trial rows.Trial, round *player.Round, checks []reports.Check) {
	s.judging.Lock()
	defer s.judging.Unlock()
	run := singleRun{number: number, name: trial.Name, window: trial.Name, unreached: round.Unreached, hasFault: len(round.Faults) > 0}
	if fault, ok := trial.Fault(); ok {
		run.window = fault.Point
		run.fault = fmt.Sprintf("%s %s", fault.Kind, fault.Position)
	}
	if round.Journal != nil {
		s.judgeSingle(&run, round, checks)
	}
	if !s.table.selects(trial) {
		s.planned++ // a scene that has not settled
	}
	s.runs = append(s.runs, run)
	fmt.Fprintf(s.out, "[%d/%d] %s: %s\n", len(s.runs), s.planned, run.name, run.verdict())
}

func (s *singles) judgeSingle(run *singleRun, round *player.Round, checks []reports.Check) {
	s.knownLines = nil
	result, accepted := s.judgeRound(round, run.window, checks...)
	run.knownLines = s.knownLines
	s.knownLines = nil
	run.accepted = accepted
	run.isCompared = slices.ContainsFunc(checks, func(c reports.Check) bool { return c.Statement == check.DataStatement })
	run.isRefused = round.Trace.FirstRefusal() >= 0
	s.run = nil // only a single round gets its timeline
	s.round = nil
	if s.Result.Runs == 0 {
		s.round = &player.Round{Run: history.Run{Trace: round.Trace}}
	}
	if s.Result.Runs == 0 && !round.Foreign {
		s.run = &scenarios.Run{Journal: round.Journal}
	}
	if result.Failed > 0 && !round.Foreign {
		run.page = reports.PageOfRecord(&scenarios.Run{Journal: round.Journal}, result)
	}
	for _, c := range result.Checks {
		if len(c.Violations) > 0 {
			run.failed = append(run.failed, c)
		}
	}
	result.Checks = slices.DeleteFunc(slices.Clone(result.Checks), check.IsViolated)
	s.Result.Add(result)
}

func (run *singleRun) verdict() string {
	labels := func(checks []reports.Check) string {
		var all []string
		for _, c := range checks {
			all = append(all, c.Label())
		}
		return strings.Join(all, ", ")
	}
	switch {
	case len(run.failed) > 0:
		return "FAIL " + labels(run.failed)
	case len(run.accepted) > 0:
		return "known: " + labels(run.accepted)
	case run.unreached != "":
		return "not reached"
	}
	return "ok"
}

// finish returns the report of the runs, and then one for each window. A fault that was not
// injected is no failure: a worker sends some commands only now and then.
func (s *singles) finish() []*Report {
	slices.SortFunc(s.runs, func(a, b singleRun) int { return cmp.Compare(a.number, b.number) })
	s.countUnknown()
	injected := 0
	unreached := map[string][]string{} // by reason
	for _, run := range s.runs {
		if run.unreached != "" {
			unreached[run.unreached] = append(unreached[run.unreached], run.name)
		} else if run.hasFault {
			injected++
		}
		// A check that has failed in one run has not passed.
		for _, failed := range slices.Concat(run.failed, run.accepted) {
			s.Result.Checks = slices.DeleteFunc(s.Result.Checks, func(c reports.Check) bool { return c.Statement == failed.Statement })
		}
	}
	count := 0
	for _, reason := range slices.Sorted(maps.Keys(unreached)) {
		count += len(unreached[reason])
		s.warn(fmt.Sprintf("not reached (%s): %s", reason, strings.Join(unreached[reason], "; ")))
	}
	if injected == 0 && count > 0 {
		s.inconclusive("no fault was injected")
	}
	fmt.Fprintf(s.out, "%d single faults were injected. %d of %d runs failed.\n\n", injected, s.Result.Failed, s.Result.Runs)
	s.Result.IsTally = true // the rows have the violations
	return append([]*Report{s.Report}, s.rows()...)
}

// rows returns a report for each window, with the failed checks of its runs. A check that fails
// without a fault too is accepted by one line, whatever the window.
func (s *singles) rows() (all []*Report) {
	faultless := map[string]bool{}
	for _, run := range s.runs {
		for _, c := range run.failed {
			faultless[keyOf(&c)] = faultless[keyOf(&c)] || run.fault == ""
		}
	}
	byWindow := map[string]*Report{}
	for _, run := range s.runs {
		row := byWindow[run.window]
		if row == nil {
			row = s.table.rowReport(run.window)
			row.Result.Reproduce = s.table.only(run.name)
			row.Result.Skipped = notCheckedPrefix + run.unreached
			byWindow[run.window] = row
			all = append(all, row)
		}
		if run.unreached == "" {
			row.Result.Skipped = ""
		}
		row.addRun(run, s.table.only(run.name), faultless)
	}
	return all
}

// addRun adds the failures of a run to the report of its window.
func (r *Report) addRun(run singleRun, reproduce string, faultless map[string]bool) {
	r.accepted = append(r.accepted, run.accepted...)
	r.addKnownLines(run.knownLines)
	if len(run.failed) == 0 {
		return
	}
	const pageFile = "cause.html"
	hasPage := r.Result.Failed == 0 && run.page != nil
	if hasPage {
		r.Pages = []Page{{pageFile, run.page}}
	}
	if r.Result.Failed == 0 {
		r.Result.Reproduce = reproduce
	}
	failed := reports.Result{Failed: 1}
	for _, c := range run.failed {
		v := c.Violations[0]
		if faultless[keyOf(&c)] {
			v.Story = strings.Replace(v.Story, r.known.advice(lineOf(&c, run.window)), r.known.advice(keyOf(&c)), 1)
		}
		v.What += "; " + run.name
		v.Reproduce = reproduce
		if hasPage {
			v.Page = pageFile
		}
		c.Violations = []reports.Violation{v}
		failed.Checks = append(failed.Checks, c)
	}
	r.Result.Add(failed)
}
