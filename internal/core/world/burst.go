package world

// A lost request or reply with a count hits the retries of its call too.

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// retryGap is the longest pause after which a call at the same point still counts as a retry.
const retryGap = 3 * time.Second

// burst is the rest of such a fault. A process has at most one at a time.
type burst struct {
	fault faults.Fault
	left  int
	last  time.Duration
}

// extend is called at each visit of the process to a point, and adds the fault if it goes on there.
func (b *burst) extend(due dueFaults, point string, now time.Duration) dueFaults {
	for _, planned := range due {
		if f := planned.Fault; f.Count > 1 && (f.Kind == faults.LoseCall || f.Kind == faults.LoseReply) {
			*b = burst{fault: f, left: f.Count - 1, last: now}
			return due
		}
	}
	if b.left == 0 || point != b.fault.Point || now-b.last > retryGap {
		return due
	}
	b.left--
	b.last = now
	return append(due, &faultspec.Planned[faults.Fault]{Fault: b.fault})
}
