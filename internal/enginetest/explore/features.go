package explore

import (
	"slices"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Features that each work alone can fail where they meet, so a search counts in how many runs each
// pair has occurred.

// feature is something that users of the engine can turn on or do.
type feature struct {
	name string
	// occurs reports whether the journal's event shows the feature at work.
	occurs func(seen *featureFinder, event *journal.Event) bool
}

var features = []feature{
	{"guards", func(_ *featureFinder, e *journal.Event) bool { return e.Kind == journal.ExecutionStarted }},
	{"timeouts", func(_ *featureFinder, e *journal.Event) bool {
		return e.Kind == journal.HandlerCancelled && e.Data.(*journal.Attempt).Error == engine.ErrHandlerTimeout.Error()
	}},
	{"delays", wroteField("delayMs")},
	{"snoozes", wroteField("snoozes")},
	{"codecs", wroteField("encoding")},
	{"deploys", func(seen *featureFinder, e *journal.Event) bool {
		seen.closed = seen.closed || e.Kind == journal.ProcessClosing
		return seen.closed && e.Kind == journal.HandlerStarted // work goes on after a process has left
	}},
	{"takeovers", wroteField("predecessors")},
	{"rollbacks", func(seen *featureFinder, e *journal.Event) bool {
		write, wrote := e.Data.(*journal.Write)
		if wrote && write.Point == string(protocol.SubscriptionRetire) {
			seen.retired = append(seen.retired, write.Key)
		}
		return wrote && write.Point == string(protocol.TopicResume) && slices.Contains(seen.retired, write.Key)
	}},
	{"operators", func(_ *featureFinder, e *journal.Event) bool {
		write, wrote := e.Data.(*journal.Write)
		return wrote && (write.Point == string(protocol.SkipAttempt) || write.Point == string(protocol.TopicPause))
	}},
	{"keys", wroteField("queuedKey")},
}

// featureFinder is what the features' checks remember of a journal.
type featureFinder struct {
	closed  bool     // a process has begun to close
	retired []string // subscriptions that a takeover has paused
}

func wroteField(field string) func(*featureFinder, *journal.Event) bool {
	return func(_ *featureFinder, e *journal.Event) bool {
		return e.Kind == journal.Wrote && document.Has(e.Data.(*journal.Write).Document, field)
	}
}

// FeaturePairs names each pair of features, as in "guards+timeouts".
func FeaturePairs() []string { return pairsOf(slices.Repeat([]bool{true}, len(features))) }

func pairsOf(occurred []bool) (pairs []string) {
	for i, first := range features {
		for j, second := range features {
			if i < j && occurred[i] && occurred[j] {
				pairs = append(pairs, first.name+"+"+second.name)
			}
		}
	}
	return pairs
}

// pairsIn lists the pairs of features that a run has shown at work.
func pairsIn(j *journal.Journal) []string {
	seen, occurred := &featureFinder{}, make([]bool, len(features))
	for i := range j.Events {
		switch event := &j.Events[i]; event.Kind {
		case journal.Resumed, journal.Issued, journal.Applied, journal.Answered: // most of a journal
		default:
			for n, f := range features {
				occurred[n] = occurred[n] || f.occurs(seen, event)
			}
		}
	}
	return pairsOf(occurred)
}
