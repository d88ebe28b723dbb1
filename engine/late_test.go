package engine_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// TestEventsThatWereStampedAnewKeepTheirPlaceInABacklog has ten batches of two. Events 2 and 18
// were stamped anew before the group began. One more is stamped anew while the group takes in the
// third batch. None may wait until the others are taken in, and none may come before its time. The
// first request for such events may be lost.
func TestEventsThatWereStampedAnewKeepTheirPlaceInABacklog(t *testing.T) {
	for _, plan := range []faults.Plan{{}, {Faults: []faults.Fault{
		{Kind: faults.LoseCall, Process: "process", Point: string(protocol.DiscoveryFetch), Position: faults.Before, Occurrence: 1},
	}}} {
		w, err := sim.New(sim.Config{Limit: time.Minute, Plan: plan})
		if err != nil {
			t.Fatal(err)
		}
		w.Add("process", func(ctx context.Context, p *sim.Process) error {
			start := uint32(w.ServerNow().Unix()) - 1000
			publish := func(name string, place, stamp uint32) {
				for _, topic := range []string{orders.Name(), "of another group"} {
					event := bson.D{
						{Key: "_id", Value: name + topic}, {Key: "topic", Value: topic}, {Key: "data", Value: 1},
						{Key: "sequence", Value: bson.Timestamp{T: start + stamp, I: 1}}, {Key: "firstSequence", Value: bson.Timestamp{T: start + place, I: 1}},
					}
					if place == stamp {
						event = event[:4]
					}
					if err := insert(ctx, p, "events", event); err != nil {
						t.Error(err)
					}
				}
			}
			for n := uint32(1); n <= 20; n++ {
				stamp := 10 * n
				if n == 2 || n == 18 {
					stamp += 700
				}
				publish(fmt.Sprintf("%02d ", n), 10*n, stamp)
			}
			batches := 0
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", DiscoveryBatch: 2, Store: interrupted{p.Store(), protocol.DiscoveryLease, func() {
				if batches++; batches == 3 {
					publish("late ", 25, 1050) // after all that was written
				}
			}}})
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle)
			}
			return err
		})
		w.Run()
		var made []string
		for _, delivery := range w.Model().Documents(sim.Database, "orionjs.pulse.deliveries") {
			made = append(made, document.Text(delivery, "eventId"))
		}
		at := func(name string) int { return slices.Index(made, name+" "+orders.Name()) }
		if len(made) != 21 || at("02") != 1 || at("late") > 10 || at("18") < at("16") {
			t.Errorf("%v: deliveries were made in the order %q", plan, made)
		}
	}
}
