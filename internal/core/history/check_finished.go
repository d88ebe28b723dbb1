package history

import (
	"fmt"
	"slices"
)

// Finished finds a job that the queue does not bring to its end in time.
func Finished(f *Facts) (harms []Harm) {
	for _, job := range f.Keys {
		if f.Awaits(job) {
			harms = append(harms, f.overdue(job)...)
		} else if f.Final && job.isSubmitted() {
			harms = append(harms, f.cutShort(job)...)
		}
	}
	return harms
}

func (f *Facts) overdue(job *Key) []Harm {
	op, now := job.Ops[0], f.Now
	since := max(f.Progress, max(op.Offer.At.Time, op.Answered.Time)+op.Offer.Span)
	if !op.IsDone() {
		now -= f.ResubmitAfter
	}
	if !f.IsQuiet(since, now) || !f.HasRoom(job) {
		return nil
	}
	harm := f.harmOfWaiting(job)
	mayStillCome := NeverEnds(harm.Outcome) || (f.mayBackOff() && harm.Breaks != None)
	if mayStillCome && !f.IsOverdue(since, now) {
		return nil
	}
	return []Harm{harm}
}

func (f *Facts) within() string {
	if f.mayBackOff() {
		return fmt.Sprint("within ", f.Recovery+f.LongWait())
	}
	return fmt.Sprintf("within %v (Claims.Recovery)", f.Recovery)
}

// harmOfWaiting says what it means that a job has waited for too long. It may be nothing.
func (f *Facts) harmOfWaiting(job *Key) Harm {
	op, attempts, atStake := job.Ops[0], len(job.Holds), f.attemptsAtStake(job)
	exhausted := f.MaxAttempts > 0 && attempts+f.unseenAttempts(job) >= f.MaxAttempts
	switch {
	case !op.IsDone():
		return job.abandon(Halted, Recovers, fmt.Sprintf("Enqueue has not succeeded for %s %s", job.Name, f.within()))
	case attempts == 0 && job.IsOfCheckup() && len(f.Running()) > 0:
		return f.unfilled(job)
	case attempts == 0 && op.Offer.Actor.Process != "" && (f.isIdleIn(op.Offer) || f.stoppedLast() != ""):
		return f.harmOfRound(job)
	case f.isOwedRetry(job):
		what := fmt.Sprintf("%s is not retried after the error of %s: the late success of %s has ended it",
			job.Name, job.Holds[attempts-1].Process, job.Holds[attempts-2].Process)
		return job.abandon(Unfenced, Fences, what)
	case exhausted && op.Offer.Result == Failed:
		return Harm{Abandons: job.Name}
	case exhausted && !f.AtMostOnce:
		return job.abandon(Dropped, None, "faults may have used up the attempts of "+job.Name)
	case f.MayDrop && atStake > 0:
		return f.dropped(job)
	case attempts > 0:
		what := fmt.Sprintf("%s has not succeeded, and attempt %d has not started %s", job.Name, attempts+1, f.within())
		return job.abandon(Lost, Finishes, what)
	case !f.isFaultFree() && f.isCalmSince(op.Offer.At.Time):
		return job.abandon(Halted, Recovers, fmt.Sprintf("%s was accepted after the last fault, but has not started %s", job.Name, f.within()))
	}
	return job.abandon(Lost, Finishes, fmt.Sprintf("%s was accepted, but has not started %s", job.Name, f.within()))
}

// dropped is for a queue that may lose a job to a fault. A worker that drains has no need to.
func (f *Facts) dropped(job *Key) Harm {
	if len(job.Holds) > 0 {
		return job.abandon(Dropped, None, job.Name+" was accepted, but has never succeeded")
	}
	harm := job.abandon(Dropped, None, job.Name+" was accepted, but has never started")
	if stop, ok := f.drain(); ok && stop.Process != job.Ops[0].Actor.Process {
		harm.Breaks = Behaves
		harm.What += "; the only fault was a graceful stop of " + stop.Process
	}
	return harm
}

func (f *Facts) unfilled(job *Key) Harm {
	a := f.Running()[0]
	what := fmt.Sprintf("%s runs only %d jobs, and has not started %s %s, although Claims.Slots is %d",
		a.Process, f.Load(a.Actor, f.Now, f.Now), job.Name, f.within(), f.Slots)
	harm := job.abandon(Unfilled, HasSlots, what)
	harm.Subject = a.Process
	return harm
}

// roundOf lists the ops of a round of the checkup.
func (f *Facts) roundOf(offer Entry) []*Op {
	return filter(f.Ops, func(op *Op) bool { return op.Offer.Number == offer.Number })
}

func (f *Facts) isIdleIn(offer Entry) bool {
	return !slices.ContainsFunc(f.roundOf(offer), func(op *Op) bool { return len(op.Key.Holds) > 0 })
}

// harmOfRound is for a job of the checkup that was meant for one worker.
func (f *Facts) harmOfRound(job *Key) Harm {
	offer := job.Ops[0].Offer
	stopped := f.stoppedLast()
	if !f.isIdleIn(offer) {
		return job.abandon(Dropped, None, fmt.Sprintf("%s has never started: the queue may have sent it to %s, which was stopped", job.Name, stopped))
	}
	what := fmt.Sprintf("%s is alive, but has started none of %d new jobs %s", offer.Actor.Process, len(f.roundOf(offer)), f.within())
	if stopped != "" {
		what += fmt.Sprintf(", even with %s stopped", stopped)
	}
	return job.abandon(Halted, Recovers, what)
}

// cutShort judges a job that has used up its attempts without a success because one of them was
// stopped. That takes a fault.
func (f *Facts) cutShort(job *Key) []Harm {
	i := slices.IndexFunc(job.Holds, (*Hold).isCutShort)
	if i < 0 || job.Count(Succeeded) > 0 || job.Ops[0].Offer.Result == Failed || job.Abandoned != Open {
		return nil
	}
	a := job.Holds[i]
	if f.attemptsAtStake(job) > 0 || a.isInDoubt(f.Now) {
		return []Harm{job.harm(Dropped, None, job.Name+" was cut short, and has no attempt left")}
	}
	what := fmt.Sprintf("%s has no attempt left, and its handler was stopped after %v without any fault", job.Name, rounded(a.End.Time-a.Begin.Time))
	return []Harm{job.harm(Lost, Finishes, what)}
}
