package host

import (
	"testing"
	"time"
)

func TestPreemptionBetweenClockReadingsIsNoSuspension(t *testing.T) {
	for preempted := range 3 { // the reading after which the thread loses its processor
		var now time.Duration
		readings := 0
		clock := func(lead time.Duration) func() time.Duration {
			return func() time.Duration {
				reading := now + lead
				if readings == preempted {
					now += 3 * time.Millisecond
				}
				readings++
				return reading
			}
		}
		if got := clockLead(clock(time.Hour), clock(0)); got != time.Hour {
			t.Errorf("preempted after reading %d: a lead of %v, want 1h", preempted, got)
		}
	}
}
