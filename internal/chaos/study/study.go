// Package study runs the trials of one service on a pool of benches. It learns the queue's
// description and the references from runs without faults, has package check judge each trial, and
// adds a control run wherever a difference may have another cause than the trial's fault.
package study

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/chaos/bench"
	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/reports"
)

// Options configures a study.
type Options struct {
	player.Options
	Workers int
	// Parallel is how many trials run at once. Zero leaves that to the machine.
	Parallel int
}

// Study is safe for concurrent use.
type Study struct {
	// Plain is a round without a fault. It is nil if the service has no data to compare.
	Plain *player.Round
	// Collections names the collections and calls that are compared.
	Collections []string
	// Repeated is set if the runs without faults are no reference. No trial can then run.
	Repeated *Repeated

	options Options
	profile *bench.Profile
	pool    *pool
	// control waits for the round of a foreign queue's first row, which shows its lease and its
	// counters. It is nil for the protocol, and for workers that claim no job.
	control func() (*player.Round, error)
	// everyError is the round of the job that always fails, which two rows need.
	everyError func() (*player.Round, error)
	remembers  func() (bool, error) // see tryMemory
	ageing     ageing

	mu         sync.Mutex
	references map[int]func() (*check.Reference, error) // by the number of events

	counters history.Names // see check.Reference.LearnCounters
	// unchecked has what cannot be compared, and recurring what time alone changes.
	unchecked, recurring history.Names
	// bookkeeping has what was left out as the queue's record of attempts, and vouched what a run
	// has shown to be that.
	bookkeeping, vouched history.Names
	confirmed            history.Names // the losses that a new bench has shown
	trusted              history.Names // the hosts at which a key has made a repeat harmless
	reverted             history.Names // see check.Reverted
}

// Tries is how often a run is tried while a stall of the machine spoils it.
const Tries = 5

// samples is how many runs without faults make a reference.
const samples = 3

// Open starts the first bench, and learns the reference of a single event. The study must be
// closed.
func Open(ctx context.Context, options Options, progress io.Writer) (_ *Study, err error) {
	s := &Study{options: options, profile: bench.NewProfile(), references: map[int]func() (*check.Reference, error){}}
	if s.pool, err = options.openPool(ctx, s.profile); err != nil {
		return nil, err
	}
	s.remembers = sync.OnceValues(s.tryMemory)
	s.everyError = sync.OnceValues(func() (*player.Round, error) { return s.pool.try(rows.Named(s.Rows(), rows.ErrorEveryTime)) })
	if err := s.learn(progress); err != nil {
		s.pool.close()
		return nil, err
	}
	return s, nil
}

// Close stops the benches.
func (s *Study) Close() {
	if s.control != nil {
		_, _ = s.control() // the rows have reported its error
	}
	s.pool.close()
}

// Queue returns the current description.
func (s *Study) Queue() *queue.Description { return s.profile.Queue() }

// Rows returns those of the service's table.
func (s *Study) Rows() []rows.Trial { return rows.Of(s.Queue(), s.options.Workers) }

// Benches returns how many trials may run at once.
func (s *Study) Benches() int { return s.options.benches() }

// Widen starts the benches for a whole table.
func (s *Study) Widen() { s.pool.widen() }

// Try runs a trial, and returns its round with the checks that need no journal.
func (s *Study) Try(trial rows.Trial) (*player.Round, []reports.Check, error) {
	switch {
	case trial.Absent != "":
		return &player.Round{Run: history.Run{Settled: true, Absent: trial.Absent}}, nil, nil
	case trial.Name == rows.ErrorEveryTime:
		round, err := s.everyError()
		if err != nil {
			return nil, nil, err
		}
		checks, err := s.judge(trial, round, nil)
		return round, checks, err
	}
	round, checks, err := s.tryAndConfirm(trial)
	if err != nil || trial.Name != rows.CrashEveryTime || !round.Foreign || round.Unreached != "" {
		return round, checks, err
	}
	limit, err := s.checkLimit(round)
	return round, append(checks, limit...), err
}

// checkLimit compares the attempts of a job that kills its worker with those of one that fails.
func (s *Study) checkLimit(crashing *player.Round) ([]reports.Check, error) {
	failing, err := s.everyError()
	if err == nil && check.IsViolated(check.Limit(crashing.Trace, failing.Trace, s.Queue())) { // the queue may only have backed off
		patient := rows.Named(s.Rows(), rows.ErrorEveryTime)
		patient.Patient = true
		failing, err = s.pool.try(patient)
	}
	if err != nil {
		return nil, err
	}
	base, err := s.referenceOf(1)
	if err != nil || base.DueLater(failing.Data) != "" {
		return nil, err
	}
	return []reports.Check{check.Limit(crashing.Trace, failing.Trace, s.Queue())}, nil
}

// runOnce runs a trial, and waits for the control, without which it cannot be judged.
func (s *Study) runOnce(trial rows.Trial) (*player.Round, error) {
	if s.control == nil {
		return s.pool.try(trial)
	}
	if trial.Name == rows.CrashBeforeHandler {
		return s.control()
	}
	round, err := s.pool.try(trial)
	_, controlErr := s.control()
	return round, cmp.Or(err, controlErr)
}

// judge checks a round, and keeps what it says about the whole study.
func (s *Study) judge(trial rows.Trial, round *player.Round, want *check.Reference) ([]reports.Check, error) {
	if round.Journal == nil {
		return nil, nil
	}
	v := check.Judge(trial, &round.Run, s.Queue(), want, nil)
	if want != nil && slices.ContainsFunc(v.Checks, check.IsViolated) {
		recurring, err := s.recurringIn(round)
		if err != nil {
			return nil, err
		}
		v = check.Judge(trial, &round.Run, s.Queue(), want, recurring)
	}
	if want != nil {
		s.unchecked.Add(round.Data.Unlisted...)
	}
	s.trusted.Add(check.TrustedHosts(round.Data)...)
	s.reverted.Add(check.Reverted(round.Data)...)
	s.recurring.Add(v.Recurring...)
	s.bookkeeping.Add(v.Bookkeeping...)
	s.noteVouched(v)
	round.Unreached = cmp.Or(v.Open, round.Unreached)
	return v.Checks, nil
}

// TryKeys runs several jobs without a fault, if a job sends a key. No comparison shows a shared
// key, since the reference has it too. The events of --publish are all equal, so they may share
// one.
func (s *Study) TryKeys() (*player.Round, error) {
	hasKey := func(r outbound.Relation) bool { return r.Call.Key != "" }
	if s.Plain == nil || s.options.Service.Publisher == "" || !slices.ContainsFunc(s.Plain.Data.Relations, hasKey) {
		return nil, nil
	}
	return s.pool.try(rows.Sample(check.SeveralJobs, false))
}
