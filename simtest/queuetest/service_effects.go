package queuetest

// Safety of a service: seeing each effect, and whether a fault explains a second one.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
)

// recordTakes is how long after its answer a replica may take to record an effect.
const recordTakes = time.Second

// effect is one occurrence of a request's side effect.
type effect struct {
	// causes lists the calls that may have had it, the likeliest first. Without any, every replica
	// may have.
	causes []*crashtable.Call
	at     crashtable.Moment
}

func (e effect) author() string {
	if len(e.causes) == 0 {
		return "a replica"
	}
	return e.causes[0].Process
}

// isReachedBy reports whether a fault acts on a replica that may have had the effect.
func (e effect) isReachedBy(h crashtable.Hit) bool {
	return len(e.causes) == 0 || slices.ContainsFunc(e.causes, func(c *crashtable.Call) bool { return h.Reaches(c.Actor) })
}

// precedes reports whether a fault may have fired after the effect.
func (e effect) precedes(h crashtable.Hit) bool {
	if len(e.causes) == 0 {
		return h.At >= e.at.Time-time.Second
	}
	return slices.ContainsFunc(e.causes, func(c *crashtable.Call) bool { return h.Event > c.At.Event })
}

// reachesHost is called when the outside host gets a request's effect. It reports whether the host
// declines it.
func (j *serviceJudge) reachesHost(r *request, now crashtable.Moment) (declined bool) {
	if r.fails && r.declined.Event == 0 {
		r.declined = now
		j.active = now.Time
		return true
	}
	if j.service.Count == nil {
		j.happened(r, effect{j.run.Served(simtest.PointOfHost(j.service.Host)), now})
	}
	return false
}

// recount is a check that never fails. It asks Service.Count after each write, so that it knows
// which call has had an effect. A failover can also take an effect back.
func (j *serviceJudge) recount() error {
	causes, changed := j.run.Causes()
	if !changed || j.finished {
		return nil
	}
	for _, r := range j.requests {
		count := j.service.Count(r.id)
		if count < 0 {
			return fmt.Errorf("it has returned %d for %s", count, r.id)
		}
		r.effects = r.effects[:min(count, len(r.effects))]
		for len(r.effects) < count {
			j.happened(r, effect{causes, j.run.Now()})
		}
	}
	return nil
}

func (j *serviceJudge) happened(r *request, e effect) {
	if len(r.effects) == 0 {
		j.progressed(r, r.deliveries[0].began.Time, e.at.Time)
	}
	r.effects = append(r.effects, e)
	j.noteOvertaking(r, e.at)
}

// noteOvertaking asks for a follow-up in which a request that a fault holds up goes on just after
// another has had its effect. A longer fault would make it time out, and start afresh.
func (j *serviceJudge) noteOvertaking(by *request, now crashtable.Moment) {
	for _, r := range j.requests {
		if d := r.deliveries[0]; r != by && !r.checks && d.isOpenAt(now) && d.failure == "" {
			j.run.TakenOver(d.replicas[0], now.Time)
		}
	}
}

// isInBackground reports whether an effect has come when no sender was waiting.
func (r *request) isInBackground(e effect) bool {
	return !slices.ContainsFunc(r.deliveries, func(d *delivery) bool { return d.isOpenAt(e.at) })
}

func (r *request) hasBackgroundEffect() bool { return slices.ContainsFunc(r.effects, r.isInBackground) }

func (d *delivery) isOpenAt(m crashtable.Moment) bool {
	return d.began.Event != 0 && d.began.Event <= m.Event && (!d.isAccepted() || m.Event < d.ended.Event)
}

// recordedBy returns when an effect must have been recorded. The judge cannot see the record. It is
// due just after the answer, or within Recovery if nobody waits for one.
func (j *serviceJudge) recordedBy(r *request, e effect) time.Duration {
	if r.isInBackground(e) {
		return e.at.Time + j.Recovery
	}
	by := e.at.Time + effectTakes
	for _, d := range r.deliveries {
		switch {
		case !d.isOpenAt(e.at):
		case d.isAccepted():
			by = max(by, d.ended.Time)
		default:
			by = max(by, j.run.Now().Time)
		}
	}
	return by + recordTakes
}

// checkRepeats judges each effect of a request that follows another, so that one which no store
// can prevent excuses no further one.
func (j *serviceJudge) checkRepeats(r *request) {
	for i := 1; i < len(r.effects); i++ {
		earlier, repeat := r.effects[i-1], r.effects[i]
		what := fmt.Sprintf("%s repeats the effect of %s, which %s has already had", repeat.author(), r.name, earlier.author())
		harm := crashtable.Harm{Outcome: crashtable.Twice, What: what}
		switch {
		case j.NeverRepeats:
			harm.Invariant = EffectsHappenOnce
		case j.stopHindersRecord(r, earlier, repeat):
			continue // that is the harm of the checkup, and not of the cell's fault
		case j.Deduplicates && !j.isInDoubt(r, earlier, repeat):
			harm.Invariant = EffectsHappenOnce
			harm.What += "; no fault fell between that effect and its record"
		}
		j.add(r, harm)
	}
}

// stopHindersRecord reports whether the checkup may have stopped a replica between an effect and
// its record.
func (j *serviceJudge) stopHindersRecord(r *request, earlier, repeat effect) bool {
	inTime := j.stopped != "" && j.stoppedAt <= min(j.recordedBy(r, earlier), repeat.at.Time)
	return inTime && earlier.isReachedBy(crashtable.Hit{Actor: crashtable.Actor{Process: j.stopped}})
}

// isInDoubt reports whether a fault explains a repeat that no store of keys could prevent. It may
// have kept the effect from being recorded. Or it may have held a replica up until its claim was
// stale, which explains nothing for a copy that is sent later. An error that another replica takes
// for "not seen" is neither.
func (j *serviceJudge) isInDoubt(r *request, earlier, repeat effect) bool {
	recorded := j.recordedBy(r, earlier)
	sentLater := slices.ContainsFunc(r.deliveries, func(d *delivery) bool { return d.began.Time > recorded && d.isOpenAt(repeat.at) })
	return slices.ContainsFunc(j.run.Hits(), func(h crashtable.Hit) bool {
		inTime := h.At <= min(recorded, repeat.at.Time)
		lasts := (h.Hangs || h.Span > crashtable.BriefStall || h.Lasting) && h.ActiveSince(earlier.at.Time-crashtable.JustOver)
		hindersRecord := earlier.isReachedBy(h) && (earlier.precedes(h) || (lasts && !h.IsOfOneCall()))
		outlastsClaim := lasts && !sentLater && (earlier.isReachedBy(h) || repeat.isReachedBy(h))
		return inTime && (hindersRecord || outlastsClaim)
	})
}
