package history

// What a checker gets, and what it returns.

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// Rules are the figures that a subject claims. A zero field claims nothing.
type Rules struct {
	Recovery, CallTimeout, Latency time.Duration
	// Patience extends every deadline, to tell what is late from what never happens.
	Patience time.Duration
	// Aimed says that the table has chosen the end of each fault, and not a random search.
	Aimed bool

	// These are of a queue. MayDrop says that a fault may cost a job.
	AtMostOnce, MayDrop bool
	MaxAttempts, Slots  int
	Drain               time.Duration
	// ResubmitAfter is how long the producer itself takes to try again.
	ResubmitAfter time.Duration

	// Fair says that every process must get the lock within Recovery.
	Fair bool

	// Effects lists those that each request of a service has.
	Effects                    []NamedEffect
	Deduplicates, NeverRepeats bool
	// NeverGivesUp says that no fault may use up the retries of an effect.
	NeverGivesUp bool
}

// NamedEffect is a side effect of every request.
type NamedEffect struct {
	// Name is empty for a service's main effect.
	Name string
	// Hint says how the effect is recognized, for the case that it never is.
	Hint string
}

// Outage is the span of a fault that outlasts the subject's leases, and the reaping that follows.
func (r Rules) Outage() time.Duration { return (r.Recovery * 5 / 4).Round(time.Millisecond) }

// LongWait is the time after which work that has not moved counts as stopped for good. Reapers
// often run every ten minutes.
func (r Rules) LongWait() time.Duration { return max(15*time.Minute, 2*r.Recovery) }

// Usual is what the subject has shown in a run without faults.
type Usual struct {
	// Unfair says that some process never gets the lock.
	Unfair bool
	// FillsSlots says that each worker has run as many jobs at once as it has slots.
	FillsSlots bool
	// Wait is the longest that idle workers have taken to begin, or 0 if that is not known.
	Wait time.Duration
	// Lease is that of the lock, or 0 if it is not known.
	Lease time.Duration
	// WritesBeforeClaim counts the writes that record the workload's first error, before that
	// job's retry is claimed. It is 0 if that is not known.
	WritesBeforeClaim int
	// Endings are those that the run's own workload has without faults.
	Endings []outcome.Ending
	// Replies has the answers in that workload.
	Replies Replies
	// OfExperiment returns the outcome of an application's control run. It reports false if that
	// has not been played yet.
	OfExperiment func(Experiment) (outcome.Outcome, bool)
	Control
}

// Control is what the control run of a deploy or of a race has shown.
type Control struct {
	Restart Restart
	// OfHold has the differences that the held call of a race causes even if the rival waits.
	OfHold []string
}

// IsEmpty reports whether the control run explains nothing.
func (c Control) IsEmpty() bool {
	return len(c.OfHold)+len(c.Restart.Fields)+len(c.Restart.Clauses)+len(c.Restart.Violated) == 0
}

// Restart is what a deploy does even if it changes no version.
type Restart struct {
	// Fields have other values because of it. Clauses are its remaining differences.
	Fields, Clauses []string
	// Violated names invariants.
	Violated []string
}

// Facts is all that a checker knows.
type Facts struct {
	*History
	Rules
	Usual Usual
	Now   time.Duration
	// Live lists the workers that run or will restart.
	Live []string
	// Final says that the workload or the checkup has just ended.
	Final bool
	// Writes returns when the workers' calls have changed a store up to a time, or nil if they use
	// a peer whose changes no run sees. It is a function since it reads the whole journal.
	Writes func(until time.Duration) []Moment
}

// Checker returns the harms of a history so far.
type Checker func(*Facts) []Harm

// Guarantee is something that a subject can claim. A front end maps those that its user has
// claimed to the names of its invariants.
type Guarantee int

// The guarantees. Harm that breaks None fails no test.
const (
	None Guarantee = iota
	KnowsKeys
	Accepts
	Finishes
	Recovers
	Excludes
	Cancels
	RaisesTokens
	Fences
	HasOneSuccessor
	HappensOnce
	BoundsAttempts
	HasSlots
	Drains
	Waits
	KeepsHolds
	Behaves
	EndsAlike
)

// The outcomes, as the cells of a table show them.
const (
	// Lost, Halted and Stuck say that progress was overdue: of the work that the fault has hit, of
	// later work, and of a request's answer. Late replaces them if progress does come.
	Lost   = "lost"
	Halted = "halted"
	Stuck  = "stuck"
	Late   = "late"

	Endless  = "endless"
	Unknown  = "unknown"
	Unfenced = "unfenced"
	Forked   = "forked"
	Overlap  = "overlap"
	Evicted  = "evicted"
	Aborted  = "aborted"
	Early    = "early"
	Crowded  = "crowded"
	Extra    = "extra"
	Token    = "token"
	Stale    = "stale"
	Dropped  = "dropped"
	Twice    = "twice"
	Unfilled = "unfilled"

	// These compare what a run leaves behind with a reference, as Twice may too.
	Missing  = "missing"
	Restless = "restless"
	Differs  = "differs"

	Lingers = "lingers"
	Spins   = "spins"
	Leaks   = "leaks"
	Slow    = "slow"
	Unfreed = "unfreed"

	// These are the manners of an application.
	Deadlocks = "deadlocks"
	Errs      = "errs"
	Retains   = "retains"
)

// NeverEnds reports whether an outcome is a wait that has not ended.
func NeverEnds(outcome string) bool { return outcome == Lost || outcome == Halted || outcome == Stuck }

// Harm is something that has gone wrong in a run.
type Harm struct {
	// Outcome is empty if nothing is wrong, and the run only has to stop waiting.
	Outcome string
	Breaks  Guarantee
	// Subject is the key or the process, for the identity of the finding.
	Subject string
	What    string
	// Evidence lists the moments that the timeline must show.
	Evidence []Moment
	// Abandons names the key that the run need not wait for any longer, if there is one.
	Abandons string
	// Ending is set if the run has ended otherwise than its reference.
	Ending *outcome.Verdict
}

func (k *Key) harm(outcome string, breaks Guarantee, what string) Harm {
	return Harm{Outcome: outcome, Breaks: breaks, Subject: k.Name, What: what, Evidence: k.evidence()}
}

// abandon is harm for a key that will make no more progress.
func (k *Key) abandon(outcome string, breaks Guarantee, what string) Harm {
	harm := k.harm(outcome, breaks, what)
	harm.Abandons = k.Name
	return harm
}

// harmOfTurns cites only some holds, since all turns with a lock have one key.
func harmOfTurns(outcome string, breaks Guarantee, what string, turns ...*Hold) Harm {
	harm := Harm{Outcome: outcome, Breaks: breaks, Subject: Lock, What: what}
	for _, turn := range turns {
		harm.Evidence = append(harm.Evidence, turn.Begin)
	}
	return harm
}

// Lock is the key of a run's one lock.
const Lock = "lock"

// Manners lists the checkers that fit every subject. Their harm has its outcome as its subject.
var Manners = []Checker{Exits, Rests, Closes, Prompt}

func misbehaves(outcome, what string, evidence ...Moment) []Harm {
	return []Harm{{Outcome: outcome, Breaks: Behaves, Subject: outcome, What: what, Evidence: evidence}}
}

func rounded(d time.Duration) time.Duration { return d.Round(time.Millisecond) }
