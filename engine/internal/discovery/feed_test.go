package discovery

import (
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// stamped returns events stamped at the given seconds. A negative number yields a marked event.
func stamped(seconds ...int) (events []Event) {
	for _, n := range seconds {
		events = append(events, Event{ID: string(rune('a' + max(n, -n))), Sequence: bson.Timestamp{T: uint32(max(n, -n))}, Marked: n < 0})
	}
	return events
}

// The scan has found marked events. A full scan says nothing about positions after its last event.
func TestRescanMergesMarkedEventsAndStragglers(t *testing.T) {
	for _, c := range []struct {
		marked, fresh, late []int // marked and fresh are from the scan, late from the rescan
		full                bool
		missed              bool // an event became visible between the two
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
		{marked: []int{-1}, late: []int{2}, joined: []int{-1, 2}}, // marked events are found behind the cursor too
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

// The scan starts at the cursor, so it returns already seen events first.
func TestFullScanCountsAsRescanOnlyPastTheFrontier(t *testing.T) {
	for _, c := range []struct {
		found        []int
		full, rescan bool
	}{{[]int{1, 2}, false, true}, {[]int{1, 2}, true, false}, {[]int{1, 2, 4}, true, true}} {
		scan := Scan{frontier: Position{Sequence: bson.Timestamp{T: 3}}, rescanned: true}
		if new(Feed).EndScan(&scan, stamped(c.found...), c.full); scan.rescanned != c.rescan {
			t.Errorf("%+v: rescanned: %v", c, scan.rescanned)
		}
	}
}

// The scans show what was visible at second 100, so they include every event stamped before second
// 95.
func TestCursorAdvancesOnlyOverFullyScannedRanges(t *testing.T) {
	at := func(second int) Position {
		if second == 0 {
			return Position{}
		}
		return stamped(second)[0].Position()
	}
	for _, c := range []struct {
		from         int   // the initial cursor
		seen, found  []int // events seen earlier, and events materialized now
		frontier     int   // where the scan began
		full, rescan bool
		want         int
	}{
		{found: []int{10, 94}, want: 94},
		{found: []int{10, 95}, want: 10},
		{from: 20, found: []int{10}, want: 20},
		{seen: []int{10}, frontier: 10, found: []int{20}, want: 0}, // may have missed a straggler
		{seen: []int{10}, frontier: 10, found: []int{20}, rescan: true, want: 20},
		{seen: []int{10, 30}, frontier: 30, rescan: true, want: 30},
		{seen: []int{10, 30}, frontier: 10, found: []int{20}, rescan: true, want: 30},
		{seen: []int{10, 30}, frontier: 10, found: []int{20}, full: true, rescan: true, want: 20},
		{seen: []int{10, 30}, frontier: 10, full: true, rescan: true, want: 10},
	} {
		feed := &Feed{Cursor: at(c.from)}
		for _, event := range stamped(c.seen...) {
			feed.Remember(event.Position(), 0)
		}
		scan := Scan{
			frontier: at(c.frontier), fresh: stamped(c.found...), full: c.full, rescanned: c.rescan,
			Horizon: bson.Timestamp{T: 95},
		}
		if got := feed.safeCursor(scan, scan.fresh); got != at(c.want) {
			t.Errorf("%+v: the cursor moves to %+v", c, got)
		}
	}
}

// The process has seen events at seconds 10, 20 and so on. Its next rescan is due now or later.
func TestRescanRunsOnlyWhenNeeded(t *testing.T) {
	for _, c := range []struct {
		seen, batch         int
		dueIn               time.Duration
		hasFresh, unordered bool
		notified            int  // second of a change stream notification, or zero
		rescan              bool // a rescan is needed
		combined            bool // the scan for new events doubles as the rescan
	}{
		{seen: 0, batch: 100, hasFresh: true},
		{seen: 1, batch: 100, rescan: true, combined: true},
		{seen: 1, batch: 100, dueIn: 1, combined: true},
		{seen: 1, batch: 100, dueIn: 1, unordered: true},
		{seen: 1, batch: 100, dueIn: 1, hasFresh: true, rescan: true, combined: true},
		{seen: 1, batch: 100, dueIn: 1, hasFresh: true, unordered: true},
		{seen: 2, batch: 100, dueIn: 1, unordered: true, notified: 15, rescan: true, combined: true},
		{seen: 2, batch: 100, dueIn: 1, unordered: true, notified: 10},
		{seen: 2, batch: 100, dueIn: 1, unordered: true, notified: 20},
		{seen: 2, batch: 100, dueIn: 1, unordered: true, notified: 25},
		{seen: 20, batch: 100, rescan: true, combined: true},
		{seen: 21, batch: 100, rescan: true},
		{seen: 5, batch: 10, rescan: true, combined: true},
		{seen: 6, batch: 10, rescan: true},
	} {
		topic := &Feed{Config: Config{Ordered: !c.unordered, Page: c.batch}}
		for n := range c.seen {
			topic.Remember(stamped(10 * (n + 1))[0].Position(), c.dueIn)
		}
		if c.notified > 0 {
			topic.noticed = []Position{stamped(c.notified)[0].Position()}
		}
		rescan, combined := topic.needsRescan(0, c.hasFresh), topic.BeginScan(0, &Clock{}).rescanned
		if rescan != c.rescan || combined != c.combined {
			t.Errorf("%+v: needs a rescan: %v, combined with the scan: %v", c, rescan, combined)
		}
	}
}

// The scan began with the frontier at second 10. Since then, the process has seen an event of the
// given second.
func TestRescanIsImmediateIfFrontierPassedAFullScan(t *testing.T) {
	for _, c := range []struct {
		seenAt int
		full   bool
		next   time.Duration
	}{{20, true, 0}, {20, false, time.Hour}, {10, true, time.Hour}} {
		feed := &Feed{}
		feed.Remember(stamped(c.seenAt)[0].Position(), 1)
		if feed.scheduleRescan(time.Hour, &Scan{frontier: stamped(10)[0].Position(), full: c.full}); feed.nextRescan != c.next {
			t.Errorf("%+v: the next scan is at %v", c, feed.nextRescan)
		}
	}
}
