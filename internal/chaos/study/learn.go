package study

// What the runs without faults show: the life of a job, and the reference of each load.

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

func (s *Study) learn(progress io.Writer) error {
	service := s.options.Service
	if s.Queue().IsProtocol() && !service.Queue.IsEmpty() {
		return errors.New("--describe is for other queues: your service follows the protocol, whose description is built in")
	}
	if warmUp := s.pool.first.WarmUp; warmUp != nil {
		s.unchecked.Add(warmUp.Data.Unlisted...)
		if service.Load != "" { // no two runs have the same events
			s.unchecked.Add(warmUp.Data.Sources...)
			return nil
		}
		if len(warmUp.Data.Sources) == 0 {
			return s.learnLife([]*history.Run{&warmUp.Run})
		}
	}
	// A consumer of a change stream would see how a bench undoes a trial, or resume before it.
	s.pool.isSingleUse.Store(s.Queue().OnlyWatches())
	fmt.Fprintf(progress, "the workers are ready; %d runs without a fault give the reference\n", samples)
	rounds, err := s.sample(s.pool, 1)
	if hosts := service.Routes.Distrusted(); len(hosts) > 0 && (err != nil || !s.hasHandled(rounds[0])) {
		return fmt.Errorf("%w: %s", rig.ErrInconclusive, WhyDistrusted(hosts))
	}
	if err != nil {
		return err
	}
	if len(s.Queue().Work(rounds[0].Trace)) == 0 {
		return s.unfinished(rounds[0])
	}
	if err := s.learnLife(runsOf(rounds)); err != nil {
		return err
	}
	s.Repeated, err = s.findRepeatedJob(rounds)
	if err != nil || s.Repeated != nil {
		return err
	}
	if rounds, err = s.withoutMemory(rounds); err != nil {
		return err
	}
	plain := *rounds[0]
	plain.Visits = rows.CommonVisits(runsOf(rounds))
	s.Plain = &plain
	base := s.newReference(rounds)
	if step := base.Rejected(plain.Trace); step != nil {
		return fmt.Errorf("%w: without any fault, %s gets the status %s, so it has no effect that could be compared; "+
			"check the call and your mock, or leave the call out with --ignore %[2]q", rig.ErrInconclusive, step.Name, step.Result)
	}
	s.profile.IsOneJobDone = base.IsComplete
	s.references[1] = func() (*check.Reference, error) { return base, nil }
	s.Collections = base.Compared(plain.Data.Sources)
	if q := s.Queue(); !q.IsProtocol() {
		fmt.Fprintf(progress, "a job's life: %s\n", q.Life())
	}
	return nil
}

// WhyDistrusted explains the hosts of provider.Routes.Distrusted.
func WhyDistrusted(hosts []string) string {
	return "the workers hang up on " + strings.Join(hosts, ", ") + " in each TLS handshake, as a client does that always gives " +
		"up, or has its own certificates; let it trust those in $SSL_CERT_FILE, or give it a URL with --url-env NAME"
}

// hasHandled reports whether the handler of a run without faults has had an effect, and has needed
// no retry. A call that it has given up is then no reason to end the table.
func (s *Study) hasHandled(round *player.Round) bool {
	q, _ := s.Queue().WithLife([]*history.Run{&round.Run}, s.pool.first.IsOfProtocol) // learnLife reports that error
	_, isRetried := q.Reclaimed(round.Trace)
	return len(q.Starts) > 0 && !isRetried
}

func (s *Study) learnLife(runs []*history.Run) error {
	q, err := s.Queue().WithLife(runs, s.pool.first.IsOfProtocol)
	s.profile.SetQueue(q)
	return err
}

func runsOf(rounds []*player.Round) (runs []*history.Run) {
	for _, round := range rounds {
		runs = append(runs, &round.Run)
	}
	return runs
}

func (s *Study) unfinished(round *player.Round) error {
	return fmt.Errorf("%w: without any fault, %s", rig.ErrInconclusive, check.WhyUnfinished(round.Trace, s.Queue()))
}

// sample runs a load without faults. Unless the runs have benches of their own, the last restarts
// its workers.
func (s *Study) sample(p *pool, events int) ([]*player.Round, error) {
	rounds := make([]*player.Round, samples)
	var group errgroup.Group
	for i := range samples {
		restarts := i == samples-1 && (s.Queue().IsProtocol() || cap(p.running) == 1) && !p.isSingleUse.Load()
		if restarts { // if it ran first, all three could have the same processes
			if err := group.Wait(); err != nil {
				return nil, err
			}
		}
		group.Go(func() (err error) {
			for range Tries {
				rounds[i], err = p.try(rows.Sample(events, restarts))
				if err != nil || !rounds[i].Settled || !s.hasLostLease(rounds[i]) {
					break
				}
			}
			if err == nil && !rounds[i].Settled {
				err = s.unfinished(rounds[i])
				p.stop(err)
			}
			return err
		})
	}
	return rounds, group.Wait()
}

// hasLostLease reports whether a stall may have cost a run without faults a lease, so that it is no
// reference. Two claims in quick succession are no expired lease, but a race that must be seen.
func (s *Study) hasLostLease(round *player.Round) bool {
	const race = 300 * time.Millisecond
	if round.HasStalled() || !round.Foreign {
		return round.HasStalled()
	}
	q, _ := s.Queue().WithLife([]*history.Run{&round.Run}, nil) // learnLife reports that error
	after, ok := q.Reclaimed(round.Trace)
	return ok && after > race
}

func (s *Study) referenceFrom(rounds []*player.Round) *check.Reference {
	return check.NewReference(runsOf(rounds), s.options.Service.Ignored, s.Queue(), &s.counters)
}

// newReference also notes what the rounds leave uncompared.
func (s *Study) newReference(rounds []*player.Round) *check.Reference {
	for _, round := range rounds {
		s.unchecked.Add(round.Data.Unlisted...)
	}
	learned := s.referenceFrom(rounds)
	unchecked, ofQueue := learned.Unchecked()
	s.unchecked.Add(unchecked...)
	s.bookkeeping.Add(ofQueue...)
	s.vouched.Add(ofQueue...)
	return learned
}

// referenceOf learns the reference of a load once.
func (s *Study) referenceOf(events int) (*check.Reference, error) {
	s.mu.Lock()
	if s.references[events] == nil {
		s.references[events] = sync.OnceValues(func() (*check.Reference, error) {
			rounds, err := s.sample(s.pool, events)
			if err != nil {
				return nil, err
			}
			return s.newReference(rounds), nil
		})
	}
	learn := s.references[events]
	s.mu.Unlock()
	return learn()
}

// minLease keeps the waits of a foreign queue above the noise of the machine.
const minLease = 500 * time.Millisecond

// MeasureLease begins a foreign queue's first row, and returns once that has shown the lease, which
// every other trial needs. It does nothing for other workers, and for those that claim no job.
func (s *Study) MeasureLease(progress io.Writer) error {
	if q := s.Queue(); q.IsProtocol() || len(q.Claims) == 0 {
		return nil
	}
	fmt.Fprintln(progress, "measuring the lease: a worker is killed after its claim")
	base, err := s.referenceOf(1)
	if err != nil {
		return err
	}
	measured := make(chan struct{})
	done := sync.OnceFunc(func() { close(measured) })
	trial := rows.Named(s.Rows(), rows.CrashBeforeHandler)
	trial.IsComplete = base.LearnCounters
	trial.OnTakeover = func(took time.Duration) {
		s.profile.SetQueue(s.Queue().WithLease(max(minLease, took).Round(100 * time.Millisecond)))
		done()
	}
	s.control = sync.OnceValues(func() (*player.Round, error) {
		defer done()
		return s.runControls(trial, base)
	})
	first := s.pool.first
	quietTime := first.QuietTime()
	go func() { _, _ = s.control() }() // each trial gets its error
	<-measured
	// A queue may run a follow-up, or delete a finished job, after minutes. The reference must have
	// waited as long as the runs with which it is compared.
	if first.Skips() && first.QuietTime() > quietTime {
		s.mu.Lock()
		defer s.mu.Unlock()
		clear(s.references)
	}
	return nil
}
