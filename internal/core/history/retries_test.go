package history

import (
	"testing"
	"time"
)

// writesAt returns Facts.Writes for writes at some lines of a written history, counted from 1.
func writesAt(lines ...int) func(time.Duration) []Moment {
	return func(time.Duration) (all []Moment) {
		for _, line := range lines {
			all = append(all, Moment{Event: line, Time: 3 * time.Second})
		}
		return all
	}
}

func TestFaultUsesUpAnAttemptOnlyIfItMayFollowItsClaim(t *testing.T) {
	const (
		fails   = "1 p enqueue j; 1.5 a waits; 2 a begin j; 3 a error j; 3 a waits; 3 a waits; "
		retried = fails + "4 a begin j"
		crashed = fails + "3 a crash; 3 a exit; 14 b waits"
	)
	for name, c := range map[string]struct {
		usual, own []int
		want       string
	}{
		"before the claim":              {[]int{2, 5, 6}, []int{2, 5}, Lost},
		"after the claim":               {[]int{2, 5, 6}, []int{2, 5, 6}, Dropped},
		"one write retries and claims":  {[]int{2, 5}, []int{2, 5}, Dropped},
		"a broker hands out the job":    {[]int{5, 6}, []int{5}, Dropped},
		"the run does not show a write": {[]int{2, 5, 6}, nil, Dropped},
	} {
		usual := written(t, Rules{MaxAttempts: 2}, retried)
		usual.Writes = writesAt(c.usual...)
		f := written(t, Rules{MaxAttempts: 2}, crashed)
		f.Writes = writesAt(c.own...)
		f.Usual.WritesBeforeClaim = usual.WritesBeforeClaim()
		if harms := Finished(f); len(harms) != 1 || harms[0].Outcome != c.want {
			t.Errorf("%s: the harms are %v, want %s", name, harms, c.want)
		}
	}
}
