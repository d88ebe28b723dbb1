package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// legacyEvent returns an event as Pulse before 4.4 stores it.
func legacyEvent(id string, createdAt time.Time) bson.D {
	return bson.D{
		{Key: "_id", Value: id}, {Key: "topic", Value: "jobs"}, {Key: "data", Value: id},
		{Key: "createdAt", Value: bson.NewDateTimeFromTime(createdAt)},
	}
}

// legacySettings makes scans for legacy events frequent.
func (s *fixture) legacySettings() engine.Options {
	options := s.settings("a")
	options.LockTimeout = 100 * time.Millisecond * s.scale()
	return options
}

// now returns the platform's time, read from a newly published event.
func (s *fixture) now(eng *engine.Engine) time.Time {
	id := s.publish(eng, "now")[0]
	at, _ := document.Get(s.find("events", bson.D{{Key: "_id", Value: id}})[0], "createdAt").(bson.DateTime)
	return at.Time()
}

var inOrder = engine.SubscribeOptions{OffsetReset: engine.Earliest}

func TestConformanceLegacy(t *testing.T) {
	t.Parallel()
	conform(t, "a legacy event a millisecond after the cursor is delivered after one with a sequence", func(s *fixture) {
		eng := s.engine(s.legacySettings())
		then := s.now(eng).Add(-time.Hour)
		s.insert("events", legacyEvent("old", then))
		seen := s.calls()
		s.subscribe(eng, engine.SubscribeOptions{OffsetReset: engine.Latest}, seen.handler(0))
		s.publish(eng, "new")
		s.until("new", func() bool { return seen.list() == "new1" })
		s.insert("events", legacyEvent("next", then.Add(time.Millisecond)))
		s.until("next", func() bool { return seen.list() == "new1 next1" })
	})
	conform(t, "forty legacy events of one millisecond go in the order of their ids", func(s *fixture) {
		eng := s.engine(s.legacySettings())
		then := s.now(eng)
		var want []string
		for i := range 40 {
			want = append(want, fmt.Sprintf("e%02d1", i))
		}
		for i := range 40 {
			s.insert("events", legacyEvent(fmt.Sprintf("e%02d", (i*7)%40), then))
		}
		seen := s.calls()
		s.subscribe(eng, inOrder, seen.handler(0))
		s.until("all", func() bool { return seen.count() == 41 })
		got := slices.DeleteFunc(strings.Fields(seen.list()), func(call string) bool { return call == "now1" })
		s.want("order", strings.Join(got, " "), strings.Join(want, " "))
	})
	conform(t, "legacy events of one second go in the order of their creation", func(s *fixture) {
		eng := s.engine(s.legacySettings())
		then := s.now(eng).Add(-time.Hour).Truncate(time.Second)
		for i, id := range []string{"c", "b", "a"} {
			s.insert("events", legacyEvent(id, then.Add(time.Duration(i)*time.Millisecond)))
		}
		seen := s.calls()
		s.subscribe(eng, inOrder, seen.handler(0))
		s.until("all", func() bool { return seen.count() == 4 })
		s.want("order", strings.TrimSpace(strings.ReplaceAll(seen.list()+" ", "now1 ", "")), "c1 b1 a1")
	})
}

func TestLegacyEventFromASlowClockIsNotSkipped(t *testing.T) {
	for offset, window := range map[engine.OffsetReset]time.Duration{engine.Earliest: 10 * time.Minute, engine.Latest: time.Hour} {
		conform(t, string(offset), func(s *fixture) {
			options := s.legacySettings()
			options.LegacyWindow = window
			eng := s.engine(options)
			now := s.now(eng)
			seen := s.calls()
			s.subscribe(eng, engine.SubscribeOptions{OffsetReset: offset, Unordered: true}, seen.handler(0))
			s.insert("events", legacyEvent("old", now.Add(-window*8/20)), legacyEvent("ahead", now.Add(5*time.Minute)))
			s.until("ahead", func() bool { return strings.Contains(seen.list(), "ahead1") })
			s.insert("events", legacyEvent("behind", now.Add(-window/2)))
			s.until("behind", func() bool { return strings.Contains(seen.list(), "behind1") })
			if err := eng.Close(s.ctx); err != nil {
				s.Fatal(err)
			}
			// A new process has only the group's cursor to go by.
			s.insert("events", legacyEvent("later", now.Add(-window*9/20)))
			s.subscribe(s.engine(options), engine.SubscribeOptions{OffsetReset: offset, Unordered: true}, seen.handler(0))
			s.until("later", func() bool { return strings.Contains(seen.list(), "later1") })
			s.want("calls of ahead", strings.Count(seen.list(), "ahead1"), 1)
			s.want("calls of behind", strings.Count(seen.list(), "behind1"), 1)
		})
	}
}

// A legacy backlog is read in batches, even if all events have the same date. It does not block
// events that have a sequence.
func TestLegacyBacklogBlocksNothing(t *testing.T) {
	conformOnReplicaSets(t, "backlog", func(s *fixture) {
		options := s.legacySettings()
		options.DiscoveryBatch, options.Workers = 10, 1
		eng := s.engine(options)
		now := s.now(eng)
		var backlog []bson.D
		for i := range 105 {
			backlog = append(backlog, legacyEvent(fmt.Sprintf("e%03d", i), now.Add(-time.Hour)))
		}
		s.insert("events", backlog...)
		seen := s.calls()
		s.subscribe(eng, engine.SubscribeOptions{OffsetReset: engine.Earliest, Unordered: true}, seen.handler(0))
		s.until("all", func() bool { return seen.count() == 106 })
		s.until("cursor", func() bool {
			return document.Text(s.find("subscriptions", bson.D{})[0], "cursorEventId") == "e104"
		})
		s.want("deliveries", s.count("deliveries", bson.D{}), 106)
	})
}

// The dates in the documents of a legacy event may be from any year.
func TestLegacyEventsFromBeforeTheEpochAndFromFarAheadAreDelivered(t *testing.T) {
	conform(t, "years", func(s *fixture) {
		eng := s.engine(s.legacySettings())
		seen := s.calls()
		for i, year := range []int{2300, 2106, 1900, 1969, 1970} {
			s.insert("events", legacyEvent(fmt.Sprintf("%c%d-", 'a'+i, year), time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)))
		}
		s.subscribe(eng, inOrder, seen.handler(0))
		s.until("all", func() bool { return seen.count() == 5 })
		s.want("order", seen.list(), "c1900-1 d1969-1 e1970-1 b2106-1 a2300-1")
	})
}

func TestALegacyEventIsFoundSoonWithoutChangeStreams(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		found := time.Duration(-1)
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ChangeStreams: engine.ChangeStreamsDisabled})
		if err == nil {
			_, err = jobs.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(context.Context, engine.Event[string]) error {
				found = p.World().Now()
				return nil
			})
		}
		err = errors.Join(err, p.Sleep(ctx, 10*time.Second), insert(ctx, p, "events", legacyEvent("old", p.World().ServerNow())))
		if err = errors.Join(err, p.Sleep(ctx, 40*time.Second)); err != nil || found < 0 || found > 14*time.Second {
			t.Errorf("an event of the tenth second was found at %v; %v", found, err)
		}
	})
}

// Two processes discover the same events. One closes before the last event is stored.
func TestTakeoverSkipsDiscoveredLegacyEvents(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 5 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	found := time.Duration(-1)
	consume := func(ctx context.Context, p *sim.Process) (*engine.Engine, error) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", DiscoveryBatch: 2, ChangeStreams: engine.ChangeStreamsDisabled})
		if err == nil {
			_, err = jobs.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true},
				func(_ context.Context, event engine.Event[string]) error {
					if event.Data == "last" {
						found = w.Now()
					}
					return nil
				})
		}
		return eng, err
	}
	w.Add("first", func(ctx context.Context, p *sim.Process) error {
		eng, err := consume(ctx, p)
		for n := 0; n < 40 && err == nil; n++ {
			err = insert(ctx, p, "events", legacyEvent(fmt.Sprintf("e%02d", n), w.ServerNow()))
		}
		if err = errors.Join(err, p.Sleep(ctx, 20*time.Second)); err == nil {
			err = eng.Close(ctx)
		}
		return errors.Join(err, insert(ctx, p, "events", legacyEvent("last", w.ServerNow())))
	})
	w.Add("second", func(ctx context.Context, p *sim.Process) error {
		_, err := consume(ctx, p)
		return err
	})
	if w.Run(); found < 20*time.Second || found > 24*time.Second {
		t.Errorf("an event of the 20th second was found at %v", found)
	}
}
