package sweep

// Time is a dimension, as sizes are. The ordinary loads renew a lease once, and their backoffs end
// within one, so a deadline that is wrong only after a renewal would pass. Each timed load has one
// timer that spans several leases, and gets every pair of faults at two consecutive writes of it.

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// A timer is a lease, or a wait that the engine stores.
type timer struct {
	// span is its length. The faults last a part of that, or outlast it.
	span time.Duration
	// writes are the steps that set or renew it.
	writes []store.Point
	apply  func(l *load)
}

const (
	// severalLeases is no multiple of a heartbeat's interval, so it ends between two renewals.
	severalLeases = lease * 5 / 2
	// discoveryLease is the first span of that lease. Each renewal doubles it.
	discoveryLease = 2 * time.Second
)

var heartbeats = []store.Point{protocol.OrderHeartbeat, protocol.AttemptHeartbeat}

var timers = []timer{
	{lease, heartbeats, longHandler},
	{discoveryLease, []store.Point{protocol.DiscoveryRenew}, slowDiscovery},
	{severalLeases, []store.Point{protocol.AttemptFail, protocol.AttemptRetry}, longBackoff},
	{lease, []store.Point{protocol.AttemptHeartbeat, protocol.AttemptFail}, longTimeout},
	{severalLeases, []store.Point{protocol.AttemptSnooze}, repeatedSnooze},
	{severalLeases, []store.Point{protocol.RetentionAttempts, protocol.RetentionDelivery}, expiringHistory},
}

// timedLoads has each timer in an ordered and in an unordered topic. A second replica takes over
// whatever the first one loses.
func timedLoads(seed uint64) (all []*load) {
	for number := range 2 * len(timers) {
		l := newLoad(rand.New(rand.NewPCG(seed, 2<<32|uint64(number))))
		l.Workload.Replicas = 2
		l.Workload.Workers = 1
		l.Workload.Trickle = false
		l.topic().Options.Unordered = number%2 == 1
		l.timer = &timers[number/2]
		l.timer.apply(l)
		all = append(all, l)
	}
	return all
}

// longHandler polls often, so that a lease is reaped right after it has expired.
func longHandler(l *load) {
	l.Workload.PollInterval = lease / 20
	l.topic().Do.Time = severalLeases
}

// slowDiscovery creates one delivery at a time, and each takes a third of the discovery lease. Its
// history expires at once, so a delivery that is created too late runs again.
func slowDiscovery(l *load) {
	backlog(l)
	l.topic().Events = 10
	l.topic().Together = 10
	l.Workload.Sizes = map[string]int{string(sizes.DeliveryBatch): 1}
	l.Workload.HistoryRetention = 2 * time.Second
	for occurrence := 1; occurrence <= l.topic().Events; occurrence++ {
		l.inAnyProcess(faults.Stall, string(protocol.DeliveryCreate), occurrence, discoveryLease/3)
	}
}

func longBackoff(l *load) {
	l.topic().Options.MaxRetries = 3
	l.topic().Options.RetryDelay = severalLeases
	l.topic().Do.FailFirst = 2
}

func longTimeout(l *load) {
	l.topic().Options.Timeout = severalLeases
	l.topic().Do.Time = 2 * severalLeases
}

func repeatedSnooze(l *load) {
	l.topic().Do.SnoozeUntil = 2 * severalLeases
	l.topic().Do.SnoozeStep = severalLeases
}

// expiringHistory stays until retention has deleted the history.
func expiringHistory(l *load) {
	l.Workload.HistoryRetention = severalLeases
	l.Workload.StayFor = severalLeases + time.Minute
	l.Workload.PollInterval = lease
	l.topic().Options.Delivery = engine.AtMostOnce
	l.topic().Options.MaxRetries = 0
	l.topic().Events = 2
	l.topic().Pause = lease
	l.topic().Do = scenarios.Work{}
}

// A timedFault lasts a number of quarters of its timer.
type timedFault struct {
	kind     faults.Kind
	position faults.Position
	quarters time.Duration
}

// The first fault of a pair leaves the timer running, with less time than its holder may think. The
// second one mostly keeps the holder from correcting that.
var (
	firstOfPair = []timedFault{
		{faults.Stall, faults.Before, 1},
		{faults.Stall, faults.Unanswered, 1},
		{faults.Stall, faults.Unanswered, 2},
		{faults.LateCommand, faults.Before, 2},
		{faults.LoseCall, faults.Before, 0},
		{faults.LoseReply, faults.Unanswered, 0},
	}
	secondOfPair = []timedFault{
		{faults.Partition, faults.Before, 8},
		{faults.Stall, faults.Unanswered, 8},
		{faults.Freeze, faults.Before, 5},
		{faults.Crash, faults.After, 1},
		{faults.LoseReply, faults.Unanswered, 0},
	}
)

// timedSuccessors gives a timed load a fault at the first write of each kind, and each of those
// runs a further fault at the next write of each kind.
func (f *finished) timedSuccessors(visits []visit) (all []*node) {
	choices := firstOfPair
	switch f.aim.inPair {
	case 1:
		choices = secondOfPair
		visits = visits[slices.IndexFunc(visits, f.firesAt)+1:]
	case 2:
		return nil
	}
	for _, point := range f.load.timer.writes {
		i := slices.IndexFunc(visits, func(v visit) bool { return v.Point == string(point) })
		if i < 0 {
			continue
		}
		for _, choice := range choices {
			fault := visits[i].Fault(choice.kind, choice.position)
			fault.Span = choice.quarters * f.load.timer.span / 4
			next := aim{inPair: f.aim.inPair + 1}
			all = append(all, &node{load: f.load, parent: f, fault: streak{fault, 1}, visit: &visits[i], aim: next})
		}
	}
	return all
}
