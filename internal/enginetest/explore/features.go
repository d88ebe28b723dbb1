package explore

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Features that each work alone can fail where they meet. So a random run enables a random subset
// of them, and a search counts in how many runs each pair has occurred.

// feature is something that users of the engine can turn on or do.
type feature struct {
	name string
	// A run has it with a chance of one in odds. Those that make a run long are rarer.
	odds   int
	enable func(s Source, w *scenarios.Workload)
	// occurs reports whether the journal's event shows the feature at work.
	occurs func(seen *featureFinder, event *journal.Event) bool
}

var features = []feature{
	{"guards", 2, drawGuard, func(_ *featureFinder, e *journal.Event) bool { return e.Kind == journal.ExecutionStarted }},
	{"timeouts", 3, inTopics(drawTimeout), func(_ *featureFinder, e *journal.Event) bool {
		return e.Kind == journal.HandlerCancelled && e.Data.(*journal.Attempt).Error == engine.ErrHandlerTimeout.Error()
	}},
	{"delays", 3, inTopics(drawDelay), wroteField("delayMs")},
	{"snoozes", 3, inTopics(drawSnooze), wroteField("snoozes")},
	{"codecs", 3, drawCodec, wroteField("encoding")},
	{"deploys", 3, drawDeploy, func(seen *featureFinder, e *journal.Event) bool {
		seen.closed = seen.closed || e.Kind == journal.ProcessClosing
		return seen.closed && e.Kind == journal.HandlerStarted // work goes on after a process has left
	}},
	{"takeovers", 7, drawTakeover, wroteField("predecessors")},
	{"rollbacks", 12, drawRollback, func(seen *featureFinder, e *journal.Event) bool {
		write, wrote := e.Data.(*journal.Write)
		if wrote && write.Point == string(protocol.SubscriptionRetire) {
			seen.retired = append(seen.retired, write.Key)
		}
		return wrote && write.Point == string(protocol.TopicResume) && slices.Contains(seen.retired, write.Key)
	}},
	{"operators", 6, func(s Source, w *scenarios.Workload) {
		keepHistory(w) // a retry cannot keep attempts that expire within seconds
		w.OperateAt = oneOf(s, "operate at", time.Millisecond, time.Second, 9*time.Second)
	}, func(_ *featureFinder, e *journal.Event) bool {
		write, wrote := e.Data.(*journal.Write)
		return wrote && (write.Point == string(protocol.SkipAttempt) || write.Point == string(protocol.TopicPause))
	}},
	{"keys", 3, inTopics(drawOrderingKeys), wroteField("queuedKey")},
}

func drawOrderingKeys(s Source, _ *scenarios.Workload, topic *scenarios.TopicLoad) {
	topic.OrderingKeys = between(s, 1, 2, "ordering keys")
}

// fitOrderingKeys orders the topics with keys by key, once all else is drawn. Where there is a
// takeover, only the successor does: a group in which a failure holds a key cannot be replaced.
func fitOrderingKeys(w *scenarios.Workload) {
	for i := range w.Topics {
		topic := &w.Topics[i]
		if topic.OrderingKeys == 0 {
			continue
		}
		topic.Options.Unordered = false
		topic.Options.OrderByKey = w.ReplaceAt == 0
		w.ReplaceTwice = false
		w.PulseLike = false // Pulse is refused from such a group
	}
}

func drawFeatures(s Source, w *scenarios.Workload) {
	w.Guard = scenarios.Unguarded
	for _, f := range features {
		if s.Below(f.odds, f.name) == f.odds-1 {
			f.enable(s, w)
		}
	}
	if w.Guard == scenarios.Redis && w.ReplaceAt > 0 && !w.ReplaceTwice && w.RollBackFor == 0 && w.OperateAt == 0 {
		w.Aftermath = oneOf(s, "aftermath", "", scenarios.Removal, scenarios.Removal)
		w.Topics[0].Do.FailFirst = max(1, w.Topics[0].Do.FailFirst) // a key can change only at a retry
	}
}

// drawCrowd adds the features that leave state with an event, which a takeover must carry over: a
// delay, a snooze, a retry, a guard's key and a codec's label. By their own odds, they would all
// meet in one run of a thousand.
func drawCrowd(s Source, w *scenarios.Workload) {
	w.Aftermath, w.Latest, w.Topics = "", false, w.Topics[:1]
	topic := &w.Topics[0]
	topic.Options.Delivery, topic.Options.MaxRetries = engine.AtLeastOnce, 3
	topic.Do.FailFirst, topic.Do.Permanent, topic.Do.Publish = 1, false, 0
	drawDelay(s, w, topic)
	drawSnooze(s, w, topic)
	drawGuard(s, w)
	drawCodec(s, w)
	drawTakeover(s, w)
}

func drawDelay(s Source, _ *scenarios.Workload, topic *scenarios.TopicLoad) {
	topic.Delay = oneOf(s, "delay", 50*time.Millisecond, 8*time.Second, 30*time.Second)
}

func drawSnooze(s Source, _ *scenarios.Workload, topic *scenarios.TopicLoad) {
	topic.Do.SnoozeUntil = oneOf(s, "snooze until", time.Second, 10*time.Second, 70*time.Second)
}

func drawCodec(s Source, w *scenarios.Workload) {
	w.Codec = oneOf(s, "codec", scenarios.Milliseconds, scenarios.CodecRollout, scenarios.CodecInConsumers)
}

func inTopics(enable func(Source, *scenarios.Workload, *scenarios.TopicLoad)) func(Source, *scenarios.Workload) {
	return func(s Source, w *scenarios.Workload) {
		for i := range w.Topics {
			if i == 0 || coinFlip(s, "in this topic too") {
				enable(s, w, &w.Topics[i])
			}
		}
	}
}

func drawGuard(s Source, w *scenarios.Workload) {
	w.Guard = oneOf(s, "guard", scenarios.Guards[1:]...)
	w.GuardLease = oneOf(s, "guard lease", w.LockTimeout, 30*time.Second)
	w.SweepEvery = oneOf(s, "sweep every", 0, 0, 2*time.Second)
}

func drawTimeout(s Source, w *scenarios.Workload, topic *scenarios.TopicLoad) {
	topic.Options.Timeout = oneOf(s, "timeout", w.LockTimeout/8, w.LockTimeout)
	topic.Do.SnoozeTimeoutsUntil = oneOf(s, "snooze timeouts", 0, 0, 2*w.LockTimeout)
	if w.Guard == scenarios.Postgres && topic.Do.Stubborn {
		// Every attempt publishes and then fails to commit. A chain would multiply beyond the run's
		// limit.
		topic.Do.Publish = min(topic.Do.Publish, 1)
	}
}

func drawDeploy(s Source, w *scenarios.Workload) {
	w.Replicas, w.Partial = max(2, w.Replicas), false // each topic needs a consumer that stays
	w.RollAt = oneOf(s, "roll at", 500*time.Millisecond, w.LockTimeout)
	w.Patience = oneOf(s, "patience", 0, 0, time.Millisecond, w.LockTimeout/2)
	if w.Deploy = coinFlip(s, "all replicas"); w.Deploy {
		w.Standby = 1
	}
}

func drawTakeover(s Source, w *scenarios.Workload) {
	keepHistory(w) // a takeover reads the old group's history, which must outlast the faults
	w.ReplaceAt = oneOf(s, "replace at", 600*time.Millisecond, 20*time.Second)
	if w.PollInterval >= 3*time.Second && w.LegacyPublishers == 0 {
		w.SuccessorPoll = oneOf(s, "successor's poll", 0, w.PollInterval/6)
	}
	w.ReplaceTwice = oneOf(s, "replace twice", false, false, true)
}

func drawRollback(s Source, w *scenarios.Workload) {
	drawTakeover(s, w)
	// The stopped deploy's commands can arrive for a minute; docs/engine/operating.md waits too.
	w.RollBackFor, w.RemoveCopies = 65*time.Second, oneOf(s, "remove copies", false, false, true)
}

func keepHistory(w *scenarios.Workload) { w.HistoryRetention = min(w.HistoryRetention, 0) }

// reminders is how many delayed events wait beside the others: recovery needs six polls to scan
// them.
const reminders = 48

// drawReminders puts a topic of waiting events before one whose events fail at first.
func drawReminders(s Source, w *scenarios.Workload) {
	w.Groups, w.Publishers, w.Partial, w.TransactionFor, w.Latest = 1, 1, false, 0, false
	w.ReconcileBatch, w.DiscoveryBatch, w.PollInterval, w.SuccessorPoll = 1, 100, 3*time.Second, 0
	failing := w.Topics[0]
	failing.Do.FailFirst = max(1, failing.Do.FailFirst)
	w.Topics = []scenarios.TopicLoad{{
		Name: "reminders", Events: reminders, Together: reminders, Delay: oneOf(s, "remind in", 40*time.Second, time.Minute),
		DelayAll: true, Options: engine.SubscribeOptions{Unordered: true},
	}, failing}
}

// crashAtFeature returns nothing, or a crash between the two writes where a feature of the workload
// meets recovery. A uniformly random fault seldom lands there.
func crashAtFeature(s Source, w scenarios.Workload, t Terrain, swarm Swarm) []faults.Fault {
	var points []string
	hasTimeout := func(topic scenarios.TopicLoad) bool { return topic.Options.Timeout > 0 }
	if w.Guard != "" && w.Guard != scenarios.Unguarded && (w.ReplaceAt > 0 || slices.ContainsFunc(w.Topics, hasTimeout)) {
		points = append(points, protocol.Effect, protocol.HandlerEnd)
	}
	if len(w.Topics) > 0 && w.Topics[0].DelayAll {
		points = append(points, string(protocol.AttemptFail))
	}
	if len(points) == 0 || !slices.Contains(swarm.Kinds, faults.Crash) {
		return nil
	}
	return []faults.Fault{{
		Kind: faults.Crash, Process: faults.AnyProcess, Point: oneOf(s, "feature's point", points...), Position: faults.After,
		Occurrence: oneOf(s, "feature's occurrence", 1, 1, 2), Span: oneOf(s, "downtime", 10*time.Millisecond, t.Poll),
	}}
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
