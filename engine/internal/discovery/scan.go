package discovery

import (
	"cmp"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// Scan is a query for the events after From and all marked events, by position, and its result.
// The caller runs it between BeginScan and EndScan, so that one command can serve many feeds.
type Scan struct {
	From    Position
	Began   time.Duration
	AsOf    bson.Timestamp // the result must include all that was visible at this cluster time
	Horizon bson.Timestamp // Clock.Horizon at AsOf

	frontier   Position
	fresh      []Event // after the frontier
	stragglers []Event
	full       bool // it reached its limit
	rescanned  bool // it covers everything from the cursor to the frontier
}

// now is a time that had passed when the scan began, also on a standalone server.
func (s *Scan) now() bson.Timestamp { return cmp.Or(s.AsOf, s.Horizon) }

// Empty reports whether the scan found nothing new.
func (s *Scan) Empty() bool { return len(s.fresh)+len(s.stragglers) == 0 }

// BeginScan starts at the frontier, or at the cursor if a rescan may be needed and is cheap.
func (f *Feed) BeginScan(now time.Duration, clock *Clock) Scan {
	s := Scan{From: f.Frontier(), frontier: f.Frontier(), Began: now, AsOf: clock.Time, Horizon: clock.Horizon()}
	if len(f.Seen) <= min(f.Sizes.Of(sizes.SeenEvents, FewSeen), f.Page/2) && f.needsRescan(now, true) {
		s.From, s.rescanned, f.noticed = f.Cursor, true, nil
	}
	return s
}

// EndScan records the scan's result, split into fresh events and stragglers.
func (f *Feed) EndScan(s *Scan, found []Event, full bool) {
	for _, event := range found {
		switch at := event.Position(); {
		case !s.frontier.Passed(at):
			s.fresh = append(s.fresh, event)
		case event.Marked || !f.hasSeen(at): // until it is unmarked, it takes room in every scan
			s.stragglers = append(s.stragglers, event)
		}
	}
	s.full, f.Backlog = full, full
	switch {
	case !s.rescanned:
	case s.endsEarly():
		s.rescanned, f.nextRescan = false, 0
	default:
		f.scheduleRescan(s.Began, s)
	}
}

// endsEarly reports whether the scan was full before it passed the frontier.
func (s *Scan) endsEarly() bool { return s.full && len(s.fresh) == 0 }

// missed reports whether the rescan found a marked event that the scan should have returned but did
// not. That event's transaction committed between the two. marked is what the scan returned.
func (s *Scan) missed(marked []Event) bool {
	var scanned Position
	if found := slices.Concat(marked, s.fresh); len(found) > 0 {
		scanned = found[len(found)-1].Position()
	}
	return slices.ContainsFunc(s.stragglers, func(event Event) bool {
		return event.Marked && (!s.full || scanned.Passed(event.Position())) && !event.in(marked)
	})
}

// join adds marked events to the stragglers of a rescan. If there may be more marked events, later
// stragglers are deferred to the next rescan, and the cursor does not move.
func (s *Scan) join(f *Feed, marked []Event) {
	if len(marked) == 0 {
		return
	}
	last, found := marked[len(marked)-1].Position(), len(s.stragglers)
	s.stragglers = slices.DeleteFunc(s.stragglers, func(event Event) bool {
		return s.endsEarly() && !last.Passed(event.Position())
	})
	if len(s.stragglers) < found {
		s.rescanned, f.nextRescan = false, 0
	}
	for _, event := range marked {
		if !event.in(s.stragglers) {
			s.stragglers = append(s.stragglers, event)
		}
	}
	slices.SortFunc(s.stragglers, byPosition)
}
