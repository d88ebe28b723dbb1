package sweep

// A write is stamped before it becomes visible, so a later event can appear first. The publisher,
// the change stream and a rescan each repair that for some events, and each can hide a bug of the
// others. So these loads delay one publication, in every form, beside a second publisher.

import (
	"math/rand/v2"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// lateEvents has the settings of which the loads have every combination.
var lateEvents = []setting{
	feature(2, func(l *load) { l.topic().Options.Unordered = true }),
	feature(2, func(l *load) { l.topic().Together = 2 }),
	{{1, nil}, {1, func(l *load) { l.Workload.Keyed = true }}, {1, func(l *load) { l.Workload.KeyedEven = true }}},
	{{1, hideFirstEvent(poll / 6)}, {1, hideUntilPassed}},
	{{1, nil}, {1, dropLateNotification}, {1, dropNotifications}},
}

// eventsOfEach is how many events each of the two publishers stores.
const eventsOfEach = 4

func lateLoads(seed uint64) (all []*load) {
	for number := range combinations(lateEvents) {
		random := rand.New(rand.NewPCG(seed, 3<<32|uint64(number)))
		l := newLoad(random)
		l.Workload.Trickle = false
		l.Workload.Publishers = 2
		l.Workload.PublishAt = time.Second
		// With few events in the window, each scan would begin at the cursor and find the late one.
		l.Workload.Sizes = map[string]int{string(sizes.SeenEvents): 1}
		l.topic().Events = eventsOfEach
		l.configure(random, lateEvents, number, []setting{feature(3, orderByKey)})
		all = append(all, l)
	}
	return all
}

func hideFirstEvent(span time.Duration) func(*load) {
	return func(l *load) { l.inPublisher(faults.VisibilityGap, faults.Before, protocol.Publish, 1, span) }
}

// hideUntilPassed needs a publisher that waits for longer than the engine's deadline.
func hideUntilPassed(l *load) {
	l.Workload.ClientTimeout = scenarios.NoDeadlines
	hideFirstEvent(protocol.VisibilitySeconds*time.Second + 8*poll)(l)
}

// dropLateNotification drops the one that follows those of the second publisher's events.
func dropLateNotification(l *load) {
	l.Plan.Faults = append(l.Plan.Faults, faults.Fault{
		Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: eventsOfEach + 1, Count: 1,
	})
}
