package engine_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/sim"
)

// The golden file has the fields and types of all documents. Replicas of other versions, and of
// Pulse, share these documents, and may need a field that this version stops writing. Group and
// topic names begin with "$", which the database must not read as a field path.
func TestStoredDocumentsMatchGolden(t *testing.T) {
	late := faults.Fault{
		Kind: faults.VisibilityGap, Process: "process", Point: string(protocol.Publish), Position: faults.Before, Occurrence: 1,
		Span: 20 * time.Second,
	}
	w, err := sim.New(sim.Config{Limit: 10 * time.Minute, Plan: faults.Plan{Faults: []faults.Fault{late}}})
	if err != nil {
		t.Fatal(err)
	}
	indexes := map[string][]bson.D{}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "$billing"})
		for _, unordered := range []bool{false, true} {
			topic := engine.NewTopic[int](fmt.Sprint("$unordered=", unordered))
			if err == nil {
				_, err = topic.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: unordered, MaxRetries: 1},
					func(ctx context.Context, event engine.Event[int]) error {
						if event.Data == 1 {
							return errors.New("declined")
						}
						return sim.Sleep(ctx, 15*time.Second)
					})
			}
			for n := range 3 {
				if err == nil {
					_, err = topic.Publish(ctx, eng, n, engine.PublishOptions{Headers: map[string]string{"tenant": "t1"}})
				}
			}
		}
		for _, collection := range collections {
			listed, listErr := p.Store().Run(ctx, store.Command{Kind: store.ListIndexes, Collection: "orionjs.pulse." + collection})
			indexes[collection], err = listed.Documents, errors.Join(err, listErr)
		}
		return err
	})
	w.Run()
	golden.Compare(t, "testdata/documents.txt", describeDocuments(w, indexes))
}

var collections = []string{"events", "subscriptions", "deliveries", "history"}

// describeDocuments lists each collection's fields, their types and how many documents have them.
// Then it lists the indexes. An existing index is never replaced, so a changed one needs a new
// name.
func describeDocuments(w *sim.World, indexes map[string][]bson.D) string {
	var b strings.Builder
	for _, collection := range slices.Concat(collections, []string{"coordination"}) {
		documents, fields := w.Model().Documents(sim.Database, "orionjs.pulse."+collection), map[string]int{}
		for _, document := range documents {
			for _, field := range document {
				fields[fmt.Sprintf("%-22s %T", field.Key, field.Value)]++
			}
		}
		fmt.Fprintf(&b, "%s: %d\n", collection, len(documents))
		for _, field := range slices.Sorted(maps.Keys(fields)) {
			fmt.Fprintf(&b, "  %-45s %d\n", field, fields[field])
		}
		for _, index := range indexes[collection] {
			fmt.Fprintf(&b, "  index %v\n", index)
		}
	}
	return b.String()
}
