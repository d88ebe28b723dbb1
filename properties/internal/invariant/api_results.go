package invariant

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/calls"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Publish fails only after a fault, never because its event is already stored, and stores no other
// event. It claims a refusal only if it has stored nothing.
// Subscribe refuses a duplicate or a closed engine, returns the policy in force, and never
// downgrades it. A new group that starts at the latest event gets none from before.
// In a generated workload, each call also keeps the promises of the model in package calls.
var apiResults = Property{
	ID: "I17", Name: "answers",
	Statement: "Publish, Subscribe and the other calls of the API return what really happened.",
	New: func() Checker {
		return &apiResultsChecker{
			calls: map[int]time.Duration{}, began: map[groupTopic]time.Duration{}, deployBegan: map[string]time.Duration{},
			ticks:       ticks{stored: map[tick]time.Duration{}},
			returned:    map[string]bool{},
			lastPublish: map[int]int{}, publishing: map[int]int{},
		}
	},
}

// apiResultsChecker tracks what Publish and Subscribe have returned to each process.
type apiResultsChecker struct {
	ticks           ticks
	subscribed      []subscriber
	closing, closed []int
	upToDate        []int // tasks that have queried a subscription since the last policy change
	// By task: when its current Subscribe call began.
	calls map[int]time.Duration
	// When the call that created the subscription began.
	began       map[groupTopic]time.Duration
	deployBegan map[string]time.Duration // by topic: the Subscribe that has stored the start of its new groups
	returned    map[string]bool          // events that Publish returned
	// By task: the step of its last successful Publish, or -1 once one has failed.
	lastPublish map[int]int
	// By task: the step of the first command of its current Publish.
	publishing map[int]int
}

type groupTopic struct{ group, topic string }

type subscriber struct {
	process      int
	group, topic string
}

func (a *apiResultsChecker) Observe(s *State, event *journal.Event) {
	checkRequests(s, event)
	a.ticks.observe(s, event)
	if c := s.Subscription; c != nil &&
		(c.Before == nil || c.Before.MaxRetries != c.After.MaxRetries || c.Before.RetryDelay != c.After.RetryDelay) {
		a.upToDate = nil
	}
	if c := s.Subscription; c != nil && c.Before != nil && c.After.version < c.Before.version {
		s.Violate("expected policy versions to rise; "+
			"saw %s replace version %d for group %s and topic %s with version %d",
			s.Journal.ProcessName(event.Process), c.Before.version, c.After.Group, c.After.Topic, c.After.version)
	}
	if c := s.Subscription; c != nil && c.Before == nil {
		this := groupTopic{c.After.Group, c.After.Topic}
		if _, again := a.began[this]; !again {
			a.began[this] = a.calls[event.Task]
			if first, ok := a.deployBegan[this.topic]; ok && s.Now-first <= protocol.DeployWindow {
				a.began[this] = min(first, a.began[this])
			}
		}
	}
	if write, ok := event.Data.(*journal.Write); ok && write.Point == string(protocol.SubscriptionStart) {
		topic, began := strings.TrimPrefix(write.Key, "start of "), a.calls[event.Task] // also if that call fails later
		for _, recent := range s.Subscriptions {
			if recent.Topic == topic && recent.created > began-protocol.DeployWindow {
				began = min(began, a.began[groupTopic{recent.Group, topic}]-idleClusterTime)
			}
		}
		a.deployBegan[topic] = began
	}
	switch event.Kind {
	case journal.Issued:
		if _, inCall := a.publishing[event.Task]; !inCall && event.Data.(*journal.Command).Point == string(protocol.Publish) {
			a.publishing[event.Task] = event.Step
		}
		if event.Data.(*journal.Command).Point == string(protocol.SubscriptionFind) {
			a.upToDate = append(a.upToDate, event.Task)
		}
		if strings.HasPrefix(event.Data.(*journal.Command).Point, "subscription.") {
			if _, inCall := a.calls[event.Task]; !inCall {
				a.calls[event.Task] = event.Time
			}
		}
	case journal.ProcessClosing:
		a.closing = append(a.closing, event.Process)
	case journal.ProcessClosed:
		a.closed = append(a.closed, event.Process)
	case journal.ProcessDied:
		a.closing = slices.DeleteFunc(a.closing, func(process int) bool { return process == event.Process })
		a.closed = slices.DeleteFunc(a.closed, func(process int) bool { return process == event.Process })
		a.subscribed = slices.DeleteFunc(a.subscribed, func(known subscriber) bool { return known.process == event.Process })
	case journal.Unsubscribed:
		left := event.Data.(*journal.Subscription)
		if i := slices.Index(a.subscribed, subscriber{event.Process, left.Group, left.Topic}); i >= 0 {
			a.subscribed = slices.Delete(a.subscribed, i, i+1)
		}
	case journal.Published:
		s.checked()
		a.checkRefusal(s, event)
		a.recordPublish(event)
		switch publication, name := event.Data.(*journal.Publication), s.Journal.ProcessName(event.Process); {
		case serverCode(publication.Error) == store.CodeDuplicateKey:
			s.Violate("expected Publish in %s to succeed, as its event is stored; saw %s",
				name, publication.Error)
		case causeKeyReused.in(publication.Error) && publication.Event != "": // see checkPublished
		case causeUnknown.in(publication.Error) && s.hasJustFreedKey(event.Process, publication.Topic):
		case causeClaimLost.in(publication.Error), causeTimeout.in(publication.Error), interruptedCaller(s, event):
			// The caller's context was cancelled: by a guard, by its timeout, or by Close.
		case causeCanceled.in(publication.Error) && a.ticks.wasStopped(s, event.Process):
		case publication.Error == "", publication.InTransaction, slices.Contains(a.closed, event.Process):
		case causeClosed.in(publication.Error) && s.closedAnEngine(event.Process):
		case causeClosed.in(publication.Error) && slices.Contains(a.closing, event.Process) && s.Running(event) == nil:
			// Only a running handler may publish once Close has begun.
		case s.excused(byFault, s.recentlyFaulted(event.Process, event.Time)):
		case s.excused(byInexactTime, !s.exact()): // real publishers give up, too
		case s.excused(byStall, s.stallMayCauseError(event.Process)):
		default:
			s.Violate("expected Publish in %s to succeed without a fault; saw %s", name, publication.Error)
		}
	case journal.Subscribed:
		a.checkSubscription(s, event, event.Data.(*journal.Subscription))
	case journal.Remarked:
		checkPromise(s, event.Data.(*journal.Remark))
	}
}

func checkPromise(s *State, remark *journal.Remark) {
	switch remark.Text {
	case calls.Judged:
		s.checked()
	case calls.Broken:
		s.Violate("%s", remark.Detail)
	}
}

// hasJustFreedKey reports whether retention may have deleted an event with a Key during the
// process's last command. A publication that has just found that Key taken cannot compare its data.
func (s *State) hasJustFreedKey(process int, topic string) bool {
	since := s.Now - s.stallTime(process, s.Now-s.leaseOf(process), s.Now)
	return slices.ContainsFunc(s.Events, func(e *Event) bool { return e.Topic == topic && e.key != "" && e.collected && e.goneAt >= since })
}

// interruptedCaller reports whether the event is that of a handler that Close has cancelled.
func interruptedCaller(s *State, event *journal.Event) bool {
	h := s.Running(event)
	return h != nil && causeClosed.begins(h.cause)
}

// checkRefusal checks that a Publish has stored nothing if its error does not report an unknown
// outcome. Its caller may publish again after such an error, which would duplicate a stored event.
func (a *apiResultsChecker) checkRefusal(s *State, event *journal.Event) {
	publication := event.Data.(*journal.Publication)
	began, sent := a.publishing[event.Task]
	delete(a.publishing, event.Task)
	isRefusal := publication.Error != "" && !causeUnknown.in(publication.Error) && !causeKeyReused.in(publication.Error)
	if !sent || event.Task == 0 || publication.InTransaction || !isRefusal {
		return
	}
	for _, stored := range s.Events {
		if stored.author.Task == event.Task && stored.step >= began {
			s.Violate("expected an unknown outcome from Publish in %s, which has stored event %s; saw the refusal %s",
				s.Journal.ProcessName(event.Process), stored.ID, publication.Error)
		}
	}
}

func (a *apiResultsChecker) recordPublish(event *journal.Event) {
	publication := event.Data.(*journal.Publication)
	a.returned[publication.Event] = true
	switch {
	case publication.Error != "" || publication.InTransaction: // the stored event may be unknown, or rolled back
		a.lastPublish[event.Task] = -1
	case a.lastPublish[event.Task] >= 0:
		a.lastPublish[event.Task] = event.Step
	}
}

func (a *apiResultsChecker) checkSubscription(s *State, event *journal.Event, got *journal.Subscription) {
	s.checked()
	began := a.calls[event.Task]
	delete(a.calls, event.Task)
	process, this := s.Journal.ProcessName(event.Process), subscriber{event.Process, got.Group, got.Topic}
	engines := 0 // each may have one
	for _, engine := range s.Engines {
		if engine.Process == event.Process && engine.Life == s.Life(event.Process) && engine.Group == got.Group {
			engines++
		}
	}
	have := 0
	for _, known := range a.subscribed {
		if known == this {
			have++
		}
	}
	if have >= engines {
		s.Violate("expected a duplicate Subscribe to fail; "+
			"saw %s get a second subscription of group %s to topic %s",
			process, got.Group, got.Topic)
	}
	if engines == 1 && slices.Contains(a.closed, event.Process) {
		s.Violate("expected Subscribe to fail after Close; saw %s subscribe group %s to topic %s",
			process, got.Group, got.Topic)
	}
	a.subscribed = append(a.subscribed, this)
	upToDate := slices.Contains(a.upToDate, event.Task)
	a.upToDate = slices.DeleteFunc(a.upToDate, func(task int) bool { return task == event.Task })

	stored := s.SubscriptionOf(got.Group, got.Topic)
	if stored == nil || stored.AtMostOnce || s.faultedSince(event.Process, began-s.longestLease()) {
		return // there are no retries, or a newer policy overtook the delayed call
	}
	// A lower version adopts no limit that lets an ordered topic pass a failure.
	holdsHead := stored.Ordered && got.MaxRetries == noRetryLimit && stored.version > 0 && stored.versionBy != s.Author(event)
	if upToDate && ((got.MaxRetries != stored.MaxRetries && !holdsHead) || got.RetryDelay != stored.RetryDelay) {
		s.Violate("expected %[1]s to get the policy of group %[2]s for topic %[3]s, %[6]d retries after %[7]v; "+
			"saw %[4]d after %[5]v",
			process, got.Group, got.Topic, got.MaxRetries, got.RetryDelay, stored.MaxRetries, stored.RetryDelay)
	}
}

// Finish checks for duplicate and unreported events, and that a new group got no event older than
// its Subscribe. A late event is restamped and may pass as new, unless it is known to come from a
// transaction.
func (a *apiResultsChecker) Finish(s *State) {
	a.ticks.finish(s)
	keyed := map[string]string{} // event IDs by key
	for _, event := range s.Events {
		if other, has := keyed[event.key]; has && event.key != "" {
			s.Violate("expected one event with key %s; saw %s and %s", event.key, other, event.ID)
		}
		keyed[event.key] = event.ID
	}
	for _, event := range s.Events { // ordinary code has no task
		if task := event.author.Task; task != 0 && !a.returned[event.ID] && a.lastPublish[task] > event.step {
			s.Violate("expected Publish to store only the events that it returns; saw event %s as well",
				event.ID)
		}
	}
	for _, delivery := range s.Deliveries {
		subscription, event := s.SubscriptionOf(delivery.Group, delivery.Topic), s.EventOf(delivery.EventID)
		if subscription == nil || event == nil || !subscription.latest || subscription.sharesStart || event.First != event.Position && !s.inTransaction[event.ID] {
			continue
		}
		began := a.began[groupTopic{delivery.Group, delivery.Topic}]
		mayBeFirst := subscription.byDefault && subscription.created-began > time.Minute // before its Subscribe was held up
		if event.Stored < began && !mayBeFirst {
			s.Violate("expected group %s, which started at %v with the latest of topic %s, to get nothing older; "+
				"saw event %s, stored at %v",
				delivery.Group, began, delivery.Topic, event.ID, event.Stored)
		}
	}
}
