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
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// subscribeEach subscribes one process for each of the options, a second apart. It returns each
// one's effective options and error.
func subscribeEach(t *testing.T, options ...engine.SubscribeOptions) (got []engine.SubscribeOptions, errs []error, w *sim.World) {
	t.Helper()
	return subscribeEachWithRetention(t, make([]time.Duration, len(options)), options...)
}

func subscribeEachWithRetention(
	t *testing.T, retentions []time.Duration, options ...engine.SubscribeOptions,
) (got []engine.SubscribeOptions, errs []error, w *sim.World) {
	t.Helper()
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	got, errs = make([]engine.SubscribeOptions, len(options)), make([]error, len(options))
	for i := range options {
		w.Add("replica-"+string(rune('1'+i)), func(ctx context.Context, p *sim.Process) error {
			if err := p.Sleep(ctx, time.Duration(i)*time.Second); err != nil {
				return err
			}
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", HistoryRetention: retentions[i]})
			if err != nil {
				return err
			}
			subscription, err := orders.Subscribe(ctx, eng, options[i], handle)
			if errs[i] = err; err == nil {
				got[i] = subscription.Options()
			}
			return nil
		})
	}
	w.Run()
	return got, errs, w
}

func TestHighestPolicyVersionWins(t *testing.T) {
	got, errs, w := subscribeEach(t,
		engine.SubscribeOptions{MaxRetries: 1},
		engine.SubscribeOptions{MaxRetries: 5, RetryDelay: 3 * time.Second, RetryMultiplier: 3, Version: 2},
		engine.SubscribeOptions{MaxRetries: 9, Version: 1},
		engine.SubscribeOptions{MaxRetries: 5, RetryDelay: 3 * time.Second, RetryMultiplier: 3, Version: 2},
	)
	for i, want := range []struct{ version, retries int }{{0, 1}, {2, 5}, {2, 5}, {2, 5}} {
		if errs[i] != nil || got[i].Version != want.version || got[i].MaxRetries != want.retries {
			t.Errorf("replica %d: %+v, %v; want %+v", i+1, got[i], errs[i], want)
		}
	}
	if got[2].RetryDelay != 3*time.Second || got[2].RetryMultiplier != 3 {
		t.Errorf("the lower version retries after %v, and each time %v times as long", got[2].RetryDelay, got[2].RetryMultiplier)
	}
	stored := w.Model().Documents(sim.Database, "orionjs.pulse.subscriptions")
	if len(stored) != 1 || document.Get(stored[0], "configVersion") != int64(2) || document.Get(stored[0], "maxRetries") != int64(5) {
		t.Errorf("stored is %v", stored)
	}
}

// policyRaceStore acts as if other replicas replaced the policy just before this one, a number of
// times.
type policyRaceStore struct {
	store.Store
	conflicts *int
}

func (s policyRaceStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == protocol.SubscriptionReplace && *s.conflicts > 0 {
		*s.conflicts--
		_, err := s.Store.Run(ctx, store.Command{
			Kind: store.Update, Collection: c.Collection, Filter: bson.D{{Key: "topic", Value: orders.Name()}},
			Update: bson.D{{Key: "$inc", Value: bson.D{{Key: "configVersion", Value: int64(1)}}}},
		})
		if err != nil {
			return store.Reply{}, err
		}
	}
	return s.Store.Run(ctx, c)
}

// The group has two topics, of which one gets a new policy.
func TestPolicyReplacementRetriesOnConflict(t *testing.T) {
	for others, want := range map[int]string{9: "", 10: "keeps changing concurrently"} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			old, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			for _, topic := range []engine.Topic[int]{engine.NewTopic[int]("order.paid"), orders} {
				if err == nil {
					_, err = topic.Subscribe(ctx, old, engine.SubscribeOptions{}, handle)
				}
			}
			eng, failure := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: policyRaceStore{p.Store(), &others}})
			if err = errors.Join(err, failure, p.Sleep(ctx, 10*time.Second)); err != nil {
				t.Error(err)
				return
			}
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Version: 100}, handle)
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
			for _, stored := range p.World().Model().Documents(sim.Database, "orionjs.pulse.subscriptions") {
				version, now := document.Get(stored, "configVersion"), bson.NewDateTimeFromTime(p.World().ServerNow())
				replaced := version == int64(100) && document.Get(stored, "updatedAt") == now
				if is := document.Text(stored, "topic") == orders.Name() && err == nil; is != replaced || !is && version == int64(100) {
					t.Errorf("after %v: stored is %v", err, stored)
				}
			}
		})
	}
}

// Two replicas bring the new policy. The second is refused unless the first stored all of it.
func TestEachPartOfThePolicyCanBeReplaced(t *testing.T) {
	old := engine.SubscribeOptions{MaxRetries: 1, RetryDelay: time.Second, RetryMultiplier: 2, OffsetReset: engine.Earliest}
	for name, change := range map[string]func(*engine.SubscribeOptions) (retention time.Duration){
		"retries":    func(o *engine.SubscribeOptions) time.Duration { o.MaxRetries = 2; return 0 },
		"delay":      func(o *engine.SubscribeOptions) time.Duration { o.RetryDelay = time.Minute; return 0 },
		"multiplier": func(o *engine.SubscribeOptions) time.Duration { o.RetryMultiplier = 3; return 0 },
		"offset":     func(o *engine.SubscribeOptions) time.Duration { o.OffsetReset = engine.Latest; return 0 },
		"retention":  func(*engine.SubscribeOptions) time.Duration { return time.Hour },
	} {
		changed := old
		changed.Version = 1
		retention := change(&changed)
		_, errs, _ := subscribeEachWithRetention(t, []time.Duration{0, retention, retention}, old, changed, changed)
		if errors.Join(errs...) != nil {
			t.Errorf("%s: %v", name, errs)
		}
	}
}

// A replica sets a retention of two minutes and closes. Then the old replica handles an event and
// ends a leftover attempt. Its other topic keeps the old retention.
func TestOldReplicaUsesTheGroupsHistoryRetention(t *testing.T) {
	const short, long = time.Minute, 2 * time.Minute
	paid := engine.NewTopic[int]("order.paid")
	w, err := sim.New(sim.Config{Limit: 10 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	for version, kept := range []time.Duration{short, long} {
		w.Add(fmt.Sprint("replica-", version), func(ctx context.Context, p *sim.Process) error {
			err := p.Sleep(ctx, time.Duration(version)*time.Second)
			if err != nil {
				return err
			}
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", HistoryRetention: kept})
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Version: version}, handle)
			}
			if err == nil && version == 1 {
				return eng.Close(ctx)
			}
			if err == nil {
				_, err = paid.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
			}
			if err == nil {
				err = p.Sleep(ctx, 10*time.Second)
			}
			for _, topic := range []engine.Topic[int]{orders, paid} {
				if err == nil {
					_, err = topic.Publish(ctx, eng, 1)
				}
			}
			_, leftover := oldDelivery("removed", nil, nil)
			return errors.Join(err, insert(ctx, p, "history", leftover))
		})
	}
	kept := keptFor(w.Run())
	for topic, want := range map[string]time.Duration{orders.Name(): long, paid.Name(): short} {
		for _, got := range kept[topic] {
			if got < want || got > want+short { // the TTL monitor runs once a minute
				t.Errorf("the history of %s is kept for %v, want %v", topic, got, want)
			}
		}
	}
	if len(kept[orders.Name()]) != 3 || len(kept[paid.Name()]) != 2 {
		t.Errorf("kept for %v, want two deliveries and three attempts", kept)
	}
}

// keptFor returns, by topic, how long after its end each delivery and attempt was deleted.
func keptFor(run *journal.Journal) map[string][]time.Duration {
	kept, ended, topics := map[string][]time.Duration{}, map[string]time.Duration{}, map[string]string{}
	for _, event := range run.Events {
		switch write, _ := event.Data.(*journal.Write); {
		case write == nil:
		case event.Kind != journal.Wrote && topics[write.Key] != "":
			kept[topics[write.Key]] = append(kept[topics[write.Key]], event.Time-ended[write.Key])
		case document.Has(write.Document, "endedAt") && topics[write.Key] == "":
			ended[write.Key], topics[write.Key] = event.Time, document.Text(write.Document, "topic")
		}
	}
	return kept
}

func TestConflictingAndImmutablePolicyChangesAreRejected(t *testing.T) {
	for name, c := range map[string]struct {
		second engine.SubscribeOptions
		want   string
	}{
		"another number of retries": {engine.SubscribeOptions{MaxRetries: 2}, "use a higher SubscribeOptions.Version"},
		"another order": {
			engine.SubscribeOptions{Unordered: true, Version: 7},
			"the order and delivery can only change with another consumer group",
		},
		"another delivery": {
			engine.SubscribeOptions{Delivery: engine.AtMostOnce, Version: 7},
			"the order and delivery can only change with another consumer group",
		},
		"a version below zero": {engine.SubscribeOptions{Version: -1}, "it must be 0 to 1000000000"},
	} {
		_, errs, _ := subscribeEach(t, engine.SubscribeOptions{}, c.second)
		var refused *engine.ConfigurationError
		if errs[0] != nil || !errors.As(errs[1], &refused) || !strings.Contains(errs[1].Error(), c.want) {
			t.Errorf("%s: %v", name, errs)
		}
	}
}

func TestReplicasAgreeOnTheRetentionOfHistory(t *testing.T) {
	_, errs, _ := subscribeEachWithRetention(t, []time.Duration{time.Hour, engine.KeepForever}, engine.SubscribeOptions{},
		engine.SubscribeOptions{})
	if errs[0] != nil || errs[1] == nil || !strings.Contains(errs[1].Error(), "historyRetentionMs: 3600000") {
		t.Errorf("got %v", errs)
	}
	_, errs, w := subscribeEachWithRetention(t, []time.Duration{time.Hour, engine.KeepForever}, engine.SubscribeOptions{},
		engine.SubscribeOptions{Version: 1})
	stored := w.Model().Documents(sim.Database, "orionjs.pulse.subscriptions")
	if errs[1] != nil || document.Get(stored[0], "historyRetentionMs") != int64(-1) {
		t.Errorf("got %v, stored %v", errs, stored)
	}
}

// One replica switches to KeepForever while another has completed a delivery but not yet set its
// expiry. There is also a leftover attempt.
func TestSwitchToKeepForeverStopsPendingExpiries(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 10 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	for version, keep := range []time.Duration{0, engine.KeepForever} {
		w.Add(fmt.Sprint("replica-", version), func(ctx context.Context, p *sim.Process) error {
			err := p.Sleep(ctx, time.Duration(version)*time.Second)
			if err != nil {
				return err
			}
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", HistoryRetention: keep})
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Version: version}, handle)
			}
			if err == nil && version == 0 {
				_, err = orders.Publish(ctx, eng, 1)
			}
			if _, leftover := oldDelivery("removed", nil, nil); err == nil && version == 1 {
				err = insert(ctx, p, "history", leftover)
			}
			return err
		})
	}
	for _, event := range w.Run().Events {
		if event.Kind == journal.Issued && event.Time > 5*time.Minute &&
			event.Data.(*journal.Command).Point == string(protocol.RetentionScan) {
			t.Errorf("at %v a process scans for history to delete", event.Time)
		}
	}
	for collection, want := range map[string]int{"deliveries": 1, "history": 2} {
		kept := w.Model().Documents(sim.Database, "orionjs.pulse."+collection)
		if len(kept) != want || slices.ContainsFunc(kept, func(one bson.D) bool {
			return !document.Has(one, "endedAt") || document.Has(one, "expiresAt")
		}) {
			t.Errorf("%s: %v", collection, kept)
		}
	}
}

var pulseSubscription = bson.D{
	{Key: "_id", Value: "of Pulse"}, {Key: "consumerGroup", Value: "billing"}, {Key: "topic", Value: orders.Name()},
	{Key: "ordered", Value: true}, {Key: "offsetReset", Value: "latest"}, {Key: "delivery", Value: "at-least-once"},
	{Key: "maxRetries", Value: int32(3)}, {Key: "retryDelayMs", Value: int32(1000)}, {Key: "retryBackoffMultiplier", Value: int32(2)},
}

func TestAGroupIsRefusedWhileANewerPulseHasDeliveriesOfIt(t *testing.T) {
	for _, c := range []struct {
		group, topic, state string
		refused             bool
	}{
		{"billing", orders.Name(), "v2-pending", true},
		{"billing", orders.Name(), "v2-processing", true},
		{"billing", orders.Name(), "v2-success", false},
		{"shipping", orders.Name(), "v2-pending", false},
		{"billing", "order.paid", "v2-pending", false},
	} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			delivery := bson.D{
				{Key: "_id", Value: "of Pulse"}, {Key: "eventId", Value: "old"},
				{Key: "consumerGroup", Value: c.group}, {Key: "topic", Value: c.topic}, {Key: "status", Value: c.state},
			}
			err = errors.Join(err, insert(ctx, p, "subscriptions", pulseSubscription), insert(ctx, p, "deliveries", delivery))
			if err != nil {
				t.Fatal(err)
			}
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
			if refused := errors.Is(err, engine.ErrConfiguration) &&
				strings.Contains(err.Error(), "Pulse 4.5 or later"); refused != c.refused || !refused && err != nil {
				t.Errorf("%+v: Subscribe returned %v", c, err)
			}
		})
	}
}

// Pulse stores neither a version nor a history retention, so the process's retention applies. A
// higher version replaces the subscription.
func TestPulseSubscriptionIsAdopted(t *testing.T) {
	for retention, version := range map[time.Duration]int{10 * time.Second: 0, 30 * time.Second: 1, engine.KeepForever: 0} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", HistoryRetention: retention})
			if err == nil {
				err = insert(ctx, p, "subscriptions", pulseSubscription)
			}
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Version: version}, handle)
			}
			if err == nil {
				_, err = orders.Publish(ctx, eng, 1)
			}
			if err = errors.Join(err, p.Sleep(ctx, 50*time.Second)); err != nil {
				t.Error(err)
			}
			kept := keptFor(p.World().Journal())[orders.Name()]
			if (len(kept) == 0) != (retention == engine.KeepForever) || len(kept) > 0 && (kept[0] < retention || kept[0] >= retention+20*time.Second) {
				t.Errorf("version %d, history is kept for %v, want %v", version, kept, retention)
			}
		})
	}
}
