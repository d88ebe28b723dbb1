package bench

// Plays a trial's experiment around the commands and calls of its workers.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

// maxRetries is how many retries within one attempt fail too. An SDK makes fewer, so its handler
// fails. A handler that tries until it succeeds gets through.
const maxRetries = 10

// maxHold is how long a step is held if its client must not give up meanwhile.
const maxHold = 3 * time.Second

// latch is an event that happens once.
type latch struct {
	context.Context
	set context.CancelFunc
}

func newLatch() (l latch) {
	l.Context, l.set = context.WithCancel(context.Background())
	return l
}

func (l latch) isSet() bool { return l.Err() != nil }

// stage is the state of an experiment while the events of one load are handled.
type stage struct {
	rows.Experiment
	script rows.Script
	queue  *queue.Description
	jobs   int // the number of handlers that the load starts without faults
	// isScripted says that the refusal stands for a handler that fails by itself, and is no fault.
	isScripted bool

	// over ends all holds and faults. tookJob is for OnlyFor. rival says that another worker has
	// the victim's job, and finished that the victim has sent its last step since its thaw.
	over, tookJob, rival, thawed, finished latch
	// mayRenew says that a write of a slow handler's worker can be a renewal, and renewed that one
	// was.
	mayRenew, renewed latch

	mu       sync.Mutex
	load     *queue.Load
	attempts queue.AttemptCounter
	reached  int             // how often the step of the fault has come
	victim   *player.Process // the first that the experiment has hit
	// failsAgain says how many retries within a failed handler fail too.
	failsAgain map[*player.Process]int
	hasWorked  map[*player.Process]bool // since the fault
	isFutile   map[string]bool          // the writes that have failed since the fault, as the claim of a taken lock does
	refused    map[string]bool          // see RefusesPolls
	failing    failingTopic
	isFrozen   bool
	hasCrashed bool // see CrashesAfterError
}

func (b *Bench) newStage(trial *rows.Trial) *stage {
	q := b.Queue()
	s := &stage{
		Experiment: trial.Experiment, script: trial.Script, queue: q, jobs: max(1, q.Attempts) * trial.Jobs(),
		over: newLatch(), tookJob: newLatch(), rival: newLatch(), thawed: newLatch(), finished: newLatch(),
		mayRenew: newLatch(), renewed: newLatch(), isFutile: map[string]bool{},
		load: q.NewLoad(b.service.Ignored), failsAgain: map[*player.Process]int{}, hasWorked: map[*player.Process]bool{},
		refused: map[string]bool{},
	}
	if s.script.Fails && !q.Posts && len(q.Starts) > 0 { // a handler that posts follows its script by itself
		s.Experiment = rows.Experiment{Kind: faults.Refuse, Position: faults.Before, At: q.Starts[0]}
		s.isScripted = true
	}
	return s
}

// holds evaluates a condition under the stage's lock.
func (s *stage) holds(condition func() bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return condition()
}

// label takes a command that has run. Without a stage, all is background.
func (s *stage) label(p *player.Process, step *history.Step) {
	if s == nil {
		step.IsBackground = true
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.load.Label(keyOf(p), step)
	if step.IsBackground && step.Changes && s.queue.IsClaim(step.Name) { // it has gone on to a recurring job
		delete(s.failsAgain, p)
	}
	s.isFutile[step.Name] = s.isFutile[step.Name] || (s.victim != nil && step.Fails)
}

// keyOf identifies an operating-system process.
func keyOf(p *player.Process) string { return fmt.Sprint(p.Name, " ", p.Number) }

// hold waits until one of some events has happened, the timeout has passed, or the trial is over.
// Meanwhile the run cannot settle.
func (b *Bench) hold(s *stage, timeout time.Duration, events ...<-chan struct{}) {
	defer b.run.Disturb()()
	ctx, cancel := context.WithCancel(b.run.Context)
	defer cancel()
	for _, event := range append(events, s.over.Done()) {
		go func() {
			select {
			case <-event:
				cancel()
			case <-ctx.Done():
			}
		}()
	}
	b.run.Clock.Sleep(ctx, timeout)
}

// Around implements player.Director.
func (b *Bench) Around(ctx context.Context, op *player.Op, perform func() player.Outcome) player.Outcome {
	s, p, step := b.stage.Load(), op.Process, op.Step
	if step.Kind == history.Call {
		defer func() { b.log.noteActivity(b.run.Now()) }()
	}
	switch {
	case p.IsPublisher() && op.Exchange != nil && op.Exchange.IsWrite():
		b.run.Faults.Arm()
		if b.trial.Load().Skews {
			b.skewClock(op)
		}
	case s == nil || p.IsPublisher():
	case s.refusesPoll(p, step):
		return p.Inject(faults.Refuse, faults.Before, step.Name)
	case step.Writes || step.Request != "": // that may turn out to write
		return b.aroundWrite(ctx, s, p, step, perform)
	}
	return perform()
}

func (b *Bench) aroundWrite(ctx context.Context, s *stage, p *player.Process, step *history.Step, perform func() player.Outcome) player.Outcome {
	if s.OnlyFor != "" && p.Name != s.OnlyFor && step.Kind == history.Command && !step.MayHoldLocks && !s.tookJob.isSet() {
		b.hold(s, player.StartTime+b.patience(), s.tookJob.Done())
	}
	if commit := s.commitBegunBy(step); commit != nil {
		b.schedule(s, p, commit)
	}
	attempt := 0
	if step.Writes && s.holds(func() bool { return s.load.MayBeOfJob(keyOf(p), step) }) {
		attempt = b.countAttempt(s, p, step)
		b.schedule(s, p, step)
		if s.strikes(p, step, true) {
			return b.injectBefore(s, p, step)
		}
	}
	result := perform()
	life := s.queue.Life
	if s.thawed.isSet() && step.Name == life[len(life)-1].Name && s.holds(func() bool { return p == s.victim }) {
		s.finished.set()
	}
	if result != player.Answered || !step.IsWork() {
		return result
	}
	if s.noteWork(p, step) {
		return p.Inject(faults.Crash, faults.After, step.Name)
	}
	if s.strikes(p, step, false) {
		result = b.injectAfter(s, p, step)
	}
	if attempt > 0 && attempt <= s.jobs {
		b.holdHandler(ctx, s, p)
	}
	if p.IsDead() {
		return player.Lost
	}
	return result
}

// commitBegunBy returns the later step of a freeze whose transaction a request may begin, or nil. A
// worker that is held there has no locks yet, for which the other would have to wait.
func (s *stage) commitBegunBy(step *history.Step) *history.Step {
	if step.Request == "" || step.Writes || step.MayHoldLocks {
		return nil
	}
	for _, commit := range s.queue.Life {
		if commit.MayHoldLocks && slices.Contains(s.Later, commit.Name) && strings.HasPrefix(commit.Request, step.Request) {
			return &commit
		}
	}
	return nil
}

// countAttempt returns the number of the handler that a step starts, or 0.
func (b *Bench) countAttempt(s *stage, p *player.Process, step *history.Step) (attempt int) {
	s.mu.Lock()
	if s.attempts.Observe(s.queue, keyOf(p), step) {
		attempt = s.attempts.Started
	}
	s.mu.Unlock()
	if attempt > 0 {
		b.Record(p, history.Step{Kind: history.HandlerStart, Name: fmt.Sprint("the handler starts, attempt ", attempt)})
	}
	return attempt
}

// strikes reports whether a step gets the experiment's fault, before or after it runs.
func (s *stage) strikes(p *player.Process, step *history.Step, isBefore bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if step.Name != s.At || isBefore != (s.Position == faults.Before) || s.over.isSet() {
		return false
	}
	if s.failsAgain[p] > 0 {
		s.failsAgain[p]--
		return true
	}
	s.reached++
	if s.reached <= s.Skips || (s.reached > s.Skips+1 && !(s.EveryTime && s.reached <= rows.MaxAttempts*s.jobs)) {
		return false
	}
	if s.victim == nil {
		s.victim = p
	}
	clear(s.hasWorked)
	if s.Kind == faults.Refuse || s.Kind == faults.LoseReply {
		s.failsAgain[p] = maxRetries
	}
	return true
}

// noteWork takes a step that has moved a job on. It reports whether the step has recorded the error
// of CrashesAfterError.
func (s *stage) noteWork(p *player.Process, step *history.Step) (crashes bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.queue
	s.hasWorked[p] = true
	if p.Name == s.OnlyFor && (q.IsClaim(step.Name) || len(q.Claims) == 0 || q.IsEffect(step)) {
		s.tookJob.set()
	}
	if s.IsSlow && s.victim != nil && p != s.victim && (q.IsClaim(step.Name) || q.IsEffect(step)) {
		s.rival.set()
	}
	if s.mayRenew.isSet() && p == s.victim && q.Renews(step) {
		s.renewed.set()
	}
	if step.Kind != history.Command || !q.Has(step.Collection) || slices.Contains(q.Starts, step.Name) {
		return false
	}
	s.attempts.Observe(q, keyOf(p), step)
	delete(s.failsAgain, p) // its attempt has ended
	crashes = s.CrashesAfterError && !s.hasCrashed && p == s.victim && s.attempts.Started <= s.jobs && q.Life.CountOf(step.Name) == 0
	s.hasCrashed = s.hasCrashed || crashes
	return crashes
}

func (b *Bench) injectBefore(s *stage, p *player.Process, step *history.Step) player.Outcome {
	if s.isScripted {
		p.Remark(step.Name + " fails")
		return player.Refused
	}
	return p.Inject(s.Kind, faults.Before, step.Name)
}

func (b *Bench) injectAfter(s *stage, p *player.Process, step *history.Step) player.Outcome {
	r := b.run
	switch {
	case s.Kind == faults.Freeze && !s.AtNextWrite:
		b.freeze(s, p, faults.After, step.Name)
	case s.Kind == faults.Freeze:
	case s.IsSlow:
		r.Disturbing(func() {
			b.hold(s, r.Lease()/10)
			s.mayRenew.set()
			b.hold(s, r.Lease(), s.renewed.Done(), s.rival.Done())
			b.terminate(s, p, step.Name, slowLeases*r.Lease()+2*s.queue.Takes)
		})
	case s.Kind == history.Restart:
		b.terminate(s, p, step.Name, rig.CloseLimit)
		r.Clock.Sleep(r.Context, min(r.Lease()/4, 500*time.Millisecond)) // the worker sees the signal before its reply
	default:
		return p.Inject(s.Kind, s.Position, step.Name)
	}
	return player.Answered
}

// slowLeases is how long a slow handler is held.
const slowLeases = 3

// terminate sends SIGTERM. As in a deployment, a worker that does not exit in time is killed.
func (b *Bench) terminate(s *stage, p *player.Process, point string, grace time.Duration) {
	p.Inject(history.Restart, faults.After, point)
	b.run.Disturbing(func() {
		b.hold(s, grace, p.Done())
		if !p.IsDead() {
			p.Kill(rows.RestartAfter)
		}
	})
}

// holdHandler holds the reply to a handler's first effect, as long as the trial asks.
func (b *Bench) holdHandler(ctx context.Context, s *stage, p *player.Process) {
	switch r := b.run; {
	case s.IsSlow:
		b.hold(s, slowLeases*r.Lease(), s.rival.Done(), ctx.Done(), p.Done())
	case s.queue.Posts:
	case s.script.UntilLost:
		r.AwaitLostAttempt(ctx)
	case s.script.Hold > 0 || s.script.Leases > 0:
		r.Delay(s.script.Hold + time.Duration(s.script.Leases)*r.Lease())
	}
}

// schedule holds a write of a job until it is its turn in a freeze or in a race.
func (b *Bench) schedule(s *stage, p *player.Process, step *history.Step) {
	s.mu.Lock()
	isVictim, isFrozen, hasWorked := p == s.victim, s.isFrozen && !s.thawed.isSet(), s.hasWorked[p]
	isPoll := s.queue.IsBesideJob(step)
	freezes := isVictim && s.AtNextWrite && !s.isFrozen && !isPoll
	races := s.Races && (s.victim != nil || s.At == "") && !hasWorked && !isPoll && !s.isFutile[step.Name] && step.Kind == history.Command
	s.mu.Unlock()
	brief := min(b.run.Lease()/3, maxHold)
	switch {
	case freezes:
		b.freeze(s, p, faults.Before, step.Name)
		<-s.thawed.Done()
	case isFrozen && isVictim: // SIGSTOP is not immediate
		<-s.thawed.Done()
	case isFrozen && hasWorked && slices.Contains(s.Later, step.Name):
		s.rival.set()
		p.Remark("is held before " + step.Name)
		b.hold(s, brief, s.finished.Done())
	case races:
		b.run.Delay(min(brief, time.Second))
	}
}

// freeze suspends a worker until another one has come as far with its job.
func (b *Bench) freeze(s *stage, p *player.Process, position faults.Position, point string) {
	r := b.run
	if s.holds(func() (was bool) { was, s.isFrozen = s.isFrozen, true; return was }) {
		return
	}
	p.RecordFreeze(position, point)
	p.Freeze()
	r.Disturbing(func() {
		defer s.thawed.set()
		limit := 3*r.Lease() + 2*s.queue.Takes + b.sweepTime()
		if b.Skips() { // with a sweep and a random backoff, it can take far longer than in the control
			limit += 7 * s.queue.Takeover
		}
		b.hold(s, limit, s.rival.Done())
		p.Remark("is thawed")
		p.Thaw()
	})
}

func (s *stage) refusesPoll(p *player.Process, step *history.Step) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := cmp.Or(step.Request, step.Name)
	isTimer := (s.queue.Idle.Sends(name) || step.Request != "") && !s.queue.IsPoll(name) && !s.queue.IsProtocol()
	if !s.RefusesPolls || s.over.isSet() || p.Index != 1 || name == "" || s.refused[name] || isTimer {
		return false
	}
	s.refused[name] = true
	return true
}

// awaitRefusedPolls waits until each kind of poll has failed, or no further one comes. A worker
// that sits in one long blocking read gets its error when the job wakes it.
func (b *Bench) awaitRefusedPolls(s *stage) error {
	defer func() {
		if !s.queue.IsRelayed || s.holds(func() bool { return len(s.refused) > 0 }) {
			s.over.set()
		}
	}()
	polls := s.queue.Polls()
	_, err := b.run.Wait(max(queue.PollingTime, b.sweepTime()), func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.refused) > 0 && !slices.ContainsFunc(polls, func(name string) bool { return !s.refused[name] })
	})
	if err != nil {
		return err
	}
	return b.run.Pause(minQuiet)
}
