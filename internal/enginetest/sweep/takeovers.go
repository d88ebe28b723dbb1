package sweep

// A takeover reads the events, deliveries and attempts of one group and topic. A query that reads
// too much does harm only if something else is stored beside them, so these loads have neighbours.

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// takeovers has the settings of which the loads have every combination.
var takeovers = []setting{
	{{1, takeOverFinishedEvents}, {1, takeOverWaitingEvents}},
	{{1, nil}, {1, publishLegacyEvents(1)}, {1, publishLegacyEvents(2)}},
	{{1, besideACopy}, {1, besideABusyTopic}, {1, besideABusyGroup}, {1, afterTheLastReplica}},
}

func takeoverLoads(seed uint64) (all []*load) {
	for number := range combinations(takeovers) {
		random := rand.New(rand.NewPCG(seed, 4<<32|uint64(number)))
		l := newLoad(random)
		l.Workload.Trickle = false
		l.Workload.Publishers = 2
		l.Workload.Sizes = map[string]int{string(sizes.TakeoverEventPage): 1 + random.IntN(2)}
		l.topic().Events = 3
		l.topic().Options.Unordered = random.IntN(2) == 0
		l.configure(random, takeovers, number, nil)
		all = append(all, l)
	}
	return all
}

// publishLegacyEvents has a short window, so that the cursor can have passed them by the takeover.
func publishLegacyEvents(publishers int) func(*load) {
	return func(l *load) {
		l.Workload.LegacyPublishers = publishers
		l.Workload.LegacyWindow = lease
		l.topic().Pause = 300 * time.Millisecond
	}
}

// busyFor exceeds all that a takeover may wait for.
const busyFor = 6 * lease

// besideACopy has the same events, with earlier stamps, in a topic that stays with the old group.
func besideACopy(l *load) {
	other := *l.topic()
	other.Name = "refunds"
	other.Stays = true
	l.Workload.Topics = slices.Insert(l.Workload.Topics, 0, other)
}

func besideABusyTopic(l *load) {
	l.Workload.Topics = append(l.Workload.Topics, scenarios.TopicLoad{Name: "refunds", Stays: true, Do: scenarios.Work{Time: busyFor}})
}

func besideABusyGroup(l *load) {
	l.Workload.Groups = 2
	l.Workload.LaterGroupsTake = busyFor
	l.topic().Events = 1
}

// afterTheLastReplica leaves a lease of the old group that nobody reaps.
func afterTheLastReplica(l *load) {
	l.Plan.Faults = append(l.Plan.Faults, faults.Fault{
		Kind: faults.Crash, Process: "worker-1", Point: protocol.Effect, Position: faults.Before, Occurrence: 1, Span: busyFor,
	})
}
