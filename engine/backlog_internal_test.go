package engine

import (
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

func TestBacklogFromCounts(t *testing.T) {
	const now = 1_000_000
	count := func(name string, n int32, age uint32) bson.D {
		return bson.D{is("_id", name), is("n", n), is("now", bson.DateTime(now*1000)), is("oldest", bson.Timestamp{T: now - age})}
	}
	for _, c := range []struct {
		counts []bson.D
		want   Backlog
	}{
		{nil, Backlog{}},
		{[]bson.D{count("behind", 5, 90), count("discovered", 3, 0), count("pending", 7, 60),
			count("running", 4, 0), count("failed", 2, 0)},
			Backlog{Undiscovered: 2, Waiting: 3, Running: 4, Failed: 2, Age: 90 * time.Second}},
		// Events were discovered during the query.
		{[]bson.D{count("behind", 1, 90), count("discovered", 2, 0), count("pending", 1, 60), count("running", 2, 0)},
			Backlog{Running: 2, Age: time.Minute}},
		{[]bson.D{count("behind", 1, 30), count("pending", 1, 60)}, Backlog{Undiscovered: 1, Waiting: 1, Age: time.Minute}},
		// What lies beyond the limit is unknown.
		{[]bson.D{count("unscanned", MaxBacklogCount, 9), count("behind", MaxBacklogCount, 9),
			count("discovered", MaxBacklogCount, 0)}, Backlog{Undiscovered: 1}},
		{[]bson.D{count("marked", 2, 60), count("late", 1, 30)}, Backlog{Undiscovered: 3, Age: time.Minute}},
		// The server's clock is behind the stamp.
		{[]bson.D{{is("_id", "pending"), is("n", int32(1)), is("now", bson.DateTime(now*1000)), is("oldest", bson.Timestamp{T: now + 5})}},
			Backlog{Waiting: 1}},
	} {
		if got := backlogFrom("", c.counts, nil); got != c.want {
			t.Errorf("%v: got %+v, want %+v", c.counts, got, c.want)
		}
	}
}
