package museum

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// TestSearchFindsAnExhibitsBug searches a faulty twin without its fault plan, as a user would.
func TestSearchFindsAnExhibitsBug(t *testing.T) {
	report, err := simtest.Explore(simtest.Options{Budget: time.Minute}, func(w *simtest.World) { asynq.build(w, false) })
	if err != nil || len(report.Failures) == 0 || report.Failures[0].Violation.Property != asynq.Promise {
		t.Errorf("%v, %+v", err, report)
	}
}
