package mutants

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// topics returns a workload of two replicas.
func topics(loads ...scenarios.TopicLoad) scenarios.Workload {
	return scenarios.Workload{Replicas: 2, Topics: loads}
}

var (
	unordered = engine.SubscribeOptions{Unordered: true}
	single    = engine.SubscribeOptions{Unordered: true, Delivery: engine.AtMostOnce}
)

func crash(point string) faults.Fault { return crashAt(point, 1) }

func crashAt(point string, nth int) faults.Fault {
	return faults.Fault{
		Kind: faults.Crash, Process: faults.AnyProcess, Point: point, Position: faults.After, Occurrence: nth, Span: 5 * time.Second,
	}
}

func stall(point store.Point, span time.Duration) faults.Fault {
	return faults.Fault{
		Kind: faults.Stall, Process: faults.AnyProcess, Point: string(point), Position: faults.Before, Occurrence: 1, Span: span,
	}
}

func freeze(point store.Point, span time.Duration) faults.Fault {
	f := stall(point, span)
	f.Kind = faults.Freeze
	return f
}

// retryAtMostOnce retries lost workers under at-most-once, too.
var retryAtMostOnce = []Rewrite{{
	`advice := decodeAdvice(failed.Error)`,
	`advice := decodeAdvice(failed.Error)
	if failed.ErrorCode == CodeWorkerLost {
		p.Delivery, p.MaxRetries = "at-least-once", failed.Number
	}`,
}}

// These rewrites are harmless alone. They remove a mechanism that would mask a mutant.
var (
	// noNoticeDelay makes every process scan at once after a notification, so they race more often.
	noNoticeDelay = Rewrite{`= min(maxNoticeDelay, max(minNoticeDelay, 2*p.noticeDelay))`, `= 0`}
	// noRescan removes the scan after a lost race for the discovery lease.
	noRescan = Rewrite{`p.hints.ScanAt = p.Now() + maxNoticeDelay`, `p.hints.ScanAt = 0`}
	// ignoreMissingEvents lets a slow publication succeed although its events are not stored.
	ignoreMissingEvents = Rewrite{`len(reply.Documents) < len(ids)`, `false`}
	// ignoreLateNotices keeps consumers from marking events that the change stream shows late.
	ignoreLateNotices = Rewrite{`event.Marked || event.Legacy() || !discovery.IsLate(event.Sequence, visible)`, `true`}
)

// dropReleases never releases a claimed attempt.
func dropReleases(c store.Command) (store.Reply, bool) {
	return store.Reply{}, c.Point == protocol.AttemptRelease
}

var unlock = faults.Fault{
	Kind: faults.Unlock, Process: faults.AnyProcess, Point: protocol.HandlerStart, Position: faults.After, Occurrence: 1,
}

// All lists the mutants of the engine, then those of the guards.
var All = slices.Concat(ofEvents, ofLeases, ofOrder, ofOutcomes, mixedGroups(), ofAPI, ofBatches, ofAdvice, ofDailyUse, ofCombinations, ofDiscovery, ofLaterTurns, ofCalls,
	ofGuarantees, ofLateEvents, ofTimers, ofRetention, ofRetentionFences, ofKeys, ofHealth, ofSuspects, ofOperators, ofGuards, ofGuardDefaults, ofDefaults)

// restampedEvents has two groups discover the events of long transactions, one after the other.
var restampedEvents = scenarios.Workload{
	Groups: 2, Publishers: 2, JoinAt: 8 * time.Second, DiscoveryBatch: 1, TransactionFor: 50 * time.Second,
	Topics: []scenarios.TopicLoad{{Events: 2, Together: 3}},
}
