package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func inject(kind faults.Kind, point store.Point, occurrence int, span time.Duration) faults.Fault {
	fault := stall(point, span)
	fault.Kind, fault.Occurrence = kind, occurrence
	return fault
}

// ofDiscovery are bugs in rare paths of discovery.
var ofDiscovery = []Mutant{
	{
		Name: "stuck-with-the-clock", What: "cursors wait while cluster time is ahead of the primary's clock", Caught: "I10",
		Workload: scenarios.Workload{StayFor: 10 * time.Minute},
		Faults:   []faults.Fault{jumpAhead},
		Source:   []Rewrite{{`p.clock.ConfirmStuck()`, ``}},
	},
	{
		Name: "slow-write-trusted", What: "a publisher times its write by a cluster time that is stuck", Caught: "I1",
		Workload: scenarios.Workload{Publishers: 2, ClientTimeout: scenarios.NoDeadlines, Topics: []scenarios.TopicLoad{{Events: 3, Pause: 5 * time.Second}}},
		Faults:   []faults.Fault{jumpAhead, inject(faults.VisibilityGap, protocol.Publish, 1, 3*time.Minute)},
		Source:   []Rewrite{{` || w.Took >= slowestWrite`, ``}},
	},
	{
		Name: "old-mark-trusted", What: "discovery judges a marked event by a cluster time that is stuck", Caught: "I1",
		Workload: scenarios.Workload{
			Groups: 2, Keyed: true, Publishers: 2, ClientTimeout: scenarios.NoDeadlines, Topics: []scenarios.TopicLoad{{Events: 3, Pause: 5 * time.Second}},
		},
		Faults: []faults.Fault{jumpAhead, inject(faults.VisibilityGap, protocol.Publish, 1, 3*time.Minute)},
		Source: []Rewrite{{` || !stamp.After(c.recent)`, ``}}, Seeds: 50,
	},
	{
		Name: "deleted-before-the-cursor", What: "a delivery is deleted before the cursor has passed its event", Caught: "I11",
		Workload: scenarios.Workload{
			Replicas: 1, LegacyPublishers: 1, HistoryRetention: 2 * time.Second, StayFor: 2 * time.Minute, Topics: []scenarios.TopicLoad{{}},
		},
		Faults: []faults.Fault{{ // a replica remembers the legacy events that it has delivered
			Kind: faults.Crash, Process: "worker-1", Point: string(protocol.ReconcileScan), Position: faults.After,
			Occurrence: 4, Span: 5 * time.Second,
		}},
		Source: []Rewrite{ignoreCursor},
	},
	{
		Name: "deleted-before-the-new-stamp", What: "a delivery is deleted although its event has moved beyond the cursor", Caught: "I11",
		Workload: scenarios.Workload{
			Replicas: 2, HistoryRetention: time.Minute, PollInterval: 20 * time.Second, RunUntil: 5 * time.Minute,
			Upgrade: true, UpgradeAt: 62 * time.Second, UpgradeRetention: time.Hour, Workers: 1,
			Topics: []scenarios.TopicLoad{{Events: 2}},
		},
		Faults: []faults.Fault{
			{Kind: faults.LoseReply, Process: "publisher", Point: string(protocol.Publish), Position: faults.Unanswered, Occurrence: 2},
			stall(protocol.PublishVerify, 55*time.Second),
		},
		Source: []Rewrite{
			{`if next := s.Successor;`, `at = d.EventPosition(); if next := s.Successor;`},
			{`deadline = FastPathDeadline(event.Sequence)`, ``},
		}, Seeds: 30,
	},
	{
		Name: "history-deleted-early", What: "history is deleted after half of its retention", Caught: "I10",
		Workload: scenarios.Workload{HistoryRetention: time.Minute, Topics: []scenarios.TopicLoad{{}}},
		Source:   []Rewrite{{`lifecycle.After(p.now, -kept)`, `lifecycle.After(p.now, -kept/2)`}},
	},
	{
		Name: "expired-in-window", What: "a delivery expires while the fast path can still create it", Caught: "I5",
		Workload: scenarios.Workload{
			Replicas: 2, HistoryRetention: 2 * time.Second, Topics: []scenarios.TopicLoad{{Options: single}},
		},
		Faults: []faults.Fault{jumpAhead, freeze(protocol.DeliveryCreate, 5*time.Minute)},
		Source: []Rewrite{{`if s.Policy.Audits() && !d.Legacy {`, `deadline = 0; if s.Policy.Audits() && !d.Legacy {`}},
	},
	{
		Name: "expired-before-audit", What: "a delivery expires while the audit can still create it", Caught: "I5",
		Workload: scenarios.Workload{
			HistoryRetention: time.Hour, PollInterval: 20 * time.Second, RunUntil: 72 * time.Minute, CloseAt: 2 * time.Hour,
			Topics: []scenarios.TopicLoad{{Options: single, Events: 2}},
		},
		Faults: []faults.Fault{
			// A pass of the collector follows half a minute after cluster time goes on.
			inject(faults.SetClock, protocol.Publish, 1, 64*time.Minute+30*time.Second),
			inject(faults.ClusterTimeJump, protocol.Publish, 2, 64*time.Minute+30*time.Second),
		},
		Source: []Rewrite{{`s.Policy.AuditDeadline(d.OrderKey)`, `0`}},
	},
	{
		Name: "discovery-not-renewed", What: "a slow discovery pass does not renew its lease", Caught: "I19",
		Workload: scenarios.Workload{TransactionFor: 5 * time.Second, Topics: []scenarios.TopicLoad{{Events: 40, Together: 2}}},
		Faults:   []faults.Fault{inject(faults.SlowDatabase, protocol.ReconcileScan, 1, time.Second)},
		Source:   []Rewrite{{`if p.held.Deadline-p.Now() > p.held.Span/2 {`, `if true {`}},
	},
	{
		Name: "pulse-head-unordered", What: "a delivery of Pulse runs first because its order key was not filled in", Caught: "I7",
		Workload: scenarios.Workload{
			DiscoveryBatch: 1, JoinAt: 500 * time.Millisecond, Publishers: 2, PulseLike: true, Workers: 1,
			Topics: []scenarios.TopicLoad{{Name: "topic-1", Events: 9}},
		},
		Source: []Rewrite{{`ids = append(ids, head.EventID)`, ``}}, Seeds: 50,
	},
	{
		Name: "rescan-one-page", What: "the scan for stragglers reads its first page only", Caught: "I1",
		Workload: scenarios.Workload{
			Publishers: 2, DiscoveryBatch: 1, Topics: []scenarios.TopicLoad{{Events: 12, Options: unordered}},
		},
		Faults: []faults.Fault{inject(faults.VisibilityGap, protocol.Publish, 15, 2*time.Second)},
		Source: []Rewrite{{`more = len(page) == pageSize`, `more = false`}},
	},
	{
		Name: "refused-and-remembered", What: "the fast path remembers an event whose delivery was refused", Caught: "I2",
		Workload: scenarios.Workload{PublishAt: time.Second, Topics: []scenarios.TopicLoad{{Options: unordered}}},
		Faults:   []faults.Fault{stall(protocol.DeliveryCreate, 10*time.Second)},
		Source:   []Rewrite{{`return len(created), false, offerErr`, `return len(created), true, offerErr`}},
	},
	{
		Name: "first-stamp-overwritten", What: "a second new stamp replaces an event's order key", Caught: "I7",
		Workload: scenarios.Workload{
			Keyed: true, JoinAt: 10 * time.Second, PollInterval: 20 * time.Second,
			Topics: []scenarios.TopicLoad{{Events: 2, Together: 2}},
		},
		Faults: []faults.Fault{
			inject(faults.PartialBatch, protocol.EventRestamp, 1, 0), inject(faults.LoseCall, protocol.PublishStamps, 1, 0),
		},
		Source: []Rewrite{{`is("$min", bson.D{is("firstSequence"`, `is("$set", bson.D{is("firstSequence"`}},
	},
}

// jumpAhead leaves cluster time stuck for the whole run.
var jumpAhead = inject(faults.ClusterTimeJump, protocol.ListCollections, 1, 24*time.Hour)
