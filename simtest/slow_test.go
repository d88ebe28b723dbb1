package simtest

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
)

func failureThatTook(took time.Duration, build func(*World)) finding.Failure {
	plan := faults.Plan{Faults: []faults.Fault{{Kind: faults.PowerLoss, Process: "a", Point: "time.1s", Occurrence: 1, Position: faults.Before}}}
	return finding.Failure{
		Subject:   newSubject(Options{Budget: 20 * time.Second}, build),
		Outcome:   &finding.Outcome{Plan: plan, Took: took, Journal: &journal.Journal{Events: []journal.Event{{Kind: journal.RunEnded, Data: &journal.End{}}}}},
		Violation: finding.Violation{Property: "no loss", Overdue: true},
	}
}

func TestSlowFailureIsExplainedWithoutReplays(t *testing.T) {
	var runs atomic.Int64
	failure := failureThatTook(6*time.Second, func(*World) { runs.Add(1) })
	text := describeWith(&failure, finding.Story{}, windowOf(&failure), maxLines) + lateNote(&failure)
	if runs.Load() != 0 || !strings.Contains(text, "This run takes 6s") {
		t.Errorf("%d replays, and:\n%s", runs.Load(), text)
	}
}

func TestSlowFailureShrinksForLessOrYieldsToAFastOne(t *testing.T) {
	slow, fast := failureThatTook(3*time.Second, nil), failureThatTook(time.Millisecond, nil)
	s := &worldSearch{report: &Report{searched: slow.Subject.(subject), failures: []finding.Failure{slow}}}
	if budget := s.shrinkBudget(); budget != time.Second {
		t.Errorf("three runs of 3s leave 1s of 10s, not %v", budget)
	}
	if first := perInvariant(slowLast([]finding.Failure{slow, fast})); first[0].Outcome != fast.Outcome {
		t.Error("the slow failure stands for the invariant")
	}
}
