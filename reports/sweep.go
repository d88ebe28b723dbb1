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
	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Sweep takes in many runs and remembers what people want to know of all of them: in which crash
// windows processes died, how long recovery took, and what was never reached. It may be used by
// several goroutines at once, and what it says does not depend on their order.
type Sweep struct {
	// Bug is the one that was planted in all runs.
	Bug scenarios.Bug

	mutex     sync.Mutex
	windows   map[window]*crashes
	covered   *explore.Covered
	recovered []time.Duration
	slowest   *example
}

// window is where a process died, under which guarantee.
type window struct {
	cell      explore.Cell
	guarantee engine.Guarantee
}

// crashes are the runs in which a process died in a window.
type crashes struct {
	runs, violated int
	example        example // the simplest, of those that violate something if there are any
}

// example is a run that can be made again.
type example struct {
	run      scenarios.Run // without its journal
	violated bool
	steps    int
	took     time.Duration
}

// Add takes in a run. It keeps nothing of its journal.
func (s *Sweep) Add(outcome *explore.Outcome) {
	covered := explore.NewCovered()
	covered.Add(outcome.Journal)
	this := example{run: *outcome.Run, violated: len(outcome.Violations) > 0, steps: outcome.Journal.Steps()}
	if this.run.StoredHash == "" { // it can be run again
		this.run.Journal, this.run.Deviations = nil, nil
	}
	took, recovers := recoveryOf(outcome.Journal)
	this.took = took
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.covered == nil {
		s.covered, s.windows = explore.NewCovered(), map[window]*crashes{}
	}
	s.covered.Merge(covered)
	if recovers {
		s.recovered = append(s.recovered, took)
		if s.slowest == nil || took > s.slowest.took || took == s.slowest.took && this.simpler(*s.slowest) {
			s.slowest = &this
		}
	}
	for _, hit := range windowsOf(outcome) {
		cell := s.windows[hit]
		if cell == nil {
			cell = &crashes{example: this}
			s.windows[hit] = cell
		}
		cell.runs++
		if this.violated {
			cell.violated++
		}
		if this.simpler(cell.example) {
			cell.example = this
		}
	}
}

// simpler orders examples, so that the same one is taken whatever the order of the runs.
func (e example) simpler(other example) bool {
	if e.violated != other.violated {
		return e.violated
	}
	return cmp.Or(cmp.Compare(len(e.run.Plan.Faults), len(other.run.Plan.Faults)), cmp.Compare(e.steps, other.steps),
		cmp.Compare(e.run.Seed, other.run.Seed), cmp.Compare(e.run.Plan.String()+e.run.Variant.String(), other.run.Plan.String()+other.run.Variant.String())) < 0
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

// recoveryOf is how long after the last fault the last delivery ended. It reports false if nothing
// struck, nothing was left to do, or the run was not seen to its end.
func recoveryOf(j *journal.Journal) (took time.Duration, recovers bool) {
	var struck time.Duration
	for i := range j.Events {
		switch event := &j.Events[i]; event.Kind {
		case journal.FaultStruck, journal.Withheld:
			struck, recovers = event.Time, true
			took = 0
		case journal.Wrote:
			if point := event.Data.(*journal.Write).Point; point == string(protocol.DeliverySucceed) || point == string(protocol.DeliveryFail) {
				took = event.Time - struck
			}
		}
	}
	return took, recovers && took > 0 && j.Ended() == sim.EndedClosed
}

// WriteFiles writes the results in every format into a folder, as the function of that name does.
// Besides, each run that was found gets a page, and an example of each crash window.
func (s *Sweep) WriteFiles(folder string, results []Result, found []Found) error {
	if err := os.MkdirAll(folder, 0o777); err != nil {
		return err
	}
	for _, f := range found {
		id := strings.ToLower(cmp.Or(idOf(f.Violation.Property), "promise"))
		name := fmt.Sprintf("found-%s-%s.html", id, f.Outcome.Journal.Hash()[:8])
		if err := writeFile(filepath.Join(folder, name), PageOfFailure(strings.TrimSpace("found in "+f.Name), f).Write); err != nil {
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

// link leads from the violation to its page. One that is not among the results, since it was shrunk
// only now, joins those of its check.
func link(results []Result, f Found, page string) {
	var first *Check
	for i := range results {
		for j := range results[i].Checks {
			check := &results[i].Checks[j]
			if check.Title() != f.Violation.Property || len(check.Violations) == 0 {
				continue
			}
			at := slices.IndexFunc(check.Violations, func(v Violation) bool { return v.Step == f.Violation.Step && v.What == f.Violation.What })
			if at >= 0 {
				check.Violations[at].Page = page
				return
			}
			first = cmp.Or(first, check)
		}
	}
	if first != nil {
		told := f.tell()
		told.Page = page
		first.Violations = slices.Insert(first.Violations, 0, told)
	}
}

// overview puts together what there is to show, and writes the pages of the examples.
func (s *Sweep) overview(folder string, results []Result) (*overview, error) {
	o := overviewOf(results)
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.covered == nil {
		return o, nil
	}
	var pages []func() error
	page := func(name string, e example) string {
		pages = append(pages, func() error { return e.write(filepath.Join(folder, name), s.Bug) })
		return name
	}
	o.Rows = s.rows(page)
	o.Recovery = s.recovery()
	if s.slowest != nil {
		o.Slowest, o.SlowestPage = short(s.slowest.took), page("slowest.html", *s.slowest)
	}
	for _, b := range explore.Branches {
		o.Branches = append(o.Branches, taken{Name: b.Name, What: b.What, Times: s.covered.Branches[b.Name]})
	}
	searched := slices.ContainsFunc(results, func(r Result) bool { return r.Kind == "explore" })
	o.Struck = s.struck(searched)
	return o, explore.Each(len(pages), func(i int) error { return pages[i]() })
}

// write makes the run again and writes its page.
func (e example) write(path string, bug scenarios.Bug) error {
	run, err := e.withJournal(bug)
	if err != nil {
		return err
	}
	run.Scenario, run.Variant, run.Guard = e.run.Scenario, e.run.Variant, e.run.Guard
	result := Checked(run, bug)
	return writeFile(path, PageOf(run, bug, result).Write)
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

// matrixRow is a point, and what came of crashes around it.
type matrixRow struct {
	Point string
	Cells []matrixCell
}

type matrixCell struct {
	Runs, Violated int
	Page           string
	Impossible     bool // there is no such window
}

// rows has one for each point at which a process died.
func (s *Sweep) rows(page func(string, example) string) (rows []matrixRow) {
	cells := explore.Cells()
	var points []string
	for _, cell := range cells {
		if !slices.Contains(points, cell.Point) {
			points = append(points, cell.Point)
		}
	}
	for _, point := range points {
		row, hit := matrixRow{Point: point}, false
		for _, column := range columns {
			column.cell.Point = point
			one := matrixCell{Impossible: !slices.Contains(cells, column.cell)}
			if crashes := s.windows[column]; crashes != nil {
				hit = true
				one.Runs, one.Violated = crashes.runs, crashes.violated
				one.Page = page(fmt.Sprintf("crash-%s-%s-%s.html", column.cell.Position, point, column.guarantee), crashes.example)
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
	bounds := []time.Duration{time.Second, 3 * time.Second, 10 * time.Second, 30 * time.Second, time.Minute, 2 * time.Minute, 5 * time.Minute, 1 << 62}
	highest := 0
	counts := make([]int, len(bounds))
	for _, took := range s.recovered {
		i := slices.IndexFunc(bounds, func(bound time.Duration) bool { return took <= bound })
		counts[i]++
		highest = max(highest, counts[i])
	}
	for i, bound := range bounds {
		until := "up to " + short(bound)
		if i == len(bounds)-1 {
			until = "longer"
		}
		all = append(all, bucket{until, counts[i], float64(counts[i]) * 100 / float64(highest)})
	}
	return all
}

// taken is something that runs can do, and how many did.
type taken struct {
	Name, What string
	Times      int
	Missing    []string // places that nothing has reached
}

// struck counts the faults by kind. Of a search it lists the declared places that none has reached.
func (s *Sweep) struck(searched bool) (all []taken) {
	reached, declared, missing := map[string]int{}, map[string]int{}, map[string][]string{} // looked up only
	for _, place := range explore.Declared() {
		kind, where, _ := strings.Cut(place, " ")
		declared[kind]++
		if s.covered.Places[place] > 0 {
			reached[kind]++
		} else if searched {
			missing[kind] = append(missing[kind], where)
		}
	}
	for _, entry := range faults.Catalogue {
		times := 0
		for place, n := range s.covered.Places { // in any order: they are added up
			if kind, _, _ := strings.Cut(place, " "); kind == string(entry.Kind) {
				times += n
			}
		}
		what := entry.What
		if n := declared[string(entry.Kind)]; n > 0 {
			what += fmt.Sprintf(" (at %d of %d injection points)", reached[string(entry.Kind)], n)
		}
		all = append(all, taken{string(entry.Kind), what, times, missing[string(entry.Kind)]})
	}
	return all
}

func (e example) withJournal(bug scenarios.Bug) (*scenarios.Run, error) {
	if e.run.Journal != nil {
		return &e.run, nil
	}
	run, err := e.run.Workload.Run(e.run.Plan, e.run.Seed, bug)
	if err == nil {
		run.Command = e.run.Command
	}
	return run, err
}
