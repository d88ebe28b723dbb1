package scenarios

// When the run of a fleet ends. It cannot wait for every event to be handled, since a pause, a
// failure or a group without replicas may rightly hold some. So it ends when nothing has happened
// for longer than the invariants let anything take.

import (
	"cmp"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// quiet follows the journal for the latest sign of work, and for what is unfinished.
type quiet struct {
	// A run goes on for short once everything is finished, and otherwise for long.
	short, long time.Duration
	closeAt     time.Duration

	read     int               // events of the journal
	since    time.Duration     // in the future while an attempt is not due
	stored   map[string]bool   // by event
	events   map[string]int    // by topic
	finished map[string]bool   // by delivery
	ended    map[[2]string]int // deliveries, by group and topic
}

// newQuiet takes a lease and some polls of the slowest process, and a move of the cluster's time.
func newQuiet(w Workload) *quiet {
	q := &quiet{closeAt: w.CloseAt, stored: map[string]bool{}, events: map[string]int{}, finished: map[string]bool{}, ended: map[[2]string]int{}}
	for _, p := range w.Fleet {
		poll := cmp.Or(p.Options.PollInterval, 3*time.Second)
		q.short = max(q.short, w.StayFor+2*poll)
		q.long = max(q.long, w.StayFor+cmp.Or(p.Options.LockTimeout, 30*time.Second)+6*poll+12*time.Second)
	}
	return q
}

func (q *quiet) hasLasted(world *sim.World) bool {
	events := world.Journal().Events
	for ; q.read < len(events); q.read++ {
		switch event := &events[q.read]; event.Kind {
		case journal.Subscribed:
			subscription := event.Data.(*journal.Subscription)
			q.ended[[2]string{subscription.Group, subscription.Topic}] += 0
			q.since = max(q.since, event.Time)
		case journal.HandlerEnded, journal.Published:
			q.since = max(q.since, event.Time)
		case journal.Wrote:
			q.observe(world, event.Data.(*journal.Write))
		}
	}
	idle := world.Now() - max(q.since, world.LastFault())
	return idle >= q.long || (idle >= q.short && q.isFinished())
}

func (q *quiet) observe(world *sim.World, write *journal.Write) {
	topic := document.Text(write.Document, "topic")
	switch {
	case strings.HasSuffix(write.Collection, ".history"):
		due, _ := document.Get(write.Document, "nextAttemptAt").(bson.DateTime)
		q.since = max(q.since, world.Now())
		if at := world.Now() + due.Time().Sub(world.ServerNow()); at < q.closeAt {
			q.since = max(q.since, at)
		}
	case strings.HasSuffix(write.Collection, ".events") && !q.stored[write.Key]:
		q.stored[write.Key] = true
		q.events[topic]++
	case strings.HasSuffix(write.Collection, ".deliveries"):
		isFinished := document.Text(write.Document, "status") != "pending"
		key := [2]string{document.Text(write.Document, "consumerGroup"), topic}
		if isFinished && !q.finished[write.Key] {
			q.ended[key]++
		} else if !isFinished && q.finished[write.Key] {
			q.ended[key]--
		}
		q.finished[write.Key] = isFinished
	}
}

// isFinished reports whether each group has ended a delivery for each event of its topics.
func (q *quiet) isFinished() bool {
	for key, ended := range q.ended {
		if ended != q.events[key[1]] {
			return false
		}
	}
	return true
}
