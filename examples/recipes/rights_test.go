//go:build fencepost_integration

package recipes

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
)

// failingWriter fails the test for each line of a log.
type failingWriter struct{ *testing.T }

func (w failingWriter) Write(line []byte) (int, error) {
	w.Errorf("the engine logs: %s", line)
	return len(line), nil
}

// restrictedShop starts a server with authentication, and connects as a user who has only the role.
func restrictedShop(t *testing.T) *mongo.Database {
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte("onlyForThisTest"), 0o600); err != nil {
		t.Fatal(err)
	}
	uri := localmongo.ForTest(t, localmongo.Config{Members: 1, Args: []string{"--keyFile", key}}).URI()
	connect := func(login string) *mongo.Client {
		client, err := mongo.Connect(options.Client().ApplyURI(strings.Replace(uri, "//", "//"+login, 1)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Disconnect(context.Background()) })
		return client
	}
	createUser := func(as *mongo.Client, role, database string) error {
		return as.Database("admin").RunCommand(t.Context(), bson.D{
			{Key: "createUser", Value: role}, {Key: "pwd", Value: "test"}, {Key: "roles", Value: bson.A{bson.M{"role": role, "db": database}}},
		}).Err()
	}
	if err := createUser(connect(""), "root", "admin"); err != nil {
		t.Fatal(err)
	}
	root := connect("root:test@")
	if err := errors.Join(createRole(t.Context(), root.Database("shop")), createUser(root, "fencepost", "shop")); err != nil {
		t.Fatal(err)
	}
	return connect("fencepost:test@").Database("shop")
}

func TestTheLeastRightsServeAnEngineAndItsOperator(t *testing.T) {
	ctx, database := t.Context(), restrictedShop(t)
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	if _, err := database.Collection("customers").CountDocuments(ctx, bson.D{}); err == nil {
		t.Error("the user can read another collection")
	}
	eng, err := engine.Open(ctx, engine.Options{
		Store: mongostore.New(database), ConsumerGroup: "shop", ChangeStreams: engine.ChangeStreamsRequired,
		PollInterval: 100 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(failingWriter{t}, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	check(eng, err)
	defer func() { check(nil, eng.Close(ctx)) }()
	ops, err := operate.New(operate.Options{Store: mongostore.New(database)})
	check(ops, err)
	handled := make(chan Order, 2)
	handle := func(_ context.Context, e engine.Event[Order]) error {
		handled <- e.Data
		return nil
	}
	check(orders.Subscribe(ctx, eng, engine.SubscribeOptions{OrderByKey: true}, handle))
	check(nil, errors.Join(reportNightly(ctx, eng, time.UTC), place(ctx, eng, Order{Number: 1})))
	id, err := remindLater(ctx, eng, Order{Number: 2}, handle)
	check(nil, errors.Join(err, cancel(ctx, ops, id)))
	request, scope := operate.Request{By: "test", Reason: "test"}, operate.Scope{Group: "shop", Topic: reminders.Name()}
	check(ops.Retry(ctx, operate.Ref{EventID: id}, request))
	if first, second := <-handled, <-handled; first.Number+second.Number != 3 {
		t.Errorf("handled %v and %v", first, second)
	}
	check(eng.Backlog(ctx))
	check(nil, eng.Health(ctx))
	check(ops.Overview(ctx, operate.Scope{}))
	check(ops.Pause(ctx, scope, request))
}
