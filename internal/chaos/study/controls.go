package study

// Control runs. Only they and the user's word excuse a difference.

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/reports"
)

// runControls runs the crash after the claim, and returns its round. If a worker writes again
// before its handler, a crash at the handler's first effect follows.
func (s *Study) runControls(trial rows.Trial, base *check.Reference) (*player.Round, error) {
	round, err := s.pool.try(trial)
	if err != nil {
		return nil, err
	}
	s.noteVouched(check.Judge(trial, &round.Run, s.Queue(), base, nil))
	if s.Queue().WritesBeforeHandler {
		stopped, err := s.tryControl(rows.StoppedAttempt, base)
		if err != nil {
			return nil, err
		}
		base.LearnLateCounters(stopped.Data)
	}
	if round.Takeover == 0 {
		s.options.Warn(fmt.Sprintf("no worker took over a dead worker's job within %v; if the queue's lease is longer, "+
			"give it with --describe lease=DURATION", s.pool.first.TakeoverLimit()))
	}
	return round, nil
}

func (s *Study) tryControl(trial rows.Trial, base *check.Reference) (*player.Round, error) {
	trial.IsComplete = base.IsComplete
	round, err := s.pool.try(trial)
	if err == nil {
		s.noteVouched(check.Judge(trial, &round.Run, s.Queue(), base, nil))
	}
	return round, err
}

func (s *Study) noteVouched(v check.Verdict) {
	for _, entry := range v.Bookkeeping {
		if !slices.Contains(v.Presumed, entry) {
			s.vouched.Add(entry)
		}
	}
}

// Presumed returns what was left out as the queue's record of attempts, although no run in which
// the handler has worked once has shown it. It first tries further such runs. All trials must have
// ended.
func (s *Study) Presumed() ([]string, error) {
	presumed := func() []string { return slices.DeleteFunc(s.bookkeeping.Sorted(), s.vouched.Has) }
	for _, trial := range rows.FurtherControls {
		if len(presumed()) == 0 || len(s.Queue().Starts) == 0 {
			break
		}
		base, err := s.referenceOf(1)
		if err == nil {
			_, err = s.tryControl(trial, base)
		}
		if err != nil {
			return presumed(), err
		}
	}
	return presumed(), nil
}

// tryAndConfirm runs and judges a trial. A worker may skip a job because it remembers that of an
// earlier trial, which had the same ID, so a loss on a used bench is tried again on a new one. If
// it does not come again, it still counts, unless the workers are shown to have such a memory.
func (s *Study) tryAndConfirm(trial rows.Trial) (round *player.Round, checks []reports.Check, err error) {
	var want *check.Reference
	if s.Plain != nil && trial.IsComparable() {
		if want, err = s.referenceOf(max(1, trial.Events)); err != nil {
			return nil, nil, err
		}
		trial.IsComplete = want.IsComplete
	}
	if round, err = s.runOnce(trial); err != nil {
		return nil, nil, err
	}
	checks, err = s.judge(trial, round, want)
	isInDoubt := func(c reports.Check) bool { return check.IsViolated(c) && !s.confirmed.Has(c.Name) }
	if err != nil || round.IsFirst || !slices.ContainsFunc(checks, isInDoubt) || slices.ContainsFunc(checks, check.IsProven) {
		return round, checks, err
	}
	again, err := s.pool.tryAfresh(trial)
	if err != nil {
		return nil, nil, err
	}
	checksAgain, err := s.judge(trial, again, want)
	for _, c := range checksAgain {
		if check.IsViolated(c) {
			s.confirmed.Add(c.Name)
		}
	}
	if err != nil || slices.ContainsFunc(checksAgain, check.IsViolated) {
		return again, checksAgain, err
	}
	if remembers, err := s.remembers(); err != nil || remembers {
		return again, checksAgain, err
	}
	for _, c := range checks {
		for i := range c.Violations {
			c.Violations[i].What += "; that was seen once, and not in a second run"
		}
	}
	return round, checks, nil
}

// tryMemory gives one worker the same job twice, and reports whether it has skipped the second.
// From then on each trial gets new workers.
func (s *Study) tryMemory() (remembers bool, err error) {
	if s.Plain == nil {
		return false, nil
	}
	base, err := s.referenceOf(1)
	if err != nil {
		return false, err
	}
	trial := rows.Sample(1, false)
	trial.IsComplete = base.IsComplete
	if len(s.Queue().Claims) > 0 {
		trial = rows.Offer("worker-1", base.IsComplete)
	}
	second, err := s.pool.tryAfresh(trial, trial)
	if err != nil || base.IsComplete(second.Data) {
		return false, err
	}
	s.pool.stopReusing()
	return true, nil
}

// withoutMemory returns the first samples, unless they differ and some had used benches. Each trial
// then gets new workers, and so do the samples that it returns.
func (s *Study) withoutMemory(rounds []*player.Round) ([]*player.Round, error) {
	isUsed := func(round *player.Round) bool { return !round.IsFirst }
	if s.Queue().IsProtocol() || s.options.Database != "" || !slices.ContainsFunc(rounds, isUsed) || s.referenceFrom(rounds).IsSteady() {
		return rounds, nil
	}
	s.pool.stopReusing()
	rounds, err := s.sample(s.pool, 1)
	if err != nil {
		return nil, err
	}
	return rounds, s.learnLife(runsOf(rounds))
}

// ageing is what the longest idle run without a fault has shown.
type ageing struct {
	mu       sync.Mutex
	lingered time.Duration
	subjects []string
}

// recurringIn names what changes without any fault in as much time as a round's workers have seen,
// as a recurring job's data does. That takes a run, so it asks only if the workers have scheduled a
// job of their own, or have done something that the plain run does not have.
func (s *Study) recurringIn(round *player.Round) ([]string, error) {
	q := s.Queue()
	isUnusual := func(step history.Step) bool {
		return q.IsOfHandler(&step) && !slices.ContainsFunc(s.Plain.Trace, func(usual history.Step) bool { return usual.Name == step.Name })
	}
	if !round.Foreign || !s.pool.first.Skips() || !(s.pool.first.HasOwnJobs() || slices.ContainsFunc(q.Work(round.Trace), isUnusual)) {
		return nil, nil
	}
	a := &s.ageing
	a.mu.Lock()
	defer a.mu.Unlock()
	if round.Age <= a.lingered {
		return a.subjects, nil
	}
	base, err := s.referenceOf(1)
	if err != nil {
		return nil, err
	}
	idle, err := s.pool.try(rows.Trial{Name: "an idle time", Lingers: 2 * round.Age, IsComplete: base.IsComplete})
	if err != nil {
		return nil, err
	}
	a.lingered = 2 * round.Age
	a.subjects = slices.Concat(a.subjects, base.Differing(idle.Data))
	return a.subjects, nil
}
