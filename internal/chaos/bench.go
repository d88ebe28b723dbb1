package chaos

// A user's service on its benches: what the runs without faults show of it, and how a trial is
// compared with them.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/reports"
)

// service runs trials, and compares their data. It is safe for concurrent use.
type service struct {
	*Config
	pool *pool
	life *player.Life
	// queue is nil for a worker of the protocol.
	queue *player.Queue
	// collections names the collections and calls that are compared.
	collections []string
	// plain is a round without a fault.
	plain *player.Round
	// repeated is set if the runs without faults are no reference. No trial can then run.
	repeated *repeatedJob
	// control waits for the round of a foreign queue's first row, which shows its lease and its
	// counters. It is nil for the protocol, and for workers that claim no job.
	control  func() (*player.Round, error)
	counters sync.Map // see reference.learnCounters

	// judging guards the known lines, and the output of the progress.
	judging sync.Mutex

	mu         sync.Mutex
	references map[int]func() (*reference, error) // by the number of events
	// unchecked has what cannot be compared, and ofAttempts what has differed only as the queue's
	// record of its attempts.
	unchecked, ofAttempts map[string]bool
	// confirmed has the losses that a new bench has shown.
	confirmed map[string]bool
	// trusted has the hosts at which an idempotency key has made a repeat harmless.
	trusted map[string]bool
}

// minLease keeps the waits of a foreign queue above the noise of the machine.
const minLease = 500 * time.Millisecond

// samples is how many runs without faults make a reference, and sampleTries how often each is
// repeated while a stall disturbs it.
const samples, sampleTries = 3, 5

// openService starts the first bench, and learns the reference of a single event.
func (c *Config) openService(ctx context.Context, options player.Options, progress io.Writer) (*service, error) {
	options.Profile = &player.Profile{}
	p, err := c.openPool(ctx, options)
	if err != nil {
		return nil, err
	}
	s := &service{
		Config: c, pool: p, queue: p.first.Queue(), life: &player.Life{}, references: map[int]func() (*reference, error){},
		unchecked: map[string]bool{}, ofAttempts: map[string]bool{}, confirmed: map[string]bool{},
		trusted: map[string]bool{},
	}
	if err := s.learn(progress); err != nil {
		p.close()
		return nil, err
	}
	return s, nil
}

func (s *service) learn(progress io.Writer) error {
	if warmUp := s.pool.first.WarmUp; warmUp != nil {
		s.note(s.unchecked, warmUp.Data.Unlisted)
		if s.Service.Load != "" { // no two runs have the same events
			s.note(s.unchecked, warmUp.Data.Sources)
			return nil
		}
		if len(warmUp.Data.Sources) == 0 {
			s.life = s.pool.first.LearnLife([]*player.Round{warmUp})
			return nil
		}
	}
	fmt.Fprintf(progress, "the workers are ready; %d runs without a fault give the reference\n", samples)
	rounds, err := s.sample(1)
	if err != nil {
		return err
	}
	if hosts := s.pool.first.Distrusted(); len(hosts) > 0 {
		return fmt.Errorf("%w: the workers close their TLS connections to %s without a request, as a client does that has its own "+
			"certificates; let it trust those in $SSL_CERT_FILE, or give it a URL with --url-env NAME", player.ErrInconclusive, strings.Join(hosts, ", "))
	}
	s.plain = player.WithCommonSteps(rounds)
	s.life = s.pool.first.LearnLife(rounds)
	if s.life.Claim == "" && s.life.LastEffect == "" && len(s.life.Queue) == 0 {
		return fmt.Errorf("%w: no worker has written or called anything for a job; check what you publish", player.ErrInconclusive)
	}
	s.repeated, err = s.findRepeatedJob(rounds)
	if err != nil || s.repeated != nil {
		return err
	}
	base := s.newReference(rounds)
	for _, step := range rounds[0].Trace { // if it has no effect, no repetition would show
		if step.IsRejected && !base.stored[step.Name] {
			return fmt.Errorf("%w: without any fault, %s gets the status %s, so it has no effect that could be compared; "+
				"check the call and your mock, or leave the call out with --ignore %[2]q", player.ErrInconclusive, step.Name, step.Result)
		}
	}
	s.references[1] = func() (*reference, error) { return base, nil }
	s.collections = slices.DeleteFunc(slices.Clone(s.plain.Data.Sources), func(name string) bool {
		return slices.Contains(base.unsteady, name) || slices.Contains(s.life.LeftOut, name)
	})
	if s.queue == nil {
		return nil
	}
	fmt.Fprintf(progress, "a job's life: %s\n", describeLife(s.life))
	return nil
}

func describeLife(life *player.Life) string {
	if life.Claim == "" {
		return "it is not claimed, so the table has a crash around each write and call. " +
			"If your queue has a claim, name its collections with --queue"
	}
	parts := []string{"claimed by " + life.Claim}
	if len(life.Starts) > 0 {
		parts = append(parts, "its handler begins with "+strings.Join(life.Starts, " or "))
	}
	if len(life.Ends) > 0 {
		parts = append(parts, "ended by "+strings.Join(life.Ends, ", then "))
	}
	return strings.Join(parts, "; ")
}

// measure begins a foreign queue's first row, and returns once that has shown the lease, which
// every other trial needs.
func (s *service) measure(base *reference) {
	measured := make(chan struct{})
	done := sync.OnceFunc(func() { close(measured) })
	trial := s.life.ForeignRows(s.Plan.Workers)[0]
	trial.IsComplete = base.learnCounters
	trial.OnTakeover = func(took time.Duration) {
		s.queue.SetLease(max(minLease, took).Round(100 * time.Millisecond))
		done()
	}
	s.control = sync.OnceValues(func() (*player.Round, error) {
		defer done()
		round, err := s.pool.try(trial)
		if err != nil {
			return nil, err
		}
		if s.life.WritesBeforeHandler {
			stopped, err := s.pool.try(player.StoppedAttempt(base.isComplete))
			if err != nil {
				return nil, err
			}
			base.learnLateCounters(stopped.Data)
		}
		if round.Takeover == 0 {
			s.pool.options.Warn(fmt.Sprintf("no worker took over a dead worker's job within %v; if the queue's lease is longer, shorten it",
				player.TakeoverLimit(s.pool.first.Skips())))
		}
		return round, nil
	})
	quietTime := s.pool.first.QuietTime()
	go func() { _, _ = s.control() }() // each trial gets its error
	<-measured
	// A queue may run a follow-up, or delete a finished job, after minutes. The reference must have
	// waited as long as the runs with which it is compared.
	if s.pool.first.Skips() && s.pool.first.QuietTime() > quietTime {
		s.mu.Lock()
		defer s.mu.Unlock()
		clear(s.references)
	}
}

// runOnce runs a trial, and waits for the control, without which it cannot be judged.
func (s *service) runOnce(trial player.Trial) (*player.Round, error) {
	if s.control == nil {
		return s.pool.try(trial)
	}
	if trial.Name == player.CrashBeforeHandler {
		return s.control()
	}
	round, err := s.pool.try(trial)
	_, controlErr := s.control()
	return round, cmp.Or(err, controlErr)
}

// sample runs a load without faults. Unless the runs have benches of their own, the last restarts
// its workers.
func (s *service) sample(events int) ([]*player.Round, error) {
	rounds := make([]*player.Round, samples)
	var group errgroup.Group
	for i := range samples {
		restarts := i == samples-1 && (s.queue == nil || s.benches() == 1)
		if restarts { // if it ran first, all three could have the same processes
			if err := group.Wait(); err != nil {
				return nil, err
			}
		}
		trial := player.Sample(events, restarts)
		group.Go(func() (err error) {
			for range sampleTries { // a stall can cost a lease, and so is a fault
				rounds[i], err = s.pool.try(trial)
				if err != nil || (rounds[i].Slow <= rounds[i].Lease/2 && !s.pool.first.HasReclaimed(rounds[i])) {
					break
				}
			}
			if err == nil && !rounds[i].Settled {
				return fmt.Errorf("%w: without any fault, the service has not finished %d events and come to rest; "+
					"check the publisher, and leave out a periodic write with --ignore", player.ErrInconclusive, events)
			}
			return err
		})
	}
	return rounds, group.Wait()
}

func (s *service) newReference(rounds []*player.Round) *reference {
	var runs []player.Data
	for _, round := range rounds {
		runs = append(runs, round.Data)
		s.note(s.unchecked, round.Data.Unlisted)
	}
	life := s.life
	if s.queue == nil { // the protocol's collections are not listed
		life = &player.Life{}
	}
	learned := newReference(runs, s.Service.Ignored, life)
	learned.counters = &s.counters
	unchecked, ofQueue := learned.unchecked()
	s.note(s.unchecked, unchecked)
	s.note(s.ofAttempts, ofQueue)
	return learned
}

// referenceOf learns the reference of a load once.
func (s *service) referenceOf(events int) (*reference, error) {
	s.mu.Lock()
	if s.references[events] == nil {
		s.references[events] = sync.OnceValues(func() (*reference, error) {
			rounds, err := s.sample(events)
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

// try runs a trial, and returns its round with the checks that need no protocol.
func (s *service) try(trial player.Trial) (round *player.Round, checks []reports.Check, err error) {
	var want *reference
	if s.plain != nil && trial.IsComparable() {
		want, err = s.referenceOf(max(1, trial.Events))
		if err != nil {
			return nil, nil, err
		}
		trial.IsComplete = want.isComplete
	}
	round, err = s.runOnce(trial)
	if err != nil {
		return nil, nil, err
	}
	checks = s.check(trial, round, want)
	doubts := s.unconfirmed(checks)
	if len(doubts) == 0 || round.IsFirst || slices.ContainsFunc(checks, isProven) {
		return round, checks, nil
	}
	// A worker may have skipped the job because it remembers that of an earlier trial, which had
	// the same ID. On a new bench, the loss is this trial's.
	again, err := s.pool.tryAfresh(trial)
	if err != nil {
		return nil, nil, err
	}
	checks = s.check(trial, again, want)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, check := range checks {
		s.confirmed[check.Name] = s.confirmed[check.Name] || isViolated(check)
	}
	if !slices.ContainsFunc(checks, isViolated) && again.Unreached == "" {
		again.Unreached = fmt.Sprintf("it had the failure %q once, but not again with new workers", doubts[0])
	}
	return again, checks, nil
}

// check judges a round by its data and its trace. If a job still waits for its next attempt,
// nothing is lost yet, and the round counts as not reached.
func (s *service) check(trial player.Trial, round *player.Round, want *reference) (checks []reports.Check) {
	if round.Journal == nil {
		return nil
	}
	s.note(s.trusted, trustedHosts(round.Data))
	isRefused := firstRefusal(round.Trace) >= 0
	var harms []harm
	if want != nil && !mayGiveUp(trial, round.Trace, s.life) {
		s.note(s.unchecked, round.Data.Unlisted)
		if field := want.dueLater(round.Data); field != "" && round.Settled && !want.isComplete(round.Data) && !isRefused {
			round.Unreached = fmt.Sprintf("the job still waits: its %s is due in %v; shorten the queue's delays",
				field, round.Data.Due[field].Round(time.Second))
			return nil
		}
		harms = withCauses(want.compare(round.Data), round.Data)
		checks = dataChecks(harms)
	}
	if isRefused {
		return checksOfRefusal(trial.Name, round, s.life, harms)
	}
	for _, h := range harms {
		if h.isOfAttempts {
			s.note(s.ofAttempts, []string{h.describeAttempts()})
		}
	}
	return append(checks, guaranteeChecks(trial.Name, round, s.life, harms)...)
}

func (h harm) describeAttempts() string {
	if h.subject == h.source {
		return "further documents in " + h.source
	}
	return topField(h.source, h.subject)
}

// isProven reports whether a check has failed in a way that no skipped job explains. Such a race
// need not come again.
func isProven(check reports.Check) bool {
	kind, _, _ := splitHarm(&check)
	return isViolated(check) && (kind == doubled || kind == changed || check.Name == fencing || check.Name == nextAttempt)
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

func (s *service) note(set map[string]bool, names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range names {
		set[name] = true
	}
}

// assumptions lists what a pass takes for granted of the providers. All trials must have ended.
func (s *service) assumptions() (sentences []string) {
	if len(s.trusted) > 0 {
		sentences = append(sentences, "It rests on these hosts honouring idempotency keys: "+strings.Join(slices.Sorted(maps.Keys(s.trusted)), ", "))
	}
	if hosts := s.pool.options.Profile.Refreshes(); len(hosts) > 0 {
		sentences = append(sentences, "It rests on these hosts not rotating refresh tokens, since a crash can lose the new one: "+strings.Join(hosts, ", "))
	}
	return sentences
}

// scope says what the verdict rests on, and what it leaves out. All trials must have ended.
func (s *service) scope() (sentences []string) {
	list := func(what string, names []string) {
		if len(names) > 0 {
			sentences = append(sentences, what+": "+strings.Join(names, ", "))
		}
	}
	list("compared with runs without faults", s.collections)
	list("left out as the queue's record of attempts", slices.Sorted(maps.Keys(s.ofAttempts)))
	list("left out as the queue's", s.life.LeftOut)
	list("answered, but not compared, since they only read", s.pool.options.Profile.Reads())
	list("not recorded, because of --allow", s.Service.Routes.Allowed())
	if s.Service.Ignored != nil {
		list("left out, because of --ignore", s.Service.Ignored.Names())
	}
	if s.control == nil {
		return sentences
	}
	if control, err := s.control(); err == nil && control.Takeover > 0 {
		sentences = append(sentences, fmt.Sprintf("the queue hands a dead worker's job on after %v", s.queue.Lease()))
	}
	return sentences
}

// uncompared says what could not be compared, or returns "". All trials must have ended.
func (s *service) uncompared() string {
	if len(s.unchecked) == 0 {
		return ""
	}
	return "this cannot be compared, since it differs between runs without faults, also happens without a job, or is too large: " +
		strings.Join(slices.Sorted(maps.Keys(s.unchecked)), ", ") + "; make it the same in each run, or leave it out with --ignore NAME"
}

// close stops the benches.
func (s *service) close() {
	if s.control != nil {
		_, _ = s.control() // the rows have reported its error
	}
	s.pool.close()
}
