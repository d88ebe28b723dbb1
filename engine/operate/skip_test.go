package operate

import (
	"testing"
	"time"
)

func TestASkipWaitsForAGapThatIsStillToCome(t *testing.T) {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	// after returns the delivery after some seconds, whose attempt has had its status for some.
	after := func(seconds time.Duration, number int, status string, since time.Duration) storedDelivery {
		d := storedDelivery{Status: statusPending, Now: began.Add(seconds * time.Second)}
		failed := storedAttempt{Status: statusError, Attempt: Attempt{Error: &Failure{Message: "503"}}}
		last := storedAttempt{Status: status, Token: "t", LockedUntil: d.Now.Add(time.Minute)}
		last.Number = number
		last.StartedAt = d.Now.Add(-since * time.Second)
		if status == statusError {
			last.EndedAt = last.StartedAt
		}
		d.Attempts = []storedAttempt{last, failed}
		return d
	}
	first := after(0, 13, statusPending, 0)
	for name, c := range map[string]struct {
		now  storedDelivery
		want bool
	}{
		"a stall has used up the time":   {after(6, 14, statusPending, 0), true},
		"the retry is yet to be created": {after(6, 20, statusError, 0), true},
		"a poll is yet to create it":     {after(8, 13, statusError, 8), true},
		"many gaps were missed":          {after(6, 20, statusPending, 0), false},
		"the replica is gone":            {after(10, 13, statusError, 10), false},
		"the handler hangs":              {after(6, 13, statusPending, 6), false},
		"no gap is ever seen":            {after(30, 99, statusError, 0), false},
	} {
		if got := !c.now.hasOutlastedSkip(first) && c.now.isRetriedSoon(subscription{}); got != c.want {
			t.Errorf("%s: want waiting %v", name, c.want)
		}
	}
}
