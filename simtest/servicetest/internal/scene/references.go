package scene

// ID names a scene that is played without faults, so that others can be compared with it.
type ID string

// References says what a scene should leave behind. A field that is empty asks for nothing.
type References struct {
	// AnyOf does the same work in each sequential order. A run must end as one of those that its
	// client has not ruled out by waiting for an answer.
	AnyOf ID
	// NeedsRace says that a run cannot be compared unless the flow has come to both rivals.
	NeedsRace bool
	// ExcusesHold is for a race that reorders the flow. What a slow call does by itself is judged
	// in the flow's own order, for which the user has approved it.
	ExcusesHold bool
	// Overlap is set if the scene lets two requests overlap, of which AnyOf has the orders.
	Overlap *Overlap
	// IsCut says that the last step's body ends early. AnyOf has the states around the whole step.
	IsCut bool
	// Retried is set if the body of a step ends early, and the client then sends it again.
	Retried *RetriedUpload
	// Before is set if the client does not try the last step again. It is the scene that ends
	// before that step, and AnyOf the one that ends after it.
	Before ID
	// LosesPower says that the power fails after the last step. Only files are compared with AnyOf.
	LosesPower bool
	// IsReordered says that the run must end as the first order of AnyOf does, although it has
	// another.
	IsReordered bool
	// IsCheckup says that the last request only shows whether the programs still take work.
	IsCheckup bool
	// Mixture takes the place of AnyOf in a scene with a deploy.
	Mixture *Mixture
	// Schedules is a scene whose runs must all end alike, whatever their goroutines' order.
	Schedules ID
	// Replies is a scene whose client must be told the same.
	Replies ID
	// Repeats has, for each step, the scene that sends it twice in a row. If that refuses the
	// second copy, two copies that overlap must not both be accepted.
	Repeats []ID
}

// RetriedUpload describes such a step.
type RetriedUpload struct {
	Step int
	// Repeated has the sources that the step changes again whenever it is sent twice.
	Repeated []string
}

// Mixture has the references of a deploy. Where they agree, a run must end as they do.
type Mixture struct {
	// Alone has each version without a deploy, the old one first. Unchanged is the one of those
	// that the control run should end as.
	Alone     []ID
	Unchanged ID
	// InFlight replaces those for a deploy that a fault begins. For each number of steps that were
	// sent by then, it has the deploys between steps just before and just after.
	InFlight [][]Controlled
	// Once is set if a step is sent on both sides of the deploy. It has the scenes that send it
	// only once: those of Alone, and then the deploys just before and just after it.
	Once []ID
	// IsControl says that the scene is the control run, whose deploy changes no version.
	IsControl bool
}

// Controlled is a scene with a deploy, and its control.
type Controlled struct{ Deploy, Control ID }

// Overlap describes two such requests.
type Overlap struct {
	// IsContest says that the race is with another user or a copy, over memory, or past a lease.
	IsContest bool
	// Rival names the second request in a finding. It is "" for another request of the flow.
	Rival string
	// IsControl says that the scene is the control run, in which the rival waits.
	IsControl bool
}

// The values of Overlap.Rival.
const AnotherUser, Itself = "another user", "itself"

// IsContest reports whether Overlap is one.
func (r References) IsContest() bool { return r.Overlap != nil && r.Overlap.IsContest }
