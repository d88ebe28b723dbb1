package player

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// record holds a run's observations in order. Each is recorded before any process can react to it,
// so causes precede their effects.
type record struct {
	mu               sync.Mutex
	clock            *clock.Clock
	began            time.Time      // truncated to milliseconds, the precision of BSON dates
	tasks            map[string]int // task numbers, by incarnation and name
	lastTask         int
	sent             map[string]*call // by retryKey
	prefixes         []string         // of the collections that engines have sent a step to
	database         string           // the run's
	foreign          string           // why the workers do not follow the protocol; empty if they do
	queue            *Queue           // set once a foreign queue is known
	callers          map[caller]bool  // that have called the handler's address
	topics           map[string]bool  // of those calls
	usesTransactions bool
	hasLongPolls     bool // a process has waited on a cursor
	profile          *Profile
	// written has the collections that a process has written, and the calls. It is true for those
	// of the publisher.
	written map[string]bool
	markers map[string]bool // see isMarker
	// activeAt is the time of the last own write or call of a handler, and injectedAt that of the
	// last fault.
	activeAt, injectedAt time.Duration
	steppedAt            time.Duration // of the last step in the trace; see pace
	*round
	feed
}

// round is a part of a run that can be checked on its own. It ends when all published events have
// settled.
type round struct {
	entries  []entry
	calls    []*call
	changes  []change
	injected []faults.Fault
	visits   []visit
	unknown  map[string]int // commands that no signature fits, by name and collection
	reason   string         // why it ended

	ownPoints map[string]bool  // of the commands that workers have sent to their own collections
	ownFailed bool             // one of those has failed
	handled   map[string]int64 // the calls of a foreign worker's handler, by event
	failing   failingTopic

	trace       Trace
	outputLines int
	victim      *process // of the first fault

	lostAttempt bool // an attempt was recorded as worker_lost
	// complete, if set, rewrites the events before they become the journal.
	complete func([]journal.Event) []journal.Event
}

func newRound() *round {
	return &round{unknown: map[string]int{}, ownPoints: map[string]bool{}, handled: map[string]int64{}}
}

// entry is one observation. An entry without a kind is a placeholder.
type entry struct {
	at    time.Duration
	event journal.Event
}

func newRecord(clock *clock.Clock) *record {
	now := clock.Now()
	return &record{
		clock: clock,
		began: now.Add(-time.Duration(now.Nanosecond() % int(time.Millisecond))), tasks: map[string]int{},
		sent: map[string]*call{}, round: newRound(), feed: newFeed(),
		topics: map[string]bool{}, callers: map[caller]bool{},
		profile: &Profile{}, written: map[string]bool{}, markers: map[string]bool{},
	}
}

// now is the time since the run began.
func (r *record) now() time.Duration { return r.clock.Now().Sub(r.began) }

// emit is like add, but takes the lock.
func (r *record) emit(kind journal.Kind, process int, data journal.Data) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.add(journal.Event{Kind: kind, Process: process, Data: data})
}

// add appends an event and returns its index. The caller holds the lock.
func (r *record) add(event journal.Event) int {
	r.entries = append(r.entries, entry{r.now(), event})
	return len(r.entries) - 1
}

// task returns the number of the named task, creating it if needed. The caller holds the lock.
func (r *record) task(l *incarnation, name string) int {
	key := fmt.Sprint(l.index, " ", l.number, " ", name)
	number, known := r.tasks[key]
	if !known {
		number = r.newTask(l)
		r.tasks[key] = number
	}
	return number
}

func (r *record) newTask(l *incarnation) int {
	r.lastTask++
	r.add(journal.Event{Kind: journal.TaskStarted, Process: l.index, Task: r.lastTask, Data: &journal.Task{Name: "main"}})
	return r.lastTask
}

// nextRound starts a new round and returns the previous one. No command may be in flight. The new
// round begins with the state that carries over: running processes, their subscriptions, and each
// group's cursor.
func (r *record) nextRound(processes []*process) *round {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous := r.round
	r.round, r.tasks, r.sent = newRound(), map[string]int{}, map[string]*call{}
	var subscribed []journal.Event
	for _, p := range processes {
		l := p.alive(0)
		if l == nil {
			continue
		}
		l.subscribeIndex = 0
		r.add(journal.Event{Kind: journal.ProcessStarted, Process: l.index, Data: &journal.Life{Number: l.number}})
		for _, event := range l.setupEvents {
			if event.Kind == journal.EngineOpened {
				r.add(event)
			} else {
				subscribed = append(subscribed, event)
			}
		}
	}
	r.changes = previous.carriedSubscriptions(moment{len(r.entries), r.now()})
	for _, event := range subscribed {
		r.add(event)
	}
	r.resetFeed()
	return previous
}

// carriedSubscriptions returns changes that recreate each subscription's final state: first without
// leases, then one change per held lease, attributed to its holder. The change of a dead process
// has no author, since the new round knows only the incarnations that run.
func (o *round) carriedSubscriptions(now moment) (last []change) {
	authors, seen := o.attribution(), map[string]bool{}
	add := func(c, source *change, document bson.D) {
		carried := change{seen: now, kind: c.kind, write: c.write, by: source.by}
		if carried.write.Document = document; source.by == nil {
			carried.by = authors.authorOf(source)
		}
		by := carried.by
		carried.by = nil
		if by != nil && !by.incarnation.isDead() {
			carried.by = &call{incarnation: by.incarnation, task: by.task, point: by.point}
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

// journal merges entries and changes, so that each change precedes anything it could have caused.
func (o *round) journal(processes []string, start journal.Start) *journal.Journal {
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
func (o *round) staleFilter() func(*journal.Event) bool {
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
func (o *round) moments() []moment {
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
