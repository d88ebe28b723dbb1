package discovery

import (
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// stamped makes events that were stamped in these seconds. Those below zero are unsettled.
func stamped(seconds ...int) (events []Event) {
	for _, n := range seconds {
		events = append(events, Event{ID: string(rune('a' + max(n, -n))), Sequence: bson.Timestamp{T: uint32(max(n, -n))}, Marked: n < 0})
	}
	return events
}

// TestWhatALookBackAddsToAScan has scans that have found events by their marks. A full one shows
// nothing of what comes after its last event.
func TestWhatALookBackAddsToAScan(t *testing.T) {
	for _, c := range []struct {
		marked, fresh, late []int // what the scan has found, and then the scan back
		full                bool
		missed              bool // something has become visible in between
		joined              []int
	}{
		{late: []int{2, 4}, joined: []int{2, 4}},
		{late: []int{2, -4}, missed: true, joined: []int{2, -4}},
		{late: []int{2, -4}, full: true, joined: []int{2, -4}},
		{marked: []int{-3}, late: []int{2, -3, 4}, joined: []int{2, -3, 4}},
		{marked: []int{-3}, late: []int{2, -3, 4}, full: true, joined: []int{2, -3}},
		{marked: []int{-3}, late: []int{2, -3}, full: true, joined: []int{2, -3}},
		{marked: []int{-3}, late: []int{2, -3, -4}, full: true, joined: []int{2, -3}},
		{marked: []int{-3}, late: []int{-2, -3}, full: true, missed: true, joined: []int{-2, -3}},
		{marked: []int{-3}, fresh: []int{9}, late: []int{2, -3, 4}, full: true, joined: []int{2, -3, 4}},
		{marked: []int{-3}, fresh: []int{9}, late: []int{2, -3, -4}, full: true, missed: true, joined: []int{2, -3, -4}},
		{marked: []int{-1}, late: []int{2}, joined: []int{-1, 2}}, // its mark shows it behind the cursor, too
	} {
		feed := &Feed{nextRescan: time.Hour}
		scan := Scan{fresh: stamped(c.fresh...), stragglers: stamped(c.late...), full: c.full, rescanned: true}
		if got := scan.missed(stamped(c.marked...)); got != c.missed {
			t.Errorf("%+v: missed %v", c, got)
		}
		scan.join(feed, stamped(c.marked...))
		same := func(a, b Event) bool { return a.Position() == b.Position() && a.Marked == b.Marked }
		if !slices.EqualFunc(scan.stragglers, stamped(c.joined...), same) {
			t.Errorf("%+v: joined to %+v", c, scan.stragglers)
		}
		leftOut := len(c.joined) < len(c.late)
		if scan.rescanned == leftOut || (feed.nextRescan == 0) != leftOut {
			t.Errorf("%+v: the cursor may move: %v; the next scan is at %v", c, scan.rescanned, feed.nextRescan)
		}
	}
}

// TestAFullBatchHasLookedBackIfItComesPastTheFrontier has old events first.
func TestAFullBatchHasLookedBackIfItComesPastTheFrontier(t *testing.T) {
	for _, c := range []struct {
		found      []int
		full, back bool
	}{{[]int{1, 2}, false, true}, {[]int{1, 2}, true, false}, {[]int{1, 2, 4}, true, true}} {
		scan := Scan{frontier: Position{Sequence: bson.Timestamp{T: 3}}, rescanned: true}
		if new(Feed).EndScan(&scan, stamped(c.found...), c.full); scan.rescanned != c.back {
			t.Errorf("%+v: looked back: %v", c, scan.rescanned)
		}
	}
}

// TestTheCursorMovesOnlyOverWhatIsSettled has looks that show what was visible at second 100: what
// was stamped before second 95 is complete.
func TestTheCursorMovesOnlyOverWhatIsSettled(t *testing.T) {
	at := func(second int) Position {
		if second == 0 {
			return Position{}
		}
		return stamped(second)[0].Position()
	}
	for _, c := range []struct {
		from        int   // where it stands
		seen, found []int // events that the process has remembered, and that it materializes now
		frontier    int   // where the scan began
		full, back  bool
		want        int
	}{
		{found: []int{10, 94}, want: 94},
		{found: []int{10, 95}, want: 10},
		{from: 20, found: []int{10}, want: 20},
		{seen: []int{10}, frontier: 10, found: []int{20}, want: 0}, // something may have appeared before
		{seen: []int{10}, frontier: 10, found: []int{20}, back: true, want: 20},
		{seen: []int{10, 30}, frontier: 30, back: true, want: 30},
		{seen: []int{10, 30}, frontier: 10, found: []int{20}, back: true, want: 30},
		{seen: []int{10, 30}, frontier: 10, found: []int{20}, full: true, back: true, want: 20},
		{seen: []int{10, 30}, frontier: 10, full: true, back: true, want: 10},
	} {
		feed := &Feed{Cursor: at(c.from)}
		for _, event := range stamped(c.seen...) {
			feed.Remember(event.Position(), 0)
		}
		scan := Scan{frontier: at(c.frontier), fresh: stamped(c.found...), full: c.full, rescanned: c.back, Horizon: bson.Timestamp{T: 95}}
		if got := feed.safeCursor(scan, scan.fresh); got != at(c.want) {
			t.Errorf("%+v: it moves to %+v", c, got)
		}
	}
}

// TestWhenDiscoveryLooksBack has a process that has seen some events, at the seconds 10, 20 and so
// on, and whose next scan back is due now or later.
func TestWhenDiscoveryLooksBack(t *testing.T) {
	for _, c := range []struct {
		seen, batch     int
		later           time.Duration
		news, unordered bool
		shown           int  // by the change stream; zero for nothing
		back            bool // it looks back
		atOnce          bool // with the scan for new events, if there should be any
	}{
		{seen: 0, batch: 100, news: true},
		{seen: 1, batch: 100, back: true, atOnce: true},
		{seen: 1, batch: 100, later: 1, atOnce: true},
		{seen: 1, batch: 100, later: 1, unordered: true},
		{seen: 1, batch: 100, later: 1, news: true, back: true, atOnce: true},
		{seen: 1, batch: 100, later: 1, news: true, unordered: true},
		{seen: 2, batch: 100, later: 1, unordered: true, shown: 15, back: true, atOnce: true},
		{seen: 2, batch: 100, later: 1, unordered: true, shown: 10},
		{seen: 2, batch: 100, later: 1, unordered: true, shown: 20},
		{seen: 2, batch: 100, later: 1, unordered: true, shown: 25},
		{seen: 20, batch: 100, back: true, atOnce: true},
		{seen: 21, batch: 100, back: true},
		{seen: 5, batch: 10, back: true, atOnce: true},
		{seen: 6, batch: 10, back: true},
	} {
		topic := &Feed{Config: Config{Ordered: !c.unordered, Page: c.batch}}
		for n := range c.seen {
			topic.Remember(stamped(10 * (n + 1))[0].Position(), c.later)
		}
		if c.shown > 0 {
			topic.noticed = []Position{stamped(c.shown)[0].Position()}
		}
		if back, atOnce := topic.needsRescan(0, c.news), topic.BeginScan(0, &Clock{}).rescanned; back != c.back || atOnce != c.atOnce {
			t.Errorf("%+v: it looks back %v, at once %v", c, back, atOnce)
		}
	}
}

// The scan began with the frontier at second 10. Since then, the process has seen an event of the
// given second.
func TestWhatLiesBehindAFullBatchIsLookedAtSoon(t *testing.T) {
	for _, c := range []struct {
		heard int
		full  bool
		next  time.Duration
	}{{20, true, 0}, {20, false, time.Hour}, {10, true, time.Hour}} {
		feed := &Feed{}
		feed.Remember(stamped(c.heard)[0].Position(), 1)
		if feed.scheduleRescan(time.Hour, &Scan{frontier: stamped(10)[0].Position(), full: c.full}); feed.nextRescan != c.next {
			t.Errorf("%+v: the next scan is at %v", c, feed.nextRescan)
		}
	}
}
