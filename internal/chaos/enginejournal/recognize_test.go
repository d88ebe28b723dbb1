package enginejournal

import (
	"context"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
)

// recognizing notes what each step of the engine is recognized as.
type recognizing struct {
	store.Store
	as map[[2]store.Point]bool
}

func (s recognizing) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	s.as[[2]store.Point{command.Point, recognize(command)}] = true
	return s.Store.Run(ctx, command)
}

// startSchedule sends the command of a periodic job, which no load has.
func startSchedule(t *testing.T, as map[[2]store.Point]bool) {
	w, err := sim.New(sim.Config{Limit: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: recognizing{p.Store(), as}})
		if err == nil {
			_, err = engine.NewTopic[string]("ticks").Schedule(ctx, eng, engine.ScheduleOptions{Every: time.Hour}, time.Time.String)
		}
		return err
	})
	w.Run()
}

func TestEveryWriteOfTheEngineIsRecognizedWithoutItsComment(t *testing.T) {
	as := map[[2]store.Point]bool{}
	bug := scenarios.Bug{Decorate: func(_ string, inner store.Store) store.Store { return recognizing{inner, as} }}
	for _, load := range explore.Loads() {
		if _, err := load.Workload.Run(load.Plan, 1, bug); err != nil {
			t.Fatal(err)
		}
	}
	startSchedule(t, as)
	// These create no document, or are the same command as another step.
	alike := map[store.Point]store.Point{
		protocol.CreateCollection: "", protocol.CreateIndexes: "", protocol.SubscriptionInherit: protocol.DeliveryCreate,
		protocol.DiscoveryKeep: protocol.EventKeep, protocol.KeyYield: protocol.AttemptSnooze,
	}
	for _, step := range protocol.Steps() {
		if !step.Write && !slices.Contains([]store.Point{protocol.EventRead, protocol.AttemptVerify, protocol.SubscriptionFind}, step.Point) {
			continue
		}
		want, ok := alike[step.Point]
		if !ok {
			want = step.Point
		}
		var got []store.Point
		for pair := range as {
			if pair[0] == step.Point {
				got = append(got, pair[1])
			}
		}
		if !slices.Equal(got, []store.Point{want}) {
			t.Errorf("%s: want %q, got %q", step.Point, want, got)
		}
	}
}

func parseCommand(t *testing.T, text string) (body bson.D) {
	t.Helper()
	if err := bson.UnmarshalExtJSON([]byte(text), false, &body); err != nil {
		t.Fatal(err)
	}
	return body
}

// nameOf takes the verb and the collection for a command's kind.
func nameOf(t *testing.T, r *Recorder, a *Actor, text string) string {
	t.Helper()
	command := mongocmd.Parse(parseCommand(t, text))
	return r.Name(a, command, command.Verb+" "+command.Collection)
}

// Pulse updates with operators where the engine has pipelines, and its numbers have 32 bits.
func TestCommandsInTheFormOfPulseAreNamed(t *testing.T) {
	r, a := newRecorder(), &Actor{}
	r.prefixes = []string{"p"}
	for text, want := range map[string]store.Point{
		`{"insert": "p.events", "documents": [{"_id": "e"}]}`:                                                                              protocol.Publish,
		`{"find": "p.events", "filter": {"_id": "e"}}`:                                                                                     protocol.EventRead,
		`{"insert": "p.history", "documents": [{"attempt": 1, "status": "pending"}]}`:                                                      protocol.AttemptCreate,
		`{"insert": "p.history", "documents": [{"attempt": 2, "status": "pending"}]}`:                                                      protocol.AttemptRetry,
		`{"find": "p.history", "filter": {"topic": "t", "lockedUntil": {"$lte": 1}}}`:                                                      protocol.ReapScan,
		`{"findAndModify": "p.history", "query": {"_id": "a"}, "update": {"$set": {"lockToken": "t", "lockedUntil": 1}}}`:                  protocol.OrderClaim,
		`{"findAndModify": "p.history", "query": {"_id": "a", "lockToken": "t"}, "update": {"$set": {"status": "error"}}}`:                 protocol.AttemptFail,
		`{"findAndModify": "p.history", "query": {"lockToken": "t", "lockedUntil": {"$lte": 1}}, "update": {"$set": {"status": "error"}}}`: protocol.Reap,
		`{"update": "p.deliveries", "updates": [{"q": {}, "u": {"$set": {"status": "success", "expiresAt": 1}}}]}`:                         protocol.DeliverySucceed,
		`{"update": "p.deliveries", "updates": [{"q": {}, "u": {"$set": {"updatedAt": 1}}}]}`:                                              deliveryTouch,
		`{"insert": "shop.events", "documents": [{"_id": "the application's own"}]}`:                                                       "insert shop.events",
	} {
		if got := nameOf(t, r, a, text); got != string(want) {
			t.Errorf("%s: want %q, got %q", text, want, got)
		}
	}
	if len(r.Unknown) > 0 {
		t.Errorf("want no unknown command, got %v", r.Unknown)
	}
}

func TestAWorkerThatNamesItsStepsKeepsItsOwnCommands(t *testing.T) {
	r, a := newRecorder(), &Actor{}
	r.recordCall(a, nil, parseCommand(t, `{"find": "p.history", "comment": "attempt.scan"}`))
	if got := nameOf(t, r, a, `{"find": "p.events", "filter": {"_id": "e"}}`); got != "" || len(r.Unknown) > 0 {
		t.Errorf("want no name and no unknown command, got %q, %v", got, r.Unknown)
	}
}

func TestALeaseOnADeliveryMakesAWorkerForeign(t *testing.T) {
	r, a := newRecorder(), &Actor{}
	nameOf(t, r, a, `{"find": "p.subscriptions", "filter": {"consumerGroup": "g", "topic": "t"}}`)
	if r.Foreign() != "" {
		t.Fatal("a worker that has only subscribed is foreign")
	}
	nameOf(t, r, a, `{"findAndModify": "p.deliveries", "update": {"$set": {"lockToken": "t"}}}`)
	if r.Foreign() == "" || !r.Owns("p.events") || r.Owns("p.ledger") {
		t.Errorf("want a foreign queue with the protocol's collections, got %q, %q", r.foreign, r.prefixes)
	}
}
