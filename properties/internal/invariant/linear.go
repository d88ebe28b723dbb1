package invariant

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// Each claim, renewal, release, completion and reap takes effect at one instant between request and
// reply. One without a reply takes effect at any later time, or never.
var linear = Property{
	ID: "I15", Name: "linear",
	Statement: "Lease operations are linearizable: workers get the replies that a single " +
		"machine could have given.",
	New: func() Checker { return &linearizabilityChecker{newHistory()} },
}

// linearizabilityChecker is the only checker that reads the clients' replies; all others read the
// database's writes. Only it can detect a reply that was corrupted or mistaken for another.
type linearizabilityChecker struct{ history *history }

func (l *linearizabilityChecker) Observe(s *State, event *journal.Event) { l.history.observe(s, event) }

func (l *linearizabilityChecker) Finish(s *State) {
	undecided := 0
	all := l.history.partitions(s)
	for _, operations := range all {
		decision := decide(operations)
		s.checkedUnless(byStepLimit, decision == undecidable)
		switch decision {
		case contradicted:
			reportContradiction(s, operations)
		case undecidable:
			undecided++
		}
	}
	if undecided > 0 {
		s.verdict.Undecided = undecided
		s.Note("undecided for %d of %d deliveries: too many of their operations overlap", undecided, len(all))
	}
}

// reportContradiction reports the first reply that makes a delivery's history non-linearizable.
func reportContradiction(s *State, operations []*operation) {
	culprit := firstContradiction(operations)
	client := "the database"
	if culprit.process > 0 {
		client = s.Journal.ProcessName(culprit.process)
	}
	what := fmt.Sprintf("%s attempt %d", verbNames[culprit.verb], culprit.number)
	if culprit.token != "" {
		what += " under token " + culprit.token
	}
	reply := "success"
	if culprit.result == missed {
		reply = "no match"
	}
	if culprit.mismatched {
		reply = "a different attempt"
	}
	s.violateAt(culprit.step, culprit.at, "expected a linearizable lease history for delivery %s; "+
		"saw a reply that no order explains: %s %s, and gets %s", culprit.delivery, client, what, reply)
}
