//go:build !race

package mongosim

import (
	"slices"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/memorycap"
)

func TestHugeComputationsAreRefusedUnderAMemoryCap(t *testing.T) {
	if !memorycap.Child(t) {
		return
	}
	upTo := func(n int) bson.D { return doc("$range", bson.A{0, n}) }
	repeat := func(n int, initial, step any) bson.D {
		return doc("$reduce", doc("input", upTo(n), "initialValue", initial, "in", step))
	}
	compute := func(v any) []bson.D { return []bson.D{doc("$addFields", doc("r", v))} }
	twice, long := bson.A{"$$value", "$$value"}, strings.Repeat("a.", 3_000_000)+"a"
	const large, deep = 146, 15
	for name, row := range map[string]struct {
		code     int32
		pipeline []bson.D
	}{
		"doubled text":  {large, compute(repeat(40, "x", doc("$concat", twice)))},
		"doubled array": {large, compute(repeat(40, bson.A{1}, doc("$concatArrays", twice)))},
		"shared halves": {large, compute(repeat(60, 1, twice))},
		"squared text": {large, compute(repeat(9, "xx",
			doc("$replaceAll", doc("input", "$$value", "find", "x", "replacement", "$$value"))))},
		"nested map":   {large, compute(doc("$map", doc("input", upTo(1e6), "in", upTo(250))))},
		"doubled root": {large, slices.Repeat(compute(bson.A{"$$ROOT", "$$ROOT"}), 60)},
		"unwound":      {large, slices.Repeat(append(compute(upTo(250)), doc("$unwind", "$r")), 5)},
		"deep value":   {deep, compute(repeat(1e6, 1, bson.A{"$$value"}))},
		"long path":    {deep, []bson.D{doc("$addFields", doc(long, 1))}},
		"long index":   {deep, []bson.D{doc("$unwind", doc("path", "$_id", "includeArrayIndex", long))}},
		"view cycle":   {232, []bson.D{doc("$unionWith", "v")}},
	} {
		t.Run(name, func(t *testing.T) {
			s := numbered(t, 0, 1)
			cycle := doc("viewOn", "c", "pipeline", bson.A{doc("$unionWith", "v")})
			if err := s.CreateWith(Caller{}, "db", "v", cycle); err != nil {
				t.Fatal(err)
			}
			fail(t, s, row.code, store.Command{Kind: store.Aggregate, Collection: "c", Pipeline: row.pipeline})
		})
	}
	s := numbered(t, 0, 1)
	fail(t, s, deep, store.Command{Kind: store.Update, Collection: "c", Update: doc("$set", doc(long, 1))})
	fail(t, s, deep, store.Command{Kind: store.Update, Collection: "c", Filter: doc(long, 1), Update: doc(), Upsert: true})
}
