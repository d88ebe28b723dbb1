// Package observed has what playing a scene has shown: the answers, the state and the calls. An
// observation is plain data without any verdict, so a test can write one by hand.
package observed

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Observation is one run of a scene. It is zero if a violation has ended the run.
type Observation struct {
	// Steps has those that the client has come to, and Reads the flow's requests by GET or HEAD.
	Steps, Reads []Step
	// Race is nil unless a request has been sent in order to overtake another.
	Race *Race
	// Told has the answers that the flow has got, and those of independent requests.
	Told history.Replies
	// PartialErrors identifies each error that has come together with data.
	PartialErrors []string
	// HostReplies has those of the outside hosts, in their order.
	HostReplies []HostReply
	// State is what the run has left. It has no Records if the run has not come to its end.
	State outcome.Listing
	// IsRestless says that the state had not stopped changing.
	IsRestless bool
	// Replies has each answer with its body, if the application has caches.
	Replies []state.Record
	// ReusedKeys has one for each source.
	ReusedKeys []ReusedKey
	// FreshKeys has the sources of the calls that have come again under another idempotency key.
	FreshKeys []string `json:",omitempty"`
	// Held counts the locks and transactions that idle connections have kept while the run settled.
	Held map[string]int
	// Deadlock is the first statement that has ended in one, or nil.
	Deadlock *history.Call
	// Neglected has the duties that a live program has not met after the faults.
	Neglected []Duty `json:",omitempty"`
	// Hang is nil unless the client has given up on a request that got no answer.
	Hang *Hang
	// Overcome is a request that was stuck without a fault until its timeout, and whose retry has
	// got an answer. It may be nil.
	Overcome *Hang `json:",omitempty"`
	// Calls and Syncs are set if the player was asked for them.
	Calls []Call
	Syncs []history.Sync `json:",omitempty"`
	// Pauses are the long sleeps of the flow.
	Pauses []Pause

	// Setup, Flow and Stage are nil unless that part has failed.
	Setup, Flow, Stage *Failure
	// Restarts is nil unless a program exits with an error at each start, or for good at a restart.
	Restarts *Failure `json:",omitempty"`
	// Unreadable says why there is no State, if a store cannot be listed.
	Unreadable error

	// Started is when the start-up was over, Begun when the workload began, and Idle when the state
	// last changed.
	Started, Begun, Idle history.Moment
	Disturbance          Disturbance
	Deploy               Deploy
	// HasJumped says that the run has skipped idle time.
	HasJumped bool

	// The other fields are set only in a reference.

	// Before is the state when the workload began. Between has the state at the last request after
	// each number of steps, if the player was asked for that.
	Before  outcome.Listing
	Between map[int]outcome.Listing
	// HeldBefore is Held when the workload began.
	HeldBefore map[string]int
	// Bypassed names the programs and stores that the flow has reached without a step.
	Bypassed []string
	// Unlisted names what the stores hold but cannot list. Leases has those of the stores.
	Unlisted []string
	Leases   []Lease
	// Expiring has the sources of the keys that have had a TTL. Only the survey has it.
	Expiring []string `json:",omitempty"`
}

// IsComplete reports whether the run has come to its end.
func (o *Observation) IsComplete() bool { return o.State.Records != nil }

// After returns the state after the step with an index. It needs Between.
func (o *Observation) After(step int) outcome.Listing {
	if listing, isFollowed := o.Between[step+1]; isFollowed {
		return listing
	}
	return o.State
}

// Sent leaves out the steps that were never sent.
func (o *Observation) Sent() []Step {
	return slices.DeleteFunc(slices.Clone(o.Steps), func(s Step) bool { return !s.IsSent() })
}

// SyncsIn returns those of the program that has served a request, in the time of that request.
func (o *Observation) SyncsIn(s Step) []history.Sync {
	return slices.DeleteFunc(slices.Clone(o.Syncs), func(at history.Sync) bool {
		return at.Process != s.Role || at.Time < s.Copies[0].Submitted.Time || at.Time > s.Answered().Time
	})
}

// HasAnswersOf reports whether two runs have the same final answer to each step.
func (o *Observation) HasAnswersOf(other *Observation) bool {
	return slices.EqualFunc(o.Sent(), other.Sent(), func(a, b Step) bool { return a.Answer == b.Answer })
}

// Race has the two requests of one. Held is sent first.
type Race struct {
	Held, Rival Step
	// HasMisledFlow says that an answer which the flow has got in advance was not the real one. Its
	// later requests may then name an ID that does not exist.
	HasMisledFlow bool
	// HasGoneOn says that the flow has continued after it.
	HasGoneOn bool
	// Calls has those of the run, if the player was asked for them.
	Calls []Call `json:",omitempty"`
	// Start and Alone are set only in a reference. Start is the state before both requests. Alone
	// is the state after all the work of the first one, unless the second has begun its own by
	// then.
	Start, Alone outcome.Listing `json:",omitzero"`
}

// Requests has Held and Rival.
func (r *Race) Requests() []Step { return []Step{r.Held, r.Rival} }

// InOrder returns the two by the times of their answers.
func (r *Race) InOrder() (first, second Step) {
	if r.Held.Answered().Event > r.Rival.Answered().Event {
		return r.Rival, r.Held
	}
	return r.Held, r.Rival
}

// Writes counts the durable calls during either request, by their points.
func (r *Race) Writes(calls []Call) map[string]int {
	counts := map[string]int{}
	for _, c := range calls {
		if c.IsDurable && (r.Held.IsDuring(c) || r.Rival.IsDuring(c)) {
			counts[c.Point]++
		}
	}
	return counts
}

// Overlaps reports whether the two were under way at the same time. If not, the rival has met only
// work in the background.
func (r *Race) Overlaps() bool { return r.Held.Copies[0].Overlaps(r.Rival.Copies[0]) }

// Ended returns when both requests had their answers.
func (r *Race) Ended() history.Moment {
	_, second := r.InOrder()
	return second.Answered()
}

// Accepted counts the accepted requests of the two.
func (r *Race) Accepted() (count int) {
	for _, s := range r.Requests() {
		if s.Answer.IsAccepted {
			count++
		}
	}
	return count
}

// ReusedKey is an outside call that has the idempotency key of an earlier one, but differs from it
// in Fields. Diff has their values.
type ReusedKey struct {
	Source       string
	Fields, Diff []string
	IsRefused    bool
}

// ReusesKeyIn reports whether a call of a source is among ReusedKeys.
func (o *Observation) ReusesKeyIn(source string) bool {
	return slices.ContainsFunc(o.ReusedKeys, func(k ReusedKey) bool { return k.Source == source })
}

// HasRefusedKey reports whether a host has refused one of those.
func (o *Observation) HasRefusedKey() bool {
	return slices.ContainsFunc(o.ReusedKeys, func(k ReusedKey) bool { return k.IsRefused })
}

// Duty is how a program shows that it still takes work: by a call at one of some points. That is a
// poll, or with IsReaction a call that follows the last request.
type Duty struct {
	Role       string
	Points     []string
	IsReaction bool
}

// Hang has the requests whose last try has timed out.
type Hang struct {
	Requests []string
	// Waits says who waits for what. It is empty if nothing is stuck, as in a long poll.
	Waits []string
}

// IsStuck reports whether the run has a Hang that a more patient client would meet too.
func (o *Observation) IsStuck() bool { return o.Hang != nil && len(o.Hang.Waits) > 0 }

// HostReply is a call that an outside host has accepted.
type HostReply struct {
	At history.Moment
	// Asked has the URL and the body of the call.
	Asked, Body string
}

// Failure is an error of the setup, of the flow, or of a program's start.
type Failure struct {
	Kind outcome.Kind
	// Subject is the program that cannot start, or the flow's last request.
	Subject string
	// Text is one line, without secrets.
	Text string
	// Output is the last line that a program has printed, if that may explain the failure.
	Output string
	// Err is the whole error of the setup or the flow, and Clues what has led up to it.
	Err   error
	Clues string
}

// Disturbance sums up what has gone wrong on purpose.
type Disturbance struct {
	// HasFault says that a fault has fired. IsRealFault says that one has done more than to choose
	// an order.
	HasFault, IsRealFault bool
	// HitsProcess says that a process has died or stood still, or that its clock has moved.
	HitsProcess bool
	// Point is the injection point of the last fault.
	Point string
	// Hangs says that a call never returns.
	Hangs bool
	// Demotes says that a failover has left the open connections to a store read-only.
	Demotes bool `json:",omitempty"`
	// Declined names the outside hosts that have declined a call.
	Declined []string
	// Over is when the last of all that has ended, or 0.
	Over time.Duration
	// Periods has when each fault was active, and when each call was declined.
	Periods []Period
}

// Period includes both its ends.
type Period struct{ From, To time.Duration }

// Deploy is how far a run has come with the stages of its scene.
type Deploy struct {
	// Cause is that of the latest stage, and Pending lists those of the stages that have not begun.
	Cause   outcome.Cause
	Pending []outcome.Cause
	// InFlight counts the steps that were sent when a fault has begun a stage.
	InFlight int
	// Upgrades has the state around each start of the new version that has met no work in flight.
	Upgrades []outcome.Upgrade
}

// Pause is a long sleep of a flow, by the wall clock.
type Pause struct {
	// Steps counts those before it.
	Steps        int
	Begins, Ends time.Time
	// RunBegins is when the programs have started.
	RunBegins time.Time
	// Work has when a process has written, apart from its heartbeats. A write that has found
	// nothing to change counts too, since it may find something if it comes late.
	Work []time.Time
}

// Lease is a setting by which a store lets a dead client keep its work.
type Lease struct {
	Name   string
	Length time.Duration
}
