package mongotest_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/mongotest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func connect(t *testing.T, uri string) *mongo.Database {
	t.Helper()
	client, err := mongo.Connect(options.Client().ApplyURI(uri))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := client.Disconnect(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return client.Database("shop")
}

func count(t *testing.T, collection *mongo.Collection) int64 {
	t.Helper()
	n, err := collection.CountDocuments(t.Context(), bson.D{})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestEachTestHasADatabaseOfItsOwn(t *testing.T) {
	for range 2 {
		orders := connect(t, mongotest.Start(t)).Collection("orders")
		if _, err := orders.InsertOne(t.Context(), bson.D{{Key: "_id", Value: 1}}); err != nil {
			t.Fatal(err)
		}
		if n := count(t, orders); n != 1 {
			t.Errorf("%d documents", n)
		}
	}
}

func TestPlannedFaultFires(t *testing.T) {
	uri := mongotest.Options{Members: 3, Faults: "refuse command=insert collection=orders code=13"}.Start(t)
	orders := connect(t, uri).Collection("orders")
	var refused mongo.ServerError
	if _, err := orders.InsertOne(t.Context(), bson.D{}); !errors.As(err, &refused) || !refused.HasErrorCode(13) {
		t.Errorf("the first insert: %v", err)
	}
	if _, err := orders.InsertOne(t.Context(), bson.D{}); err != nil {
		t.Errorf("the second: %v", err)
	}
}

func TestVersionSelectsTheRelease(t *testing.T) {
	shop := connect(t, mongotest.Options{Version: "5.0"}.Start(t))
	var info struct{ Version string }
	if err := shop.RunCommand(t.Context(), bson.D{{Key: "buildInfo", Value: 1}}).Decode(&info); err != nil ||
		!strings.HasPrefix(info.Version, "5.0.") {
		t.Errorf("got %q, %v", info.Version, err)
	}
}

// recordingTB records cleanups and errors instead of failing the test.
type recordingTB struct {
	testing.TB
	cleanups []func()
	errors   []string
}

func (f *recordingTB) Cleanup(cleanup func())    { f.cleanups = append(f.cleanups, cleanup) }
func (f *recordingTB) Errorf(s string, a ...any) { f.errors = append(f.errors, s) }

func TestFaultThatNeverFiresFailsTheTest(t *testing.T) {
	f := &recordingTB{TB: t}
	mongotest.Options{Faults: "lose-reply command=insert"}.Start(f)
	for _, cleanup := range f.cleanups {
		cleanup()
	}
	if len(f.errors) != 1 || !strings.Contains(f.errors[0], "never injected") {
		t.Errorf("errors: %q", f.errors)
	}
}

func TestLoadRestoresADump(t *testing.T) {
	folder := t.TempDir()
	if err := os.MkdirAll(filepath.Join(folder, "shop"), 0o755); err != nil {
		t.Fatal(err)
	}
	document, err := bson.Marshal(bson.D{{Key: "_id", Value: 7}})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(folder, "shop", "orders.bson"), document, 0o644); err != nil {
		t.Fatal(err)
	}
	if n := count(t, connect(t, mongotest.Options{Load: folder}.Start(t)).Collection("orders")); n != 1 {
		t.Errorf("%d documents", n)
	}
}
