package discovery

import (
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

const (
	// FewSeen is up to how many seen events a scan reads again, to save a query for stragglers.
	FewSeen = 20
	// maxNoticed bounds the notifications that wait for a rescan, which a backlog can put off.
	maxNoticed = 1000
)

// Config is fixed while a process is subscribed.
type Config struct {
	Ordered      bool
	Page         int           // events that a scan returns
	IndexPage    int           // positions that one query of a rescan returns
	Poll         time.Duration // between rescans
	LegacyWindow time.Duration
}

// Feed is what a process knows about a topic's stamped events, or about its legacy events.
type Feed struct {
	Config
	Legacy  bool
	Cursor  Position   // the group's, as last read
	Seen    []Position // after the cursor and in no need of a delivery; ascending
	Owned   bool       // this process has to move the cursor over Seen
	Backlog bool       // the last scan was full
	Moved   Moved

	nextRescan time.Duration
	noticed    []Position // shown by the change stream, and by no scan yet
}

// Moved says that all restamped events up to an order key had deliveries at a cluster time. It is
// stored beside the cursor, so that a new process need not read a backlog's restamped events again.
type Moved struct{ Key, At bson.Timestamp }

// Frontier is the newest position that was seen, or the cursor.
func (f *Feed) Frontier() Position {
	if len(f.Seen) == 0 {
		return f.Cursor
	}
	return f.Seen[len(f.Seen)-1]
}

// Knows reports whether the event needs no delivery any more.
func (f *Feed) Knows(event Position) bool { return f.Cursor.Passed(event) || f.hasSeen(event) }

func (f *Feed) hasSeen(event Position) bool {
	_, seen := slices.BinarySearchFunc(f.Seen, event, Position.Compare)
	return seen
}

// Remember adds an event to Seen. The first one schedules the next rescan.
func (f *Feed) Remember(event Position, rescanAt time.Duration) {
	if len(f.Seen) == 0 {
		f.nextRescan = rescanAt
	}
	if at, seen := slices.BinarySearchFunc(f.Seen, event, Position.Compare); !seen {
		f.Seen = slices.Insert(f.Seen, at, event)
	}
}

// SetCursor records the group's cursor. It goes back if a deleted subscription was stored again.
func (f *Feed) SetCursor(to Position) {
	if f.Cursor.Compare(to) > 0 {
		f.Moved = Moved{}
	}
	f.Cursor, f.Owned = to, false
	for len(f.Seen) > 0 && to.Passed(f.Seen[0]) {
		f.Seen = f.Seen[1:]
	}
}

// Notice records a notification, which may turn out to be of a straggler.
func (f *Feed) Notice(event Position) {
	if len(f.noticed) < maxNoticed {
		f.noticed = append(f.noticed, event)
	}
}

// needsRescan is true once in a poll interval. An ordered topic also rescans before new events,
// which must not overtake what was visible before them.
func (f *Feed) needsRescan(now time.Duration, hasFresh bool) bool {
	urgent := hasFresh && f.Ordered
	return len(f.Seen) > 0 && (now >= f.nextRescan || urgent || f.noticedStraggler())
}

func (f *Feed) noticedStraggler() bool {
	f.noticed = slices.DeleteFunc(f.noticed, f.Knows)
	return slices.ContainsFunc(f.noticed, func(event Position) bool { return event.Compare(f.Frontier()) < 0 })
}

// scheduleRescan makes it due at once if the frontier has jumped beyond a full scan meanwhile.
func (f *Feed) scheduleRescan(now time.Duration, s *Scan) {
	if f.nextRescan = now + f.Poll; s.full && f.Frontier().Compare(s.frontier) > 0 {
		f.nextRescan = 0
	}
}

// safeCursor is how far the cursor may move once the events have deliveries.
func (f *Feed) safeCursor(s Scan, events []Event) Position {
	safe := f.Cursor
	if !s.rescanned && len(f.Seen) > 0 {
		return safe
	}
	last := s.frontier
	if len(s.fresh) > 0 {
		last = s.fresh[len(s.fresh)-1].Position()
	}
	consider := func(event Position) {
		old := event.Sequence.Before(s.Horizon)
		if event.Sequence.IsZero() {
			old = event.CreatedAt < WindowStart(s.AsOf, f.LegacyWindow).CreatedAt
		}
		if covered := !s.full || last.Passed(event); covered && old && !safe.Passed(event) {
			safe = event
		}
	}
	for _, event := range f.Seen {
		consider(event)
	}
	for _, event := range events {
		consider(event.Position())
	}
	return safe
}
