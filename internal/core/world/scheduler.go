package world

import (
	"cmp"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
)

// schedule runs one step after another until the run ends.
func (w *World) schedule() {
	for w.ended == "" {
		if !w.stepsLeft() {
			w.ended = EndedStepLimit
			return
		}
		w.nextStep()
		w.oneStep()
	}
}

func (w *World) nextStep() {
	if w.step++; w.Hooks.BeforeStep != nil {
		w.Hooks.BeforeStep(w.step)
	}
}

func (w *World) stepsLeft() bool {
	return w.step < min(w.config.MaxSteps, cmp.Or(w.Hooks.LastStep, w.config.MaxSteps)) && w.step-w.lastAdvanceStep < w.config.MaxSteps/100
}

// oneStep resumes one task or moves the clock.
func (w *World) oneStep() {
	if w.runUserCode(); w.ended != "" {
		return
	}
	if len(w.ready) == 0 && w.checkIdle() {
		return
	}
	if w.isOverdue() {
		w.advance()
		return
	}
	choice := w.choose()
	if choice == len(w.ready) {
		w.advance()
		return
	}
	t := w.ready[choice]
	w.ready = append(w.ready[:choice], w.ready[choice+1:]...)
	w.resume(t)
}

// checkIdle ends the run or starts its shutdown, if either is due. It is called when no task is
// ready, and reports whether it did.
func (w *World) checkIdle() (over bool) {
	if w.live == 0 && w.activeFaults == 0 {
		w.ended = EndedClosed
		return true
	}
	if !w.closing && w.isDone() && w.activeFaults+w.ambientFaults == 0 {
		w.closeAll()
		return true // tasks are ready now
	}
	redeployed := w.redeployed
	w.redeployed = false
	return redeployed // or else the clock would move before the signals arrive
}

func (w *World) isDone() bool {
	w.askingDone = true
	defer func() { w.askingDone = false }()
	return w.Checks.Done != nil && w.Checks.Done()
}

// resumeInline continues a yielding task at once if no other is ready and the plan makes no choice.
// A switch to the scheduler and back often costs more than the step itself.
func (w *World) resumeInline(t *Task) bool {
	alone := len(w.ready) == 1 && w.ready[0] == t && w.bubble == nil
	if !alone || !w.listed() || len(w.choices) > 0 || !w.stepsLeft() {
		return false
	}
	if w.endTurn(); len(w.ready) > 1 || w.ended != "" {
		return false
	}
	w.nextStep()
	w.ready = w.ready[:0]
	w.beginTurn(t)
	return true
}

func (w *World) resume(t *Task) {
	w.beginTurn(t)
	t.resume()
	w.endTurn()
}

func (w *World) beginTurn(t *Task) {
	t.isReady = false
	w.setCurrent(t)
	w.RecordTask(journal.Resumed, t, nil)
}

func (w *World) endTurn() {
	w.setCurrent(nil)
	w.WakeCancelled()
	w.config.Plugin.TurnEnded()
}

// WakeCancelled wakes the tasks whose context has been cancelled.
func (w *World) WakeCancelled() {
	for _, t := range w.contexts {
		if t.context.Err() != nil {
			w.MakeReady(t)
		}
	}
}

// choose returns the index of the ready task to resume, or the number of ready tasks to move the
// clock.
func (w *World) choose() int {
	options := len(w.ready)
	// Shutdown has a deadline, so it never advances the clock past a ready task.
	if len(w.timers) > 0 && (options == 0 || !w.closing) {
		options++
	}
	choice := 0
	switch {
	case options < 2:
		return 0
	case w.config.Plan.Schedule == faults.Seeded, w.config.Plan.Schedule == faults.Slow:
		choice = w.chooseRandom(options)
	case w.config.Plan.Schedule == faults.Priorities:
		choice = w.highest()
	default:
		for len(w.choices) > 0 && w.choices[0].Step < w.step {
			w.choices = w.choices[1:]
		}
		if len(w.choices) > 0 && w.choices[0].Step == w.step {
			choice = min(w.choices[0].Take, options-1)
		}
	}
	if choice != 0 {
		w.deviations = append(w.deviations, faults.Choice{Step: w.step, Take: choice})
	}
	return choice
}

// listed reports whether the plan lists its deviations from the default order.
func (w *World) listed() bool {
	return w.config.Plan.Schedule == "" || w.config.Plan.Schedule == faults.Listed
}

// Odds (one in n) that a seeded schedule deviates from the default order, and that the slow
// schedule advances the clock while a task is ready.
const (
	deviateOneIn = 3
	advanceOneIn = 200
)

func (w *World) chooseRandom(options int) int {
	if len(w.ready) == 0 {
		return 0 // nothing to choose: the clock moves
	}
	if w.config.Plan.Schedule == faults.Slow && options > len(w.ready) && w.random.below(advanceOneIn) == 0 {
		return len(w.ready)
	}
	if len(w.ready) == 1 || w.random.below(deviateOneIn) != 0 {
		return 0
	}
	return w.random.below(len(w.ready))
}

func (w *World) recordAdvance(span time.Duration) {
	advance := journal.Advance{Span: span, Ready: len(w.ready)}
	for _, t := range w.ready {
		if span > 0 && !slices.Contains(advance.Stalled, t.process.name) {
			advance.Stalled = append(advance.Stalled, t.process.name)
		}
	}
	w.Record(journal.Event{Kind: journal.Advanced, Data: w.journal.Advance(advance)})
}

// newPriority returns the priority of a new task. User code has a task per command, so there the
// whole process counts as one PCT thread.
func (w *World) newPriority(p *Process) *int {
	if w.bubble == nil {
		return new(w.random.below(1 << 62))
	}
	if p.spawned == 0 {
		p.priority = w.random.below(1 << 62)
	}
	return &p.priority
}

// highest returns the ready task with the highest priority. At a priority change point, it first
// demotes the top task below all others.
func (w *World) highest() int {
	top := w.top()
	if len(w.ready) == 0 || !slices.Contains(w.demotions, w.step) {
		return top
	}
	w.lowest--
	*w.ready[top].priority = w.lowest
	return w.top()
}

func (w *World) top() (top int) {
	for i, t := range w.ready {
		if *t.priority > *w.ready[top].priority {
			top = i
		}
	}
	return top
}

// chooseDemotions picks the random priority change points of PCT.
func (w *World) chooseDemotions() {
	for range w.config.Plan.Depth - 1 {
		w.demotions = append(w.demotions, 1+w.random.below(w.config.Plan.Steps))
	}
}
