package sweep

// Most runs end within a minute, before the engine's periodic work is due: the audit, the check of
// the indexes, the rescan of a quiet topic, and the expiry of history. The lasting loads wait for
// it. They poll seldom, which makes their minutes cheap, and aim their faults only at that work.

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

const (
	slowPoll = 20 * time.Second
	// lastsFor includes the audit of every event, and a check of the indexes.
	lastsFor = 5*time.Minute + 2*slowPoll
)

// overTime are the settings that matter only in the long run. The loads have every combination.
var overTime = []setting{
	feature(2, func(l *load) { l.Workload.Replicas = 2 }),
	feature(2, joinAfterTheFirstEvents),
	{{1, nil}, {1, orphanAnEvent}, {1, restampAfterDelivery}},
	{
		{2, nil},
		{1, changeRetention(time.Minute, protocol.MinAuditedRetention, 62*time.Second)},
		{1, changeRetention(protocol.MinAuditedRetention, time.Minute, protocol.AuditWindow)},
		{1, outlastRetention},
		{1, setClocksAhead},
	},
}

var drawnOverTime = []setting{
	feature(2, func(l *load) { l.topic().Options.Unordered = true }),
	feature(2, atMostOnce),
	feature(2, func(l *load) { l.aimsAtLastVisit = true }),
	feature(2, func(l *load) { l.restartsLate = true }),
	feature(4, smallBatches),
	feature(8, func(l *load) { l.Workload.Groups = 2 }),
	feature(8, quietTopics),
	{{6, nil}, {1, skewClock(time.Hour)}, {1, skewClock(-time.Hour)}},
}

func lastingLoads(seed uint64) (all []*load) {
	for number := range combinations(overTime) {
		random := rand.New(rand.NewPCG(seed, ^uint64(number)))
		l := newLoad(random)
		l.lasting = true
		l.Workload.PollInterval = slowPoll
		l.Workload.LockTimeout = defaultLease
		l.Workload.RunUntil = lastsFor
		l.Workload.Trickle = false
		l.Workload.Publishers = 2
		l.topic().Events = 2
		l.topic().Pause = 10 * time.Second
		l.configure(random, overTime, number, drawnOverTime)
		all = append(all, l)
	}
	return all
}

// isPeriodic reports whether the visit is of a task that exists only for periodic work, or of a
// collector after its first pass.
func (v *visit) isPeriodic() bool {
	return v.site.task == "audit" || v.site.task == "indexes" || (v.site.task == "collector" && v.Time >= protocol.CollectInterval)
}

// leavesToOthers divides the steps between the lasting loads and the short ones. The coordinator
// belongs to both, since it also has timers. A small load takes only the steps after a crossing.
func (l *load) leavesToOthers(v visit) bool {
	if l.isSmall() {
		return v.site.crossed == ""
	}
	if !l.lasting {
		return v.site.task == "audit"
	}
	return !v.isPeriodic() && (v.site.task != "coordinator" || v.Time < protocol.AuditWindow)
}

// triesAllAt reports whether the visit gets every fault and action. Any other command only fails.
func (l *load) triesAllAt(v *visit) bool { return v.isStep() && (!l.lasting || v.isPeriodic()) }

func (l *load) inPublisher(kind faults.Kind, position faults.Position, point store.Point, occurrence int, span time.Duration) {
	l.Plan.Faults = append(l.Plan.Faults, faults.Fault{
		Kind: kind, Process: "publisher", Point: string(point), Position: position, Occurrence: occurrence, Span: span,
	})
}

func joinAfterTheFirstEvents(l *load) {
	l.Workload.Latest = true
	l.Workload.JoinAt = time.Second
}

// orphanAnEvent lets the cursor pass an event that nobody restamps.
func orphanAnEvent(l *load) {
	l.topic().Events = 3
	l.inPublisher(faults.VisibilityGap, faults.Before, protocol.Publish, 2, 3*slowPoll)
	l.inPublisher(faults.Crash, faults.Before, protocol.Publish, 3, time.Second) // its second try
	dropNotifications(l)
}

// restampAfterDelivery makes a publisher learn late that its event is stored.
func restampAfterDelivery(l *load) {
	l.inPublisher(faults.LoseReply, faults.Unanswered, protocol.Publish, 2, 0)
	l.inPublisher(faults.Stall, faults.Before, protocol.PublishVerify, 1, 55*time.Second)
}

// changeRetention adds a replica with a newer policy.
func changeRetention(from, to, at time.Duration) func(*load) {
	return func(l *load) {
		l.Workload.Replicas++
		l.Workload.HistoryRetention = from
		l.Workload.Upgrade = true
		l.Workload.UpgradeAt = at
		l.Workload.UpgradeRetention = to
	}
}

// outlastRetention goes on until audited history has expired.
func outlastRetention(l *load) {
	l.Workload.HistoryRetention = protocol.MinAuditedRetention
	l.Workload.RunUntil += protocol.MinAuditedRetention
	l.Workload.CloseAt += protocol.MinAuditedRetention
}

// setClocksAhead leaves cluster time and a publisher a whole retention ahead, as a bad time server
// does.
func setClocksAhead(l *load) {
	outlastRetention(l)
	l.inPublisher(faults.SetClock, faults.Before, protocol.Hello, 1, protocol.MinAuditedRetention)
	l.inPublisher(faults.ClusterTimeJump, faults.Before, protocol.Publish, 1, protocol.MinAuditedRetention)
}

// quietTopics are enough for the engine to only probe those without recent events.
func quietTopics(l *load) {
	for i := range 4 {
		l.Workload.Topics = append(l.Workload.Topics, scenarios.TopicLoad{Name: fmt.Sprint("quiet-", i)})
	}
}
