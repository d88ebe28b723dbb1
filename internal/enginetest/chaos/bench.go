package chaos

// A user's service on its benches: what the runs without faults show of it, and how a trial is
// compared with them.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/internal/enginetest/chaos/player"
	"github.com/fencepost-sim/fencepost/reports"
)

// service runs trials, and compares their data. It is safe for concurrent use.
type service struct {
	*Config
	pool *pool
	// collections names the service's own, which are compared.
	collections []string

	mu         sync.Mutex
	references map[int]func() (*reference, error) // by the number of events
	unchecked  map[string]bool                    // collections and fields
	// confirmed has the harms that a new bench has shown. doubted has a trial for each harm that
	// was tried there.
	confirmed map[string]bool
	doubted   map[string]string
}

// minLease keeps the waits of a foreign queue above the noise of the machine.
const minLease = 500 * time.Millisecond

// openService starts the first bench, and learns the reference of a single event.
func (c *Config) openService(ctx context.Context, options player.Options) (*service, error) {
	p, err := c.openPool(ctx, options)
	if err != nil {
		return nil, err
	}
	s := &service{
		Config: c, pool: p, references: map[int]func() (*reference, error){}, unchecked: map[string]bool{},
		confirmed: map[string]bool{}, doubted: map[string]string{},
	}
	if err := s.learn(); err != nil {
		p.close()
		return nil, err
	}
	return s, nil
}

func (s *service) learn() error {
	data := s.pool.first.WarmUp.Data
	s.noteUnchecked(data.Unlisted)
	if s.Service.Load != "" { // no two runs have the same events
		s.noteUnchecked(data.Collections)
		return nil
	}
	s.collections = data.Collections
	queue := s.pool.first.Queue()
	if len(s.collections) == 0 {
		if queue != nil {
			return errNothingToJudge(queue)
		}
		return nil
	}
	base, plain, err := s.learnReference(1)
	if err != nil {
		return err
	}
	s.references[1] = func() (*reference, error) { return base, nil }
	s.collections = slices.DeleteFunc(s.collections, func(name string) bool { return slices.Contains(base.unsteady, name) })
	s.noteUnchecked(base.unchecked())
	if queue == nil {
		return nil
	}
	probe, ok := player.LeaseProbe(plain)
	if !ok || len(s.collections) == 0 {
		return errNothingToJudge(queue)
	}
	probe.IsComplete = base.isComplete
	round, err := s.pool.try(probe)
	if err != nil {
		return err
	}
	if round.Recovery > 0 {
		queue.SetLease(max(minLease, round.Recovery).Round(100 * time.Millisecond))
	} else {
		s.pool.options.Warn("no worker took over a dead worker's job within a minute; if the queue's lease is longer, shorten it")
	}
	return nil
}

func errNothingToJudge(queue *player.Queue) error {
	return fmt.Errorf("%w: the service does not follow the protocol, and has no collection that ends alike in runs without faults, "+
		"apart from its queue's (%s); name those with --queue", player.ErrInconclusive, strings.Join(queue.Collections, ", "))
}

// referenceOf learns the reference of a load once.
func (s *service) referenceOf(events int) (*reference, error) {
	s.mu.Lock()
	if s.references[events] == nil {
		s.references[events] = sync.OnceValues(func() (*reference, error) {
			learned, _, err := s.learnReference(events)
			if err == nil {
				s.noteUnchecked(learned.unchecked())
			}
			return learned, err
		})
	}
	learn := s.references[events]
	s.mu.Unlock()
	return learn()
}

// try runs a trial, and returns the checks of its data with its round.
func (s *service) try(trial player.Trial) (*player.Round, []reports.Check, error) {
	if len(s.collections) == 0 || !trial.IsComparable() {
		round, err := s.pool.try(trial)
		return round, nil, err
	}
	want, err := s.referenceOf(max(1, trial.Events))
	if err != nil {
		return nil, nil, err
	}
	trial.IsComplete = want.isComplete
	round, err := s.pool.try(trial)
	if err != nil {
		return nil, nil, err
	}
	s.noteUnchecked(round.Data.Unlisted)
	checks := want.checks(round.Data)
	doubts := s.unconfirmed(checks)
	if len(doubts) == 0 {
		return round, checks, nil
	}
	// A job of an earlier trial may have written late. On a new bench, the harm is this trial's.
	again, err := s.pool.tryAfresh(trial)
	if err != nil {
		return nil, nil, err
	}
	checks = want.checks(again.Data)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, check := range checks {
		s.confirmed[check.Name] = true
	}
	for _, name := range doubts {
		s.doubted[name] = trial.Name
	}
	return again, checks, nil
}

// unconfirmed returns the names of the failed checks that no new bench has shown yet.
func (s *service) unconfirmed(checks []reports.Check) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, check := range checks {
		if isViolated(check) && !s.confirmed[check.Name] {
			names = append(names, check.Name)
		}
	}
	return names
}

func (s *service) noteUnchecked(names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range names {
		s.unchecked[name] = true
	}
}

// scope says what the verdict rests on, and what it leaves out.
func (s *service) scope() (sentences []string) {
	if len(s.collections) > 0 {
		sentences = append(sentences, "compared with runs without faults: "+strings.Join(s.collections, ", "))
	}
	if queue := s.pool.first.Queue(); queue != nil {
		sentences = append(sentences,
			"left out as the queue's: "+strings.Join(queue.Collections, ", "),
			fmt.Sprintf("the queue hands a dead worker's job on after %v", queue.Lease()),
			"not checked: the invariants "+strings.Join(player.JudgedWithHandlers, ", ")+
				", since the service does not follow the protocol ("+queue.Foreign+")")
	}
	return sentences
}

// close stops the benches, and warns of the data that was not compared.
func (s *service) close() {
	s.pool.close()
	for _, harm := range slices.Sorted(maps.Keys(s.doubted)) {
		if !s.confirmed[harm] {
			s.pool.options.Warn(fmt.Sprintf("%q had the harm %q, but not again in a new database, so it may be a late write of an earlier run",
				s.doubted[harm], harm))
		}
	}
	if len(s.unchecked) > 0 {
		s.pool.options.Warn(notCompared + strings.Join(slices.Sorted(maps.Keys(s.unchecked)), ", "))
	}
}

const notCompared = "this data was not compared, since it differs between runs without faults, is too large or is in another database: "

// inParallel calls do with each number below count, and returns the first error.
func inParallel(count int, do func(i int) error) error {
	var group errgroup.Group
	for i := range count {
		group.Go(func() error { return do(i) })
	}
	return group.Wait()
}
