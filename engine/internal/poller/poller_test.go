package poller

import (
	"context"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/collector"
	"github.com/fencepost-sim/fencepost/engine/internal/lease"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/maintenance"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/process/processtest"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/internal/wakeup"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// newPoller returns a poller with one subscribed topic.
func newPoller(config process.Config) *Poller {
	p := processtest.New(config)
	topics := &subscription.Registry{Process: p, Topics: []*subscription.Topic{{Subscribed: true}}}
	workers := wakeup.NewWorkers(topics)
	hints := wakeup.NewPoller(workers)
	return New(topics, &lease.Manager{Process: p, WorkerHints: workers}, maintenance.New(topics, workers, hints), collector.New(p), hints, nil)
}

// A failed full pass must schedule its own rescan, since the next poll is an interval away.
func TestWakeupDuringAFailedScanIsNotLost(t *testing.T) {
	for _, c := range []struct{ full, woken, again bool }{
		{false, false, false}, {false, true, true}, {true, false, true}, {true, true, true},
	} {
		p := newPoller(process.Config{})
		p.Store = processtest.Store(func(command store.Command) (store.Reply, error) {
			if c.woken {
				p.hints.Wake()
			}
			return processtest.Unreachable(command)
		})
		if err := p.pass(c.full, 0); err == nil || p.hints.ScanNow != c.again {
			t.Errorf("%+v: scans again: %v, %v", c, p.hints.ScanNow, err)
		}
	}
}

func TestPollerWaitsForTheEarliestTimer(t *testing.T) {
	for _, c := range []struct{ poll, retry, notice, want time.Duration }{
		{poll: 3, want: 3}, {poll: 3, retry: 2, want: 2}, {poll: 3, retry: 4, want: 3}, {poll: 3, retry: 2, notice: 1, want: 1},
		{poll: 3, notice: 4, want: 3}, {poll: -1, want: 0},
	} {
		p := newPoller(process.Config{})
		if p.nextPoll = c.poll; c.retry > 0 {
			p.hints.RetryDueIn(c.retry, nil)
		}
		if c.notice > 0 {
			p.notices = []notice{{at: c.notice}}
		}
		if got, needed := p.waitBeforePass(0); got != c.want || !needed {
			t.Errorf("%+v: got %d, %v", c, got, needed)
		}
	}
}

// The change stream shows the events at second 20.
func TestOnlyLateUnmarkedEventsAreQueuedForMarking(t *testing.T) {
	for _, c := range []struct {
		event lifecycle.Event
		want  bool
	}{
		{lifecycle.Event{Sequence: bson.Timestamp{T: 15}}, true},
		{lifecycle.Event{Sequence: bson.Timestamp{T: 16}}, false},
		{lifecycle.Event{Sequence: bson.Timestamp{T: 15}, Marked: true}, false},
		{lifecycle.Event{CreatedAt: 1}, false},
	} {
		p := newPoller(process.Config{})
		if p.noteIfLate(c.event, bson.Timestamp{T: 20}); len(p.lateEvents) > 0 != c.want || p.hints.ScanNow != c.want {
			t.Errorf("%+v: queued %v; scans: %v", c, p.lateEvents, p.hints.ScanNow)
		}
	}
}

// idleSignal is a host whose signals run a function while a worker is idle.
type idleSignal struct {
	processtest.Host
	meanwhile func()
}

func (s idleSignal) NewSignal() host.Signal                   { return s }
func (idleSignal) Broadcast()                                 {}
func (s idleSignal) Wait(context.Context, time.Duration) bool { s.meanwhile(); return true }

// Two events arrive while two workers are idle. Only one is still idle once the deliveries exist.
func TestDeliveryThatNoWorkerTakesKeepsNoSlot(t *testing.T) {
	p := &port{topic: &subscription.Topic{Running: 2, Unordered: true}}
	var err error
	p.Poller = newPoller(process.Config{Host: idleSignal{meanwhile: func() {
		err = p.offer([]lifecycle.Event{{ID: "a"}, {ID: "b"}}, []lifecycle.Delivery{{EventID: "a"}, {EventID: "b"}})
	}}})
	p.workerHints.Take(func() {})
	if offers := 1 - p.workerHints.Free(); err != nil || offers != 1 || p.topic.Running != 1 {
		t.Errorf("%d offers hold %d slots, want one of each; %v", offers, p.topic.Running, err)
	}
}
