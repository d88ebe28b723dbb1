package bench

// Plays a trial's experiment around the commands and calls of its workers.

import (
	"context"
	"fmt"
	"slices"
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

// maxCallHold is how long an outside call is held, since its client would give up after a lease of
// minutes.
const maxCallHold = 4 * time.Second

// stage is the state of an experiment while the events of one load are handled.
type stage struct {
	rows.Experiment
	script rows.Script
	queue  *queue.Description
	jobs   int // the number of handlers that the load starts without faults

	mu       sync.Mutex
	attempts queue.AttemptCounter
	victim   *player.Process // the first that the experiment has hit
	// failsAgain says how many retries within a failed handler fail too.
	failsAgain map[*player.Process]int
	delayed    map[*player.Process]bool // see Races
	refused    map[string]bool          // see RefusesPolls
	lastHeld   chan struct{}            // see holdInOrder
	failing    failingTopic
	progress
}

// progress has what an experiment waits for.
type progress struct {
	hasCrashed bool // see CrashesAfterError
	tookJob    bool // see OnlyFor
	isOver     bool // nothing is held any more
	// The steps of OutlivesLease: another worker starts the job, the holder goes on, it sends the
	// job's end, and the other worker goes on.
	hasRival, isResumed, sentEnd, isRivalResumed bool
}

func (s *stage) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *stage) current() progress {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.progress
}

// hasFailuresLeft reports whether the next handler of EveryTime would still have had its fault.
func (s *stage) hasFailuresLeft() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.attempts.Started <= rows.MaxAttempts*s.jobs
}

func (b *Bench) newStage(trial *rows.Trial) *stage {
	q := b.Queue()
	return &stage{
		Experiment: trial.Experiment, script: trial.Script, queue: q, jobs: max(1, q.Attempts) * max(1, trial.Events),
		failsAgain: map[*player.Process]int{}, delayed: map[*player.Process]bool{}, refused: map[string]bool{},
	}
}

// hold waits until a condition holds, or the timeout has passed. Meanwhile the run cannot settle.
func (b *Bench) hold(s *stage, timeout time.Duration, until func(progress) bool) (inTime bool) {
	r := b.run
	defer r.Disturb()()
	for began := r.Now(); !until(s.current()); rig.Sleep(r.Context, rig.PollInterval/4) {
		if r.Now()-began > timeout || r.Context.Err() != nil || s.current().isOver {
			return false
		}
	}
	return true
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
	case s.refusesPoll(p, step.Name):
		return p.Inject(faults.Refuse, faults.Before, step.Name)
	case slices.Contains(s.queue.Starts, step.Name):
		return b.atHandlerStart(ctx, s, op, perform)
	case step.Writes && s.queue.Has(step.Collection):
		return b.atQueueWrite(s, op, perform)
	}
	return perform()
}

func (s *stage) refusesPoll(p *player.Process, name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.RefusesPolls || s.isOver || p.Index != 1 || name == "" || s.refused[name] {
		return false
	}
	s.refused[name] = true
	return true
}

// awaitRefusedPolls waits until each kind of poll has failed, or no further one comes.
func (b *Bench) awaitRefusedPolls(s *stage) error {
	polls := s.queue.Polls()
	_, err := b.run.Wait(max(queue.PollingTime, b.sweepTime()), func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.refused) > 0 && !slices.ContainsFunc(polls, func(name string) bool { return !s.refused[name] })
	})
	if err == nil {
		err = b.run.Pause(minQuiet)
	}
	s.update(func() { s.isOver = true })
	return err
}

// begin counts a handler's start. attempt is 0 for a step that a handler repeats, and fault is what
// the experiment does to the step.
func (s *stage) begin(p *player.Process, step *history.Step) (attempt int, fault rows.HandlerFault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.attempts.Observe(s.queue, keyOf(p), step) {
		if s.failsAgain[p] > 0 {
			s.failsAgain[p]--
			return 0, rows.FailsStep
		}
		return 0, 0
	}
	attempt = s.attempts.Started
	s.tookJob = s.tookJob || (p.Name == s.OnlyFor && !s.isOver)
	delete(s.failsAgain, p)
	if attempt > 1 && (!s.EveryTime || attempt > rows.MaxAttempts*s.jobs) {
		return attempt, 0
	}
	if s.victim == nil {
		s.victim = p
	}
	fault = s.AtStart
	if s.script.Fails && !s.queue.Posts { // a handler that posts follows its script by itself
		fault = rows.FailsStep
	}
	if fault == rows.FailsStep {
		s.failsAgain[p] = maxRetries
	}
	return attempt, fault
}

// keyOf identifies an operating-system process.
func keyOf(p *player.Process) string { return fmt.Sprint(p.Name, " ", p.Number) }

func (b *Bench) atHandlerStart(ctx context.Context, s *stage, op *player.Op, perform func() player.Outcome) player.Outcome {
	r, p, step := b.run, op.Process, op.Step
	attempt, fault := s.begin(p, step)
	if attempt > 0 {
		b.Record(p, history.Step{Kind: history.HandlerStart, Name: fmt.Sprint("the handler starts, attempt ", attempt)})
	}
	switch {
	case fault == rows.KillsHolder:
		return p.Inject(faults.Crash, faults.Before, step.Name)
	case fault == rows.FailsStep && s.AtStart == 0: // a script is no fault
		p.Remark(step.Name + " fails")
		return player.Refused
	case fault == rows.FailsStep:
		return p.Inject(faults.Refuse, faults.Before, step.Name)
	}
	result := perform()
	switch {
	case result != player.Answered || attempt == 0:
	case fault == rows.TerminatesHolder:
		b.terminateInHandler(p, step.Name)
	case fault == rows.OutlivesLease:
		b.holdUntilTakeover(s, p, step)
	case s.AtStart == rows.OutlivesLease && attempt > s.jobs:
		b.holdRival(s, p)
	case s.queue.Posts || attempt > s.jobs:
	case s.script.UntilLost:
		r.AwaitLostAttempt(ctx)
	default:
		r.Delay(s.script.Hold + time.Duration(s.script.Leases)*r.Lease())
	}
	if p.IsDead() {
		return player.Lost
	}
	return result
}

// terminateInHandler sends SIGTERM, and lets the handler go on well within its lease. As in a
// deployment, a worker that does not exit is killed.
func (b *Bench) terminateInHandler(p *player.Process, point string) {
	r := b.run
	p.Inject(history.Restart, faults.After, point)
	r.Disturbing(func() {
		for began := r.Now(); !p.IsDead() && r.Context.Err() == nil; rig.Sleep(r.Context, rig.PollInterval) {
			if r.Now()-began > rig.CloseLimit {
				p.Kill(rows.RestartAfter)
			}
		}
	})
	r.Clock.Sleep(r.Context, min(r.Lease()/4, 500*time.Millisecond))
}

// holdUntilTakeover holds a worker's writes to the queue, its heartbeats among them, until another
// worker has started its job. The handler's step is held as long, or a call for maxCallHold.
func (b *Bench) holdUntilTakeover(s *stage, p *player.Process, step *history.Step) {
	p.RecordHold(step.Name)
	p.Remark("is held, and so are its writes to the queue")
	b.run.Disturbing(func() {
		if b.hold(s, b.patience(), func(now progress) bool { return now.hasRival }) {
			p.Remark("goes on, although another worker has its job")
		}
		s.update(func() { s.isResumed = true })
	})
	limit := b.patience()
	if step.Kind == history.Call {
		limit = maxCallHold
	}
	b.hold(s, limit, func(now progress) bool { return now.isResumed })
}

// holdRival holds the job's new handler while the old holder ends it. If that worker gives up
// without a write, the wait outlasts the rest of its handler.
func (b *Bench) holdRival(s *stage, p *player.Process) {
	r, isFirst := b.run, false
	s.update(func() {
		isFirst = p != s.victim && !s.hasRival && !s.isResumed
		s.hasRival = s.hasRival || isFirst
	})
	if !isFirst {
		return
	}
	p.Remark("is held")
	if b.hold(s, max(min(r.Lease()*2/3, maxCallHold), 2*s.queue.Takes), func(now progress) bool { return now.sentEnd }) {
		r.Delay(min(minQuiet, r.Lease()/6))
	}
	s.update(func() { s.isRivalResumed = true })
	p.Remark("goes on")
}

func (b *Bench) atQueueWrite(s *stage, op *player.Op, perform func() player.Outcome) player.Outcome {
	p, step, q := op.Process, op.Step, s.queue
	isVictim, isDelayed := s.roleOf(p, step.Name)
	switch {
	case s.OnlyFor != "" && p.Name != s.OnlyFor:
		b.hold(s, player.StartTime+b.patience(), func(now progress) bool { return now.tookJob })
	case isVictim && s.AtStart == rows.OutlivesLease:
		defer b.holdInOrder(s)()
		now := s.current()
		step.IsStale = now.hasRival && !now.isRivalResumed
	case isDelayed:
		b.run.Delay(min(b.run.Lease()/3, time.Second))
	}
	result := perform()
	crashes := false
	s.update(func() {
		s.attempts.Observe(q, keyOf(p), step)
		isClaim := q.IsClaim(step.Name)
		s.tookJob = s.tookJob || (p.Name == s.OnlyFor && isClaim && step.Changes && !s.isOver)
		s.sentEnd = s.sentEnd || (step.IsStale && len(q.Ends) > 0 && step.Name == q.Ends[len(q.Ends)-1])
		crashes = s.CrashesAfterError && !s.hasCrashed && isVictim && s.attempts.Started <= s.jobs &&
			step.Changes && !isClaim && !q.IsRoutine(step.Name)
		s.hasCrashed = s.hasCrashed || crashes
	})
	if crashes {
		return p.Inject(faults.Crash, faults.After, step.Name)
	}
	return result
}

// holdInOrder holds a write of the victim until it may go on, and until its earlier writes have
// run. A client that times out sends its next write while the last is still held. The caller calls
// done once the write has run.
func (b *Bench) holdInOrder(s *stage) (done func()) {
	const maxWait = time.Second // the earlier write may wait for a lock of this one's transaction
	own := make(chan struct{})
	var earlier chan struct{}
	s.update(func() {
		earlier = s.lastHeld
		s.lastHeld = own
	})
	b.hold(s, b.patience(), func(now progress) bool { return now.isResumed })
	if earlier != nil {
		select {
		case <-earlier:
		case <-time.After(maxWait):
		}
	}
	return func() { close(own) }
}

// roleOf reports whether the experiment has hit a process, and whether its write is to be delayed.
func (s *stage) roleOf(p *player.Process, name string) (isVictim, isDelayed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isVictim = p == s.victim
	isDelayed = s.Races && s.victim != nil && s.attempts.Started <= s.jobs && !s.delayed[p] && !s.queue.IsRoutine(name) &&
		(!isVictim || s.queue.IsClaim(name))
	s.delayed[p] = s.delayed[p] || isDelayed
	return isVictim, isDelayed
}
