package mongosim

import (
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

func TestCachedAggregationIsNeverStale(t *testing.T) {
	s, now := New(Options{}), time.Unix(1000, 0)
	run := func(command store.Command) []bson.D {
		t.Helper()
		reply, err := s.Run(now, "db", command)
		if err != nil {
			t.Fatal(err)
		}
		return reply.Documents
	}
	aggregate := func(stage bson.D) any {
		t.Helper()
		found := run(store.Command{Kind: store.Aggregate, Collection: "c", Pipeline: []bson.D{stage}})
		return found[len(found)-1][0].Value
	}
	insert := func(id int32) {
		t.Helper()
		run(store.Command{Kind: store.Insert, Collection: "c", Documents: []bson.D{{{Key: "_id", Value: id}}}})
	}
	insert(1)

	count := bson.D{{Key: "$count", Value: "n"}}
	for n := int32(1); n < 4; n++ {
		for range 2 {
			if got := aggregate(count); got != n {
				t.Errorf("there are %v documents, want %d", got, n)
			}
		}
		insert(n + 1)
	}

	for _, value := range []any{"$$NOW", bson.D{{Key: "$rand", Value: bson.D{}}}, "$$CLUSTER_TIME"} {
		stage := bson.D{{Key: "$replaceWith", Value: bson.D{{Key: "v", Value: value}}}}
		before := aggregate(stage)
		now = now.Add(time.Second)
		s.Gossip(bson.Timestamp{T: uint32(now.Unix())})
		if after := aggregate(stage); after == before {
			t.Errorf("%v is still %v", value, after)
		}
	}
}
