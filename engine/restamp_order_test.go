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

// There are ten batches of two. Events 2 and 18 were restamped before the group subscribed. One
// more is restamped during discovery of the third batch. None may wait for the end of the backlog,
// and none may come early. The first request for restamped events may be lost.
func TestRestampedEventsKeepTheirOrderInABacklog(t *testing.T) {
	for _, plan := range []faults.Plan{{}, {Faults: []faults.Fault{
		{Kind: faults.LoseCall, Process: "process", Point: string(protocol.DiscoveryFetch), Position: faults.Before, Occurrence: 1},
	}}} {
		w, err := sim.New(sim.Config{Limit: time.Minute, Plan: plan})
		if err != nil {
			t.Fatal(err)
		}
		w.Add("process", func(ctx context.Context, p *sim.Process) error {
			start := uint32(w.ServerNow().Unix()) - 1000
			publish := func(name string, firstStamp, stamp uint32) {
				for _, topic := range []string{orders.Name(), "of another group"} {
					event := bson.D{
						{Key: "_id", Value: name + topic}, {Key: "topic", Value: topic}, {Key: "data", Value: 1},
						{Key: "sequence", Value: bson.Timestamp{T: start + stamp, I: 1}},
						{Key: "firstSequence", Value: bson.Timestamp{T: start + firstStamp, I: 1}},
					}
					if firstStamp == stamp {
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
			hooked := hookStore{p.Store(), protocol.DiscoveryLease, func() {
				if batches++; batches == 3 {
					publish("late ", 25, 1050) // later than every stamp so far
				}
			}}
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", DiscoveryBatch: 2, Store: hooked})
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle)
			}
			return err
		})
		w.Run()
		var created []string
		for _, delivery := range w.Model().Documents(sim.Database, "orionjs.pulse.deliveries") {
			created = append(created, document.Text(delivery, "eventId"))
		}
		at := func(name string) int { return slices.Index(created, name+" "+orders.Name()) }
		if len(created) != 21 || at("02") != 1 || at("late") > 10 || at("18") < at("16") {
			t.Errorf("%v: deliveries were made in the order %q", plan, created)
		}
	}
}
