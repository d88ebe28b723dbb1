package reports

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
)

// Sweep aggregates many runs: the crash windows hit, recovery times, and what was never reached. It
// is safe for concurrent use, and its output does not depend on the order of the runs.
type Sweep struct {
	// Mutant is planted in the runs that Add gets.
	Mutant Mutant
	// Stop, once it is closed, makes WriteFiles leave out the remaining examples of crash windows,
	// and what a page learns only by replaying its run.
	Stop <-chan struct{}

	mutex     sync.Mutex
	windows   map[window]*crashes
	covered   *explore.Covered
	recovered []time.Duration
	slowest   *example
}

// Mutant is a planted bug, with its name for simrun's --mutant. The zero value plants none.
type Mutant struct {
	Name string
	Bug  scenarios.Bug
}

// window is where a process died, under which guarantee.
type window struct {
	cell      explore.Cell
	guarantee engine.Guarantee
}

// crashes are the runs in which a process died in a window.
type crashes struct {
	runs, violated int
	example        *example // the simplest run, preferring those with a violation
}

// example is a run that can be replayed.
type example struct {
	run      scenarios.Run // without its journal
	mutant   Mutant
	violated bool
	steps    int
	took     time.Duration
}

// Add adds a run. It does not retain the journal of a run that can be replayed.
func (s *Sweep) Add(outcome *explore.Outcome) { s.AddOfMutant(outcome, s.Mutant) }

// AddOfMutant is Add for a run with a mutant of its own.
func (s *Sweep) AddOfMutant(outcome *explore.Outcome, mutant Mutant) {
	covered := explore.NewCovered()
	covered.Add(outcome.Journal)
	current := &example{run: *outcome.Run, mutant: mutant, violated: len(outcome.Violations) > 0, steps: outcome.Journal.Steps()}
	if current.run.StoredHash == "" { // it can be run again
		current.run.Journal, current.run.Deviations = nil, nil
	}
	took, recovers := recoveryOf(outcome.Journal)
	current.took = took
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.covered == nil {
		s.covered, s.windows = explore.NewCovered(), map[window]*crashes{}
	}
	s.covered.Merge(covered)
	if recovers {
		s.recovered = append(s.recovered, took)
		if s.slowest == nil || took > s.slowest.took || took == s.slowest.took && current.simpler(s.slowest) {
			s.slowest = current
		}
	}
	for _, hit := range windowsOf(outcome) {
		cell := s.windows[hit]
		if cell == nil {
			cell = &crashes{example: current}
			s.windows[hit] = cell
		}
		cell.runs++
		if current.violated {
			cell.violated++
		}
		if current.simpler(cell.example) {
			cell.example = current
		}
	}
}

// simpler is a total order, so the chosen example does not depend on the order of the runs.
func (e *example) simpler(other *example) bool {
	if e.violated != other.violated {
		return e.violated
	}
	return cmp.Or(cmp.Compare(len(e.run.Plan.Faults), len(other.run.Plan.Faults)), cmp.Compare(e.steps, other.steps),
		cmp.Compare(e.run.Seed, other.run.Seed),
		cmp.Compare(e.run.Plan.String()+e.run.Variant.String(), other.run.Plan.String()+other.run.Variant.String())) < 0
}

// windowsOf lists each crash window that the run has hit once.
func windowsOf(outcome *explore.Outcome) (hit []window) {
	guarantee := engine.AtLeastOnce
	if topics := outcome.Workload.Topics; len(topics) > 0 && topics[0].Options.Delivery == engine.AtMostOnce {
		guarantee = engine.AtMostOnce
	}
	for i := range outcome.Journal.Events {
		fault, is := outcome.Journal.Events[i].Data.(*journal.Fault)
		if !is || fault.Kind != faults.Crash {
			continue
		}
		if w := (window{explore.Cell{Point: fault.Point, Position: fault.Position}, guarantee}); !slices.Contains(hit, w) {
			hit = append(hit, w)
		}
	}
	return hit
}

// recoveryOf returns the time from the last fault to the end of the last delivery. It reports false
// if no fault fired, no delivery ended afterwards, or the run was cut short.
func recoveryOf(j *journal.Journal) (took time.Duration, recovers bool) {
	var lastFault time.Duration
	for i := range j.Events {
		switch event := &j.Events[i]; event.Kind {
		case journal.FaultStruck, journal.Withheld:
			lastFault, recovers = event.Time, true
			took = 0
		case journal.Wrote:
			if point := event.Data.(*journal.Write).Point; point == string(protocol.DeliverySucceed) ||
				point == string(protocol.DeliveryFail) {
				took = event.Time - lastFault
			}
		}
	}
	return took, recovers && took > 0 && j.Ended() == sim.EndedClosed
}

// WriteFiles writes the results like the function [WriteFiles]. It adds a page for each failure
// found, and for an example of each crash window.
func (s *Sweep) WriteFiles(folder string, results []Result, found []Found) error {
	if err := os.MkdirAll(folder, 0o777); err != nil {
		return err
	}
	for _, f := range found {
		id := strings.ToLower(cmp.Or(idOf(f.Violation.Property), "promise"))
		name := fmt.Sprintf("found-%s-%s.html", id, f.Outcome.Journal.Hash()[:8])
		p := PageOfFailure(strings.TrimSpace("found in "+f.Name), f)
		p.HasIndex = true
		p.Mutant = s.Mutant.Name
		if s.isStopped() { // without a subject, the page replays nothing
			p.Subject = nil
			p.Failure = &explore.Failure{Name: f.Name, Outcome: f.Outcome, Violation: f.Violation}
		}
		if err := writeFile(filepath.Join(folder, name), p.Write); err != nil {
			return err
		}
		link(results, f, name)
	}
	o, err := s.overview(folder, results)
	if err != nil {
		return err
	}
	if err := WriteFiles(folder, results); err != nil {
		return err
	}
	return writeFile(filepath.Join(folder, "index.html"), o.write)
}

func (s *Sweep) isStopped() bool {
	select {
	case <-s.Stop:
		return true
	default:
		return false
	}
}

// link points a violation at its page. A violation that is not in the results, because it was
// shrunk later, is added to its check.
func link(results []Result, f Found, page string) {
	var first *Check
	for i := range results {
		for j := range results[i].Checks {
			check := &results[i].Checks[j]
			if check.Title() != f.Violation.Property || len(check.Violations) == 0 {
				continue
			}
			at := slices.IndexFunc(check.Violations, func(v Violation) bool {
				return v.Step == f.Violation.Step && v.What == f.Violation.What
			})
			if at >= 0 {
				check.Violations[at].Page = page
				return
			}
			first = cmp.Or(first, check)
		}
	}
	if first != nil {
		violation := f.describe()
		violation.Page = page
		first.Violations = slices.Insert(first.Violations, 0, violation)
		first.Unlisted-- // it stands for one that is counted already
	}
}

// overview builds the overview and writes the pages of the examples.
func (s *Sweep) overview(folder string, results []Result) (*overview, error) {
	o := overviewOf(reportOf(results))
	if s.Mutant.Name != "" {
		o.nameMutant(s.Mutant.Name)
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.covered == nil {
		return o, nil
	}
	pages, err := s.writeExamples(folder)
	o.Rows = s.rows(pages)
	o.Recovery = s.recovery()
	if s.slowest != nil {
		o.Slowest, o.SlowestPage = page.FormatDuration(s.slowest.took), pages[s.slowest]
	}
	for _, b := range explore.Branches {
		o.Branches = append(o.Branches, coverageRow{Name: b.Name, What: b.What, Times: s.covered.Branches[b.Name]})
	}
	searched := slices.ContainsFunc(results, func(r Result) bool { return r.Kind == "explore" })
	o.Struck = s.faultCoverage(searched)
	return o, err
}

// writeExamples returns the page of each example that it has written. A run that is the example of
// several windows has one page, which is named after the first.
func (s *Sweep) writeExamples(folder string) (map[*example]string, error) {
	pages := map[*example]string{}
	var examples []*example
	add := func(e *example, name string) {
		if pages[e] == "" {
			pages[e] = name
			examples = append(examples, e)
		}
	}
	for _, point := range crashPoints() {
		for _, column := range columns {
			column.cell.Point = point
			if crashes := s.windows[column]; crashes != nil {
				add(crashes.example, fmt.Sprintf("crash-%s-%s-%s.html", column.cell.Position, point, column.guarantee))
			}
		}
	}
	if s.slowest != nil {
		add(s.slowest, "slowest.html")
	}
	isWritten := make([]bool, len(examples))
	err := explore.Each(len(examples), func(i int) error {
		if s.isStopped() {
			return nil
		}
		isWritten[i] = true
		return examples[i].write(folder, pages[examples[i]])
	})
	for i, e := range examples {
		if !isWritten[i] {
			delete(pages, e)
		}
	}
	return pages, err
}

// write replays the run and writes its page.
func (e *example) write(folder, name string) error {
	bug := e.mutant.Bug
	run, err := e.withJournal(bug)
	if err != nil {
		return err
	}
	run.Scenario, run.Variant, run.Guard = e.run.Scenario, e.run.Variant, e.run.Guard
	if Reproduce(run) == "" {
		path := filepath.Join(folder, "runs", strings.TrimSuffix(name, ".html")+".txt")
		if err := e.save(path, run); err != nil {
			return err
		}
		run.Command = ReproduceFile(path, e.mutant.Name)
	}
	p := PageOf(run, bug, checked(run, bug, false))
	p.HasIndex = true
	p.Mutant = e.mutant.Name
	return writeFile(filepath.Join(folder, name), p.Write)
}

// save writes the run's inputs. A report has hundreds of examples, so it leaves out their journals.
func (e *example) save(path string, run *scenarios.Run) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	saved := savedrun.NewRegression(run)
	saved.Mutant = e.mutant.Name
	return writeFile(path, saved.Write)
}

// columns of the matrix.
var columns = func() (all []window) {
	for _, guarantee := range []engine.Guarantee{engine.AtLeastOnce, engine.AtMostOnce} {
		for _, position := range faults.Positions {
			all = append(all, window{explore.Cell{Position: position}, guarantee})
		}
	}
	return all
}()

// matrixRow is an injection point, with the results of crashes around it.
type matrixRow struct {
	Point string
	Cells []matrixCell
}

type matrixCell struct {
	Runs, Violated int
	Page           string
	Impossible     bool // there is no such window
}

// crashPoints lists the injection points that have a crash window.
func crashPoints() (points []string) {
	for _, cell := range explore.Cells() {
		if !slices.Contains(points, cell.Point) {
			points = append(points, cell.Point)
		}
	}
	return points
}

// rows returns a row for each injection point at which a process died.
func (s *Sweep) rows(pages map[*example]string) (rows []matrixRow) {
	cells := explore.Cells()
	for _, point := range crashPoints() {
		row, hit := matrixRow{Point: point}, false
		for _, column := range columns {
			column.cell.Point = point
			one := matrixCell{Impossible: !slices.Contains(cells, column.cell)}
			if crashes := s.windows[column]; crashes != nil {
				hit = true
				one.Runs, one.Violated = crashes.runs, crashes.violated
				one.Page = pages[crashes.example]
			}
			row.Cells = append(row.Cells, one)
		}
		if hit {
			rows = append(rows, row)
		}
	}
	return rows
}

// bucket is one bar of a distribution.
type bucket struct {
	Until   string
	Runs    int
	Percent float64 // of the highest
}

// recovery is the distribution of recovery times.
func (s *Sweep) recovery() (all []bucket) {
	if len(s.recovered) == 0 {
		return nil
	}
	bounds := []time.Duration{
		time.Second, 3 * time.Second, 10 * time.Second, 30 * time.Second, time.Minute, 2 * time.Minute,
		5 * time.Minute, 1 << 62,
	}
	highest := 0
	counts := make([]int, len(bounds))
	for _, took := range s.recovered {
		i := slices.IndexFunc(bounds, func(bound time.Duration) bool { return took <= bound })
		counts[i]++
		highest = max(highest, counts[i])
	}
	for i, bound := range bounds {
		until := "up to " + page.FormatDuration(bound)
		if i == len(bounds)-1 {
			until = "longer"
		}
		all = append(all, bucket{until, counts[i], float64(counts[i]) * 100 / float64(highest)})
	}
	return all
}

// coverageRow counts the runs that hit a branch or a kind of fault.
type coverageRow struct {
	Name, What string
	Times      int
	Missing    []string // injection points never reached
}

// faultCoverage counts the faults by kind. For a search it also lists the declared injection points
// that were never reached.
func (s *Sweep) faultCoverage(searched bool) (all []coverageRow) {
	reached, declared, missing := map[string]int{}, map[string]int{}, map[string][]string{}
	for _, point := range explore.Declared() {
		kind, where, _ := strings.Cut(point, " ")
		declared[kind]++
		if s.covered.Places[point] > 0 {
			reached[kind]++
		} else if searched {
			missing[kind] = append(missing[kind], where)
		}
	}
	for _, entry := range faults.Catalogue {
		times := 0
		for point, n := range s.covered.Places { // a sum, so map order is irrelevant
			if kind, _, _ := strings.Cut(point, " "); kind == string(entry.Kind) {
				times += n
			}
		}
		what := entry.What
		if n := declared[string(entry.Kind)]; n > 0 {
			what += fmt.Sprintf(" (at %d of %d injection points)", reached[string(entry.Kind)], n)
		}
		all = append(all, coverageRow{string(entry.Kind), what, times, missing[string(entry.Kind)]})
	}
	return all
}

func (e *example) withJournal(bug scenarios.Bug) (*scenarios.Run, error) {
	if e.run.Journal != nil {
		return &e.run, nil
	}
	run, err := e.run.Workload.Run(e.run.Plan, e.run.Seed, bug)
	if err == nil {
		run.Command = e.run.Command
	}
	return run, err
}
