package discovery

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol"
)

type fault int

const (
	none      fault = iota
	lostCall        // nothing is applied
	lostReply       // everything is applied
	crash           // the first part is applied, and the process restarts
	delay           // a tick passes, in which another group confirms stamps
	pause           // more than a window passes, in which another replica works
	faultKinds
)

var errInjected = errors.New("injected")

// publication is stamped in one tick and committed in another.
type publication struct {
	stamped, committed uint32
	marked             bool
}

type storedEvent struct {
	Event
	publication
	visible, delivered bool
}

// world is a database with one subscription. It checks the invariants at each write.
type world struct {
	now       uint32 // in ticks
	stuck     bool   // cluster time stays in one second
	clock     bson.Timestamp
	events    []storedEvent
	stored    Lease
	holder    *replica
	leaseEnd  uint32
	rival     *replica
	violation string
}

const epoch = 100

func (w *world) stamp() bson.Timestamp {
	w.clock.I++
	return w.clock
}

func (w *world) tick() {
	if w.now++; !w.stuck {
		w.clock = bson.Timestamp{T: epoch + w.now}
	}
	for i := range w.events {
		e := &w.events[i]
		if e.stamped == w.now {
			e.Event = Event{ID: string(rune('a' + i)), Sequence: w.stamp(), Marked: e.marked}
		}
		e.visible = e.committed <= w.now
	}
	w.check()
}

func (w *world) check() {
	for i := range w.events {
		if e := &w.events[i]; e.visible && !e.delivered && !e.Marked && w.stored.Cursor.Passed(e.Position()) {
			w.violation = "the cursor passed event " + e.ID
		}
	}
}

func (w *world) find(limit int, match func(*Event) bool) (found []Event) {
	for i := range w.events {
		if e := &w.events[i]; e.visible && match(&e.Event) {
			found = append(found, e.Event)
		}
	}
	slices.SortFunc(found, byPosition)
	return found[:min(limit, len(found))]
}

func (w *world) event(id string) *storedEvent { return &w.events[id[0]-'a'] }

// replica is a process, and the Port of its passes.
type replica struct {
	*world
	feed     Feed
	observed Clock
	plan     map[int]fault // by call
	calls    int
	dead     bool
}

// call runs a command that has the given number of parts, and injects the planned fault.
func (r *replica) call(parts int, apply func(part int)) (err error) {
	if r.dead {
		return errInjected
	}
	r.calls++
	switch r.plan[r.calls] {
	case lostCall:
		return errInjected
	case lostReply:
		err = errInjected
	case crash:
		parts, r.dead, err = min(parts, 1), true, errInjected
	case delay:
		r.tick()
		marked, _ := r.rival.query(1, func(e *Event) bool { return e.Marked })
		_ = ConfirmStamps(r.rival, marked, &r.rival.observed)
	case pause:
		for range Window + 3 {
			r.tick()
			r.rival.pass()
		}
	}
	for part := range parts {
		apply(part)
		r.check()
	}
	return err
}

func (r *replica) query(limit int, match func(*Event) bool) (found []Event, err error) {
	sent := r.Now()
	err = r.call(1, func(int) {
		found = r.find(limit, match)
		r.observed.Observe(r.clock, sent, r.Now())
	})
	return found, err
}

func (r *replica) pass() (again bool) {
	if r.dead {
		r.dead, r.observed, r.feed = false, Clock{}, Feed{Config: r.feed.Config, Cursor: r.stored.Cursor}
	}
	if r.observed.SeemsStuck() {
		r.observed.ConfirmStuck()
	}
	s := r.feed.BeginScan(r.Now(), &r.observed)
	found, err := r.query(r.feed.Page, func(e *Event) bool { return e.Marked || !s.From.Passed(e.Position()) })
	if err == nil {
		r.feed.EndScan(&s, found, len(found) == r.feed.Page)
		r.feed.Owned = true // as when retention waits for the cursor
		again, _ = (&Pass{Feed: &r.feed, Scan: s, Port: r}).Run()
	}
	return again
}

// Now makes a window last Window ticks, whether cluster time is stuck or not.
func (r *replica) Now() time.Duration {
	if r.stuck {
		return time.Duration(r.now) * protocol.StuckWindow / Window
	}
	return time.Duration(r.now) * time.Second
}

func (r *replica) Clock() *Clock    { return &r.observed }
func (r *replica) FreeWorkers() int { return 2 }

func (r *replica) Positions(after, upTo Position, _ bson.Timestamp, limit int) (page []Position, err error) {
	found, err := r.query(limit, func(e *Event) bool { return !after.Passed(e.Position()) && upTo.Passed(e.Position()) })
	for _, e := range found {
		page = append(page, e.Position())
	}
	return page, err
}

func (r *replica) Fetch(events []Position) ([]Event, error) {
	return r.query(len(events), func(e *Event) bool {
		return slices.ContainsFunc(events, func(p Position) bool { return p.EventID == e.ID })
	})
}

func (r *replica) Marked(upTo Position, limit int) ([]Event, error) {
	return r.query(limit, func(e *Event) bool { return e.Marked && upTo.Passed(e.Position()) })
}

func (r *replica) Restamped(after, key bson.Timestamp, done Moved) ([]Event, error) {
	return r.query(len(r.events), func(e *Event) bool {
		return !e.First.IsZero() && !e.First.After(key) && e.Sequence.After(after) &&
			(e.First.After(done.Key) || e.Sequence.After(done.At))
	})
}

func (r *replica) Delivered(events []Event) (map[string]bool, error) {
	delivered := map[string]bool{}
	for _, e := range events {
		delivered[e.ID] = r.event(e.ID).delivered
	}
	return delivered, nil
}

func (r *replica) update(events []*Event, change func(int, *storedEvent)) (matched int, err error) {
	err = r.call(len(events), func(i int) {
		if e := r.event(events[i].ID); e.Marked && e.Sequence == cmp.Or(events[i].Restamped, events[i].Sequence) {
			change(i, e)
			matched++
		}
	})
	return matched, err
}

// Restamp takes its stamps first, so a pause makes them late.
func (r *replica) Restamp(events []*Event) (int, Write, error) {
	sent := r.Now()
	var stamps []bson.Timestamp
	for range events {
		stamps = append(stamps, r.stamp())
	}
	matched, err := r.update(events, func(i int, e *storedEvent) { e.First, e.Sequence = e.OrderKey(), stamps[i] })
	return matched, Write{r.clock, r.Now() - sent}, err
}

func (r *replica) ReadStamps(events []*Event, _ bson.Timestamp) (map[string]bson.Timestamp, error) {
	stamps := map[string]bson.Timestamp{}
	return stamps, r.call(len(events), func(i int) { stamps[events[i].ID] = r.event(events[i].ID).Sequence })
}

func (r *replica) Unmark(events []*Event) (int, error) {
	return r.update(events, func(_ int, e *storedEvent) { e.Marked = false })
}

func (r *replica) create(events []Event, until uint32) (inTime bool, err error) {
	err = r.call(len(events), func(i int) {
		e := r.event(events[i].ID)
		if r.now >= until || e.delivered {
			return
		}
		e.delivered = true
		for j := range r.events {
			other := &r.events[j]
			if r.feed.Ordered && !other.delivered && other.committed <= e.committed && byOrderKey(other.Event, e.Event) < 0 {
				r.violation = "event " + e.ID + " overtook " + other.ID
			}
		}
	})
	return r.now < until, err
}

func (r *replica) Start(events []Event) (int, bool, error) {
	inTime, err := r.create(events, events[0].Sequence.T-epoch+Window)
	return len(events), inTime, err
}

func (r *replica) Materialize(events []Event) error {
	if r.holder != r {
		return errInjected
	}
	if inTime, err := r.create(events, r.leaseEnd); inTime {
		return err
	}
	return errInjected
}

func (w *world) unleased() bool { return w.holder == nil || w.leaseEnd <= w.now }

func (r *replica) Acquire() (lease *Lease, err error) {
	if err = r.call(1, func(int) {
		if r.unleased() {
			r.holder, r.leaseEnd, lease = r, r.now+2, new(r.stored)
		}
	}); err != nil {
		return nil, err
	}
	return lease, nil
}

func (r *replica) Advance(to Position) error {
	lost := errInjected
	err := r.call(1, func(int) {
		if r.holder == r {
			r.stored, r.holder, lost = Lease{Cursor: to, Moved: r.feed.Moved}, nil, nil
		}
	})
	return cmp.Or(err, lost)
}

func (r *replica) Release() error {
	return r.call(1, func(int) {
		if r.holder == r {
			r.holder = nil
		}
	})
}

func (r *replica) SwapCursor(from, to Position) (Position, error) {
	err := r.call(1, func(int) {
		if r.stored.Cursor == from && r.unleased() {
			r.stored.Cursor, r.holder = to, nil
		}
	})
	return r.stored.Cursor, err
}

func (*replica) NeedNewStamps(late []*Event, _ bson.Timestamp) ([]*Event, error) { return late, nil }
