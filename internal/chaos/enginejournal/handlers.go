package enginejournal

// The call of a service's handler shows less than the built-in worker reports. This file completes
// a journal with what the database knows: a handler's delivery, a worker's lock timeout, and why a
// handler stopped early.

import (
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// caller is one version of a service on one topic.
type caller struct{ command, topic string }

// Judged lists the invariants that can be checked for a program that does not report its handlers.
var Judged = []string{"I1", "I2", "I3", "I4", "I6", "I15"}

// JudgedWithHandlers lists them for a program whose handlers post their events. The others need the
// program's options, or describe only the engine of this module.
var JudgedWithHandlers = []string{"I1", "I2", "I3", "I4", "I5", "I6", "I7", "I9", "I10", "I11", "I14", "I15", "I16"}

// ErrHungUp ends a handler whose caller has stopped waiting for the answer.
var ErrHungUp = errors.New("the handler stopped waiting for its call")

// NoteCaller records that a handler has posted an event of a topic.
func (r *Recorder) NoteCaller(a *Actor, topic string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.callers[caller{a.Version, topic}] = true
}

// PostedTopics lists the topics of which an event was posted.
func (r *Recorder) PostedTopics() (topics []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.callers {
		topics = append(topics, c.topic)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// NoteOwnCommand records a worker's call, or a command outside its queue's collections.
func (r *Recorder) NoteOwnCommand(point string, failed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ownPoints[point] = true
	r.ownFailed = r.ownFailed || failed
}

// hidesHandlers reports whether the calls may misrepresent handlers that also send commands of
// their own. Such a handler starts before its call or fails after it, if a fault can reach those
// commands. In a guard it skips the call, or repeats it.
func (o *Round) hidesHandlers() bool {
	if len(o.ownPoints) == 0 {
		return false
	}
	reachesOwn := func(f faults.Fault) bool {
		switch f.Kind {
		case faults.Crash, faults.Drop, faults.SetClock, history.Restart:
			return false
		case faults.Refuse, faults.Stall:
			return o.ownPoints[f.Point]
		}
		return true
	}
	type attempt struct {
		group, event string
		number       int64
	}
	calls := map[attempt]int{}
	for _, entry := range o.entries {
		if started, ok := entry.event.Data.(*journal.Attempt); ok && entry.event.Kind == journal.HandlerStarted {
			calls[attempt{started.Group, started.Event, started.Number}]++
		}
	}
	isGuarded := func(c change) bool {
		d := c.write.Document
		ended := attempt{document.Text(d, "consumerGroup"), document.Text(d, "eventId"), document.Integer(document.Get(d, "attempt"))}
		return kindOf(c.write.Collection) == "history" && document.Text(d, "status") == "success" && calls[ended] != 1
	}
	return o.ownFailed || slices.ContainsFunc(o.Faults, reachesOwn) || slices.ContainsFunc(o.changes, isGuarded)
}

// seesHandlers reports whether a finished round shows all handlers of a service. It does not if one
// version, or one topic, has never made the call. The authors of the changes must be known.
func (r *Recorder) seesHandlers(finished *Round) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	isUnseen := func(c change) bool {
		d := c.write.Document
		return c.by != nil && kindOf(c.write.Collection) == "history" && slices.Contains(c.fields, "status") &&
			document.Text(d, "status") == "success" && !r.callers[caller{c.by.actor.Version, document.Text(d, "topic")}]
	}
	return len(r.callers) > 0 && !slices.ContainsFunc(finished.changes, isUnseen) && !finished.hidesHandlers()
}

// withoutHandlers removes the handlers from a journal's events, if only some of them are visible.
func withoutHandlers(events []journal.Event) []journal.Event {
	return slices.DeleteFunc(events, func(e journal.Event) bool {
		return e.Kind == journal.HandlerStarted || e.Kind == journal.EffectPerformed || e.Kind == journal.HandlerEnded
	})
}

// completeHandlers completes the events of a journal whose handlers are all visible.
func completeHandlers(events []journal.Event) []journal.Event {
	events = withDeliveries(events)
	setLockTimeouts(events)
	for i := 0; i < len(events); i++ {
		if events[i].Kind == journal.HandlerStarted {
			events = withEarlyEnd(events, i)
		}
	}
	return events
}

// withDeliveries gives each handler its delivery. It removes those of an earlier round's events.
func withDeliveries(events []journal.Event) []journal.Event {
	byEvent := map[[2]string]string{} // by group and event
	byTask := map[int]string{}
	var kept []journal.Event
	for _, event := range events {
		switch data := event.Data.(type) {
		case *journal.Write:
			if d := data.Document; kindOf(data.Collection) == "deliveries" {
				byEvent[[2]string{document.Text(d, "consumerGroup"), document.Text(d, "eventId")}] = data.Key
			}
		case *journal.Attempt:
			if event.Kind == journal.HandlerStarted {
				byTask[event.Task] = byEvent[[2]string{data.Group, data.Event}]
			}
			data.Delivery = byTask[event.Task]
			if data.Delivery == "" {
				continue
			}
		case *journal.Effect:
			data.Delivery = byTask[event.Task]
			if data.Delivery == "" {
				continue
			}
		}
		kept = append(kept, event)
	}
	return kept
}

// setLockTimeouts gives each worker the longest lease that it has written.
func setLockTimeouts(events []journal.Event) {
	current := map[int][]*journal.Engine{} // by process: the engines of its present process
	for i, event := range events {
		switch data := event.Data.(type) {
		case *journal.Life:
			delete(current, event.Process)
		case *journal.Engine:
			if data.Prefix == "" { // it is inferred, and shared with other rounds
				own := *data
				events[i].Data = &own
				current[event.Process] = append(current[event.Process], &own)
			}
		case *journal.Write:
			for _, opened := range current[event.Process] {
				opened.LockTimeout = max(opened.LockTimeout, leaseOf(data.Document))
			}
		}
	}
}

// leaseOf returns the length of an attempt's latest lease, or zero.
func leaseOf(attempt bson.D) time.Duration {
	from, renewed := document.Get(attempt, "heartbeatAt").(bson.DateTime)
	until, leased := document.Get(attempt, "lockedUntil").(bson.DateTime)
	if !renewed || !leased {
		return 0
	}
	return until.Time().Sub(from.Time())
}

// withEarlyEnd corrects the end of the handler that starts at the index. A worker may cancel a
// handler, which then ends before its call does, or without reading the answer. The run learns of
// that late or never, so it takes the worker's word for a cancellation.
func withEarlyEnd(events []journal.Event, start int) []journal.Event {
	started := events[start]
	attempt := *started.Data.(*journal.Attempt)
	end, outcome := -1, -1
	closing := false
	for i := start; i < len(events) && (end < 0 || outcome < 0); i++ {
		event := events[i]
		switch {
		case event.Process != started.Process:
		case event.Kind == journal.ProcessClosing:
			closing = true
		case event.Kind == journal.HandlerEnded && event.Task == started.Task:
			end = i
		case outcome < 0 && endsAttempt(event, attempt):
			outcome = i
		}
	}
	if end < 0 || outcome < 0 {
		return events
	}
	cause := cancellationOf(events[outcome].Data.(*journal.Write).Document, closing)
	if cause == nil && events[end].Data.(*journal.Attempt).Error != ErrHungUp.Error() {
		return events
	}
	at := min(end, outcome)
	event := func(kind journal.Kind, problem error) journal.Event {
		data := attempt
		data.Error = problem.Error()
		return journal.Event{Kind: kind, Time: events[at].Time, Process: started.Process, Task: started.Task, Data: &data}
	}
	ending := []journal.Event{event(journal.HandlerEnded, ErrHungUp)}
	if cause != nil {
		ending = slices.Insert(ending, 0, event(journal.HandlerCancelled, cause))
	}
	return slices.Insert(slices.Delete(events, end, end+1), at, ending...)
}

// endsAttempt reports whether the event is the write with which a worker ends or releases its own
// attempt.
func endsAttempt(event journal.Event, attempt journal.Attempt) bool {
	write, ok := event.Data.(*journal.Write)
	if !ok || !slices.Contains(ownEndings, write.Point) {
		return false
	}
	d := write.Document
	return document.Text(d, "deliveryId") == attempt.Delivery && document.Integer(document.Get(d, "attempt")) == attempt.Number
}

var ownEndings = []string{string(protocol.AttemptFail), string(protocol.AttemptRelease)}

// cancellationOf returns why a worker has cancelled a handler, according to the attempt as the
// worker has left it, or nil.
func cancellationOf(attempt bson.D, closing bool) error {
	switch errorCode(attempt) {
	case engine.CodeWorkerLost:
		return ErrHungUp
	case engine.CodeHandlerTimeout:
		return engine.ErrHandlerTimeout
	}
	if closing && !document.Has(attempt, "lockToken") {
		return engine.ErrClosed
	}
	return nil
}

func errorCode(attempt bson.D) string {
	failure, _ := document.Get(attempt, "error").(bson.D)
	return document.Text(failure, "code")
}
