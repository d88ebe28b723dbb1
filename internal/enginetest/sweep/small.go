package sweep

// The engine's pages, batches and queues hold hundreds of items, and a load has a few. So the small
// loads draw each size anew, and aim their faults only at what a task does once it has crossed one.

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// pileUps are the ways in which work accumulates. The loads have every combination.
var pileUps = []setting{
	feature(2, func(l *load) { l.Workload.Replicas = 2 }),
	feature(2, func(l *load) { l.topic().Options.Unordered = true }),
	{
		{2, func(l *load) { l.topic().Events = 10 }},
		{1, func(l *load) { l.topic().Do.FailFirst = 1 }},
		{1, withoutOrderKeys},
		{1, severalTopics},
		{2, stragglers},
		{1, crashWithLeases},
		{2, loseFirstAttempts},
		{1, overdueAttempts},
		{1, retryAllFailures},
		{1, joinAfterMarkedEvents},
		{1, takeOverFinishedEvents},
		{1, takeOverWaitingEvents},
		{1, rollBack},
		{1, removeCopies},
		{2, awaitAudit},
		{1, collectMany},
		{1, protectMany},
		{1, manyKeys},
	},
}

var drawnWithSizes = []setting{
	feature(2, func(l *load) { l.aimsAtLastVisit = true }),
	feature(2, func(l *load) { l.restartsLate = true }),
	feature(5, orderByKey),
}

func smallLoads(seed uint64) (all []*load) {
	for number := range combinations(pileUps) {
		random := rand.New(rand.NewPCG(^seed, ^uint64(number)))
		l := newLoad(random)
		l.Workload.Trickle = false
		backlog(l)
		l.Workload.Sizes = drawSizes(random)
		l.configure(random, pileUps, number, drawnWithSizes)
		all = append(all, l)
	}
	return slices.Concat(all, smallBacklogs(seed), lateLoads(seed), takeoverLoads(seed))
}

// smallBacklogs combine small sizes with the features of the ordinary loads.
func smallBacklogs(seed uint64) (all []*load) {
	for number := range combinations(enumerated) {
		random := rand.New(rand.NewPCG(^seed, 1<<32|uint64(number)))
		l := drawLoad(random, number, drawn)
		if l.topic().Together > 1 && l.topic().Do.Time < lease {
			l.Workload.Sizes = drawSizes(random)
			all = append(all, l)
		}
	}
	return all
}

// drawSizes leaves some sizes as usual, because a small page starves the batches that it feeds.
func drawSizes(random *rand.Rand) map[string]int {
	small := map[string]int{}
	for _, name := range sizes.Names() {
		if random.IntN(4) > 0 {
			small[string(name)] = 1 + random.IntN(3)
		}
	}
	return small
}

// shrink overrules the draw for the sizes that few loads can cross.
func (l *load) shrink(names ...sizes.Name) {
	for _, name := range names {
		l.Workload.Sizes[string(name)] = 1
	}
}

// keepUsual overrules the draw for the sizes that would keep work from piling up.
func (l *load) keepUsual(names ...sizes.Name) {
	for _, name := range names {
		delete(l.Workload.Sizes, string(name))
	}
}

func (l *load) isSmall() bool { return len(l.Workload.Sizes) > 0 }

// betweenTurns are the faults of small loads. They end a loop halfway, or make its page stale.
var betweenTurns = []faults.Kind{faults.LoseCall, faults.LoseReply, faults.Refuse, faults.Crash, faults.Stall}

// crossedBy returns the size whose crossing the event records, if it records one.
func crossedBy(event *journal.Event) (name sizes.Name, ok bool) {
	remark, ok := event.Data.(*journal.Remark)
	if !ok || remark.Text != sizes.Remark {
		return "", false
	}
	return sizes.Name(remark.Detail), true
}

// markCrossings gives each crossed size to the next visit of its task, and lists each size once.
func markCrossings(visits []visit, j *journal.Journal) (crossed []sizes.Name) {
	for i := range j.Events {
		name, ok := crossedBy(&j.Events[i])
		if !ok {
			continue
		}
		if !slices.Contains(crossed, name) {
			crossed = append(crossed, name)
		}
		for len(visits) > 0 && visits[0].Event < i {
			visits = visits[1:]
		}
		next := slices.IndexFunc(visits, func(v visit) bool { return v.Task == j.Events[i].Task })
		if next >= 0 {
			visits[next].site.crossed = name
		}
	}
	return crossed
}

func (l *load) inAnyProcess(kind faults.Kind, point string, occurrence int, span time.Duration) {
	l.Plan.Faults = append(l.Plan.Faults, faults.Fault{
		Kind: kind, Process: faults.AnyProcess, Point: point, Position: faults.Before, Occurrence: occurrence, Span: span,
	})
}

// manyKeys has three queues that outlast a poll, of which an operator skips and retries some
// events, and a second such topic.
func manyKeys(l *load) {
	l.shrink(sizes.KeyTopics, sizes.ReconcilePage)
	l.Workload.OperateAt = 2 * time.Second
	l.topic().OrderingKeys = 2
	l.topic().Do.Time = poll
	orderByKey(l)
	other := *l.topic()
	other.Name = "refunds"
	other.Events = 2
	l.Workload.Topics = append(l.Workload.Topics, other)
}

func withoutOrderKeys(l *load) {
	l.shrink(sizes.OrderKeyPage)
	l.Workload.PulseLike = true
}

func severalTopics(l *load) {
	l.shrink(sizes.ScanPage, sizes.ScanTopics, sizes.RecentTopics, sizes.ReconcilePage, sizes.ReconcilePass)
	l.topic().Events = 2
	l.topic().Do.Time = poll
	for _, name := range []string{"refunds", "returns"} {
		topic := *l.topic()
		topic.Name = name
		l.Workload.Topics = append(l.Workload.Topics, topic)
	}
}

// stragglers hides three events while the consumers see later ones.
func stragglers(l *load) {
	l.shrink(sizes.StragglerBatch, sizes.SeenEvents, sizes.NoticeQueue, sizes.Announcements)
	l.Workload.JoinAt = 0
	l.Workload.PublishAt = time.Second
	l.Workload.Publishers = 4
	l.topic().Events = 2
	l.topic().Together = 1
	for occurrence := 3; occurrence <= 5; occurrence++ {
		l.inAnyProcess(faults.VisibilityGap, string(protocol.Publish), occurrence, time.Second)
	}
}

func crashWithLeases(l *load) {
	l.shrink(sizes.ReapBatch)
	l.topic().Do.Time = time.Second
	l.inAnyProcess(faults.Crash, protocol.Effect, 3, lease/2)
}

func loseFirstAttempts(l *load) {
	l.shrink(sizes.ReconcilePage, sizes.RecentChanges)
	l.keepUsual(sizes.ScanPage, sizes.DeliveryBatch)
	for occurrence := 1; occurrence <= 3; occurrence++ {
		l.inAnyProcess(faults.LoseCall, string(protocol.AttemptCreate), occurrence, 0)
	}
}

// overdueAttempts keeps attempts waiting behind a handler through two sweeps for leftovers.
func overdueAttempts(l *load) {
	l.shrink(sizes.LeftoverPage)
	l.Workload.Workers = 1
	l.Workload.PollInterval = lease
	l.topic().Do.Time = (2*protocol.SweepLeases + 2) * lease
	l.topic().Do.Later = time.Millisecond
}

func retryAllFailures(l *load) {
	l.shrink(sizes.RetryBatch)
	failPermanently(l)
	l.topic().Events = 4
	l.Workload.OperateAt = 2 * time.Second
}

// joinAfterMarkedEvents relies on a transaction, whose events stay marked until a group reads them.
func joinAfterMarkedEvents(l *load) {
	l.shrink(sizes.ConfirmPage)
	l.Workload.Latest = true
	l.Workload.TransactionFor = time.Millisecond
	l.topic().Events++
	l.topic().Pause = 2 * time.Second
}

// takeOverFinishedEvents comes before the old group's cursor has passed its events.
func takeOverFinishedEvents(l *load) {
	l.Workload.HistoryRetention = engine.KeepForever
	l.Workload.ReplaceAt = 2 * time.Second
}

// takeOverWaitingEvents comes once the cursor has passed them, so the successor must copy them.
func takeOverWaitingEvents(l *load) {
	l.Workload.ReplaceAt = 25 * time.Second
	l.topic().Delay = 35 * time.Second
	l.topic().DelayAll = true
}

func removeCopies(l *load) {
	l.shrink(sizes.RemoveCopiesBatch)
	rollBack(l)
	l.Workload.RemoveCopies = true
}

func awaitAudit(l *load) {
	l.shrink(sizes.AuditBatch)
	l.Workload.JoinAt = 0
	l.Workload.PollInterval = slowPoll
	l.Workload.LockTimeout = defaultLease
	l.Workload.RunUntil = lastsFor
	l.Workload.Publishers = 2
	l.topic().Together = 1
	l.topic().Pause = 10 * time.Second
	orphanAnEvent(l)
}
