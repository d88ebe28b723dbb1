package queuetest

// What a test may claim of its queue.

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// Delivery is how often a queue runs a job.
type Delivery int

// The kinds of delivery.
const (
	// AtLeastOnce runs every accepted job until it succeeds or has no attempts left.
	AtLeastOnce Delivery = iota + 1
	// AtMostOnce never starts a job twice, and may drop one that a fault hits.
	AtMostOnce
	// BestEffort retries a job that fails, but may drop one that a fault hits. A queue that removes
	// a job when it fetches it, and adds it again after an error, is of this kind.
	BestEffort
)

var deliveryNames = map[Delivery]string{AtLeastOnce: "AtLeastOnce", AtMostOnce: "AtMostOnce", BestEffort: "BestEffort"}

// Claims is what a queue guarantees, as its adapter configures it. Delivery and Recovery are
// required. The table shows in lower case what happens without breaking a claim.
type Claims struct {
	// Delivery is AtLeastOnce, AtMostOnce or BestEffort.
	Delivery Delivery
	// Recovery is the longest that a job waits while all workers have room for it and no fault is
	// active. It must cover the lease, the period of the reaper, the poll and the longest delay of
	// a retry. Faults last a quarter longer, so that they outlast the queue's leases.
	Recovery time.Duration
	// MaxAttempts is how often a job that always fails is started, from 1 to 10. Each fault may add
	// one attempt, or use up one that a worker may have claimed by then. So below 4, a lost retry
	// can pass for one that was not due. With 0, the queue may retry for ever, but must retry at
	// least three times.
	MaxAttempts int
	// LongestJob is how long a handler may take, at least 2 s. With 0 there is no limit, as when
	// the queue renews its leases, and a long job takes one and a half times Recovery.
	LongestJob time.Duration
	// NoOverlap says that two attempts of a job never run at once: a worker cancels its handler
	// before it loses the job. A frozen worker is excused until a second after it thaws.
	NoOverlap bool
	// Fencing says that the late result of a worker which has lost its job changes nothing: its
	// error neither stops its successor nor causes a further attempt, and its success cancels no
	// retry.
	Fencing bool
	// OneNextAttempt says that a failed or lost attempt is followed by one attempt, and not by two.
	OneNextAttempt bool

	// Slots is how many handlers each worker runs at once, from 1 to 20. A worker never runs more,
	// and after any fault it still runs that many.
	Slots int
	// Drain is how long after SIGTERM a running handler may go on, from 2 s to 30 s. Its context
	// does not end sooner, and a job that it finishes in that time does not run again.
	Drain time.Duration
	// SurvivesPanics says that a worker treats the panic of a handler as its error.
	SurvivesPanics bool
	// Delays says that a job of Queue.EnqueueAfter runs once its delay is over, and at most a
	// second before.
	Delays bool
	// KeepsJobs says that a worker without a fault of its own keeps its job, however long that
	// takes, and even if its requests and replies are delayed by up to Latency.
	KeepsJobs bool
	// Latency belongs to KeepsJobs. It is at most 10 s, and 200 ms by default.
	Latency time.Duration
	// CallTimeout is how long the queue waits for a call that never returns. After that, all other
	// claims hold. With 0, such a call may do any harm, which the table shows in lower case.
	CallTimeout time.Duration
}

// The invariants, for [simtest.Finding].
const (
	// JobsEnd is convergence: an accepted job succeeds or uses up its attempts, in the claimed
	// time.
	JobsEnd = "every accepted job ends"
	// LaterJobsRun is convergence too: once the faults are over, the queue accepts jobs, and each
	// worker that lives runs them.
	LaterJobsRun = "later jobs still run"
	// StartsOnce is the claim AtMostOnce.
	StartsOnce = "no job starts twice"
	// AttemptsAreBounded is the claim MaxAttempts.
	AttemptsAreBounded = "no job exceeds its attempts"
	// NoOverlap is the claim of that name.
	NoOverlap = "attempts of a job do not overlap"
	// Fencing is the claim of that name.
	Fencing = "a stale worker's result changes nothing"
	// OneNextAttempt is the claim of that name.
	OneNextAttempt = "an attempt has exactly one next attempt"
	// KnownJobs says that handlers get only the IDs that were enqueued.
	KnownJobs = "handlers get only enqueued jobs"
	// HasItsSlots is the claim Slots.
	HasItsSlots = "a worker runs as many jobs as it has slots"
	// Drains is the claim Drain.
	Drains = "SIGTERM lets handlers finish"
	// NotEarly is the claim Delays. A delayed job that never runs violates JobsEnd.
	NotEarly = "no delayed job starts early"
	// KeepsJobs is the claim of that name.
	KeepsJobs = "a healthy worker keeps its job"
	// WellBehaved is always checked. A worker exits after SIGTERM, repeats no call without a
	// pause, piles up no connections, and is as fast after a fault as before. With Drain, its
	// shutdown drops no job that it has fetched.
	// The outcome, such as "spins", is the subject of most of its findings.
	WellBehaved = crashtable.WellBehaved
)

const (
	maxAttempts = 10
	maxSlots    = 20
)

func (c Claims) check() error {
	switch {
	case deliveryNames[c.Delivery] == "":
		return errors.New("Claims.Delivery must be AtLeastOnce, AtMostOnce or BestEffort")
	case c.Recovery < time.Second || c.Recovery > 24*time.Hour:
		return fmt.Errorf("Claims.Recovery is %v, but must be from 1s to 24h", c.Recovery)
	case c.MaxAttempts < 0 || c.MaxAttempts > maxAttempts:
		return fmt.Errorf("Claims.MaxAttempts is %d, but must be from 0 to %d; configure the queue with fewer",
			c.MaxAttempts, maxAttempts)
	case c.Delivery == AtMostOnce && c.MaxAttempts > 1:
		return fmt.Errorf("Claims.MaxAttempts is %d, but AtMostOnce allows one attempt", c.MaxAttempts)
	case c.LongestJob != 0 && (c.LongestJob < 2*time.Second || c.LongestJob > 10*c.Recovery):
		return fmt.Errorf("Claims.LongestJob is %v, but must be from 2s to ten times Recovery, or 0 for no limit", c.LongestJob)
	case c.Slots < 0 || c.Slots > maxSlots:
		return fmt.Errorf("Claims.Slots is %d, but must be from 0 to %d; configure the queue with fewer", c.Slots, maxSlots)
	case c.Drain != 0 && (c.Drain < 2*time.Second || c.Drain > crashtable.GracePeriod):
		return fmt.Errorf("Claims.Drain is %v, but must be from 2s to %v, after which the worker is killed", c.Drain, crashtable.GracePeriod)
	case c.Latency != 0 && !c.KeepsJobs:
		return errors.New("Claims.Latency needs Claims.KeepsJobs")
	}
	return cmp.Or(crashtable.CheckLatency(c.Latency), crashtable.CheckCallTimeout(c.CallTimeout, c.Recovery))
}

func (c Claims) longestJob() time.Duration {
	return cmp.Or(c.LongestJob, max(2*time.Second, c.Recovery*3/2))
}

// retries reports whether a job that fails gets another attempt.
func (c Claims) retries() bool { return c.Delivery != AtMostOnce && c.MaxAttempts != 1 }

func (c Claims) latency() time.Duration {
	if !c.KeepsJobs {
		return 0
	}
	return cmp.Or(c.Latency, crashtable.DefaultLatency)
}

// guarantees lists the claims that are set.
func (c Claims) guarantees() []crashtable.Guarantee {
	const takeOver = "a job that another worker takes over from one that is frozen, stalled or cut off"
	var g crashtable.Guarantees
	g.Add(true, "Delivery: "+deliveryNames[c.Delivery])
	g.Add(true, fmt.Sprint("Recovery: ", c.Recovery))
	g.AddAlone("worker")
	g.Add(c.MaxAttempts > 0, fmt.Sprint("MaxAttempts: ", c.MaxAttempts))
	g.Add(c.LongestJob > 0, fmt.Sprint("LongestJob: ", c.LongestJob))
	g.AddChecked(c.NoOverlap, "NoOverlap", NoOverlap, takeOver+c.prevents(2))
	g.AddChecked(c.Fencing, "Fencing", Fencing, takeOver+", and a third attempt"+c.prevents(3))
	g.AddChecked(c.OneNextAttempt, "OneNextAttempt", OneNextAttempt, "a second attempt of a job"+c.prevents(2))
	g.AddChecked(c.Slots > 0, fmt.Sprint("Slots: ", c.Slots), HasItsSlots,
		"a worker with all its slots busy, but handlers have ended before that: raise LongestJob")
	g.AddChecked(c.Drain > 0, fmt.Sprint("Drain: ", c.Drain), Drains, "SIGTERM in a handler, which the options have left out")
	g.Add(c.SurvivesPanics, "SurvivesPanics")
	g.Add(c.Delays, "Delays")
	g.AddLatency("KeepsJobs", c.latency())
	g.AddCallTimeout(c.CallTimeout)
	g.AddWellBehaved()
	return g
}

func (c Claims) rules() history.Rules {
	return history.Rules{
		Recovery: c.Recovery, CallTimeout: c.CallTimeout, Latency: c.latency(),
		AtMostOnce: c.Delivery == AtMostOnce, MayDrop: c.Delivery != AtLeastOnce,
		MaxAttempts: c.MaxAttempts, Slots: c.Slots, Drain: c.Drain,
		ResubmitAfter: producerRestart + crashtable.Tick(c.Recovery),
	}
}

func (c Claims) safety() []history.Checker {
	checkers := []history.Checker{
		history.Known, history.Punctual, history.Bounded, history.Needed, history.ExclusiveAttempts,
		history.AtCapacity, history.Drained, history.Fenced,
	}
	if c.KeepsJobs {
		checkers = append(checkers, history.KeptJobs)
	}
	return checkers
}

func (c Claims) invariants() map[history.Guarantee]string {
	return map[history.Guarantee]string{
		history.KnowsKeys:       KnownJobs,
		history.Finishes:        JobsEnd,
		history.Recovers:        LaterJobsRun,
		history.HappensOnce:     StartsOnce,
		history.BoundsAttempts:  AttemptsAreBounded,
		history.HasSlots:        HasItsSlots,
		history.Drains:          Drains,
		history.Waits:           NotEarly,
		history.KeepsHolds:      KeepsJobs,
		history.Excludes:        crashtable.Claim(c.NoOverlap, NoOverlap),
		history.Fences:          crashtable.Claim(c.Fencing, Fencing),
		history.HasOneSuccessor: crashtable.Claim(c.OneNextAttempt, OneNextAttempt),
		history.Behaves:         WellBehaved,
	}
}

// prevents names the setting that keeps a job from having so many attempts, if there is one.
func (c Claims) prevents(attempts int) string {
	switch {
	case c.Delivery == AtMostOnce:
		return ", which Delivery: AtMostOnce prevents"
	case c.MaxAttempts > 0 && c.MaxAttempts < attempts:
		return fmt.Sprintf(", which MaxAttempts: %d prevents", c.MaxAttempts)
	}
	return ". The options have left those faults out, or the queue has let nobody take over"
}
