package player

// An experiment is a fault that is tied to the life of a job, and not to the name of a command. It
// holds, fails or kills a handler at its first call or write, which works in any queue.

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// experiment says what happens to a trial's workers. The zero value does nothing.
type experiment struct {
	// atStart is what happens to the first handler, or with everyTime to MaxAttempts of each job.
	atStart   handlerFault
	everyTime bool
	// crashesAfterError kills the worker once it has recorded its handler's error.
	crashesAfterError bool
	// races delays each worker's first write to the queue after the fault. Workers that read a job
	// before they claim it then all see it as free.
	races bool
	// refusesPolls fails each kind of poll of one idle worker once.
	refusesPolls bool
	// onlyFor holds the other workers' writes to the queue until this one has taken a job.
	onlyFor *process
}

type handlerFault int

const (
	killsHolder      handlerFault = iota + 1 // before the step has its effect
	failsStep                                // without an effect
	terminatesHolder                         // with SIGTERM, after the effect
	outlivesLease                            // after the effect, until another worker has the job
)

// MaxAttempts is how often a job kills its worker, or fails, before it may succeed.
const MaxAttempts = 6

// maxRetries is how many retries within one attempt fail too. An SDK makes fewer, so its handler
// fails. A handler that tries until it succeeds gets through.
const maxRetries = 10

// maxCallHold is how long an outside call is held, since its client would give up after a lease of
// minutes.
const maxCallHold = 4 * time.Second

// stage is the state of an experiment while the events of one load are handled.
type stage struct {
	experiment
	script script
	life   *Life
	jobs   int // the number of handlers that the load starts without faults

	mu       sync.Mutex
	attempts attemptCounter
	victim   *incarnation // the first that the experiment has hit
	// failsAgain says how many retries within a failed handler fail too.
	failsAgain map[*incarnation]int
	delayed    map[*incarnation]bool // see races
	refused    map[string]bool       // see refusesPolls
	progress
}

// progress has what an experiment waits for.
type progress struct {
	hasCrashed bool // see crashesAfterError
	tookJob    bool // see onlyFor
	isOver     bool // nothing is held any more
	// The steps of outlivesLease: another worker starts the job, the holder goes on, it sends the
	// job's end, and the other worker goes on.
	hasRival, isResumed, sentEnd, isRivalResumed bool
}

func (r *run) newStage(trial *Trial) *stage {
	life := r.life()
	return &stage{
		experiment: trial.experiment, script: trial.script, life: life, jobs: max(1, life.Attempts) * max(1, trial.Events),
		failsAgain: map[*incarnation]int{}, delayed: map[*incarnation]bool{}, refused: map[string]bool{},
	}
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

// hasFailuresLeft reports whether the next handler of everyTime would still have had its fault.
func (s *stage) hasFailuresLeft() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.attempts.started <= MaxAttempts*s.jobs
}

// hold waits until a condition holds, or the timeout has passed. Meanwhile the run cannot settle.
func (r *run) hold(s *stage, timeout time.Duration, until func(progress) bool) (inTime bool) {
	r.activeFaults.Add(1)
	defer r.activeFaults.Add(-1)
	for began := r.clock.Now(); !until(s.current()); sleep(r.context, pollInterval/4) {
		if r.since(began) > timeout || r.context.Err() != nil || s.current().isOver {
			return false
		}
	}
	return true
}

// inExperiment runs a worker's command or call, with what the experiment does around it. perform
// completes the step.
func (l *incarnation) inExperiment(ctx context.Context, step *Step, perform func() effect) effect {
	s := l.run.stage.Load()
	switch {
	case s == nil || l.name == publisher:
		return perform()
	case s.refusesPoll(l, step.Name):
		return l.injectAt(faults.Refuse, faults.Before, step.Name)
	case slices.Contains(s.life.Starts, step.Name):
		return l.atHandlerStart(ctx, s, step, perform)
	case step.Writes && slices.Contains(s.life.Queue, step.Collection):
		return l.atQueueWrite(s, step, perform)
	}
	return perform()
}

// injectAt injects a fault that no plan lists.
func (l *incarnation) injectAt(kind faults.Kind, position faults.Position, point string) effect {
	fault := faults.Fault{Kind: kind, Process: l.name, Point: point, Position: position, Occurrence: 1}
	switch kind {
	case faults.Crash:
		fault.Span = restartAfter
	case faults.Refuse:
		fault.Span = refusalSpan
	}
	if point == handlerCall {
		fault.Point = protocol.Effect
	}
	return l.inject(fault, 0, func() {})
}

func (s *stage) refusesPoll(l *incarnation, name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.refusesPolls || s.isOver || l.index != 1 || name == "" || s.refused[name] {
		return false
	}
	s.refused[name] = true
	return true
}

// awaitRefusedPolls waits until each kind of poll has failed, or no further one comes.
func (r *run) awaitRefusedPolls(s *stage) error {
	_, err := r.wait(max(pollingTime, r.sweepTime()), func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		for name := range s.life.polls {
			if name != "" && !s.refused[name] {
				return false
			}
		}
		return len(s.refused) > 0
	})
	if err == nil {
		err = r.pause(minQuiet)
	}
	s.update(func() { s.isOver = true })
	return err
}

// begin counts a handler's start. attempt is 0 for a step that a handler repeats, and fault is what
// the experiment does to the step.
func (s *stage) begin(l *incarnation, step *Step) (attempt int, fault handlerFault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.attempts.observe(s.life, l.key(), step) {
		if s.failsAgain[l] > 0 {
			s.failsAgain[l]--
			return 0, failsStep
		}
		return 0, 0
	}
	attempt = s.attempts.started
	s.tookJob = s.tookJob || (l.process == s.onlyFor && !s.isOver)
	delete(s.failsAgain, l)
	if attempt > 1 && (!s.everyTime || attempt > MaxAttempts*s.jobs) {
		return attempt, 0
	}
	if s.victim == nil {
		s.victim = l
	}
	fault = s.atStart
	if s.script.fails && !s.life.Posts { // a handler that posts follows its script by itself
		fault = failsStep
	}
	if fault == failsStep {
		s.failsAgain[l] = maxRetries
	}
	return attempt, fault
}

// key identifies the operating-system process.
func (l *incarnation) key() string { return fmt.Sprint(l.name, " ", l.number) }

func (l *incarnation) atHandlerStart(ctx context.Context, s *stage, step *Step, perform func() effect) effect {
	r := l.run
	attempt, fault := s.begin(l, step)
	if attempt > 0 {
		l.trace(Step{Kind: HandlerStart, Name: fmt.Sprint("the handler starts, attempt ", attempt)})
	}
	switch {
	case fault == killsHolder:
		return l.injectAt(faults.Crash, faults.Before, step.Name)
	case fault == failsStep && s.atStart == 0: // a script is no fault
		l.remark(step.Name + " fails")
		return refused
	case fault == failsStep:
		return l.injectAt(faults.Refuse, faults.Before, step.Name)
	}
	result := perform()
	switch {
	case result != answered || attempt == 0:
	case fault == terminatesHolder:
		l.terminateInHandler(step.Name)
	case fault == outlivesLease:
		l.holdUntilTakeover(s, step)
	case s.atStart == outlivesLease && attempt > s.jobs:
		l.holdRival(s)
	case s.life.Posts || attempt > s.jobs:
	case s.script.untilLost:
		r.awaitLostAttempt(ctx)
	default:
		r.holdFault(s.script.hold+time.Duration(s.script.leases)*r.lease(), func() {})
	}
	if l.isDead() {
		return lost
	}
	return result
}

// terminateInHandler sends SIGTERM, and lets the handler go on well within its lease. As in a
// deployment, a worker that does not exit is killed.
func (l *incarnation) terminateInHandler(point string) {
	r := l.run
	l.injectAt(Restart, faults.After, point)
	r.activeFaults.Add(1)
	r.tasks.Go(func() {
		defer r.activeFaults.Add(-1)
		for began := r.clock.Now(); !l.isDead() && r.context.Err() == nil; sleep(r.context, pollInterval) {
			if r.since(began) > closeLimit {
				l.kill(restartAfter)
			}
		}
	})
	r.clock.Sleep(r.context, min(r.lease()/4, 500*time.Millisecond))
}

// holdUntilTakeover holds a worker's writes to the queue, its heartbeats among them, until another
// worker has started its job. The handler's step is held as long, or a call for maxCallHold.
func (l *incarnation) holdUntilTakeover(s *stage, step *Step) {
	r := l.run
	l.recordHold(step.Name)
	r.activeFaults.Add(1)
	r.tasks.Go(func() {
		defer r.activeFaults.Add(-1)
		if r.hold(s, r.patience(), func(p progress) bool { return p.hasRival }) {
			l.remark("goes on, although another worker has its job")
		}
		s.update(func() { s.isResumed = true })
	})
	limit := r.patience()
	if step.Kind == Call {
		limit = maxCallHold
	}
	r.hold(s, limit, func(p progress) bool { return p.isResumed })
}

// holdRival holds the job's new handler while the old holder ends it. If that worker gives up
// without a write, the wait outlasts the rest of its handler.
func (l *incarnation) holdRival(s *stage) {
	r, isFirst := l.run, false
	s.update(func() {
		isFirst = l != s.victim && !s.hasRival && !s.isResumed
		s.hasRival = s.hasRival || isFirst
	})
	if !isFirst {
		return
	}
	l.remark("is held")
	if r.hold(s, max(min(r.lease()*2/3, maxCallHold), 2*s.life.Takes), func(p progress) bool { return p.sentEnd }) {
		r.holdFault(min(minQuiet, r.lease()/6), func() {})
	}
	s.update(func() { s.isRivalResumed = true })
	l.remark("goes on")
}

func (l *incarnation) atQueueWrite(s *stage, step *Step, perform func() effect) effect {
	r := l.run
	isVictim, isDelayed := s.roleOf(l, step.Name)
	switch {
	case s.onlyFor != nil && l.process != s.onlyFor:
		r.hold(s, startTime+r.patience(), func(p progress) bool { return p.tookJob })
	case isVictim && s.atStart == outlivesLease:
		r.hold(s, r.patience(), func(p progress) bool { return p.isResumed })
		now := s.current()
		step.IsStale = now.hasRival && !now.isRivalResumed
	case isDelayed:
		r.holdFault(min(r.lease()/3, time.Second), func() {})
	}
	result := perform()
	crashes := false
	s.update(func() {
		s.attempts.observe(s.life, l.key(), step)
		isClaim := step.Name == s.life.Claim || isProtocolClaim(step.Name)
		s.tookJob = s.tookJob || (l.process == s.onlyFor && isClaim && step.Changes && !s.isOver)
		s.sentEnd = s.sentEnd || (step.IsStale && len(s.life.Ends) > 0 && step.Name == s.life.Ends[len(s.life.Ends)-1])
		crashes = s.crashesAfterError && !s.hasCrashed && isVictim && s.attempts.started <= s.jobs &&
			step.Changes && !isClaim && !s.life.IsRoutine(step.Name)
		s.hasCrashed = s.hasCrashed || crashes
	})
	if crashes {
		return l.injectAt(faults.Crash, faults.After, step.Name)
	}
	return result
}

// roleOf reports whether the experiment has hit a process, and whether its write is to be delayed.
func (s *stage) roleOf(l *incarnation, name string) (isVictim, isDelayed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isVictim = l == s.victim
	isDelayed = s.races && s.victim != nil && s.attempts.started <= s.jobs && !s.delayed[l] && !s.life.IsRoutine(name) &&
		(!isVictim || name == s.life.Claim)
	s.delayed[l] = s.delayed[l] || isDelayed
	return isVictim, isDelayed
}
