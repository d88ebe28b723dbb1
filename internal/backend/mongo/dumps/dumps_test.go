package dumps_test

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/dumps"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newServer(t *testing.T) *wire.Server {
	server := wire.NewServer(wire.Options{Model: mongosim.New(mongosim.Options{})})
	t.Cleanup(server.Close)
	return server
}

func run(t *testing.T, server *wire.Server, database string, command store.Command) (reply store.Reply) {
	t.Helper()
	server.Do(func(model *mongosim.Server) {
		var err error
		if reply, err = model.Run(time.Unix(1e9, 0), database, command); err != nil {
			t.Fatal(err)
		}
	})
	return reply
}

func TestWriteAndLoadRoundTrip(t *testing.T) {
	first, second, folder := newServer(t), newServer(t), t.TempDir()
	var documents []bson.D
	for i := range int32(2500) { // more than a batch
		documents = append(documents, bson.D{
			{Key: "_id", Value: i}, {Key: "at", Value: bson.DateTime(i)},
			{Key: "in", Value: bson.A{bson.D{{Key: "x", Value: 0.5}}}},
		})
	}
	hour := int32(3600)
	indexes := []store.Index{
		{Name: "at", Keys: bson.D{{Key: "at", Value: int32(-1)}}, ExpireAfterSeconds: &hour},
		{
			Name: "one", Keys: bson.D{{Key: "in.x", Value: int32(1)}, {Key: "_id", Value: int32(1)}}, Unique: true,
			Partial: bson.D{{Key: "at", Value: bson.D{{Key: "$exists", Value: true}}}},
		},
	}
	for _, name := range []string{"orders", "a/b c%"} {
		run(t, first, "shop", store.Command{Kind: store.Insert, Collection: name, Documents: documents})
	}
	run(t, first, "shop", store.Command{Kind: store.CreateIndexes, Collection: "orders", Indexes: indexes})
	first.Do(func(model *mongosim.Server) {
		few := bson.A{bson.D{{Key: "$limit", Value: int32(3)}}}
		if err := model.CreateWith(mongosim.Caller{}, "shop", "few",
			bson.D{{Key: "viewOn", Value: "orders"}, {Key: "pipeline", Value: few}}); err != nil {
			t.Fatal(err)
		}
	})
	if err := dumps.Write(first, folder); err != nil {
		t.Fatal(err)
	}
	if err := dumps.Load(second, folder); err != nil {
		t.Fatal(err)
	}
	for _, command := range []store.Command{
		{Kind: store.Find, Collection: "orders"}, {Kind: store.Find, Collection: "a/b c%"}, {Kind: store.ListIndexes, Collection: "orders"},
		{Kind: store.Find, Collection: "few"},
	} {
		want, got := run(t, first, "shop", command).Documents, run(t, second, "shop", command).Documents
		if !reflect.DeepEqual(got, want) || len(got) == 0 {
			t.Errorf("%s %s: %d documents, want %d", command.Kind, command.Collection, len(got), len(want))
		}
	}
}

func TestInvalidDumpErrorNamesTheCause(t *testing.T) {
	whole, err := bson.Marshal(bson.D{{Key: "_id", Value: 1}})
	if err != nil {
		t.Fatal(err)
	}
	for name, row := range map[string]struct{ file, content, want string }{
		"nothing":        {"shop/readme.txt", "", "no file"},
		"cut short":      {"shop/orders.bson", string(whole[:len(whole)-3]), "ends inside of a document"},
		"text":           {"shop/orders.bson", "hello, world", "no BSON"},
		"wrong metadata": {"shop/orders.metadata.json", "{", "orders.metadata.json"},
		"not compressed": {"shop/orders.bson.gz", string(whole), "gzip"},
		"an unknown index": {
			"shop/orders.metadata.json", `{"indexes":[{"key":{"a":"2dsphere"},"name":"a","bits":{"$numberInt":"3"}}]}`, "bits",
		},
	} {
		t.Run(name, func(t *testing.T) {
			folder := t.TempDir()
			write := func(file, content string) {
				if err := os.MkdirAll(filepath.Join(folder, "shop"), 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(filepath.Join(folder, filepath.FromSlash(file)), []byte(content), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if strings.HasSuffix(row.file, ".json") {
				write("shop/orders.bson", string(whole))
			}
			write(row.file, row.content)
			if err := dumps.Load(newServer(t), folder); err == nil || !strings.Contains(err.Error(), row.want) {
				t.Errorf("got %v; want it to say %q", err, row.want)
			}
		})
	}
}
