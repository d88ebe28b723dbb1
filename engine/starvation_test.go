package engine_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// slowStore delays each reply, and passes each command to observe.
type slowStore struct {
	store.Store
	process *sim.Process
	latency time.Duration
	observe func(store.Command)
}

func (s *slowStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	reply, err := s.Store.Run(ctx, c)
	if s.observe != nil {
		s.observe(c)
	}
	if s.latency > 0 {
		_ = s.process.Sleep(ctx, s.latency)
	}
	return reply, err
}

// counted subscribes a handler that works for a while, and counts its successes.
func counted(ctx context.Context, t *testing.T, eng *engine.Engine, topic engine.Topic[int], unordered bool, work time.Duration) *int {
	t.Helper()
	handled, options := 0, engine.SubscribeOptions{Unordered: unordered, OffsetReset: engine.Earliest}
	if _, err := topic.Subscribe(ctx, eng, options, func(ctx context.Context, _ engine.Event[int]) error {
		defer func() { handled++ }()
		return sim.Sleep(ctx, work)
	}); err != nil {
		t.Error(err)
	}
	return &handled
}

func TestASlowDatabaseDoesNotStarveTransactionalTopics(t *testing.T) {
	for _, unordered := range []bool{true, false} {
		if got := publishOverSlowLink(t, unordered, 6*time.Second, 66*time.Second); got.discovered < 45 {
			t.Errorf("unordered %v: %d of 60 events discovered, want at least 45", unordered, got.discovered)
		}
	}
}

func TestMarkedEventsGetDeliveriesWithoutAQuery(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		sent := map[store.Point]int{}
		watched := &slowStore{Store: p.Store(), observe: func(c store.Command) { sent[c.Point]++ }}
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: watched})
		if err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			_, failed := orders.Publish(ctx, eng, i, engine.PublishOptions{Key: fmt.Sprint("marked-", i)})
			err = errors.Join(err, failed)
		}
		handled := counted(ctx, t, eng, orders, true, 0)
		err = errors.Join(err, p.Sleep(ctx, time.Second))
		if err != nil || *handled != 3 || sent[protocol.EventSettle] != 1 || sent[protocol.DiscoveryKnown] != 0 {
			t.Errorf("%d of 3 events handled, with the commands %v; %v", *handled, sent, err)
		}
	})
}

// The first deletion of history takes 20 s, and the last event is published meanwhile.
func TestDiscoveryContinuesWhileHistoryIsDeleted(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		writes := 0
		slow := &slowStore{Store: p.Store(), observe: func(c store.Command) {
			if c.Point != protocol.RetentionAttempts {
				return
			}
			if writes++; writes == 1 {
				_ = p.Sleep(ctx, 25*time.Second)
			}
		}}
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: slow, HistoryRetention: 10 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		handled := counted(ctx, t, eng, orders, true, 0)
		for _, pause := range []time.Duration{15 * time.Second, 15 * time.Second, 5 * time.Second} {
			_, failed := orders.Publish(ctx, eng, 0)
			err = errors.Join(err, failed, p.Sleep(ctx, pause))
		}
		if err != nil || *handled != 3 || writes != 1 {
			t.Errorf("%d events handled and %d writes begun, want 3 and 1; %v", *handled, writes, err)
		}
		if _ = p.Sleep(ctx, 14*time.Second); writes < 2 {
			t.Errorf("%d writes, want a second one for the events that ended meanwhile", writes)
		}
	})
}

func TestAnOrderedTopicKeepsAWorkerBesideABusyUnorderedOne(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			t.Fatal(err)
		}
		reports := engine.NewTopic[int]("reports")
		slow, quick := counted(ctx, t, eng, reports, true, 10*time.Second), counted(ctx, t, eng, orders, false, 10*time.Millisecond)
		for _, topic := range []engine.Topic[int]{reports, orders} {
			_, failed := topic.PublishAll(ctx, eng, make([]engine.Message[int], 100))
			err = errors.Join(err, failed, p.Sleep(ctx, 6*time.Second))
		}
		if err != nil || *quick != 100 || *slow != 4 {
			t.Errorf("%d ordered and %d unordered events handled, want 100 and 4; %v", *quick, *slow, err)
		}
	})
}

// The publisher is another engine, so without change streams only the probe finds its events.
func TestAScanNamesOnlyTopicsThatHaveEvents(t *testing.T) {
	for streams, wait := range map[engine.ChangeStreams]time.Duration{
		engine.ChangeStreamsAuto: time.Millisecond, engine.ChangeStreamsDisabled: 3 * time.Second,
	} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			watched := &slowStore{Store: p.Store()}
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: watched, ChangeStreams: streams})
			publisher, other := p.Open(ctx, engine.Options{ConsumerGroup: "shop"})
			if err = errors.Join(err, other); err != nil {
				t.Fatal(err)
			}
			for i := range 30 {
				counted(ctx, t, eng, engine.NewTopic[int](fmt.Sprint("idle-", i)), true, 0)
			}
			handled := counted(ctx, t, eng, orders, true, 0)
			for i, key := range []string{"", "marked"} {
				_ = p.Sleep(ctx, 20*time.Second)
				watched.observe = func(c store.Command) {
					scans := c.Point == protocol.DiscoveryScan || c.Point == protocol.ReconcileScan
					if n := strings.Count(fmt.Sprint(c.Filter, c.Pipeline), `"topic"`); scans && n > 8 {
						t.Errorf("%s: %s has %d branches", streams, c.Point, n)
					}
				}
				_, err := orders.Publish(ctx, publisher, i, engine.PublishOptions{Key: key})
				if err = errors.Join(err, p.Sleep(ctx, wait)); err != nil || *handled != i+1 {
					t.Errorf("%s: %d of %d events handled; %v", streams, *handled, i+1, err)
				}
			}
		})
	}
}

func TestEmptyTopicsAreNotProbedAfterEachEvent(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		const events = 200
		claims := 0
		watched := &slowStore{Store: p.Store(), observe: func(c store.Command) {
			if c.Point == protocol.AttemptClaim || c.Point == protocol.AttemptScan {
				claims++
			}
		}}
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: watched, Workers: 64})
		if err != nil {
			t.Fatal(err)
		}
		for i := range 7 {
			counted(ctx, t, eng, engine.NewTopic[int](fmt.Sprint("idle-", i)), true, 0)
		}
		handled := counted(ctx, t, eng, orders, false, 0)
		for i := range events {
			_, failed := orders.Publish(ctx, eng, i)
			err = errors.Join(err, failed, p.Sleep(ctx, 20*time.Millisecond))
		}
		if err != nil || *handled != events || claims > events/4 {
			t.Errorf("%d events handled, with %d claims in empty topics; %v", *handled, claims, err)
		}
	})
}

// Without prefetching an event takes five round trips.
func TestAnOrderedBacklogTakesAboutOneRoundTripAnEventOnASlowNetwork(t *testing.T) {
	for _, latency := range []time.Duration{time.Millisecond, 20 * time.Millisecond, 100 * time.Millisecond} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			slow := &slowStore{Store: p.Store(), process: p}
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: slow})
			if err != nil {
				t.Fatal(err)
			}
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 200))
			slow.latency = latency
			handled := counted(ctx, t, eng, orders, false, 0)
			if err = errors.Join(err, p.Sleep(ctx, 400*latency)); err != nil || *handled != 200 {
				t.Errorf("%d of 200 events handled in 400 round trips of %v; %v", *handled, latency, err)
			}
		})
	}
}

// Workers that waited for their success would be busy for 72% of the time.
func TestWorkersClaimWhileTheirSuccessIsRecorded(t *testing.T) {
	if busy, _ := drainWithLatency(t, 1500, 5*time.Millisecond); busy < 0.76 {
		t.Errorf("workers are busy for %.0f%% of the time", 100*busy)
	}
}

func TestWorkersStopWhileSuccessesCannotBeRecorded(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		refused := protocol.AttemptSucceed
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Workers: 4, Store: refusing{p.Store(), &refused}})
		if err != nil {
			t.Fatal(err)
		}
		_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 50))
		handled := counted(ctx, t, eng, orders, true, 10*time.Millisecond)
		if err = errors.Join(err, p.Sleep(ctx, 15*time.Second)); err != nil || *handled != 8 {
			t.Errorf("%d handlers ran, want two for each worker; %v", *handled, err)
		}
		refused = "none"
		if _ = p.Sleep(ctx, 30*time.Second); *handled != 50 {
			t.Errorf("%d handlers ran for 50 events", *handled)
		}
	})
}
