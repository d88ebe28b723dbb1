package properties

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Each claim, renewal, release, completion and reap takes effect at one instant between request and
// reply. One without a reply takes effect at any later time, or never.
var linear = Property{
	ID: "I15", Name: "linear",
	Statement: "Lease operations are linearizable: workers get the replies that a single " +
		"machine could have given.",
	New: func() Checker { return &linearity{newHistory()} },
}

// linearity is the only property that takes the clients' word: all others look at what the database
// did. An answer that got wrong on its way, or that a client took for another, shows nowhere else.
type linearity struct{ history *history }

func (l *linearity) Observe(s *State, event *journal.Event) { l.history.observe(s, event) }

func (l *linearity) Finish(s *State) {
	undecided := 0
	all := l.history.partitions(s)
	for _, operations := range all {
		switch decide(operations) {
		case contradicted:
			explain(s, operations)
		case undecidable:
			undecided++
		}
	}
	if undecided > 0 {
		s.verdict.Undecided = undecided
		s.Note("undecided for %d of %d deliveries: too many of their operations overlap", undecided, len(all))
	}
}

// explain blames the answer with which the history of a delivery begins to contradict itself.
func explain(s *State, operations []*operation) {
	guilty := firstContradiction(operations)
	who := "the database"
	if guilty.process > 0 {
		who = s.Journal.ProcessName(guilty.process)
	}
	what := fmt.Sprintf("%s attempt %d", verbNames[guilty.verb], guilty.number)
	if guilty.token != "" {
		what += " under token " + guilty.token
	}
	answer := "success"
	if guilty.result == missed {
		answer = "no match"
	}
	if guilty.astray {
		answer = "a different attempt"
	}
	s.violateAt(guilty.step, guilty.at, "expected a linearizable lease history for delivery %s; "+
		"saw a reply that no order explains: %s %s, and gets %s", guilty.delivery, who, what, answer)
}
