// Package scene describes what happens to an application in one run, apart from its faults. A scene
// is plain data: package rows writes it, package player plays its actions, and package judge
// compares the result with its references.
package scene

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rival"
)

// Scene is a list of actions, with the scenes whose results it should have.
type Scene struct {
	Actions Actions
	Client  Client
	// Versions is nil if only today's programs run.
	Versions   *Versions
	References References
}

// Client is how all requests of a scene are sent.
type Client struct {
	// IsPaced gives each step the time for its work in the background.
	IsPaced bool
	// AwaitsRecovery holds the next request back until the application has recovered from a fault.
	AwaitsRecovery bool
	// HangsUp ends a try as soon as a fault holds it up.
	HangsUp bool
	// Patience is added to the timeout of a try, so that a hold can outlast a lease.
	Patience time.Duration
	// ReadsAt is the Replica of the flow's reads.
	ReadsAt int
	// RunsAhead lists the requests for which the flow gets the usual answer at once, so that it
	// comes to a later request early. Only those that have a Send are sent at all.
	RunsAhead []Stretch
	// KeepsCookies gives the flow none from those answers, nor from that of a race's first request.
	KeepsCookies bool
}

// Stretch has the requests from one up to another, which it excludes.
type Stretch struct{ From, To history.Place }

// Has reports whether a request is in the stretch.
func (s Stretch) Has(p history.Place) bool { return !p.Before(s.From) && p.Before(s.To) }

// Kind says what an action does.
type Kind int

// The kinds.
const (
	// Send sends one copy of Step, and tries again until it has a final answer. A step of a flow
	// that has no Send gets one when the flow comes to it.
	Send Kind = iota
	// Evict empties the caches before the next Send, and before each read of the flow until then.
	Evict
	// Decline makes each outside host decline one call before the flow has a step.
	Decline
	// Deploy takes the programs through Stage.
	Deploy
	// End ends the workload, although the flow has further steps. Once the flow has come to Step
	// steps, its errors are due to that, and do not count.
	End
	// GoOn follows End. If the run has settled without harm, the flow goes on to its own end.
	GoOn
)

// Timing says when an action is due.
type Timing int

// The timings.
const (
	// InTurn waits until the earlier requests have their answers, and time for their work.
	InTurn Timing = iota
	// WithLast and DuringLast overlap the last Send: from its start, or an instant later.
	WithLast
	DuringLast
	// AfterLease waits until any lease of the last request is over.
	AfterLease
	// AtAnswer follows the answer to the last Send, before a poll can find that step's work.
	AtAnswer
	// AtFault waits for the plan's fault. Without one, a Send comes in its turn, and a Deploy
	// never.
	AtFault
	// AfterFault is InTurn, but counts from the end of the plan's fault. A rival that waits so long
	// overlaps nothing.
	AfterFault
	// AtEnd waits until the flow is over.
	AtEnd
	// OnTheSecond is InTurn, but then waits until a second of the wall clock begins.
	OnTheSecond
	// RightAfter follows the answer to the last Send without a pause, as do the reads before it.
	RightAfter
)

// Action is one entry of a scene.
type Action struct {
	Kind Kind
	When Timing
	// Step and Replica are indexes. Replica is the one that a Send tries first. In a scene with
	// Versions it tries no other, or a retry would hide that one version refuses the step.
	Step, Replica int
	// Read makes Step a history.Place. Such a Send is a further copy of that read, whose answer the
	// flow does not get: an assertion may not hold for a read that overlaps a write.
	Read int
	// As, if set, sends another user's version of Step. The flow does not get its answer either.
	As *rival.Recipe
	// Lead, unless it is 0, delays AtFault until so long before the end of the fault.
	Lead time.Duration
	// Yielding lists the processes that are suspended from the step's answer on, for as long as its
	// work in the background takes. Their replicas then get that work.
	Yielding []string
	// GivesUp hangs up on the first try. IsDeclined makes each outside host decline one call.
	GivesUp, IsDeclined bool
	// IsCut goes with GivesUp. The body of the first try ends early.
	IsCut bool
	// TriesOnce leaves it at the first answer, as a person does who closes the page after an error.
	TriesOnce bool
	// Insists tries again after any refusal, as the sender of a webhook does.
	Insists bool
	// NeedsAnswer says that the request uses the answer to the last Send.
	NeedsAnswer bool
	Stage       Stage
}

// SendOf returns the action that sends a request in its turn.
func SendOf(p history.Place) Action { return Action{Step: p.Step, Read: p.Read} }

// Place returns the request of a Send.
func (a Action) Place() history.Place { return history.Place{Step: a.Step, Read: a.Read} }

// IsRival reports whether the action sends the second request of a race, or of its control run.
func (a Action) IsRival() bool {
	return a.Kind == Send && (a.When == AtAnswer || a.When == AtFault || a.When == AfterFault)
}

// Actions is a list of them.
type Actions []Action

// Index returns that of the first action of a kind, or -1.
func (all Actions) Index(kind Kind) int {
	return slices.IndexFunc(all, func(a Action) bool { return a.Kind == kind })
}

// Has reports whether there is an action of a kind.
func (all Actions) Has(kind Kind) bool { return all.Index(kind) >= 0 }

// Steps counts the steps up to the last one that has a Send.
func (all Actions) Steps() (count int) {
	for _, a := range all {
		if a.Kind == Send {
			count = max(count, a.Step+1)
		}
	}
	return count
}

// Version selects the working tree or the deployed revision.
type Version int

// The versions.
const (
	Current Version = iota
	Old
)

func (v Version) String() string {
	if v == Old {
		return "the old version"
	}
	return "the new version"
}

// Versions is the start of a scene in which both versions may run.
type Versions struct {
	First Version
	// Surge lists the programs of which a stage starts a second replica.
	Surge []string
}

// Stage stops some processes, waits for them and for the migration, and then starts some.
type Stage struct {
	Stops, Starts []string
	To            Version
	Migrates      bool
	// Cause is that of the outcomes from then on. It is zero for the first start.
	Cause outcome.Cause
}

// HasGivenRival reports whether Service.Rivals makes one of its requests.
func (s Scene) HasGivenRival() bool {
	return slices.ContainsFunc(s.Actions, func(a Action) bool { return a.As != nil && a.As.IsGiven })
}
