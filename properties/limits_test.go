package properties_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The sweep shrinks the engine's pages, so that each loop takes a second turn. These runs keep the
// real sizes, and bring enough work to pass them.

// limit is work that piles up to some of the engine's sizes, which all have one value.
type limit struct {
	name  string
	value int
	sizes []sizes.Name
	// pile changes a case of one event with default options, so that it has n of what is limited.
	pile func(c *explore.Case, n int)
}

var limits = []limit{
	{"waiting events", 25, []sizes.Name{sizes.ReconcilePage}, reminders},
	{"waiting events of a new replica", 200, []sizes.Name{sizes.ReconcilePass}, func(c *explore.Case, n int) {
		reminders(c, n)
		inject(c, faults.Crash, protocol.AttemptCreate, faults.After, (n+99)/100, 5*time.Second)
	}},
	{"changes", 500, []sizes.Name{sizes.RecentChanges}, reminders},
	{"timers", 10_000, []sizes.Name{sizes.RetryTimers}, reminders},
	{"a backlog", 100, []sizes.Name{sizes.ScanPage, sizes.CandidatePage}, backlog},
	{"single publications", 20, []sizes.Name{sizes.SeenEvents, sizes.Announcements}, func(c *explore.Case, n int) {
		live(c, 2)
		c.Workload.Replicas, c.Workload.Publishers = 2, n
		topicOf(c).Do.Time = time.Second
	}},
	{"a publication", 1000, []sizes.Name{sizes.PublishBatch, sizes.RescanPage, sizes.CompletionBatch}, live},
	{"claimable attempts", 10_000, []sizes.Name{sizes.KnownAttempts}, func(c *explore.Case, n int) {
		backlog(c, n+4) // the workers take four at once
		topicOf(c).Do.Time = 100 * time.Second
	}},
	{"an ordered backlog", 256, []sizes.Name{sizes.PrefetchWindow, sizes.CompletionQueue}, func(c *explore.Case, n int) {
		backlog(c, n+10)
		topicOf(c).Options.Unordered = false
	}},
	{"busy workers", 256, []sizes.Name{sizes.WorkerBatch}, func(c *explore.Case, n int) {
		backlog(c, 2*n)
		c.Workload.Workers = n
		topicOf(c).Do.Time = time.Second
	}},
	{"lost workers", 25, []sizes.Name{sizes.ReapBatch}, func(c *explore.Case, n int) {
		backlog(c, n)
		c.Workload.Workers = n
		topicOf(c).Do.Time = time.Second
		inject(c, faults.Crash, protocol.Effect, faults.Before, 1, 5*time.Second)
	}},
	{"overdue attempts", 25, []sizes.Name{sizes.LeftoverPage}, func(c *explore.Case, n int) {
		backlog(c, n+12) // the workers take twelve meanwhile
		topicOf(c).Do.Time = 100 * time.Second
		lasting(c, 5*time.Minute)
	}},
	{"busy topics", 40, []sizes.Name{sizes.ScanTopics, sizes.KeyTopics}, manyTopics},
	{"topics", 100, []sizes.Name{sizes.RecentTopics}, manyTopics},
	{"deliveries of Pulse", 100, []sizes.Name{sizes.OrderKeyPage}, func(c *explore.Case, n int) {
		backlog(c, n)
		c.Workload.PulseLike = true
		topicOf(c).Options.Unordered = false
	}},
	{"audited events", 1000, []sizes.Name{sizes.AuditPage, sizes.AuditBatch}, func(c *explore.Case, n int) {
		live(c, n)
		lasting(c, 5*time.Minute)
	}},
	{"late events", 1000, []sizes.Name{sizes.StragglerBatch, sizes.DeliveryBatch}, lateEvents},
	{"notifications of transactions", 1000, []sizes.Name{sizes.NoticeQueue}, func(c *explore.Case, n int) {
		live(c, n)
		c.Workload.Publishers = 2
		c.Workload.TransactionFor = 2 * time.Second
	}},
	{"expired events and history", 1000, []sizes.Name{sizes.CollectPage, sizes.ExpiryPage, sizes.ProtectPage}, func(c *explore.Case, n int) {
		backlog(c, n)
		c.Workload.ExpiringPublishers = true
		c.Workload.EventRetention, c.Workload.HistoryRetention = 30*time.Second, 30*time.Second
		lasting(c, 3*time.Minute)
	}},
	{"marked events of a new group", 1000, []sizes.Name{sizes.ConfirmPage}, func(c *explore.Case, n int) {
		backlog(c, 2*n) // the first page has no bound in time, and the others have
		c.Workload.Latest = true
		c.Workload.TransactionFor = time.Millisecond
	}},
	{"finished events of a takeover", 1000, []sizes.Name{sizes.TakeoverEventPage}, func(c *explore.Case, n int) {
		backlog(c, n)
		c.Workload.ReplaceAt = 2 * time.Second
	}},
	{"waiting events of a takeover", 100, []sizes.Name{sizes.TakeoverPendingPage}, func(c *explore.Case, n int) {
		reminders(c, n)
		c.Workload.ReplaceAt = 25 * time.Second
	}},
	{"copies of a takeover that is rolled back", 1000, []sizes.Name{sizes.RemoveCopiesBatch}, func(c *explore.Case, n int) {
		reminders(c, n)
		c.Workload.ReplaceAt, c.Workload.RollBackFor, c.Workload.RemoveCopies = 25*time.Second, 65*time.Second, true
		lasting(c, 2*time.Minute)
	}},
	{"failures", 200, []sizes.Name{sizes.RetryBatch}, func(c *explore.Case, n int) {
		backlog(c, n)
		topicOf(c).Do = scenarios.Work{FailFirst: 1, Permanent: true}
		c.Workload.ReviewAt = 10 * time.Second
	}},
}

func topicOf(c *explore.Case) *scenarios.TopicLoad { return &c.Workload.Topics[0] }

func lasting(c *explore.Case, span time.Duration) {
	c.Workload.CloseAt, c.Workload.RunUntil = span, span
}

func inject(c *explore.Case, kind faults.Kind, point store.Point, position faults.Position, nth int, span time.Duration) {
	c.Plan.Faults = append(c.Plan.Faults, faults.Fault{
		Kind: kind, Process: faults.AnyProcess, Point: string(point), Position: position, Occurrence: nth, Span: span,
	})
}

// live publishes n events with one call, while the replica is running.
func live(c *explore.Case, n int) {
	c.Workload.PublishAt = time.Second
	topicOf(c).Events, topicOf(c).Together = n, n
}

// backlog publishes them before the replica starts.
func backlog(c *explore.Case, n int) {
	live(c, n)
	c.Workload.PublishAt, c.Workload.JoinAt = 0, time.Second
}

func reminders(c *explore.Case, n int) {
	backlog(c, n)
	topicOf(c).Delay, topicOf(c).DelayAll = 24*time.Hour, true
}

// manyTopics are ordered by key, and have enough events together to fill a scan.
func manyTopics(c *explore.Case, n int) {
	reminders(c, 3)
	c.Workload.PublishAt, c.Workload.JoinAt = 10*time.Second, 0
	topic := *topicOf(c)
	topic.Options = engine.SubscribeOptions{OrderByKey: true}
	c.Workload.Topics = nil
	for i := range n {
		topic.Name = fmt.Sprint("topic-", i)
		c.Workload.Topics = append(c.Workload.Topics, topic)
	}
	inject(c, faults.Freeze, protocol.ReconcileScan, faults.Before, 3, 10*time.Second)
}

// lateEvents become visible after so many later ones that no scan begins at the cursor. One call
// delays only one event, so each has a publisher of its own.
func lateEvents(c *explore.Case, n int) {
	live(c, 1)
	lasting(c, 5*time.Second)
	c.Workload.Publishers = n + 60
	for nth := range n {
		inject(c, faults.VisibilityGap, protocol.Publish, faults.Before, nth+1, 2*time.Second)
	}
}

func (l limit) run(t *testing.T, n int) (crossed []sizes.Name) {
	c := explore.Case{Seed: 1, Plan: faults.Plan{Schedule: faults.Seeded}, Workload: scenarios.Workload{
		RecordsSizes: true, Topics: []scenarios.TopicLoad{{Options: engine.SubscribeOptions{Unordered: true}}},
	}}
	lasting(&c, time.Minute)
	l.pile(&c, n)
	run := simulate(t, c)
	for _, event := range run.Journal.Events {
		if remark, ok := event.Data.(*journal.Remark); ok && remark.Text == sizes.Remark && !slices.Contains(crossed, sizes.Name(remark.Detail)) {
			crossed = append(crossed, sizes.Name(remark.Detail))
		}
	}
	requireInvariants(t, run)
	return crossed
}

// The whole search has one less than each limit, the limit itself, and one more. The quick run has
// only the last, and leaves out the limits of thousands.
func TestEveryLimitIsPassedAtItsRealSize(t *testing.T) {
	t.Parallel()
	for _, name := range sizes.Names() {
		// The invariants need a group's history, so a test of package operate passes RemoveBatch.
		if name != sizes.RemoveBatch && !slices.ContainsFunc(limits, func(l limit) bool { return slices.Contains(l.sizes, name) }) {
			t.Errorf("no run passes the size %s: add one to limits", name)
		}
	}
	for _, l := range limits {
		if l.value >= 1000 && !*searchtest.Whole {
			continue
		}
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			crossed := l.run(t, l.value+1)
			for _, name := range l.sizes {
				if !slices.Contains(crossed, name) {
					t.Errorf("%d do not pass the size %s, but only %v", l.value+1, name, crossed)
				}
			}
			// A thousand processes take seconds, so only the long job has more runs of late events.
			if *searchtest.Whole && (l.name != "late events" || long.Asked()) {
				l.run(t, l.value)
				l.run(t, l.value-1)
			}
		})
	}
}
