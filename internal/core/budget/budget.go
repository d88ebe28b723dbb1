// Package budget divides the real time of a test among its stages. Each stage derives its deadline
// here, and so do the supervisor of a run and the shrinker.
package budget

import (
	"sync"
	"time"
)

// Stage is a part of a search, as far as its deadline goes.
type Stage int

// The stages.
const (
	// Searching ends when the budget is spent.
	Searching Stage = iota + 1
	// Enumerating runs a fixed list of plans. Only a budget that the user has set bounds it. The
	// default one begins afterwards.
	Enumerating
	// Exhausting is Enumerating for plans that no budget may cut, since each run can have an
	// outcome of its own. No slow run is abandoned either.
	Exhausting
)

// Budget is the time of one search. It is safe for concurrent use once its fields are set.
type Budget struct {
	Length time.Duration
	// IsDefault says that the user has not chosen Length.
	IsDefault bool
	// TestEnds is when go test -timeout ends the test, or zero.
	TestEnds time.Time

	mutex sync.Mutex
	stage Stage
	// end is when the budget is spent. Where a stage has lifted it, the search moves it on.
	end      time.Time
	isLifted bool
	// cutOff is when the report needs the time that is left, or zero.
	cutOff time.Time
}

// Enter begins a stage, and returns its deadline. That is zero if it has none.
func (b *Budget) Enter(stage Stage) time.Time {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	now := time.Now()
	if b.stage == 0 || (stage == Searching && b.isLifted) {
		b.end = now.Add(b.Length)
		b.isLifted = false
	}
	b.stage = stage
	b.isLifted = b.isLifted || stage == Exhausting || (stage == Enumerating && b.IsDefault)
	deadline := b.cutOff
	if !b.isLifted {
		deadline = earlier(b.end, b.cutOff)
	}
	return deadline
}

// earlier takes a zero limit for none.
func earlier(t, limit time.Time) time.Time {
	if !limit.IsZero() && limit.Before(t) {
		return limit
	}
	return t
}

// ReserveForReport ends every stage shortly before the test's timeout, whose panic would lose what
// has been found.
func (b *Budget) ReserveForReport() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if !b.TestEnds.IsZero() {
		left := time.Until(b.TestEnds)
		reserve := min(max(left/10, 3*time.Second), 30*time.Second, left/3)
		b.cutOff = b.TestEnds.Add(-reserve)
	}
}

// HasBegun reports whether the runs without faults are over.
func (b *Budget) HasBegun() bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.stage != 0
}

// IsSpent reports whether a slow run may be abandoned.
func (b *Budget) IsSpent() bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.stage == Exhausting {
		return b.isCutOff()
	}
	return b.stage != 0 && !time.Now().Before(b.end)
}

// IsCutOff reports whether the time that is left belongs to the report.
func (b *Budget) IsCutOff() bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.isCutOff()
}

// IsAboutToTimeOut is IsCutOff while the test's timeout is yet to come.
func (b *Budget) IsAboutToTimeOut() bool { return b.IsCutOff() && time.Now().Before(b.TestEnds) }

func (b *Budget) isCutOff() bool { return !b.cutOff.IsZero() && time.Now().After(b.cutOff) }

// MayExplain reports whether a finding may still be traced. That gets half of the report's time.
func (b *Budget) MayExplain() bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.cutOff.IsZero() || time.Until(b.TestEnds) > b.TestEnds.Sub(b.cutOff)/2
}

// Fits reports whether some work would end in time for the report to be printed.
func (b *Budget) Fits(work time.Duration) bool {
	return b.TestEnds.IsZero() || time.Until(b.TestEnds) > work+time.Second
}

// Left is the part of the budget that the search has not used.
func (b *Budget) Left() time.Duration {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return max(0, time.Until(b.end))
}

// BeforeCutOff shortens a duration that would run into the time of the report. The result is
// negative once that has begun.
func (b *Budget) BeforeCutOff(d time.Duration) time.Duration {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.cutOff.IsZero() {
		return d
	}
	return min(d, time.Until(b.cutOff))
}
