package properties

import (
	"fmt"
	"math"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// State is the fold that all properties share: the documents as the journal shows them, decoded,
// and the handlers that run. Lists are in the order of the journal, so that nothing depends on map
// order.
type State struct {
	Journal *journal.Journal

	Events        []*Event
	Subscriptions []*Subscription
	Deliveries    []*Delivery
	Attempts      []*Attempt
	Handlers      []*Handler // every start, in order
	Engines       []*Engine

	// What the event that is being observed changed, if it wrote one of these.
	Subscription *Change[Subscription]
	Delivery     *Change[Delivery]
	Attempt      *Change[Attempt]
	// Guards is nil if no handler is guarded in the run.
	Guards *Guards

	// Unstored says that the event acknowledges a publication that was never stored.
	Unstored bool

	Now           time.Duration
	Ended         string // the reason, once the run has ended
	LastFault     time.Duration
	Forced        time.Duration // by how much the clock was moved while tasks were ready
	lastAction    time.Duration // of an operator
	start         time.Time
	slack         time.Duration // see clock.go
	step          int
	verdict       *Verdict
	events        map[string]*Event
	inTransaction map[string]bool  // events that were published in a transaction; looked up only
	uncommitted   map[int][]string // by task: those whose transaction is open; looked up only
	deliveries    map[string]*Delivery
	attempts      map[string]*Attempt
	byDelivery    map[string][]*Attempt
	lives         map[int]int // process → incarnation
	tasks         map[int]int // task → incarnation of its process
	claimers      map[string]Claimer
	struck        map[int]bool
	allStruck     bool
	jump          time.Duration         // the largest of cluster time
	jumpedTo      time.Duration         // until when its seconds stand still
	disturbed     map[int]time.Duration // process → until when; looked up only
	allDisturbed  time.Duration         // until when
	leases        map[int]*risk         // by process; looked up only
	deposed       time.Duration         // until when somebody may take a former primary for the primary
	frozen        map[int]bool
	left          map[int]bool // unsubscribed
	thawed        map[int]time.Duration
	drift         map[int]time.Duration // the most that a process's clock gains in an hour
	frozenAt      map[int]time.Duration // when a process last froze; looked up only
}

func newState(j *journal.Journal) *State {
	return &State{
		Journal: j, Guards: newGuards(storeOf(j)),
		events: map[string]*Event{}, inTransaction: map[string]bool{}, uncommitted: map[int][]string{}, deliveries: map[string]*Delivery{}, attempts: map[string]*Attempt{},
		byDelivery: map[string][]*Attempt{}, lives: map[int]int{}, tasks: map[int]int{}, claimers: map[string]Claimer{}, struck: map[int]bool{}, disturbed: map[int]time.Duration{}, leases: map[int]*risk{}, deposed: -1, frozen: map[int]bool{}, left: map[int]bool{}, thawed: map[int]time.Duration{},
		frozenAt: map[int]time.Duration{}, drift: map[int]time.Duration{},
	}
}

// mostViolations is how many violations of one property are kept: a run that goes wrong can violate
// it at every step.
const mostViolations = 20

// Violate notes that the property which is being asked does not hold.
func (s *State) Violate(format string, values ...any) { s.violateAt(s.step, s.Now, format, values...) }

// violateAt is Violate for what has come to light later than it happened.
func (s *State) violateAt(step int, at time.Duration, format string, values ...any) {
	if len(s.verdict.Violations) == mostViolations {
		return
	}
	s.verdict.Violations = append(s.verdict.Violations, Violation{
		Property: s.verdict.Property.ID + " " + s.verdict.Property.Name,
		Step:     step, Time: at, What: fmt.Sprintf(format, values...),
	})
}

// Note notes the excuse of the property which is being asked.
func (s *State) Note(format string, values ...any) {
	s.verdict.Notes = append(s.verdict.Notes, fmt.Sprintf(format, values...))
}

// apply folds an event in, before the properties see it.
func (s *State) apply(event *journal.Event) {
	s.step, s.Now = event.Step, event.Time
	s.Subscription, s.Delivery, s.Attempt, s.Unstored = nil, nil, nil, false
	s.guard(event)
	switch event.Kind {
	case journal.RunStarted:
		start := event.Data.(*journal.Start)
		s.start = time.UnixMilli(start.Clock)
		s.tolerate(start.Slack)
	case journal.RunEnded:
		s.Ended = event.Data.(*journal.End).Reason
	case journal.Advanced:
		if advance := event.Data.(*journal.Advance); advance.Ready > 0 {
			s.Forced += advance.Span
		}
	case journal.FaultStruck:
		s.faultStruck(event, event.Data.(*journal.Fault))
	case journal.ProcessStarted:
		s.lives[event.Process] = event.Data.(*journal.Life).Number
	case journal.TaskStarted:
		s.tasks[event.Task] = s.lives[event.Process]
	case journal.ProcessFrozen:
		s.frozen[event.Process], s.frozenAt[event.Process] = true, event.Time
	case journal.ProcessThawed:
		s.frozen[event.Process], s.thawed[event.Process] = false, event.Time
	case journal.ProcessDied:
		if s.struck[event.Process] { // it may have given up because of that
			s.riskOf(event.Process).until = max(s.riskOf(event.Process).until, event.Time)
		}
		s.frozen[event.Process] = false
		s.endHandlers(event.Process)
	case journal.ProcessClosed:
		if event.Data.(*journal.Problem).Error != "" { // it exits, and its handlers are cut off
			s.struck[event.Process], s.LastFault = true, max(s.LastFault, event.Time)
			s.disturbed[event.Process] = math.MaxInt64 // in this life
			s.riskOf(event.Process).until = math.MaxInt64
		}
	case journal.EngineOpened:
		s.opened(event.Process, event.Data.(*journal.Engine))
	case journal.Subscribed:
		s.subscribed(event, event.Data.(*journal.Subscription))
	case journal.Unsubscribed:
		s.left[event.Process] = true
	case journal.Wrote:
		s.wrote(event, event.Data.(*journal.Write))
	case journal.Deleted, journal.Expired:
		s.deleted(event.Data.(*journal.Write).Key)
	case journal.Published:
		s.published(event.Task, event.Data.(*journal.Publication))
	case journal.Issued:
		if event.Data.(*journal.Command).Point == "driver.abortTransaction" {
			delete(s.uncommitted, event.Task)
		}
	case journal.Answered:
		switch reply := event.Data.(*journal.Reply); {
		case reply.Point != "driver.commitTransaction":
		case reply.Error == "":
			s.committed(event.Task)
		case causeNoSuchTransaction.begins(reply.Error): // the client begins it again
			delete(s.uncommitted, event.Task)
		}
	case journal.HandlerStarted:
		s.handlerStarted(event, event.Data.(*journal.Attempt))
	case journal.HandlerEnded, journal.HandlerCancelled, journal.EffectPerformed:
		s.handler(event)
	case journal.EffectForgotten:
		s.forgotten(event.Data.(*journal.Effect))
	}
}

func (s *State) faultStruck(event *journal.Event, fault *journal.Fault) {
	s.struck[event.Process] = true
	span := fault.Span
	switch fault.Kind {
	case faults.Refuse, faults.Failover, faults.Lag:
		s.allStruck = true // the server refuses them all, or lets them all wait
	case faults.Resign:
		s.allStruck = true // what they hold in a subscription is gone, and the newest policy
	case faults.Rollback:
		s.allStruck = true
		span *= 2 // until another is elected, and then until the last has noticed
	case faults.SlowDatabase:
		span *= faults.SlowSpans + 1
	case faults.ClusterTimeJump:
		s.jump, s.jumpedTo = max(s.jump, span), max(s.jumpedTo, event.Time+span)
		span = 0 // the engine must not wait for it to end
	case faults.Router:
		// another process can have a router that is as wrong the other way
		s.tolerate(min(2*span.Abs(), maxRouterSkew))
		span = 0
	case faults.SetClock, faults.Drift:
		span = 0 // it is no time that passes
	}
	if fault.Kind == faults.Drift {
		s.drift[event.Process] = max(s.drift[event.Process], fault.Span)
	}
	s.LastFault = max(s.LastFault, event.Time+span)
	until := event.Time + span
	if fault.Kind == faults.Failover || fault.Kind == faults.Rollback || event.Time <= s.deposed { // which can hold an answer back
		s.deposed = max(s.deposed, until)
	}
	switch fault.Kind {
	case faults.SetClock, faults.Drift, faults.Router:
		until = math.MaxInt64 // it stays wrong
	}
	if s.allStruck {
		s.allDisturbed = max(s.allDisturbed, until)
	}
	s.disturbed[event.Process] = max(s.disturbed[event.Process], until)
	struck := event.Process
	if fault.Kind == faults.Unlock {
		struck = everybody
	}
	s.riskOf(struck).add(fault.Kind, event.Time, until, s.longestLease())
}

// settle takes in what must not show before the properties have seen the event.
func (s *State) settle(event *journal.Event) {
	if event.Kind == journal.HandlerEnded {
		if h := s.Running(event); h != nil {
			h.Ended = true
		}
	}
}

// published learns what publishers were told: success means that the event is stored, unless it
// belongs to a transaction that may still be open.
func (s *State) published(task int, told *journal.Publication) {
	stored := s.events[told.Event]
	switch {
	case told.Error != "":
	case told.InTransaction:
		s.inTransaction[told.Event] = true
		s.uncommitted[task] = append(s.uncommitted[task], told.Event)
	case stored == nil:
		s.Unstored = true
	default:
		stored.Acknowledged = true
	}
}

// committed learns that a task's transaction is: then all that was published in it is stored.
func (s *State) committed(task int) {
	for _, event := range s.uncommitted[task] {
		s.Unstored = s.Unstored || s.events[event] == nil
	}
	delete(s.uncommitted, task)
}

// Settled tells whether every event that was stored so far has been delivered, to every group that
// must get it.
func (s *State) Settled() bool {
	for _, subscription := range s.Subscriptions {
		for _, event := range s.Events {
			if s.Deserves(subscription, event) && !s.delivered(subscription.Group, event.ID) {
				return false
			}
		}
	}
	return true
}
