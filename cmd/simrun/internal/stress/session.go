package stress

// The stages of a search: first slices beside the builds, further slices, and the race detector.

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	core "github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// session is the state of one search.
type session struct {
	*Config
	// folder has the binaries, and the temporary files of the tests.
	folder string
	// confirmsEarly starts the real runs of a cause while the search goes on.
	confirmsEarly bool
	// stop ends the search early, as -failfast does.
	stop context.CancelFunc
	// settling and confirming wait for the real runs of each kind.
	settling, confirming sync.WaitGroup
	// realSlots limits the confirmations that are under way.
	realSlots chan struct{}

	// mutex guards the fields below, and all that the outcome refers to.
	mutex sync.Mutex
	Outcome
	listener Listener
	budget   budget
	// splitsPackages says that the shards divide the tests of each package, and not the packages.
	splitsPackages bool
	// confirmedCauses counts the causes that have had real runs.
	confirmedCauses int
	// stock has the real runs of an aimed search. It is nil until there are some.
	stock *stockTrial
	// hasAdoptedTests says that a revision was searched with the tests of the working tree.
	hasAdoptedTests bool
}

func newSession(c *Config, listener Listener) (*session, error) {
	// The name is short, since the path of a test's Unix socket must fit in about 100 bytes.
	folder, err := os.MkdirTemp("", "stress")
	if err != nil {
		return nil, err
	}
	cores := runtime.GOMAXPROCS(0)
	return &session{
		Config:    c,
		folder:    folder,
		realSlots: make(chan struct{}, max(2, cores)),
		listener:  listener,
		budget:    budget{total: c.Budget, cores: cores, now: time.Now},
	}, nil
}

// searched returns a session whose search is over, and which has not confirmed anything yet. The
// caller closes it.
func (c *Config) searched(ctx context.Context, listener Listener) (*session, error) {
	s, err := newSession(c, listener)
	if err != nil {
		return nil, err
	}
	if err := s.search(ctx); err != nil {
		s.close()
		return nil, err
	}
	s.settling.Wait()
	return s, nil
}

func (s *session) close() {
	s.settling.Wait()
	s.confirming.Wait()
	removeAll(s.folder)
}

func (s *session) locked(change func()) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	change()
}

func (s *session) announce(format string, values ...any) {
	s.locked(func() { s.listener.Announce(fmt.Sprintf(format, values...)) })
}

// search runs all stages. An interruption is no error here: conclude reports it.
func (s *session) search(outer context.Context) error {
	ctx, stop := context.WithCancel(outer)
	defer stop()
	s.stop = stop
	defer s.reportProgress()()
	err := s.runStages(ctx, outer)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// runStages has two contexts. ctx ends with the search, and outer is for the real runs, which
// outlast it.
func (s *session) runStages(ctx, outer context.Context) error {
	if err := s.firstLook(ctx, outer); err != nil {
		return err
	}
	if err := s.widen(ctx, outer); err != nil {
		return err
	}
	if err := s.checkSelection(); err != nil || s.Replay {
		return err
	}
	if err := s.runInOrder(ctx, outer); err != nil {
		return err
	}
	s.locked(s.addGroups)
	plainShare := s.plainShare()
	s.locked(s.budget.start)
	if err := s.share(ctx, outer, false, plainShare); err != nil {
		return err
	}
	// Settling reopens the tests that fail in go test too, so they share what is left afterwards.
	s.settling.Wait()
	if err := s.share(ctx, outer, false, plainShare); err != nil || !s.looksForRaces() {
		return err
	}
	return s.searchForRaces(ctx, outer)
}

// runInOrder gives the tests of each package a run in one process, on top of the budget.
func (s *session) runInOrder(ctx, outer context.Context) error {
	if !s.isGate {
		return nil
	}
	group, ctx := errgroup.WithContext(ctx)
	cores := make(chan struct{}, s.budget.cores)
	for _, p := range s.Outcome.Packages {
		s.locked(p.addInOrder)
		group.Go(func() error { return s.firstLookAt(ctx, outer, p, cores) })
	}
	return group.Wait()
}

// plainShare is the part of the budget for the search without the race detector.
func (s *session) plainShare() float64 {
	if s.looksForRaces() {
		return 1 - raceShare
	}
	return 1
}

// looksForRaces reports whether the search has a stage with the race detector.
func (s *session) looksForRaces() bool {
	return !s.Race && !s.NoRace && !s.Replay && s.aims == nil && s.Target.MayBeARace()
}

// reportProgress tells the listener the state of the search, until stop is called.
func (s *session) reportProgress() (stop func()) {
	const interval = 250 * time.Millisecond
	ticker := time.NewTicker(interval)
	done := make(chan struct{})
	var reporter sync.WaitGroup
	reporter.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-ticker.C:
				s.locked(func() { s.listener.Progress(s.currentProgress()) })
			}
		}
	})
	return func() {
		ticker.Stop()
		close(done)
		reporter.Wait()
	}
}

func (s *session) currentProgress() Progress {
	searched := s.where(func(t *Test) bool { return t.Status != "" })
	return Progress{Searched: len(searched), Tests: len(s.Tests()), Causes: len(s.Causes), Left: s.budget.left(1)}
}

// firstLook builds the packages, and gives each test its first slice as soon as it is built.
func (s *session) firstLook(ctx, outer context.Context) error {
	var endStock func()
	if s.Focus.Dir != "" { // the stock go test need not wait until the overlay is prepared
		known := overlay.TestedPackage{ImportPath: s.Config.Packages[0], Dir: s.Focus.Dir}
		endStock = s.beginStock(outer, &Package{TestedPackage: known})
		defer endStock()
	}
	build, err := s.prepare()
	if err != nil {
		return err
	}
	if endStock == nil {
		endStock = s.beginStock(outer, s.Outcome.Packages...)
	}
	group, ctx := errgroup.WithContext(ctx)
	cores := make(chan struct{}, s.budget.cores)
	for i, p := range s.Outcome.Packages {
		cores <- struct{}{} // a build takes the place of one slice
		err := s.build(ctx, build, i)
		<-cores
		endStock()
		if err != nil {
			return cmp.Or(group.Wait(), err)
		}
		group.Go(func() error {
			s.checkFocus(ctx, p)
			return s.firstLookAt(ctx, outer, p, cores)
		})
	}
	return group.Wait()
}

// firstLookAt searches the new tests of a package, and then the subtests into which some were
// split.
func (s *session) firstLookAt(ctx, outer context.Context, p *Package, cores chan struct{}) error {
	var tests []*Test
	s.locked(func() { tests = slices.DeleteFunc(slices.Clone(p.Tests), func(t *Test) bool { return t.Status != "" }) })
	for len(tests) > 0 {
		group, ctx := errgroup.WithContext(ctx)
		for _, t := range tests {
			cores <- struct{}{}
			group.Go(func() error {
				defer func() { <-cores }()
				return s.firstSlice(ctx, outer, t)
			})
		}
		if err := group.Wait(); err != nil {
			return err
		}
		s.locked(func() { tests = p.split(tests) })
	}
	s.locked(func() {
		p.hadFirstLook = true
		s.settle(outer, p)
		s.confirmEarly(outer)
	})
	return nil
}

func (s *session) firstSlice(ctx, outer context.Context, t *Test) error {
	job := slice{test: t, cores: 1}
	s.locked(func() {
		packages, tests := len(s.Outcome.Packages), len(t.Package.Tests)
		job.budget = s.budget.firstSlice(packages, tests)
		job.patience = s.Budget * time.Duration(s.budget.cores) / time.Duration(3*packages*tests)
		if t.aim != nil { // a failure would count as new if its run were abandoned on this side
			job.patience = max(job.patience, t.aim.of.Took)
		}
		if t.Name == inOrderName {
			job.patience = max(job.patience, s.Budget/2)
		}
		if packages*tests == 1 {
			job.cores = s.budget.cores
		}
	})
	result, err := s.runSlice(ctx, outer, job)
	s.locked(func() { s.budget.charge(result.Charged, job.cores) })
	return err
}

// checkSelection rejects a pattern that selects nothing.
func (s *session) checkSelection() error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, p := range s.Outcome.Packages {
		p.Tests = slices.DeleteFunc(p.Tests, func(t *Test) bool { return t.Status == core.NoMatch && t.aim == nil })
	}
	if len(s.Tests()) > 0 || s.Outcome.Broken() != nil || s.Shard.Of > 0 || s.mayBeEmpty {
		return nil
	}
	return &noTestError{s.Config.Packages}
}

// noTestError says that the patterns select no test.
type noTestError struct{ packages []string }

func (e *noTestError) Error() string { return "no test matches in " + strings.Join(e.packages, " ") }

// share gives slices to the open tests, until a part of the budget is spent.
func (s *session) share(ctx, outer context.Context, race bool, part float64) error {
	group, ctx := errgroup.WithContext(ctx)
	workers := s.budget.cores
	for range workers {
		group.Go(func() error {
			for ctx.Err() == nil {
				var job slice
				s.locked(func() {
					job = s.chooseSlice(race, part, workers)
					if job.test == nil {
						workers-- // the others take over its core
					}
				})
				if job.test == nil {
					return nil
				}
				if _, err := s.runSlice(ctx, outer, job); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// chooseSlice returns a slice without a test if there is none to run.
func (s *session) chooseSlice(race bool, part float64, workers int) slice {
	open := s.where(func(t *Test) bool { return !t.progress(race).closed })
	left := s.budget.left(part)
	if left == 0 {
		open = slices.DeleteFunc(open, func(t *Test) bool { return !race || s.owedTo(t) == 0 })
	}
	workers = min(workers, len(open))
	t, time := nextSlice(open, race, left, workers)
	if t == nil {
		return slice{}
	}
	job := slice{test: t, race: race, budget: time, patience: time, cores: s.budget.cores / workers}
	if race {
		job.patience = max(time, s.owedTo(t))
	}
	t.progress(race).running = true
	return job
}

// owedTo returns the time that a test has for its first run under the race detector, even if the
// share of that stage is spent.
func (s *session) owedTo(t *Test) time.Duration {
	switch {
	case t.withRace.spent > 0:
		return 0
	case t.hasRacePlan, s.isGate:
		return max(s.Budget/2, shortestSlice) // on top of the budget
	}
	return s.budget.left(1)
}

// searchForRaces builds the packages again, and searches the tests that could have a race.
func (s *session) searchForRaces(ctx, outer context.Context) error {
	var tests []*Test
	s.locked(func() {
		s.budget.stop()
		for _, t := range s.Tests() {
			t.withRace.closed = !s.needsRaceDetector(t) || s.hasAnswer()
		}
		tests = s.where(func(t *Test) bool { return !t.withRace.closed })
	})
	if len(tests) == 0 {
		return nil
	}
	s.announce("building with the race detector; --no-race leaves that out")
	if err := s.buildWithRace(ctx); err != nil {
		if ctx.Err() == nil {
			s.noteNoRaces(err)
		}
		return nil
	}
	var until float64
	s.locked(func() {
		tests = s.where(func(t *Test) bool { return !t.withRace.closed })
		// This stage gets its share of the budget, however much the plain stage has used.
		until = float64(s.budget.used())/float64(s.Budget) + raceShare
		s.budget.start()
	})
	if err := s.share(ctx, outer, true, until); err != nil {
		return err
	}
	s.locked(func() { s.budget.forgiveBeyond(until) }) // the runs that were owed come on top
	tests = slices.DeleteFunc(tests, func(t *Test) bool { return t.withRace.spent > 0 })
	if len(tests) > 0 && ctx.Err() == nil {
		s.note(fmt.Sprintf("the budget left %s without a run under the race detector", page.Plural(len(tests), "test")))
	}
	return nil
}

func (s *session) noteNoRaces(why error) {
	s.note("data races were not looked for: " + strings.Join(strings.Fields(why.Error()), " "))
}

// needsRaceDetector reports whether the race detector could add to a test's result. Its build can
// break a sequential test too, so the gate runs those as well, mostly within [in order].
func (s *session) needsRaceDetector(t *Test) bool {
	isSearched := (t.Status == core.Searched || t.inPart) && len(t.Subtests) == 0 && t.Shuffle == 0
	covers := func(group *Test) bool { return group.Name == inOrderName && slices.Contains(group.Members, t.Name) }
	isOwed := s.isGate && !slices.ContainsFunc(t.Package.Tests, covers)
	return t.hasRacePlan || (isSearched && (t.Concurrent || isOwed))
}

func (s *session) hasFindings() bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return len(s.findings()) > 0
}

// hasAnswer reports whether an aimed search has a match with the right message.
func (s *session) hasAnswer() bool {
	return s.Target != nil && slices.ContainsFunc(s.findings(), func(f *Finding) bool { return !f.Line().IsReworded() })
}

func (s *session) note(text string) {
	s.locked(func() { s.Notes = append(s.Notes, text) })
}

// replayProvesNothing is the note for a replay that passes. A plan counts the visits of a file, so
// it follows lines that move, but not an edit that adds or removes a visit.
const replayProvesNothing = "a replay that passes does not show a fix, since an edit can move its switch to another line; " +
	"--against REVISION checks a fix"

// conclude waits for the real runs, ranks the causes, and tells the listener what remains.
func (s *session) conclude(ctx context.Context) (*Outcome, error) {
	stop := s.reportProgress()
	s.settling.Wait()
	s.locked(func() {
		s.budget.stop()
		s.budget.start()
		s.groupNarrowMargins()
		s.confirmsEarly = true
		for _, p := range s.Outcome.Packages {
			p.hadFirstLook = true // the search is over, so confirmEarly need not wait for more tests
		}
		s.confirmEarly(ctx)
	})
	s.confirming.Wait()
	stop()
	s.rank()
	s.Interrupted = ctx.Err() != nil
	if s.Replay && len(s.where(func(t *Test) bool { return t.Class() == core.Passes })) > 0 {
		s.note(replayProvesNothing)
	}
	for _, p := range s.Outcome.Packages {
		for _, t := range p.Tests {
			s.finish(t)
		}
	}
	if s.Interrupted {
		return &s.Outcome, ErrInterrupted
	}
	return &s.Outcome, nil
}

// finish tells the listener a test's final result, once.
func (s *session) finish(t *Test) {
	if t.finished {
		return
	}
	t.finished = true
	if t.hasRacePlan && !s.Race && t.withRace.spent == 0 {
		t.addNote(core.Note{Kind: core.Incomplete, Subject: "a kept plan is that of a data race, and the race detector has not run"})
	}
	s.listener.Finished(t)
}
