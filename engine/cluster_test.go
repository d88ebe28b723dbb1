package engine_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
)

// cluster is a Store that answers as each of two mongos routers in turn. Their clocks differ by
// skew.
type cluster struct {
	store.Store
	skew    time.Duration
	sharded string // suffix of the sharded collection
	noStats bool   // collStats is refused, and so is a write without the shard key
	hellos  *int
	process *sim.Process
	latency time.Duration // of the request and of the reply, alternately
}

func (c cluster) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	if command.Kind == store.CollStats {
		if c.noStats {
			return store.Reply{}, &store.Error{Code: 13, Message: "not authorized"}
		}
		return store.Reply{Document: bson.D{{Key: "sharded", Value: command.Collection == "orionjs.pulse"+c.sharded}}}, nil
	}
	if c.noStats && c.sharded != "" && command.Kind == store.FindAndModify && strings.HasSuffix(command.Collection, c.sharded) {
		return store.Reply{}, &store.Error{Code: 61, Message: "Query for sharded findAndModify must contain the shard key"}
	}
	if command.Kind != store.Hello {
		return c.Store.Run(ctx, command)
	}
	*c.hellos++
	requestDelay, replyDelay, ahead := c.latency, time.Duration(0), time.Duration(0)
	if *c.hellos%2 == 0 {
		requestDelay, replyDelay, ahead = 0, c.latency, c.skew
	}
	err := c.process.Sleep(ctx, requestDelay)
	reply, failure := c.Store.Run(ctx, command)
	at, _ := document.Get(reply.Document, "localTime").(bson.DateTime)
	reply.Document = bson.D{{Key: "msg", Value: "isdbgrid"}, {Key: "localTime", Value: at + bson.DateTime(ahead.Milliseconds())}}
	return reply, errors.Join(err, failure, c.process.Sleep(ctx, replyDelay))
}

func TestOpenValidatesAShardedCluster(t *testing.T) {
	for _, c := range []struct {
		cluster cluster
		wrong   string // expected in the error; empty for no error
	}{
		{cluster{skew: 300 * time.Millisecond}, ""},
		{cluster{latency: 400 * time.Millisecond}, ""},
		{cluster{skew: 400 * time.Millisecond}, "routers' clocks differ by 400ms\"; it must be one where they differ by at most 300ms"},
		{cluster{noStats: true}, ""},
		{cluster{sharded: ".events"}, "orionjs.pulse.events is sharded"},
		{cluster{sharded: ".history", noStats: true}, "it must be the prefix of collections that are not sharded"},
		{cluster{sharded: ".deliveries", noStats: true}, "it must be the prefix of collections that are not sharded"},
	} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			c.cluster.Store, c.cluster.hellos, c.cluster.process = p.Store(), new(int), p
			delivery, attempt := oldDelivery("old", bson.D{{Key: "status", Value: "pending"}}, nil)
			if err := errors.Join(insert(ctx, p, "deliveries", delivery), insert(ctx, p, "history", attempt)); err != nil {
				t.Fatal(err)
			}
			_, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: c.cluster, ChangeStreams: engine.ChangeStreamsRequired})
			var wrong *engine.ConfigurationError
			switch {
			case c.wrong == "" && err != nil:
				t.Error(err)
			case c.wrong != "" && (!errors.As(err, &wrong) || !strings.Contains(err.Error(), c.wrong)):
				t.Errorf("got %v, want %q", err, c.wrong)
			}
			for collection, before := range map[string]bson.D{"deliveries": delivery, "history": attempt} {
				if now := stored(p.World(), collection, document.Text(before, "_id")); !reflect.DeepEqual(now, before) {
					t.Errorf("%s had %v, and has %v", collection, before, now)
				}
			}
		})
	}
}

// This is why Open compares the routers' clocks.
func TestRouterClockSkewBreaksLeases(t *testing.T) {
	load := scenarios.Workload{Replicas: 2, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: time.Minute}}}}
	run, err := load.Run(faults.Plan{Faults: []faults.Fault{{
		Kind: faults.RouterClock, Process: "worker-2", Point: string(protocol.DiscoveryScan), Position: faults.Before,
		Occurrence: 1, Span: 40 * time.Second,
	}}}, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	if len(properties.Violations(run.Journal)) == 0 {
		t.Error("nothing was violated")
	}
}

func TestOpenOnMongoDBRefusesShardedCollections(t *testing.T) {
	client, err := mongo.Connect(options.Client().ApplyURI(localmongo.RouterForTest(t)))
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	defer client.Disconnect(ctx)
	// Each shard key is compatible with the collection's unique index.
	for name, key := range map[string]string{
		"events": "_id", "subscriptions": "consumerGroup", "deliveries": "consumerGroup",
		"history": "deliveryId", "unrelated": "_id",
	} {
		for _, command := range []bson.D{
			{{Key: "enableSharding", Value: name}},
			{{Key: "shardCollection", Value: name + ".orionjs.pulse." + name}, {Key: "key", Value: bson.M{key: 1}}},
		} {
			if err := client.Database("admin").RunCommand(ctx, command).Err(); err != nil {
				t.Fatal(err)
			}
		}
		eng, err := engine.Open(ctx, engine.Options{ConsumerGroup: "a", Store: mongostore.New(client.Database(name))})
		if err == nil {
			err = eng.Close(ctx)
		}
		if name == "unrelated" && err != nil || name != "unrelated" && !strings.Contains(fmt.Sprint(err), "sharded") {
			t.Errorf("with %s sharded: %v", name, err)
		}
	}
}
