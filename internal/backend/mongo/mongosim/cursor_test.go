package mongosim

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

func TestACursorWithoutWritesReturnsWhatFindReturns(t *testing.T) {
	for seed := range uint64(3) {
		s := numbered(t, seed, 30)
		for _, command := range []store.Command{
			{}, {Limit: 9}, {Sort: doc("x", 1)}, {Sort: doc("x", -1)}, {Sort: doc("$natural", -1)},
			{Filter: doc("x", doc("$in", bson.A{1, 5}))}, {Sort: doc("y", 1)},
		} {
			command.Kind, command.Collection = store.Find, "c"
			got, cursor, err := s.Find(Caller{}, "db", &Request{Command: command}, 2)
			for cursor != nil {
				var batch []bson.D
				batch, cursor, err = cursor.Next(Caller{}, 3)
				got = append(got, batch...)
			}

			if err != nil {
				t.Fatal(err)
			}
			same(t, got, run(t, s, command).Documents)
		}
	}
}
