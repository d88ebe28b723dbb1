package invariant

import (
	"fmt"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties/guards"
	"github.com/fencepost-sim/fencepost/sim"
)

// State is shared by all properties: the decoded documents as the journal shows them, and the
// handlers. Lists are in journal order, so that nothing depends on map order.
type State struct {
	Journal *journal.Journal

	Events        []*Event
	Subscriptions []*Subscription
	Deliveries    []*Delivery
	Attempts      []*Attempt
	Handlers      []*Handler // every start, in order
	Engines       []*Engine

	// What the current event changed, if it wrote one of these.
	Subscription *Change[Subscription]
	Delivery     *Change[Delivery]
	Attempt      *Change[Attempt]
	guards       *guards.State // nil if no handler is guarded in the run

	// repaired is the partial state that the current event has ended, unless nothing is missing.
	repaired partialState

	// Unstored is set if the current event acknowledges a publication that was never stored.
	Unstored bool
	// unblocked is set if the current event applies a command that has waited for a lock.
	unblocked bool

	Now         time.Duration
	Ended       string        // the reason, once the run has ended
	Forced      time.Duration // how far the clock was advanced while tasks were runnable
	stalls      []stall
	stallsKnown bool                     // see readStallsAhead
	actedOn     map[string]time.Duration // by group: when an operator last acted on it
	allowances
	indexes
	prefixes      []string // of the engines' collections
	start         time.Time
	slack         time.Duration // see clock.go
	step          int
	event         *journal.Event // the current one
	verdict       *Verdict
	events        map[string]*Event
	inTransaction map[string]bool  // events that were published in a transaction
	uncommitted   map[int][]string // by task: those whose transaction is open
	committing    map[int]bool     // tasks whose last command was a commit
	deliveries    map[string]*Delivery
	attempts      map[string]*Attempt
	byDelivery    map[string][]*Attempt
	lives         map[int]int // process → incarnation
	tasks         map[int]int // task → incarnation of its process
	taskStarts    map[int]time.Duration
	closingTasks  map[int]bool // those of the engines that user code has begun to close
	claimers      map[string]Claimer
	sentAt        map[int]time.Duration // by task: when it issued its last command
	frozen        map[int]bool
	left          map[int]bool // unsubscribed, or closed an engine that had subscribed
	thawed        map[int]time.Duration
	frozenAt      map[int]time.Duration // when a process last froze
	origins       map[groupTopic]string // see originOf
	service       service
	asked         requests
	partial       map[string]partialState // by delivery
}

func newState(j *journal.Journal) *State {
	s := &State{
		event: &journal.Event{}, Journal: j, prefixes: prefixesIn(j), indexes: newIndexes(),
		events: map[string]*Event{}, inTransaction: map[string]bool{}, uncommitted: map[int][]string{},
		deliveries: map[string]*Delivery{}, attempts: map[string]*Attempt{}, byDelivery: map[string][]*Attempt{},
		lives: map[int]int{}, tasks: map[int]int{}, claimers: map[string]Claimer{}, actedOn: map[string]time.Duration{},
		allowances: allowances{deposed: -1, drift: map[int]time.Duration{}}, frozen: map[int]bool{},
		left: map[int]bool{}, thawed: map[int]time.Duration{}, closingTasks: map[int]bool{}, taskStarts: map[int]time.Duration{},
		frozenAt: map[int]time.Duration{}, origins: map[groupTopic]string{},
		committing: map[int]bool{}, sentAt: map[int]time.Duration{},
		service: service{periods: map[groupTopic]servicePeriod{}}, partial: map[string]partialState{},
		asked: newRequests(),
	}
	s.guards = guards.NewState(j, guardedRun{s})
	return s
}

// maxViolations limits the violations kept per property: a broken run can violate it at every step.
const maxViolations = 20

// Violate records a violation of the current property.
// If a write causes it, the text names that command.
func (s *State) Violate(format string, values ...any) {
	what := fmt.Sprintf(format, values...)
	if write, ok := s.event.Data.(*journal.Write); ok && s.event.Process != 0 && !strings.Contains(what, write.Point) {
		what += fmt.Sprintf(" (%s of %s)", write.Point, s.Journal.ProcessName(s.event.Process))
	}
	s.violateAt(s.step, s.Now, "%s", what)
}

// violateAt is Violate for a violation that is detected after it happened.
func (s *State) violateAt(step int, at time.Duration, format string, values ...any) {
	if len(s.verdict.Violations) == maxViolations {
		return
	}
	s.verdict.Violations = append(s.verdict.Violations, Violation{
		Property: s.verdict.Property.ID + " " + s.verdict.Property.Name,
		Step:     step, Time: at, What: fmt.Sprintf(format, values...),
	})
}

// Note records an exemption that the current property applied.
func (s *State) Note(format string, values ...any) {
	s.verdict.Notes = append(s.verdict.Notes, fmt.Sprintf(format, values...))
}

const commitPoint = "driver.commitTransaction"

// apply updates the state with an event, before the properties see it.
func (s *State) apply(event *journal.Event) {
	s.step, s.Now, s.event = event.Step, event.Time, event
	s.Subscription, s.Delivery, s.Attempt, s.Unstored = nil, nil, nil, false
	s.unblocked = false
	s.repaired.missing = nothingMissing
	s.service.observe(event)
	if s.guards != nil {
		s.guards.Apply(event)
	}
	switch event.Kind {
	case journal.RunStarted:
		start := event.Data.(*journal.Start)
		s.start = time.UnixMilli(start.Clock)
		if s.tolerate(start.Slack); !s.exact() {
			s.readStallsAhead()
		}
	case journal.RunEnded:
		s.Ended = event.Data.(*journal.End).Reason
	case journal.Advanced:
		if advance := event.Data.(*journal.Advance); advance.Ready > 0 && advance.Span > 0 {
			s.Forced += advance.Span
		}
		if !s.stallsKnown {
			s.recordStall(event)
		}
	case journal.FaultStruck:
		s.faultInjected(event, event.Data.(*journal.Fault))
	case journal.ProcessStarted:
		s.lives[event.Process] = event.Data.(*journal.Life).Number
	case journal.TaskStarted:
		s.tasks[event.Task] = s.lives[event.Process]
		s.taskStarts[event.Task] = event.Time
	case journal.ProcessFrozen:
		s.frozen[event.Process], s.frozenAt[event.Process] = true, event.Time
	case journal.ProcessThawed:
		s.frozen[event.Process], s.thawed[event.Process] = false, event.Time
	case journal.ProcessDied:
		// An exit or a panic of its own excuses nothing, unless a fault may have caused it.
		reason := event.Data.(*journal.End).Reason
		if (reason != sim.DiedByExit && reason != sim.DiedByPanic) || s.recentlyFaulted(event.Process, event.Time) {
			s.disturb(event.Process, lostLeases)
		}
		s.frozen[event.Process] = false
		s.endHandlers(func(h *Handler) bool { return h.Process == event.Process })
		for _, e := range s.enginesOf(event.Process) {
			e.died = true
		}
	case journal.ProcessClosing:
		s.processClosing(event.Process)
	case journal.ProcessClosed:
		if event.Data.(*journal.Problem).Error != "" { // it exits, and its handlers are cut off
			s.disturb(event.Process, lostLeases)
		}
	case journal.EngineOpened:
		s.opened(event.Process, event.Data.(*journal.Engine))
	case journal.EngineClosing, journal.EngineClosed:
		s.engineClosing(event.Process, event.Data.(*journal.Closing))
	case journal.Subscribed:
		s.subscribed(event, event.Data.(*journal.Subscription))
	case journal.Unsubscribed:
		s.left[event.Process] = true
	case journal.Wrote:
		s.wrote(event, event.Data.(*journal.Write))
	case journal.Deleted, journal.Expired:
		if write := event.Data.(*journal.Write); s.ofEngine(write) {
			s.deleted(write)
		}
	case journal.Published:
		s.published(event.Task, event.Data.(*journal.Publication))
	case journal.Issued:
		s.issued(event.Task, event.Data.(*journal.Command).Point)
	case journal.Applied:
		s.applied(event)
	case journal.Answered:
		if reply := event.Data.(*journal.Reply); reply.Point == commitPoint && reply.Error == "" {
			s.committed(event.Task)
		}
	case journal.HandlerStarted:
		s.handlerStarted(event, event.Data.(*journal.Attempt))
	case journal.HandlerEnded, journal.HandlerCancelled, journal.EffectPerformed:
		s.handler(event)
	case journal.Remarked:
		s.noteTimeout(event, event.Data.(*journal.Remark))
		s.asked.note(event, event.Data.(*journal.Remark))
		remark := *event.Data.(*journal.Remark)
		s.noDeadlines = s.noDeadlines || remark.Text == protocol.NoDeadlinesRemark
	case journal.StreamFailed:
		s.disturb(event.Process, lateNotice)
	case journal.EffectForgotten:
		s.effectLost(event.Data.(*journal.Effect))
	}
}

// afterObserve applies the changes that properties must not see while they observe the event.
func (s *State) afterObserve(event *journal.Event) {
	if event.Kind == journal.HandlerEnded {
		ended := s.Running(event)
		s.endHandlers(func(h *Handler) bool { return h == ended })
	}
	s.markPostponed(event)
}

// published records the result of Publish. Success means that the event is stored, unless it
// belongs to a transaction that may still be open.
func (s *State) published(task int, publication *journal.Publication) {
	stored := s.events[publication.Event]
	if stored != nil && !stored.Acknowledged { // a later call with its key stores nothing
		stored.publishing = s.Now
	}
	switch {
	case publication.Error != "":
	case publication.InTransaction:
		s.inTransaction[publication.Event] = true
		s.uncommitted[task] = append(s.uncommitted[task], publication.Event)
	case stored == nil:
		s.Unstored = true
	default:
		stored.Acknowledged = true
	}
}

// issued ends a task's transaction if the command shows that the client has given it up: it aborts,
// or follows a commit with anything but that commit's repetition.
func (s *State) issued(task int, point string) {
	s.sentAt[task] = s.Now
	switch {
	case point == commitPoint:
		s.committing[task] = true
	case point == "driver.abortTransaction", s.committing[task]:
		delete(s.uncommitted, task)
		delete(s.committing, task)
	}
}

// applied notices an engine's command that has waited longer than faults and stalls explain. It has
// met the locks of a transaction, which outlive a client that dies. Recovery begins when they end.
func (s *State) applied(event *journal.Event) {
	sent := s.sentAt[event.Task]
	if !s.exact() || s.Now <= max(sent, s.disturbedUntil(event.Process)) || s.stalledSince(event.Process, sent) {
		return
	}
	s.unblocked = true
	if point := event.Data.(*journal.Reply).Point; inBackground(point) || strings.HasPrefix(point, "subscription.") {
		s.disturbances = append(s.disturbances, disturbance{process: event.Process, harm: outage, from: sent, until: s.Now, isWait: true})
	}
}

// committed records a task's commit. Every event published in the transaction must now be stored.
func (s *State) committed(task int) {
	for _, event := range s.uncommitted[task] {
		s.Unstored = s.Unstored || s.events[event] == nil
	}
	delete(s.uncommitted, task)
}

// Settled reports whether every stored event has been delivered to every group that must get it.
func (s *State) Settled() bool {
	for _, subscription := range s.Subscriptions {
		for _, event := range s.Events {
			if subscription.successor == "" && s.Deserves(subscription, event) && !s.delivered(subscription.Group, event.ID) {
				return false
			}
		}
	}
	return true
}
