package sim

import (
	"context"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// idleness lets a long run leave out polls that can find nothing. A week has 200,000
// polls with the default options, and nearly all repeat the one before.
//
// The world is idle when no event, delivery or attempt has changed for a minute,
// and no handler runs. An engine's next poll then waits for a quarter of the idle time, within
// protocol.SkippedPolls. Any change ends the wait at once, and so does a date that one of
// those documents has named, or the end of a fault.
type idleness struct {
	pollers map[*world.Task]bool
	waiting []*world.Signal
	since   time.Duration
	dates   []time.Duration // in ascending order
}

const idleAfter = time.Minute

func (w *World) skipsIdlePolls() bool {
	return protocol.SkippedPolls(w.config.Limit) > 0 && !w.InBubble()
}

// pollerSignal is a Signal on which an engine's poller skips idle polls.
type pollerSignal struct {
	*world.Signal
	world *World
}

// Wait implements host.Signal.
func (s pollerSignal) Wait(ctx context.Context, timeout time.Duration) bool {
	w := s.world
	if woken := s.Signal.Wait(ctx, timeout); woken || !w.idle.pollers[w.core.Current()] {
		return woken
	}
	skip := w.idleTime()
	if skip <= 0 {
		return false
	}
	if !slices.Contains(w.idle.waiting, s.Signal) {
		w.idle.waiting = append(w.idle.waiting, s.Signal)
	}
	return s.Signal.Wait(ctx, skip)
}

// idleTime is for how long no poll is needed from now on.
func (w *World) idleTime() time.Duration {
	i, now := &w.idle, w.core.Now()
	for len(i.dates) > 0 && i.dates[0] <= now {
		i.since, i.dates = max(i.since, i.dates[0]), i.dates[1:]
	}
	skip := w.core.UntilAFaultEnds(protocol.SkippedPolls(now))
	i.since = max(i.since, w.core.LastFault())
	if now-i.since < idleAfter || len(w.handlers) > 0 {
		return 0
	}
	skip = min(skip, (now-i.since)/4)
	if len(i.dates) > 0 {
		skip = min(skip, i.dates[0]-now)
	}
	return skip
}

// noteWrite ends the idleness, unless the write is one that idle engines make: of a lease or
// cursor.
func (w *World) noteWrite(write *journal.Write) {
	isOfWork := !strings.HasSuffix(write.Collection, ".subscriptions") && !strings.HasSuffix(write.Collection, ".coordination")
	if !w.skipsIdlePolls() || !isOfWork && !protocol.IsOperatorStep(store.Point(write.Point)) {
		return
	}
	i, now := &w.idle, w.core.Now()
	for _, field := range write.Document {
		if date, ok := field.Value.(bson.DateTime); ok && date.Time().After(w.ServerNow()) {
			at := now + min(date.Time().Sub(w.ServerNow()), w.config.Limit)
			place, _ := slices.BinarySearch(i.dates, at)
			i.dates = slices.Insert(i.dates, place, at)
		}
	}
	for _, signal := range i.waiting {
		signal.Broadcast()
	}
	i.since, i.waiting = now, nil
}
