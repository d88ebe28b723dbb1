package study

// What the runs without faults show: the life of a job, and the reference of each load.

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

// samples is how many runs without faults make a reference.
const samples = 3

// learn returns a run of one job without faults. It is nil if that job has not succeeded, and the
// evidence then says why.
func (s *Study) learn() (*history.Run, error) {
	service := s.options.Service
	if warmUp := s.pool.first.WarmUp; warmUp != nil {
		if !service.Queue.IsEmpty() {
			return nil, errors.New("--describe is for other queues: your service follows the protocol, whose description is built in")
		}
		if service.Load != "" || len(warmUp.Data.Unlisted)+len(warmUp.Data.Records)+len(warmUp.Data.Calls) == 0 { // nothing can be compared
			return &warmUp.Run, s.learnLife(&warmUp.Run)
		}
	}
	if why := s.queue().Foreign; why != "" && s.options.NeedsProtocol {
		return nil, fmt.Errorf(`the scenarios are those of the protocol, which your service does not follow: %s; use "simrun table --worker"`, why)
	}
	// A consumer of a change stream would see how a bench undoes a trial, or resume before it.
	s.pool.isSingleUse.Store(s.queue().OnlyWatches())
	s.options.Status("running a job without faults")
	idle := s.queue()
	runs, err := s.firstSamples()
	if err != nil {
		return nil, err
	}
	if why := check.WhyFailed(runs[0], s.queue()); why != "" {
		gap := check.Gap{Name: check.OfReference, Why: why, IsFinal: len(runs[0].Trace.Work()) == 0}
		s.Gaps = append(s.Gaps, gap)
		if gap.IsFinal || !runs[0].Settled || s.Known.Accepting(gap.Line(), "") == "" {
			return nil, nil
		}
	}
	want, runs, err := s.completeSamples(runs)
	// The same worker has got the same job twice. If that has made a difference, it remembers jobs.
	if err == nil && !want.IsSteady() && s.options.Database == "" && !s.pool.isSingleUse.Load() {
		s.pool.stopReusing()
		want, runs, err = s.completeSamples(runs[:1])
	}
	if err != nil {
		return nil, err
	}
	if hasLearned, err := s.learnStatistics(idle, runs); err != nil {
		return nil, err
	} else if hasLearned {
		return s.learn()
	}
	s.References[1] = want
	s.Profile.IsOneJobDone = want.IsComplete
	return runs[0], nil
}

// learnStatistics reports whether some steps of the runs belong to no job. The description is then
// again that of idle workers, with the statistics.
func (s *Study) learnStatistics(idle *queue.Description, runs []*history.Run) (bool, error) {
	q := s.queue()
	i := slices.IndexFunc(runs, func(run *history.Run) bool { return len(q.WrittenLate(run)) > 0 })
	if i < 0 || q.IsProtocol() || len(q.Statistics)+len(s.Gaps) > 0 {
		return false, nil
	}
	control := rows.Named(rows.Plan(q, s.options.Workers), rows.ErrorEveryTime)
	if control.Absent != "" {
		return false, nil
	}
	round, err := s.pool.try(control)
	if err != nil {
		return false, err
	}
	learned := idle.WithStatistics(q.WrittenLate(runs[i]), &round.Run)
	if len(learned.Statistics) > 0 {
		s.Profile.SetQueue(learned)
	}
	return len(learned.Statistics) > 0, nil
}

// firstSamples runs one job, and learns its life. Long skips stretch a handler that sleeps many
// times in a row, so a job that takes long is run again with small ones, which then stay if they
// make a difference.
func (s *Study) firstSamples() ([]*history.Run, error) {
	const long = 2 * time.Second
	first, err := s.sample(1, false)
	if err == nil && len(first.Trace.Work()) > 0 {
		err = s.learnLife(first)
	}
	fast := *s.queue()
	if err != nil || fast.Takes < long || !s.pool.first.Skips() || fast.IsProtocol() {
		return []*history.Run{first}, err
	}
	careful := fast
	careful.NeedsSmallSkips = true
	s.Profile.SetQueue(&careful)
	second, err := s.sample(1, false)
	if err != nil {
		return nil, err
	}
	if work := second.Trace.Work(); len(work) > 0 && fast.Takes > (work[len(work)-1].At-work[0].At)*3/2 {
		return []*history.Run{second}, s.learnLife(second)
	}
	s.Profile.SetQueue(&fast)
	return []*history.Run{first, second}, nil
}

// completeSamples adds runs of one job until they make a reference. The last has new processes and
// another date, so that neither a process ID nor a day in the data looks like a constant.
func (s *Study) completeSamples(runs []*history.Run) (*check.Reference, []*history.Run, error) {
	for len(runs) < samples {
		run, err := s.sample(1, len(runs) == samples-1 && !s.pool.isSingleUse.Load())
		if err != nil {
			return nil, nil, err
		}
		runs = append(runs, run)
	}
	if err := s.learnLife(runs...); err != nil {
		return nil, nil, err
	}
	return check.NewReference(runs, s.options.Service.Ignored, s.queue()), runs, nil
}

func (s *Study) learnLife(runs ...*history.Run) error {
	q, err := s.queue().WithLife(runs, s.pool.first.IsOfProtocol)
	s.Profile.SetQueue(q)
	return err
}

// sample runs a load without faults. A stall may cost it a lease, and it is then no reference.
func (s *Study) sample(events int, restarts bool) (*history.Run, error) {
	mayRetry := events > 1 || s.Known.Accepting((&check.Gap{Name: check.OfReference}).Line(), "") != ""
	trial := rows.Trial{Name: "a reference", Events: events, IsNextDay: restarts, IsAlone: events == 1, EndsAtRetry: !mayRetry}
	for try := 1; ; try++ {
		round, err := s.pool.try(trial)
		if err != nil {
			return nil, err
		}
		if try == tries || !round.Settled || !round.HasStalled() {
			return &round.Run, nil
		}
	}
}

// learnLoad adds the reference of several jobs to the evidence. That is nil if the publisher of a
// batch adds only one.
func (s *Study) learnLoad(events int) (*check.Reference, error) {
	runs := make([]*history.Run, samples)
	sample := func(i int) (err error) {
		runs[i], err = s.sample(events, i == samples-1 && !s.pool.isSingleUse.Load())
		if err == nil && !runs[i].Settled && runs[i].Trace.FirstRefusal() < 0 {
			err = fmt.Errorf("%w: with %d jobs and %s", rig.ErrInconclusive, events, check.WhyFailed(runs[i], s.queue()))
		}
		return err
	}
	if err := sample(0); err != nil {
		return nil, err
	}
	if q := s.queue(); events == rows.Batch && !q.IsProtocol() && q.IsOneJob(runs[0].Trace) {
		s.hasOneJob.Store(true)
		return nil, nil
	}
	var group errgroup.Group
	for i := 1; i < samples; i++ {
		group.Go(func() error { return sample(i) })
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	want := check.NewReference(runs, s.options.Service.Ignored, s.queue())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.References[events] = want
	return want, nil
}
