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

func TestALateBatchIsRestampedWithFewCommandsAndKeepsItsOrder(t *testing.T) {
	const events = 200
	late := "stall process=any point=event.publish position=unanswered span=12s\n"
	for plan, commands := range map[string]int{
		late: 1,
		late + "stall process=any point=event.restamp position=unanswered span=100s": 3, // then in halves
	} {
		parsed, err := faults.Parse(plan)
		if err != nil {
			t.Fatal(err)
		}
		runInVirtualTime(t, sim.Config{Plan: parsed}, func(s *fixture) {
			options := quietly("shop")
			sent := s.tally(&options)
			ids := s.publishAll(s.engine(options), make([]engine.Message[string], events)...)
			s.want("restamps", sent[protocol.EventRestamp], commands)
			stamps := map[string]bson.Timestamp{}
			for _, event := range s.find("events", bson.D{{Key: "firstSequence", Value: bson.D{{Key: "$exists", Value: true}}}}) {
				stamps[document.Text(event, "_id")] = document.Get(event, "sequence").(bson.Timestamp)
			}
			s.want("restamped events", len(stamps), events)
			s.want("in order", slices.IsSortedFunc(ids, func(a, b string) int { return stamps[a].Compare(stamps[b]) }), true)
		})
	}
}
