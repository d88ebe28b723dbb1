package observed

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
)

func TestRetryOfAHeldTryIsNotTakenForTheNextStep(t *testing.T) {
	sent := func(name string, from, to time.Duration, tries int) Step {
		only := Copy{Submitted: history.Moment{Time: from * time.Second}, Answered: history.Moment{Time: to * time.Second}, Tries: tries}
		return Step{Name: name, Copies: []Copy{only}}
	}
	o := Observation{Steps: []Step{sent("POST /vote", 1, 7, 2)}}
	o.Disturbance.Periods = []Period{{From: time.Second, To: 13 * time.Second}}
	if got := o.Racers(); got != [2]string{"POST /vote", itsRetry} {
		t.Errorf("alone: %q", got)
	}
	o.Steps = append(o.Steps, sent("POST /next", 10, 11, 1))
	if got := o.Racers(); got != [2]string{} {
		t.Errorf("either the retry or the next step may be the rival, but the names are %q", got)
	}
}
