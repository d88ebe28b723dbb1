package locktest

// The invariants of a lock, and the windows of its fault-free run.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

// The rows of the table.
const (
	acquiring = "during acquire"
	holding   = "while holding"
	releasing = "during release"
)

var windows = []string{acquiring, holding, releasing}

// The outcomes besides those of every table.
const (
	overlap = "overlap"
	token   = "token"
	stale   = "stale"
)

var outcomes = []string{overlap, token, stale}

const (
	shortHold = 2370 * time.Millisecond
	// longTurn is the index of the turn that holds the lock for as long as the claims allow.
	longTurn = 1
	// minTurns is how many turns a run has without faults.
	minTurns = 4
	// subject is that of every finding, since a run has one lock.
	subject = "lock"
)

// turn is one call of Lock.Hold.
type turn struct {
	crashtable.Actor
	asked, entered, left, returned crashtable.Moment
	token                          int64
	holds                          bool
	// late says that a fault has delayed the news of its acquisition, so its token may be an old
	// one.
	late bool
}

// judge is the state of one run. See crashtable.Run for who may touch it.
type judge struct {
	Claims
	run   *crashtable.Run
	turns []*turn // those that have got the lock, in order
	// free is when the last holder left.
	free     time.Duration
	finished bool
}

// entered records a new holder, and returns how long it holds the lock.
func (j *judge) entered(t *turn, token int64, now crashtable.Moment) time.Duration {
	if j.finished {
		return 0
	}
	j.noteDeaths(now)
	if calm := j.run.Calm(); len(j.run.Hits()) > 0 && len(j.holders()) == 0 && j.turnsSince(calm) == 0 {
		j.run.Recovered = max(j.run.Recovered, j.run.Waited(j.free, now.Time))
	}
	t.entered = now
	t.token = token
	t.holds = true
	t.late = j.run.Delayed(t.Process, now.Time) && j.mayBeCutOff(t)
	j.checkToken(t)
	j.turns = append(j.turns, t)
	if len(j.turns)-1 == longTurn {
		return j.longestHold()
	}
	// A holder stays until a fault's victim is back, since only then can that one do harm.
	return min(j.longestHold(), max(shortHold, j.run.Calm()+j.Recovery/2-now.Time))
}

func (j *judge) left(t *turn, now crashtable.Moment) {
	if j.finished {
		return
	}
	j.checkHolders(now)
	t.holds = false
	t.left = now
	j.free = now.Time
}

func (j *judge) holders() []*turn {
	return slices.DeleteFunc(slices.Clone(j.turns), func(t *turn) bool { return !t.holds })
}

func (j *judge) turnsSince(at time.Duration) int {
	return len(slices.DeleteFunc(slices.Clone(j.turns), func(t *turn) bool { return t.entered.Time <= at }))
}

func (j *judge) noteDeaths(now crashtable.Moment) {
	for _, t := range j.holders() {
		if !j.run.IsAlive(t.Actor) {
			t.holds = false
			j.free = max(j.free, now.Time-j.run.Tick())
		}
	}
}

// step is called at each tick, and reports whether the run is over. That takes two turns after the
// faults, since the first may have got the lock before them.
func (j *judge) step(now crashtable.Moment) bool {
	j.noteDeaths(now)
	j.checkHolders(now)
	j.finished = len(j.turns) >= minTurns && j.turnsSince(j.run.Calm()) >= 2
	if !j.finished && len(j.holders()) == 0 && j.run.IsOverdue(j.free, now.Time) {
		what := fmt.Sprintf("no process has got the lock within %v (Claims.Recovery)", j.Recovery)
		j.add(crashtable.Halted, BecomesFree, what, j.turns[max(0, len(j.turns)-1):]...)
		j.finished = true
	}
	return j.finished
}

// corrupting are the faults that change a clock or undo a write. They keep nobody from renewing a
// lease, so they excuse no second holder.
var corrupting = []faults.Kind{faults.SetClock, faults.Drift, faults.RouterClock, faults.RedisFailover, faults.Rollback}

// mayBeCutOff reports whether a fault, of the process or of a server, may have delayed a turn or
// cost it its lease.
func (j *judge) mayBeCutOff(t *turn) bool {
	return slices.ContainsFunc(j.run.Hits(), func(h crashtable.Hit) bool {
		reaches := h.Process == t.Process || h.Global
		return reaches && h.ActiveSince(t.asked.Time) && !slices.Contains(corrupting, h.Kind)
	})
}

// checkHolders looks for two processes that have held the lock together for some time. If a fault
// has hit one of them, its lease may have run out, and the lock has only failed to tell it.
func (j *judge) checkHolders(now crashtable.Moment) {
	awake := slices.DeleteFunc(j.holders(), func(t *turn) bool {
		return now.Time-t.entered.Time < time.Millisecond || !j.run.IsAwake(t.Actor)
	})
	if len(awake) < 2 {
		return
	}
	what := fmt.Sprintf("%s and %s both hold the lock", awake[0].Process, awake[1].Process)
	mayHaveExpired := func(t *turn) bool {
		return j.mayBeCutOff(t) && (t == awake[0] || t.late)
	}
	if i := slices.IndexFunc(awake, mayHaveExpired); i >= 0 {
		what += fmt.Sprintf(": a fault may have cost %s its lease, and its context has not ended", awake[i].Process)
		j.add(stale, crashtable.Claim(j.Cancels, Cancels), what, awake...)
		return
	}
	j.add(overlap, OneHolder, what, awake...)
}

func (j *judge) checkToken(t *turn) {
	if !j.RisingTokens {
		return
	}
	for _, earlier := range slices.Backward(j.turns) {
		if t.token == earlier.token || (t.token < earlier.token && !t.late) {
			what := fmt.Sprintf("%s has got token %d after %s got %d", t.Process, t.token, earlier.Process, earlier.token)
			j.add(token, RisingTokens, what, earlier, t)
			return
		}
	}
}

func (j *judge) add(outcome, invariant, what string, turns ...*turn) {
	harm := crashtable.Harm{Outcome: outcome, Invariant: invariant, Subject: subject, What: what}
	for _, t := range turns {
		harm.Evidence = append(harm.Evidence, t.entered)
	}
	j.run.Add(harm)
}

// spans returns the windows of the first two turns. One finds the lock free and holds it briefly,
// and the other has to wait for it and holds it long.
func (j *judge) spans() []crashtable.Span {
	var spans []crashtable.Span
	add := func(window string, shape crashtable.Shape, t *turn, from, to crashtable.Moment) {
		spans = append(spans, crashtable.Span{Window: window, Shape: shape, Process: t.Process, From: from, To: to})
	}
	for _, t := range j.turns[:min(longTurn+1, len(j.turns))] {
		add(acquiring, crashtable.Leading, t, t.asked, t.entered)
		add(holding, crashtable.During, t, t.entered, t.left)
		add(releasing, crashtable.Trailing, t, t.left, t.returned)
	}
	return spans
}
