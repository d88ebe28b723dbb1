package chaos

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// record is what was seen of a run, in the order in which it was seen. Whatever happens is noted
// before anybody can do something because of it, so that causes come before their effects.
type record struct {
	mu        sync.Mutex
	began     time.Time        // a whole millisecond, since that is how exact the dates of documents are
	tasks     map[string]int   // numbers, by what tells tasks apart
	lastToken map[int]string   // by task: the key in tasks of its last claim
	numbers   int              // of tasks
	sent      map[string]*call // by session and number of the write
	*round
	feed
}

// round is the record of a part of a run that can be judged alone: it ends when everything that was
// published has ended.
type round struct {
	entries  []entry
	calls    []*call
	changes  []change
	injected []faults.Fault
	reason   string // why it ended
}

// entry is one thing that was seen. Without a kind it only keeps a place.
type entry struct {
	at    time.Duration
	event journal.Event
}

func newRecord() *record {
	now := time.Now()
	return &record{
		began: now.Add(-time.Duration(now.Nanosecond() % int(time.Millisecond))), tasks: map[string]int{}, lastToken: map[int]string{}, sent: map[string]*call{}, round: &round{}, feed: newFeed(),
	}
}

// now is the time since the beginning.
func (r *record) now() time.Duration { return time.Since(r.began) }

// tell notes an event.
func (r *record) tell(kind journal.Kind, process int, data journal.Data) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.add(journal.Event{Kind: kind, Process: process, Data: data})
}

// add notes an event and returns its place. The caller holds the lock.
func (r *record) add(event journal.Event) int {
	r.entries = append(r.entries, entry{r.now(), event})
	return len(r.entries) - 1
}

// task is the number of a task. The caller holds the lock.
func (r *record) task(l *life, name string) int {
	key := l.named(name)
	number, known := r.tasks[key]
	if !known {
		number = r.newTask(l)
		r.tasks[key] = number
	}
	return number
}

// named tells a task or a token from those of other lives.
func (l *life) named(name string) string { return fmt.Sprint(l.index, " ", l.number, " ", name) }

func (r *record) newTask(l *life) int {
	r.numbers++
	r.add(journal.Event{Kind: journal.TaskStarted, Process: l.index, Task: r.numbers, Data: &journal.Task{Name: "main"}})
	return r.numbers
}

// turn begins another round, and returns the one before. Nothing may be under way. What still holds
// is told again: which processes there are, to what they have subscribed, and where each group
// stands.
func (r *record) turn(processes []*process) *round {
	r.mu.Lock()
	defer r.mu.Unlock()
	over := r.round
	r.round, r.tasks, r.sent = &round{}, map[string]int{}, map[string]*call{}
	clear(r.lastToken)
	var subscribed []journal.Event
	for _, p := range processes {
		l := p.present(0)
		if l == nil {
			continue
		}
		l.place = 0
		r.add(journal.Event{Kind: journal.ProcessStarted, Process: l.index, Data: &journal.Life{Number: l.number}})
		for _, event := range l.lasting {
			if event.Kind == journal.EngineOpened {
				r.add(event)
			} else {
				subscribed = append(subscribed, event)
			}
		}
	}
	r.changes = over.standing(moment{len(r.entries), r.now()})
	for _, event := range subscribed {
		r.add(event)
	}
	r.forget()
	return over
}

// standing are the subscriptions as they were last: without leases, and then with each that is
// held, from whoever has taken it.
func (o *round) standing(now moment) (last []change) {
	authors, told := o.authors(), map[string]bool{}
	add := func(c, source *change, document bson.D) {
		standing := change{seen: now, kind: c.kind, write: c.write, by: source.by}
		if standing.write.Document = document; source.by == nil {
			standing.by = authors.of(source)
		}
		if by := standing.by; by != nil {
			standing.by = &call{life: by.life, task: by.task, point: by.point}
		}
		last = append(last, standing)
	}
	for i := range slices.Backward(o.changes) {
		c := &o.changes[i]
		if !strings.HasSuffix(c.write.Collection, ".subscriptions") || told[c.write.Key] {
			continue
		}
		told[c.write.Key] = true
		leases, rest := map[string]bson.D{}, bson.D(nil)
		for _, field := range c.write.Document {
			if lease, _, is := strings.Cut(field.Key, "Lock"); is {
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

// journal puts the record together: each change of a document comes before whatever could be done
// because of it.
func (o *round) journal(processes []string, start journal.Start) *journal.Journal {
	j := &journal.Journal{Processes: processes}
	j.Append(journal.Event{Kind: journal.RunStarted, Data: &start})
	add := func(at time.Duration, event journal.Event) {
		event.Step, event.Time = len(j.Events), at
		j.Append(event)
	}
	moments, next := o.moments(), 0
	bygone := o.bygone()
	for i, entry := range o.entries {
		for ; next < len(moments) && moments[next].place <= i; next++ {
			add(moments[next].at, o.changes[next].event())
		}
		if entry.event.Kind != 0 && !bygone(&entry.event) {
			add(entry.at, entry.event)
		}
	}
	for ; next < len(moments); next++ { // seen after the last entry
		add(moments[next].at, o.changes[next].event())
	}
	add(j.Events[len(j.Events)-1].Time, journal.Event{Kind: journal.RunEnded, Data: &journal.End{Reason: o.reason}})
	return j
}

// bygone tells questions about documents of earlier rounds, and their answers: some processes learn
// late that there is nothing to be done any more. It is asked about events in their order.
func (o *round) bygone() func(*journal.Event) bool {
	known := map[string]bool{"": true}
	for i := range o.changes {
		known[o.changes[i].write.Key] = true
	}
	asked := map[int]bool{} // by task
	return func(event *journal.Event) bool {
		switch data := event.Data.(type) {
		case *journal.Question:
			old := !known[data.Key] || !known[data.Delivery]
			before, more := asked[event.Task]
			more = more && data.Point == string(protocol.DeliverySucceed) // the answer is about all of them
			asked[event.Task] = old && (before || !more)
			return old
		case *journal.Answer:
		default:
			return false
		}
		return asked[event.Task]
	}
}

// moment is where a change belongs: before the entry with that place.
type moment struct {
	place int
	at    time.Duration
}

// moments finds out when documents changed. The database tells in which order they did, and each
// had changed when the reply to its command came, and when the change stream told of it.
func (o *round) moments() []moment {
	authors, moments := o.authors(), make([]moment, len(o.changes))
	latest := moment{place: len(o.entries)}
	for i := range slices.Backward(o.changes) {
		c := &o.changes[i]
		if c.by == nil {
			c.by = authors.of(c)
		}
		if c.seen.place <= latest.place {
			latest = c.seen
		}
		if c.by != nil && c.by.answered > 0 && c.by.answered < latest.place {
			latest = moment{c.by.answered, o.entries[c.by.answered-1].at}
		}
		moments[i] = latest
	}
	return moments
}
