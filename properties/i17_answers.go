package properties

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Publish fails only after a fault, never because its event is already stored, and stores no other
// event. Subscribe refuses a duplicate or a closed engine, returns the policy in force, and never
// downgrades it. A new group that starts at the latest event gets none from before.
var answers = Property{
	ID: "I17", Name: "answers",
	Statement: "Publish and Subscribe return what really happened.",
	New: func() Checker {
		return &told{calls: map[int]time.Duration{}, began: map[groupTopic]time.Duration{}, named: map[string]bool{}, answered: map[int]int{}}
	},
}

// told is what processes know from the answers to their calls.
type told struct {
	subscribed []subscriber
	closed     []int
	asked      []int // tasks that have asked for a subscription since a policy changed
	// by task: when its call began that is to return a subscription; looked up only
	calls map[int]time.Duration
	// when the call began that has made the first subscription; looked up only
	began map[groupTopic]time.Duration
	named map[string]bool // events that somebody was told of; looked up only
	// by task: the last step in which it was told of a publication that has not failed, or -1 if
	// one has; looked up only
	answered map[int]int
}

type groupTopic struct{ group, topic string }

type subscriber struct {
	process      int
	group, topic string
}

func (a *told) Observe(s *State, event *journal.Event) {
	if c := s.Subscription; c != nil && (c.Before == nil || c.Before.MaxRetries != c.After.MaxRetries || c.Before.RetryDelay != c.After.RetryDelay) {
		a.asked = nil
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
		}
	}
	switch event.Kind {
	case journal.Issued:
		if strings.HasPrefix(event.Data.(*journal.Command).Point, "subscription.") {
			a.asked = append(a.asked, event.Task)
			if _, under := a.calls[event.Task]; !under {
				a.calls[event.Task] = event.Time
			}
		}
	case journal.ProcessClosed:
		a.closed = append(a.closed, event.Process)
	case journal.ProcessDied:
		a.closed = slices.DeleteFunc(a.closed, func(process int) bool { return process == event.Process })
		a.subscribed = slices.DeleteFunc(a.subscribed, func(known subscriber) bool { return known.process == event.Process })
	case journal.Unsubscribed:
		left := event.Data.(*journal.Subscription)
		if i := slices.Index(a.subscribed, subscriber{event.Process, left.Group, left.Topic}); i >= 0 {
			a.subscribed = slices.Delete(a.subscribed, i, i+1)
		}
	case journal.Published:
		a.answer(event)
		switch told, who := event.Data.(*journal.Publication), s.Journal.ProcessName(event.Process); {
		case causeDuplicateKey.in(told.Error):
			s.Violate("expected Publish in %s to succeed, as its event is stored; saw %s",
				who, told.Error)
		case causeClaimLost.in(told.Error): // a guard has ended the caller's context
		case told.Error != "" && !told.InTransaction && s.punctual() && // real publishers give up, too
			!s.mayLose(event.Process, event.Time) && !slices.Contains(a.closed, event.Process):
			s.Violate("expected Publish in %s to succeed without a fault; saw %s", who, told.Error)
		}
	case journal.Subscribed:
		a.checkSubscription(s, event, event.Data.(*journal.Subscription))
	}
}

func (a *told) answer(event *journal.Event) {
	told := event.Data.(*journal.Publication)
	a.named[told.Event] = true
	switch {
	case told.Error != "" || told.InTransaction: // what it stores may be unknown, or gone
		a.answered[event.Task] = -1
	case a.answered[event.Task] >= 0:
		a.answered[event.Task] = event.Step
	}
}

func (a *told) checkSubscription(s *State, event *journal.Event, given *journal.Subscription) {
	delete(a.calls, event.Task)
	process, this := s.Journal.ProcessName(event.Process), subscriber{event.Process, given.Group, given.Topic}
	engines := 0 // each may have one
	for _, engine := range s.Engines {
		if engine.Process == event.Process && engine.Life == s.Life(event.Process) && engine.Group == given.Group {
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
			process, given.Group, given.Topic)
	}
	if engines == 1 && slices.Contains(a.closed, event.Process) {
		s.Violate("expected Subscribe to fail after Close; saw %s subscribe group %s to topic %s",
			process, given.Group, given.Topic)
	}
	a.subscribed = append(a.subscribed, this)
	upToDate := slices.Contains(a.asked, event.Task)
	a.asked = slices.DeleteFunc(a.asked, func(task int) bool { return task == event.Task })

	stored := s.SubscriptionOf(given.Group, given.Topic)
	if stored == nil || stored.AtMostOnce || s.Struck(event.Process) {
		return // nothing is retried, or what was slow was overtaken by a newer policy
	}
	if upToDate && (given.MaxRetries != stored.MaxRetries || given.RetryDelay != stored.RetryDelay) {
		s.Violate("expected %[1]s to get the policy of group %[2]s for topic %[3]s, %[6]d retries after %[7]v; "+
			"saw %[4]d after %[5]v",
			process, given.Group, given.Topic, given.MaxRetries, given.RetryDelay, stored.MaxRetries, stored.RetryDelay)
	}
}

// Finish looks at what new groups got that was there before they asked. What became visible too
// late for its stamp gets another one, and can be taken for new, unless it is known to come from a
// transaction.
func (a *told) Finish(s *State) {
	keyed := map[string]string{} // event IDs by key; looked up only
	for _, event := range s.Events {
		if other, has := keyed[event.key]; has && event.key != "" {
			s.Violate("expected one event with key %s; saw %s and %s", event.key, other, event.ID)
		}
		keyed[event.key] = event.ID
	}
	for _, event := range s.Events { // ordinary code has no task
		if task := event.author.Task; task != 0 && !a.named[event.ID] && a.answered[task] > event.step {
			s.Violate("expected Publish to store only the events that it returns; saw event %s as well",
				event.ID)
		}
	}
	for _, delivery := range s.Deliveries {
		subscription, event := s.SubscriptionOf(delivery.Group, delivery.Topic), s.EventOf(delivery.EventID)
		if subscription == nil || event == nil || !subscription.latest || event.First != event.Position && !s.inTransaction[event.ID] {
			continue
		}
		if began := a.began[groupTopic{delivery.Group, delivery.Topic}]; event.Stored < began {
			s.Violate("expected group %s, which started at %v with the latest of topic %s, to get nothing older; "+
				"saw event %s, stored at %v",
				delivery.Group, began, delivery.Topic, event.ID, event.Stored)
		}
	}
}
