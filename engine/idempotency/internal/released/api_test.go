//lint:file-ignore SA1019 These tests are about the deprecated names.

package released

import (
	"context"
	"slices"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisstore"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
	"github.com/fencepost-sim/fencepost/sim/mongosim"
)

func TestAWorldBuiltWithDeprecatedNamesRuns(t *testing.T) {
	world, finished := must(sim.New(sim.Config{Limit: 2 * downtime})), false
	world.Add("worker", func(ctx context.Context, p *sim.Process) error {
		var claims idempotency.Store = must(redisstore.Over(p.Redis(), "billing"))
		guard := must(idempotency.New(idempotency.Config{Store: claims, Host: p.Host()}))
		p.AtClose(guard.Shutdown)
		eng, orders := must(p.Open(ctx, engine.Options{ConsumerGroup: "billing"})), engine.NewTopic[int]("orders")
		charge := func(ctx context.Context, e engine.Event[int]) error { return sim.Effect(ctx, "charge", e.ID) }
		options := engine.SubscribeOptions{Delivery: engine.Delivery(engine.AtMostOnce)}
		subscription := must(sim.Subscribe(ctx, p, eng, orders, options, sim.Handle(p, idempotency.Handler(guard, charge))))
		must(orders.Publish(ctx, eng, 1))
		connection := p.Connect()
		connection.Sleep(ctx, downtime)
		sim.Unsubscribe(connection.Process(), eng, subscription)
		return connection.Exchange(sim.Message{Point: "custom", Apply: func(func()) (int64, error) {
			world.Changed()
			finished = true
			return 0, nil
		}})
	})
	seen := map[journal.Kind]int{}
	for _, event := range world.Run().Events {
		seen[event.Kind]++
	}
	for _, kind := range []journal.Kind{journal.Subscribed, journal.HandlerStarted, journal.EffectPerformed, journal.Unsubscribed} {
		if seen[kind] != 1 || !finished {
			t.Errorf("%d events of kind %v, want 1; finished: %t", seen[kind], kind, finished)
		}
	}
}

func TestCrashesYieldsEachCombination(t *testing.T) {
	afterEffect := func(w explore.Window) bool { return w.Point == sim.PointEffect && w.Position == faults.After }
	for _, crashes := range []int{1, 2} {
		var effects []int
		for run, err := range (explore.Base{}).Crashes(1, crashes, afterEffect) {
			effects = append(effects, scenarios.Outcomes(must(run, err).Journal)[0].Effects)
		}
		if !slices.Equal(effects, []int{crashes + 1}) {
			t.Errorf("%d crashes: effects by run are %v", crashes, effects)
		}
	}
}

func TestDeprecatedValues(t *testing.T) {
	at := func(second uint32) properties.Position {
		return properties.Position{Sequence: bson.Timestamp{T: second}}
	}
	cursors := properties.Cursors{Sequenced: at(2)}
	for name, holds := range map[string]bool{
		"Points": slices.ContainsFunc(engine.Points(), func(s engine.Step) bool {
			return s.Point == engine.PointAttemptClaim && s.Write
		}),
		"BeforeEvent":   cursors.BeforeEvent(at(3)) && !cursors.BeforeEvent(at(2)),
		"Partial":       idempotency.Fingerprint("r1:1:a").Partial() && !idempotency.Fingerprint("c1:a").Partial(),
		"DescribeIndex": document.Text(mongosim.DescribeIndex(store.Index{Name: "due"}), "name") == "due",
		"ResultUnknown": journal.ResultUnknown == journal.Unknown,
	} {
		if !holds {
			t.Errorf("%s has changed", name)
		}
	}
}
