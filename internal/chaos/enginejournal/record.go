// Package enginejournal turns a run on real processes into a journal like that of a simulation, so
// that the engine's invariants can judge it. That works for any worker of the protocol, which is
// the engine's way to write its documents. Other workers are foreign.
//
// A journal merges what the proxies saw, what the processes report about their handlers, and the
// database's change stream, which gives the order of all writes.
package enginejournal

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Recorder holds a run's observations in order. Each is recorded before any process can react to
// it, so causes precede their effects. It is safe for concurrent use.
type Recorder struct {
	now func() time.Duration

	mu       sync.Mutex
	tasks    map[string]int // task numbers, by actor and name
	lastTask int
	sent     map[string]*Call // by their keys as retryable writes
	prefixes []string         // of the collections that engines have sent a step to
	foreign  string           // why the workers do not follow the protocol; empty if they do
	callers  map[caller]bool  // that have called the handler's address
	*Round
	feed
}

// Actor is one operating-system process.
type Actor struct {
	// Index is that of its program, and Number counts the program's processes. Both begin at 1.
	Index, Number int
	// Version tells the commands of a service apart.
	Version string
	// IsOpaque says that it sends no reports, so they are inferred from its commands.
	IsOpaque bool
	// Concurrency is how many handlers of a topic it may run at once. Zero means unknown.
	Concurrency int

	// The recorder's lock guards these.
	namesSteps     bool            // a command of it has named its step in the comment
	subscribeIndex int             // of the entry reserved after its last subscription reply
	setupEvents    []journal.Event // EngineOpened and Subscribed, repeated in each round
	closed         bool            // it has reported that its engine closed
}

// Round is a part of a run that can be checked on its own. It ends when all published events have
// settled.
type Round struct {
	// Faults has those that were injected.
	Faults []faults.Fault
	// Unknown counts the commands on the protocol's collections that no signature fits, by name and
	// collection.
	Unknown map[string]int

	entries []entry
	calls   []*Call
	changes []change
	reason  string // why it ended

	ownPoints map[string]bool // of the commands that workers have sent to their own collections
	ownFailed bool            // one of those has failed

	lostAttempt bool // an attempt was recorded as worker_lost
	// complete, if set, rewrites the events before they become the journal.
	complete func([]journal.Event) []journal.Event
}

func newRound() *Round { return &Round{Unknown: map[string]int{}, ownPoints: map[string]bool{}} }

// entry is one observation. An entry without a kind is a placeholder.
type entry struct {
	at    time.Duration
	event journal.Event
}

// New takes a function that returns the time since the run began.
func New(now func() time.Duration) *Recorder {
	return &Recorder{
		now: now, tasks: map[string]int{}, sent: map[string]*Call{}, callers: map[caller]bool{},
		Round: newRound(), feed: newFeed(),
	}
}

// Emit records an event of the program with an index, or of none for 0.
func (r *Recorder) Emit(kind journal.Kind, process int, data journal.Data) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.add(journal.Event{Kind: kind, Process: process, Data: data})
}

// Injected records a fault.
func (r *Recorder) Injected(a *Actor, task int, fault *journal.Fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Faults = append(r.Faults, fault.Fault)
	r.add(journal.Event{Kind: journal.FaultStruck, Process: a.Index, Task: task, Data: fault})
}

// SetSpan sets how long a recorded fault has lasted.
func (r *Recorder) SetSpan(fault *journal.Fault, span time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fault.Span = span.Round(time.Millisecond)
}

// Dropped records a notification that a fault has withheld.
func (r *Recorder) Dropped(a *Actor, obstacle *journal.Obstacle) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Faults = append(r.Faults, obstacle.Fault)
	r.add(journal.Event{Kind: journal.Withheld, Process: a.Index, Data: obstacle})
}

// HasInjected reports whether this round has had a fault.
func (r *Recorder) HasInjected() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.Faults) > 0
}

// add appends an event and returns its index. The caller holds the lock.
func (r *Recorder) add(event journal.Event) int {
	r.entries = append(r.entries, entry{r.now(), event})
	return len(r.entries) - 1
}

// Task returns the number of the named task, creating it if needed. It is 0 for no name.
func (r *Recorder) Task(a *Actor, name string) int {
	if name == "" {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	key := fmt.Sprint(a.Index, " ", a.Number, " ", name)
	number, known := r.tasks[key]
	if !known {
		number = r.newTask(a)
		r.tasks[key] = number
	}
	return number
}

func (r *Recorder) newTask(a *Actor) int {
	r.lastTask++
	r.add(journal.Event{Kind: journal.TaskStarted, Process: a.Index, Task: r.lastTask, Data: &journal.Task{Name: "main"}})
	return r.lastTask
}

// NextRound starts a new round and returns the previous one. No command may be in flight. The new
// round begins with the state that carries over: running processes, their subscriptions, and each
// group's cursor.
func (r *Recorder) NextRound(running []*Actor, reason string) *Round {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous := r.Round
	previous.reason = reason
	r.Round, r.tasks, r.sent = newRound(), map[string]int{}, map[string]*Call{}
	var subscribed []journal.Event
	for _, a := range running {
		a.subscribeIndex = 0
		r.add(journal.Event{Kind: journal.ProcessStarted, Process: a.Index, Data: &journal.Life{Number: a.Number}})
		for _, event := range a.setupEvents {
			if event.Kind == journal.EngineOpened {
				r.add(event)
			} else {
				subscribed = append(subscribed, event)
			}
		}
	}
	r.changes = previous.carriedSubscriptions(moment{len(r.entries), r.now()}, running)
	for _, event := range subscribed {
		r.add(event)
	}
	r.resetFeed()
	return previous
}

// carriedSubscriptions returns changes that recreate each subscription's final state: first without
// leases, then one change per held lease, attributed to its holder. The change of a dead process
// has no author, since the new round knows only the processes that run.
func (o *Round) carriedSubscriptions(now moment, running []*Actor) (last []change) {
	authors, seen := o.attribution(), map[string]bool{}
	add := func(c, source *change, document bson.D) {
		carried := change{seen: now, kind: c.kind, write: c.write, by: source.by}
		if carried.write.Document = document; source.by == nil {
			carried.by = authors.authorOf(source)
		}
		by := carried.by
		carried.by = nil
		if by != nil && slices.Contains(running, by.actor) {
			carried.by = &Call{actor: by.actor, task: by.task, point: by.point}
		}
		last = append(last, carried)
	}
	for i := range slices.Backward(o.changes) {
		c := &o.changes[i]
		if !strings.HasSuffix(c.write.Collection, ".subscriptions") || seen[c.write.Key] {
			continue
		}
		seen[c.write.Key] = true
		leases, rest := map[string]bson.D{}, bson.D(nil)
		for _, field := range c.write.Document {
			if lease, _, ok := strings.Cut(field.Key, "Lock"); ok {
				leases[lease] = append(leases[lease], field)
			} else {
				rest = append(rest, field)
			}
		}
		add(c, c, rest)
		for _, lease := range []string{"ordered", "discovery"} {
			token := document.Text(leases[lease], lease+"LockToken")
			taken := slices.IndexFunc(o.changes, func(other change) bool {
				return token != "" && other.write.Key == c.write.Key && document.Text(other.write.Document, lease+"LockToken") == token
			})
			if taken >= 0 {
				rest = slices.Concat(rest, leases[lease])
				add(c, &o.changes[taken], rest)
			}
		}
	}
	return last
}

// Journal converts a finished round. If its workers only post their events, the journal has either
// all of their handlers or none, as hasHandlers says.
func (r *Recorder) Journal(finished *Round, programs []string, start journal.Start, arePosting bool) (j *journal.Journal, hasHandlers bool) {
	if arePosting {
		finished.complete = func(events []journal.Event) []journal.Event {
			hasHandlers = r.seesHandlers(finished)
			if hasHandlers {
				return completeHandlers(events)
			}
			return withoutHandlers(events)
		}
	}
	j = finished.journal(programs, start)
	return j, hasHandlers
}

// journal merges entries and changes, so that each change precedes anything it could have caused.
func (o *Round) journal(processes []string, start journal.Start) *journal.Journal {
	var events []journal.Event
	add := func(at time.Duration, event journal.Event) {
		event.Time = at
		events = append(events, event)
	}
	moments, next := o.moments(), 0
	isStale := o.staleFilter()
	for i, entry := range o.entries {
		for ; next < len(moments) && moments[next].index <= i; next++ {
			add(moments[next].at, o.changes[next].event())
		}
		if entry.event.Kind != 0 && !isStale(&entry.event) {
			add(entry.at, entry.event)
		}
	}
	for ; next < len(moments); next++ { // seen after the last entry
		add(moments[next].at, o.changes[next].event())
	}
	if o.complete != nil {
		events = o.complete(events)
	}
	events = slices.Insert(events, 0, journal.Event{Kind: journal.RunStarted, Data: &start})
	add(events[len(events)-1].Time, journal.Event{Kind: journal.RunEnded, Data: &journal.End{Reason: o.reason}})
	j := &journal.Journal{Processes: processes}
	for step, event := range events {
		event.Step = step
		j.Append(event)
	}
	return j
}

// staleFilter returns a predicate for calls about documents of earlier rounds, and their results: a
// process may learn late that the work is done. Call it on events in order.
func (o *Round) staleFilter() func(*journal.Event) bool {
	known := map[string]bool{"": true}
	for i := range o.changes {
		known[o.changes[i].write.Key] = true
	}
	staleByTask := map[int]bool{}
	return func(event *journal.Event) bool {
		switch data := event.Data.(type) {
		case *journal.Question:
			old := !known[data.Key] || !known[data.Delivery]
			before, more := staleByTask[event.Task]
			more = more && data.Point == string(protocol.DeliverySucceed) // one result covers the whole batch
			staleByTask[event.Task] = old && (before || !more)
			return old
		case *journal.Answer:
		default:
			return false
		}
		return staleByTask[event.Task]
	}
}

// moment is a change's position in the record: before the entry with that index.
type moment struct {
	index int
	at    time.Duration
}

// moments positions each change. The change stream gives their order, and each happened before both
// its command's reply and its change event.
func (o *Round) moments() []moment {
	authors, moments := o.attribution(), make([]moment, len(o.changes))
	latest := moment{index: len(o.entries)}
	for i := range slices.Backward(o.changes) {
		c := &o.changes[i]
		if c.by == nil {
			c.by = authors.authorOf(c)
		}
		if c.seen.index <= latest.index {
			latest = c.seen
		}
		if c.by != nil && c.by.appliedEnd > 0 && c.by.appliedEnd < latest.index {
			latest = moment{c.by.appliedEnd, o.entries[c.by.appliedEnd-1].at}
		}
		moments[i] = latest
	}
	return moments
}
