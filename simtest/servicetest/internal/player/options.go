package player

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/diskstate"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// Options says how a scene is played, and what is to be observed. Only Until and Done are required.
type Options struct {
	// Until decides when the run is over, and Done then gets its observation.
	Until Until
	Done  func(*observed.Observation)
	// GoOn, if set, gets the observation at a scene.GoOn. It returns what ends the rest of the run,
	// or nil to end the run there.
	GoOn func(*observed.Observation) Until
	Pace Pace
	// Slower is added to the time that an outside host takes.
	Slower time.Duration
	Gap    Gap
	// Files says which plain files belong to the state.
	Files *diskstate.Files
	// Omits, if set, selects the records that do not.
	Omits func(state.Record) bool
	// Saves is filled by the run whose stores are saved. Resumes is set in those that begin with
	// them.
	Saves, Resumes *SavedStart
	// UsualReplies are those of a run with the same seed, and without a fault. They let a flow come
	// to the request that overtakes a held one.
	UsualReplies history.Replies
	Records      Records
	// RefusesKey reports whether a host refuses a call that has a known key with another body or
	// path. It is nil in a reference, which has to come to its end.
	RefusesKey func(source string) bool
	// Duties are checked once the faults are over.
	Duties []observed.Duty
	// IsNewError reports whether the references lack one of Observation.PartialErrors. It is nil in
	// a reference.
	IsNewError func(string) bool
	// Lap, if set, is called at the end of each stretch of a phase.
	Lap func(Phase)
}

// Phase is a part of a run.
type Phase int

// The phases in their order, and their number. Comparing interrupts the others.
const (
	Starting Phase = iota
	Working
	Settling
	Comparing
	Phases
)

// Records asks for the costly parts of an observation, by the names of their fields. RaceStates
// stands for Start and Alone. IdleCalls is Calls with those that the idle application makes too.
type Records struct{ Before, Between, Calls, IdleCalls, RaceCalls, RaceStates, Lines, Syncs, Bypassed bool }

// Pace says for how long the client waits.
type Pace struct {
	// Idles is for how long the programs run before the setup, on top of their start-up.
	Idles time.Duration
	// AwaitsCalm lets the faults of the start-up end before the setup.
	AwaitsCalm bool
	// Work has the time that each step gets for its work in the background. Any further step gets
	// FurtherWork.
	Work        []time.Duration
	FurtherWork time.Duration
	// MaxWait bounds the wait for a recovery, unless it is 0.
	MaxWait time.Duration
	// UsualAfter may end that wait early. It returns a test for the state that the application
	// usually has after so many steps, or nil. It may be nil itself.
	UsualAfter func(steps int) func(outcome.Listing) bool
	// CopyRefusals has the steps whose second copy is refused however long it is retried. The
	// client takes the first refusal for final, so that the flow need not wait.
	CopyRefusals map[int]bool
	// Pauses are the known sleeps of the flow. MaySleep is how long any other sleep may last.
	Pauses   []observed.Pause
	MaySleep time.Duration
	// SkipsIdle allows the run to jump over the time in which the programs only poll.
	SkipsIdle bool
}

// SavedStart is what the player keeps of a first start. Package simtest keeps the stores.
type SavedStart struct {
	began time.Time
	// outside has the calls up to the shutdown.
	outside *outside
	answers []recordedAnswer
}
