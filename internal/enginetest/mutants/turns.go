package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func sizeOfOne(names ...sizes.Name) map[string]int {
	small := map[string]int{}
	for _, name := range names {
		small[string(name)] = 1
	}
	return small
}

// ofLaterTurns are bugs that spare the first page or batch of a loop.
var ofLaterTurns = []Mutant{
	{
		Name: "later-batch-fails-silently", What: "PublishAll returns only the error of its first batch", Caught: "I18",
		Workload: scenarios.Workload{
			Sizes: sizeOfOne(sizes.PublishBatch), TransactionFor: time.Second,
			Topics: []scenarios.TopicLoad{{Events: 2, Together: 2}},
		},
		Faults: []faults.Fault{inject(faults.LoseCall, protocol.Publish, 2, 0)},
		Source: []Rewrite{{
			`ids, known, err := p.publishBatch(ctx, topic, messages[:count])`,
			`ids, known, err := p.publishBatch(ctx, topic, messages[:count]); if len(result.IDs) > 0 { err = nil }`,
		}},
	},
	{
		Name: "later-page-runs-again", What: "a takeover skips only the first page of finished events", Caught: "I11",
		Workload: scenarios.Workload{
			Sizes: sizeOfOne(sizes.TakeoverEventPage), ReplaceAt: time.Second, Topics: []scenarios.TopicLoad{{Events: 3}},
		},
		Source: []Rewrite{{`h.Sizes.CrossedIf(sizes.TakeoverEventPage, after != h.cursor(legacy))`, `if after != h.cursor(legacy) { return finished, nil }`}},
	},
	{
		Name: "later-page-not-copied", What: "a takeover copies only the first page of pending deliveries", Caught: "I1",
		Workload: scenarios.Workload{
			Sizes: sizeOfOne(sizes.TakeoverPendingPage), ReplaceAt: 25 * time.Second,
			Topics: []scenarios.TopicLoad{{Events: 3, Delay: time.Minute, DelayAll: true}},
		},
		Source: []Rewrite{{`h.Sizes.CrossedIf(sizes.TakeoverPendingPage, page.After != "")`, `if page.After != "" { return nil }`}},
	},
	{
		Name: "later-page-not-audited", What: "the audit passes its later pages without checking them", Caught: "I1",
		Workload: scenarios.Workload{
			Sizes: sizeOfOne(sizes.AuditPage), Publishers: 2, ClientTimeout: scenarios.NoDeadlines, PublishAt: 10 * time.Second,
			Topics: []scenarios.TopicLoad{{Events: 3, Pause: 5 * time.Second}},
		},
		Faults: []faults.Fault{
			inject(faults.VisibilityGap, protocol.Publish, 4, 30*time.Second),
			inject(faults.Crash, protocol.EventRestamp, 1, time.Second),
		},
		// It opens no change stream, which saves the third fault that would drop the notification.
		Source: []Rewrite{
			{`if complete, err := a.deliverMissed(page);`, `if isLaterPage { page = nil }; if complete, err := a.deliverMissed(page);`},
			{`var progressed time.Duration`, `var progressed time.Duration; if true { return }`},
		},
	},
}
