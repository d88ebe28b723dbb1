package locktest

// The invariants of a lock.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

// subject is that of every finding, since a run has one lock.
const subject = "lock"

// turn is one call of Lock.Hold.
type turn struct {
	crashtable.Actor
	asked, entered, left, returned, gaveUp crashtable.Moment
	token                                  int64
	takes                                  time.Duration
	holds                                  bool
	// grantedAfter is the earliest time at which its server can have given it the lock.
	grantedAfter time.Duration
	// late says that a fault has delayed the news of its acquisition, so its token may be an old
	// one.
	late bool
}

// judge is the state of one run. See crashtable.Run for who may touch it.
type judge struct {
	Claims
	run   *crashtable.Run
	scene *scene
	asks  []*turn
	turns []*turn // those that have got the lock, in order
	// free is when the last holder left.
	free     time.Duration
	finished bool
}

func (j *judge) inScene() bool { return j.run.Scene != "" }

// entered records a new holder, and returns how long it holds the lock.
func (j *judge) entered(t *turn, token int64, now crashtable.Moment) time.Duration {
	if j.finished {
		return 0
	}
	j.noteDeaths(now)
	if calm := j.run.Calm(); len(j.run.Hits()) > 0 && len(j.holders()) == 0 && j.turnsSince(calm) == 0 {
		j.run.Recovered = max(j.run.Recovered, j.run.Waited(j.free, now.Time))
	}
	if j.awaitsTheRest() && len(j.holders()) == 0 && j.run.IsQuiet(j.free, now.Time-j.run.Tick()) {
		j.add(crashtable.Late, "", t.Process+" has got the free lock only after Claims.Recovery")
		j.run.Recovered = max(j.run.Recovered, j.run.Waited(j.free, now.Time))
	}
	t.entered = now
	t.token = token
	t.holds = true
	t.grantedAfter = j.lastHeld(t)
	t.late = j.run.Delayed(t.Process, now.Time) && j.mayBeCutOff(t) && !j.isBrieflyDelayed()
	t.takes = j.holdOf(t)
	j.checkToken(t)
	j.run.Succeeded(t.Process, now.Time)
	if slices.ContainsFunc(j.turns, j.isOvertaken) {
		j.run.Exercise(Cancels)
	}
	j.turns = append(j.turns, t)
	return t.takes
}

// holdOf returns how long a new holder stays. That is until a fault's victim is back, since only
// then can that one do harm.
func (j *judge) holdOf(t *turn) time.Duration {
	if index := len(j.turns); index < len(j.scene.holds) && j.scene.holds[index] > 0 {
		return j.scene.holds[index]
	}
	if j.inScene() {
		return min(j.longestHold(), j.holdInScene(t))
	}
	return min(j.longestHold(), max(shortHold, j.run.Calm()+j.Recovery/2-t.entered.Time))
}

// lastHeld returns until when another turn has certainly had the lock, or when t has asked for it.
func (j *judge) lastHeld(t *turn) time.Duration {
	held := t.asked.Time
	for _, earlier := range j.turns {
		if !j.mayBeCutOff(earlier) {
			held = max(held, earlier.left.Time)
		}
	}
	return held
}

// isOvertaken reports whether a turn that was cut off would still be working, had nothing told it.
func (j *judge) isOvertaken(t *turn) bool {
	return j.mayBeCutOff(t) && j.run.IsAlive(t.Actor) && (t.holds || t.left.Time < t.entered.Time+t.takes)
}

func (j *judge) left(t *turn, cancelled bool, now crashtable.Moment) {
	if j.finished {
		return
	}
	j.checkHolders(now)
	t.holds = false
	t.left = now
	j.free = now.Time
	if cancelled && j.KeepsLock && j.run.IsHealthy(t.Actor, t.asked.Time) {
		what := fmt.Sprintf("%s is healthy, but its context has ended after %v", t.Process, (now.Time - t.entered.Time).Round(time.Millisecond))
		j.add(crashtable.Evicted, KeepsLock, what, t)
	}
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

// step is called at each tick, and reports whether the run is over.
func (j *judge) step(now crashtable.Moment) bool {
	j.noteDeaths(now)
	j.checkHolders(now)
	if j.inScene() {
		j.beginCheckup(now)
		j.finished = j.isCheckedUp()
	} else {
		j.finished = len(j.turns) >= j.scene.turns && j.hasRecovered()
	}
	if !j.finished && len(j.holders()) == 0 && j.isHalted(now.Time) {
		j.addHalt(now.Time)
		j.finished = true
	}
	return j.finished
}

// addHalt is for a lock that has stayed without a holder for too long.
func (j *judge) addHalt(now time.Duration) {
	invariant := BecomesFree
	what := fmt.Sprintf("no process has got the lock within %v (Claims.Recovery)", j.Recovery)
	switch owed := j.owed(); {
	case !j.awaitsTheRest():
	case len(j.run.Hits()) == 0 && !j.SharedClient: // it may be a witness, or have a low priority
		j.run.FoundUnfair = true
		invariant = ""
		what = owed[0] + " does not get the free lock while the others rest, so no run checks that each process can get it"
	default:
		what = fmt.Sprintf("%s is alive, but has not got the free lock for %v, even without a rival", owed[0], j.run.Waited(j.free, now).Round(time.Second))
	}
	j.add(crashtable.Halted, invariant, what, j.turns[max(0, len(j.turns)-1):]...)
}

// corrupting are the faults that change a clock or undo a write. They keep nobody from renewing a
// lease, so they excuse no second holder.
var corrupting = []faults.Kind{faults.SetClock, faults.Drift, faults.RouterClock, faults.RedisFailover, faults.Rollback}

// mayBeCutOff reports whether a fault, of the process or of a server, may have delayed a turn or
// cost it its lease.
func (j *judge) mayBeCutOff(t *turn) bool {
	return slices.ContainsFunc(j.run.Hits(), func(h crashtable.Hit) bool {
		reaches := h.Process == t.Process || h.Global
		harmless := slices.Contains(corrupting, h.Kind) || j.run.Tolerates(h) || j.hasOvertaken(t, h)
		return reaches && h.ActiveSince(t.asked.Time) && !harmless
	})
}

// isBrieflyDelayed reports whether the second fault of a scene is too short for a new lease to end
// before its holder hears of it. The first fault tells a lower bound of the lease: the holder that
// it has killed had held the lock for some time without a renewal.
func (j *judge) isBrieflyDelayed() bool {
	hits := j.run.Hits()
	if !j.inScene() || len(hits) != 2 || hits[0].Kind != faults.Crash || hits[1].Lasting || hits[1].Hangs {
		return false
	}
	return slices.ContainsFunc(j.turns, func(t *turn) bool {
		diedHolding := t.Actor == hits[0].Actor && t.left.Event == 0
		return diedHolding && hits[1].Span < min(j.run.SilentBeforeDeath(t.Actor), hits[0].At-t.entered.Time)
	})
}

// hasOvertaken reports whether a turn has got the lock without waiting for a request that a scene
// has held back. That request was sent while another turn still had the lock, and has arrived just
// after this one has entered. It may be the renewal of a session, but then its loss leaves a stale
// holder too, and the table plays no such run; see crashtable.Table.FollowUp.
func (j *judge) hasOvertaken(t *turn, h crashtable.Hit) bool {
	arrivesNext := t.entered.Time < h.End && h.End < t.entered.Time+crashtable.JustOver
	return j.inScene() && j.run.IsStraggler(h) && !h.Global && h.At < t.grantedAfter && arrivesNext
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
		j.add(crashtable.Stale, crashtable.Claim(j.Cancels, Cancels), what, awake...)
		return
	}
	j.add(crashtable.Overlap, OneHolder, what, awake...)
}

func (j *judge) checkToken(t *turn) {
	if !j.RisingTokens {
		return
	}
	for _, earlier := range slices.Backward(j.turns) {
		if t.token == earlier.token || (t.token < earlier.token && !t.late) {
			what := fmt.Sprintf("%s has got token %d after %s got %d", t.Process, t.token, earlier.Process, earlier.token)
			j.add(crashtable.Token, RisingTokens, what, earlier, t)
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
