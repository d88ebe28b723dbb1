package engine_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

func keys(fields ...string) (keys bson.D) {
	for _, field := range fields {
		keys = append(keys, bson.E{Key: field, Value: int32(1)})
	}
	return keys
}

func TestOpenReportsMismatchedIndexes(t *testing.T) {
	name, collection := "pulse_deliveries_group_event_unique", "orionjs.pulse.deliveries"
	right := store.Index{Name: name, Keys: keys("consumerGroup", "eventId"), Unique: true}
	for problem, index := range map[string]store.Index{
		"{eventId: 1, consumerGroup: 1} unique": {
			Name: name, Keys: keys("eventId", "consumerGroup"), Unique: true,
		},
		"{consumerGroup: 1, eventId: 1}": {Name: name, Keys: right.Keys},
		"{consumerGroup: 1, eventId: -1} unique": {
			Name: name, Keys: bson.D{{Key: "consumerGroup", Value: int32(1)}, {Key: "eventId", Value: int32(-1)}},
			Unique: true,
		},
		"{consumerGroup: 1, eventId: 1} unique sparse": {
			Name: name, Keys: right.Keys, Unique: true, Sparse: true,
		},
		"{consumerGroup: 1, eventId: 1} unique hidden": {
			Name: name, Keys: right.Keys, Unique: true, Hidden: true,
		},
		`{consumerGroup: 1, eventId: 1} partialFilterExpression: {"topic":"x"} unique`: {
			Name: name, Keys: right.Keys, Unique: true, Partial: bson.D{{Key: "topic", Value: "x"}},
		},
		"{consumerGroup: 1, eventId: 1} unique collation": {
			Name: name, Keys: right.Keys, Unique: true, Options: bson.D{{Key: "collation", Value: bson.D{{Key: "locale", Value: "de"}}}},
		},
	} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			_, err := p.Store().Run(ctx, store.Command{Kind: store.CreateIndexes, Collection: collection, Indexes: []store.Index{index}})
			if err != nil {
				t.Error(err)
				return
			}
			_, err = p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			var wrong *engine.IndexError
			if !errors.As(err, &wrong) || !errors.Is(err, engine.ErrIndex) {
				t.Errorf("got %v, want an IndexError", err)
				return
			}
			if wrong.Collection != collection || wrong.Index != name || wrong.Actual != problem ||
				wrong.Expected != "{consumerGroup: 1, eventId: 1} unique" {
				t.Errorf("got %v, want it to name %s", err, problem)
			}
			if slices.Contains(wrong.Unwrap(), nil) { // Unwrap must not return nil errors
				t.Errorf("it wraps %v", wrong.Unwrap())
			}
		})
	}
}

func TestOpenRejectsAnIndexWithAnotherTTL(t *testing.T) {
	other := int32(3600)
	inside(t, func(ctx context.Context, p *sim.Process) {
		_, err := p.Store().Run(ctx, store.Command{Kind: store.CreateIndexes, Collection: "orionjs.pulse.events", Indexes: []store.Index{
			{Name: "pulse_events_expires_at_ttl", Keys: keys("expiresAt"), ExpireAfterSeconds: &other},
		}})
		if err == nil {
			_, err = p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		}
		if !errors.Is(err, engine.ErrIndex) ||
			!strings.Contains(err.Error(), "{expiresAt: 1} expireAfterSeconds: 0, found {expiresAt: 1} expireAfterSeconds: 3600") {
			t.Errorf("got %v", err)
		}
	})
}

// An administrator created the index, and a server refuses the same index under a second name.
func TestAnIndexMayHaveAnotherName(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		_, err := p.Store().Run(ctx, store.Command{Kind: store.CreateIndexes, Collection: "orionjs.pulse.events", Indexes: []store.Index{
			{Name: "by_topic", Keys: bson.D{{Key: "topic", Value: int64(1)}, {Key: "sequence", Value: 1.0}, {Key: "_id", Value: int32(1)}}},
		}})
		if err == nil {
			_, err = p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		}
		if err != nil {
			t.Error(err)
		}
	})
}

func TestOpenRejectsAStricterUniqueIndex(t *testing.T) {
	for _, c := range []struct {
		collection string
		keys       bson.D
		refused    bool
	}{
		{"events", keys("data.order"), true},
		{"events", keys("topic", "_id"), false},
		{"deliveries", keys("eventId"), true},
		{"deliveries", keys("topic", "eventId", "consumerGroup"), false},
		{"history", keys("deliveryId"), true},
		{"history", keys("consumerGroup", "topic", "status", "lockedUntil"), true}, // the engine has a non-unique index on these
	} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			_, err := p.Store().Run(ctx, store.Command{
				Kind: store.CreateIndexes, Collection: "orionjs.pulse." + c.collection,
				Indexes: []store.Index{{Name: "stricter", Keys: c.keys, Unique: true}},
			})
			if err == nil {
				_, err = p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			}
			if refused := errors.Is(err, engine.ErrIndex) &&
				strings.Contains(err.Error(), "index stricter"); refused != c.refused || err != nil && !refused {
				t.Errorf("%v of %s: got %v", c.keys, c.collection, err)
			}
		})
	}
}

func TestOpenRejectsAFullIndexInPlaceOfAPartialOne(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		_, err := p.Store().Run(ctx, store.Command{Kind: store.CreateIndexes, Collection: "orionjs.pulse.events", Indexes: []store.Index{
			{Name: "fencepost_events_unsettled", Keys: keys("topic", "unsettled", "sequence", "_id")},
		}})
		if err == nil {
			_, err = p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		}
		if !errors.Is(err, engine.ErrIndex) ||
			!strings.Contains(err.Error(), `_id: 1} partialFilterExpression: {"unsettled":true}, found {`) {
			t.Errorf("got %v", err)
		}
	})
}

func TestOpenReportsDataThatViolatesAUniqueIndex(t *testing.T) {
	others := []store.Index{
		{Name: "pulse_subscriptions_ordered_lease", Keys: keys("consumerGroup", "orderedLockedUntil")},
		{Name: "pulse_subscriptions_discovery_lease", Keys: keys("consumerGroup", "discoveryLockedUntil")},
	}
	for _, existing := range [][]store.Index{nil, others} {
		wantDuplicateKeyError(t, existing)
	}
}

func wantDuplicateKeyError(t *testing.T, existing []store.Index) {
	t.Helper()
	inside(t, func(ctx context.Context, p *sim.Process) {
		row := func(id string) bson.D {
			return bson.D{{Key: "_id", Value: id}, {Key: "consumerGroup", Value: "billing"}, {Key: "topic", Value: "order.created"}}
		}
		_, err := p.Store().Run(ctx, store.Command{
			Kind: store.Insert, Collection: "orionjs.pulse.subscriptions", Documents: []bson.D{row("a"), row("b")},
		})
		if err == nil && len(existing) > 0 {
			_, err = p.Store().Run(ctx, store.Command{
				Kind: store.CreateIndexes, Collection: "orionjs.pulse.subscriptions", Indexes: existing,
			})
		}
		if err != nil {
			t.Error(err)
			return
		}
		_, err = p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if !errors.Is(err, engine.ErrIndex) || !store.HasCode(err, store.CodeDuplicateKey) {
			t.Errorf("got %v, want an IndexError caused by a duplicate key", err)
			return
		}
		for _, want := range []string{
			"orionjs.pulse.subscriptions", "pulse_subscriptions_group_topic_unique",
			"{consumerGroup: 1, topic: 1} unique", "billing",
		} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("the error does not name %s: %v", want, err)
			}
		}
	})
}

func TestReplicasThatStartTogetherCreateEveryIndexOnce(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		for range 3 {
			if _, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"}); err != nil {
				t.Error(err)
			}
		}
		// with _id_
		want := map[string]int{"events": 7, "subscriptions": 4, "deliveries": 9, "history": 13}
		for name, n := range want {
			reply, err := p.Store().Run(ctx, store.Command{Kind: store.ListIndexes, Collection: "orionjs.pulse." + name})
			if err != nil || len(reply.Documents) != n {
				t.Errorf("%s has %d indexes (%v), want %d", name, len(reply.Documents), err, n)
			}
		}
	})
}

func TestConcurrentlyCreatedIndexIsValidated(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		created := false
		other := store.Command{Kind: store.CreateIndexes, Collection: "orionjs.pulse.events", Indexes: []store.Index{
			{Name: "pulse_events_topic_created_id", Keys: keys("topic")},
		}}
		_, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: hookStore{p.Store(), protocol.CreateIndexes, func() {
			if !created {
				created = true
				if _, err := p.Store().Run(ctx, other); err != nil {
					t.Error(err)
				}
			}
		}}})
		var wrong *engine.IndexError
		if !errors.As(err, &wrong) || wrong.Actual != "{topic: 1}" {
			t.Errorf("got %v, want an IndexError", err)
		}
	})
}

// The request is lost once, as in an election.
func TestIndexCreationIsRetried(t *testing.T) {
	lost := faults.Fault{
		Kind: faults.LoseCall, Process: "process", Point: string(protocol.CreateIndexes), Position: faults.Before,
		Occurrence: 1,
	}
	w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: []faults.Fault{lost}}})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		_, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			t.Error(err)
		}
		return err
	})
	w.Run()
}

func TestChangeStreamsRequiredFailsOnAStandalone(t *testing.T) {
	for mode, fails := range map[engine.ChangeStreams]bool{
		engine.ChangeStreamsRequired: true, engine.ChangeStreamsAuto: false, engine.ChangeStreamsDisabled: false,
	} {
		w, err := sim.New(sim.Config{Standalone: true, Limit: 1})
		if err != nil {
			t.Fatal(err)
		}
		w.Add("process", func(ctx context.Context, p *sim.Process) error {
			_, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ChangeStreams: mode})
			if fails {
				wantConfigurationError(t, err, "Options.ChangeStreams")
			} else if err != nil {
				t.Errorf("%s: %v", mode, err)
			}
			return nil
		})
		w.Run()
	}
}

// refusingStore fails the commands that refuses selects, with the given error code.
type refusingStore struct {
	store.Store
	code    int32
	refuses func(store.Command) bool
}

func (s refusingStore) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	if s.refuses(command) {
		return store.Reply{}, &store.Error{Code: s.code, Message: "refused"}
	}
	return s.Store.Run(ctx, command)
}

func TestOpenNamesTheMissingServerFeature(t *testing.T) {
	for what, refuses := range map[string]func(store.Command) bool{
		"$$NOW":      func(c store.Command) bool { return c.Kind == store.FindAndModify && len(c.Pipeline) > 0 },
		"$unionWith": func(c store.Command) bool { return c.Kind == store.Aggregate },
	} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			_, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: refusingStore{p.Store(), 303, refuses}})
			var wrong *engine.ConfigurationError
			if !errors.As(err, &wrong) || !strings.Contains(err.Error(), what) || !strings.Contains(err.Error(), "MongoDB 5.0 or newer") {
				t.Errorf("got %v, want it to name %s", err, what)
			}
		})
	}
}

func TestOpenReturnsEveryAuthorizationError(t *testing.T) {
	for _, router := range []bool{false, true} {
		for nth, more := 1, true; more; nth++ {
			inside(t, func(ctx context.Context, p *sim.Process) {
				sent, server := 0, p.Store()
				if router {
					server = cluster{Store: server, hellos: new(int), process: p}
				}
				isNth := func(c store.Command) bool {
					if c.Kind == store.CollStats {
						return false // Optional: existing roles may lack it. See cluster_test.go.
					}
					sent++
					return sent == nth
				}
				_, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: refusingStore{server, 13, isNth}})
				if more = sent >= nth; more != store.HasCode(err, 13) || !more && err != nil {
					t.Errorf("command %d of %d is forbidden, and Open returns %v", nth, sent, err)
				}
				if !more && sent < 10 {
					t.Errorf("%d commands", sent)
				}
			})
		}
	}
}

// A group subscribes behind an unsettled event, and then changes its policy.
func TestSubscribeReturnsEveryAuthorizationError(t *testing.T) {
	for version, commands := range []int{12, 2} {
		for nth, more := 1, true; more; nth++ {
			inside(t, func(ctx context.Context, p *sim.Process) {
				sent := 0
				isNth := func(c store.Command) bool {
					part, _, _ := strings.Cut(string(c.Point), ".")
					listsAllGroups := c.Point == protocol.SubscriptionGroups && c.Filter == nil
					if part == "startup" || part == "collect" || part == "retention" || listsAllGroups {
						return false
					}
					sent++
					return sent == nth
				}
				former, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
				err = errors.Join(err, insertUnsettled(ctx, p, p.World().ServerNow(), 1))
				if err == nil && version > 0 {
					_, err = orders.Subscribe(ctx, former, engine.SubscribeOptions{OffsetReset: engine.Latest}, handle)
					err = errors.Join(err, former.Close(ctx))
				}
				eng, failure := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: refusingStore{p.Store(), 13, isNth}})
				if err = errors.Join(err, failure); err == nil {
					_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Version: version, OffsetReset: engine.Latest}, handle)
				}
				if more = sent >= nth; more != store.HasCode(err, 13) || !more && (err != nil || sent != commands) {
					t.Errorf("version %d: command %d of %d is forbidden, and Subscribe returns %v", version, nth, sent, err)
				}
			})
		}
	}
}

// The event has a field name that MongoDB 4.4 rejects.
func TestMongoDB50AndLaterAreAccepted(t *testing.T) {
	prices := engine.NewTopic[map[string]any]("price.changed")
	for _, version := range mongosim.Versions {
		w, err := sim.New(sim.Config{Version: string(version), Limit: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		ran := false
		w.Add("process", func(ctx context.Context, p *sim.Process) error {
			ran = true
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			if version == mongosim.V44 {
				wantConfigurationError(t, err, "Options.Store")
				if !strings.Contains(err.Error(), `begins with $"; it must be MongoDB 5.0 or newer`) {
					t.Errorf("it does not say why: %v", err)
				}
				return nil
			}
			if err == nil {
				_, err = prices.Publish(ctx, eng, map[string]any{"new": map[string]any{"$": 7}})
			}
			if err != nil {
				t.Errorf("%s: %v", version, err)
			}
			return nil
		})
		if w.Run(); !ran {
			t.Errorf("%s: the process did not run", version)
		}
	}
}

// Readers of the server's log rely on the name, and so do proxies that inject faults.
func TestEveryCommandNamesItsStep(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := consume(ctx, p, engine.SubscribeOptions{})
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		return err
	})
	for _, event := range w.Run().Events {
		if command, is := event.Data.(*journal.Command); is && event.Kind == journal.Issued &&
			!slices.ContainsFunc(protocol.Steps(), func(step protocol.Step) bool { return string(step.Point) == command.Point }) {
			t.Errorf("%s of %s is sent as step %q", command.Name, command.Collection, command.Point)
		}
	}
}
