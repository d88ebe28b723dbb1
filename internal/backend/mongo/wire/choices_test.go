package wire

import (
	"fmt"
	"slices"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// choose runs a command in Extended JSON. It returns the reply, and the choices that were possible.
func choose(t *testing.T, link *Link, choices Choices, between func(), command string) (bson.Raw, []Choice) {
	t.Helper()
	var d bson.D
	if err := bson.UnmarshalExtJSON([]byte(`{`+command+`, "$db": "db"}`), false, &d); err != nil {
		t.Fatal(err)
	}
	var possible []Choice
	choices.Possible = func(c Choice) { possible = append(possible, c) }
	env := Surroundings{Wait: noWaiting, Between: between, Choices: choices}
	reply, _, err := link.Answer(env, encode(opMsg, flags(0), body(d)))
	if err != nil {
		t.Fatal(err)
	}
	return reply[headerSize+5:], slices.Compact(possible)
}

const (
	insertThree = `"insert": "c", "documents": [{"_id": 1}, {"_id": 2}, {"_id": 3}]`
	updateAll   = `"update": "c", "updates": [{"q": {}, "u": {"$inc": {"v": 1}}, "multi": true}]`
)

func TestInsertManySharesAClusterTimeByChoice(t *testing.T) {
	for _, shared := range []bool{false, true} {
		link := newLink(t)
		_, possible := choose(t, link, Choices{SharedTime: shared}, func() {}, insertThree)
		inserts := link.connection.node.model.OplogSince(1)
		if (inserts[0].Time == inserts[2].Time) != shared || !slices.Equal(possible, []Choice{SharedTime}) {
			t.Errorf("shared %v: times %v and %v, choices %v", shared, inserts[0].Time, inserts[2].Time, possible)
		}
	}
}

func TestUpdateManyIsNotAtomicByChoice(t *testing.T) {
	for name, row := range map[string]struct {
		choices Choices
		seen    []int32 // updated documents that another client counts, during and after
		code    int32
	}{
		"none":       {Choices{}, []int32{3}, 0},
		"interleave": {Choices{Interleave: true}, []int32{1, 2, 3}, 0},
		"stop":       {Choices{StopHalfway: true}, []int32{1}, codeInterrupted},
	} {
		link := newLink(t)
		choose(t, link, Choices{}, func() {}, insertThree)
		var seen []int32
		count := func() {
			reply, _ := choose(t, link, Choices{}, nil, `"count": "c", "query": {"v": 1}`)
			seen = append(seen, reply.Lookup("n").Int32())
		}
		reply, possible := choose(t, link, row.choices, count, updateAll)
		count()
		code, _ := reply.Lookup("code").Int32OK()
		if !slices.Equal(seen, row.seen) || code != row.code || !slices.Contains(possible, StopHalfway) {
			t.Errorf("%s: counted %v, want %v; reply %v, choices %v", name, seen, row.seen, reply, possible)
		}
		if code == 0 && reply.Lookup("nModified").Int32() != 3 {
			t.Errorf("%s: %v, want 3 modified", name, reply)
		}
	}
}

func TestShortBatchesShowLaterWritesInASmallCollection(t *testing.T) {
	link := newLink(t)
	choose(t, link, Choices{}, func() {}, insertThree)
	if _, possible := choose(t, link, Choices{}, nil, `"find": "c"`); !slices.Contains(possible, ShortBatches) {
		t.Errorf("the choices of a find are %v", possible)
	}
	first, _ := choose(t, link, Choices{ShortBatches: true}, nil, `"find": "c"`)
	choose(t, link, Choices{}, nil, updateAll)
	more := fmt.Sprintf(`"getMore": %v, "collection": "c"`, first.Lookup("cursor", "id"))
	next, _ := choose(t, link, Choices{}, nil, more)
	var batch []struct {
		ID int `bson:"_id"`
		V  int
	}
	err := next.Lookup("cursor", "nextBatch").Unmarshal(&batch)
	if err != nil || len(batch) != 1 || batch[0].ID != 2 || batch[0].V != 1 {
		t.Errorf("got %v (%v), want only document 2, updated", next, err)
	}
}
