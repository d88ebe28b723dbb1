package stored

import (
	"context"
	"math/big"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/samplecodec"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

// printedMigration finds the collection and the arguments of the manual's shell command.
var printedMigration = regexp.MustCompile(`(?s)\n## Ambiguous events\n.*?\ndb\.getCollection\("(.*?)"\)\.updateMany\((.*?)\)\n`)

// migrate runs the migration of an ambiguous event as the manual prints it.
func migrate(t *testing.T, database *mongo.Database, eventID string) {
	printed := printedMigration.FindStringSubmatch(string(must(os.ReadFile("../../docs/engine/old-events.md"))))
	if printed == nil {
		t.Fatal("docs/engine/old-events.md has no migration under Ambiguous events")
	}
	var call struct{ Arguments [2]bson.D }
	check(bson.UnmarshalExtJSON([]byte(`{"arguments": [`+strings.Replace(printed[2], "EVENT_ID", eventID, 1)+`]}`), false, &call))
	must(database.Collection(printed[1]).UpdateMany(t.Context(), call.Arguments[0], call.Arguments[1]))
}

// openWithMilliseconds opens an engine that has codecs for a *big.Int and for a time.Duration.
func openWithMilliseconds(t *testing.T, database *mongo.Database, jsonTags bool) *engine.Engine {
	registry := samplecodec.Convert(samplecodec.BigInts(),
		time.Duration.Milliseconds, func(n int64) time.Duration { return time.Duration(n) * time.Millisecond })
	database = database.Client().Database(database.Name(),
		options.Database().SetRegistry(registry).SetBSONOptions(&options.BSONOptions{UseJSONStructTags: jsonTags}))
	eng := must(engine.Open(t.Context(), engine.Options{
		Store: mongostore.New(database), ConsumerGroup: "milliseconds", PollInterval: 100 * time.Millisecond,
	}))
	t.Cleanup(func() { check(eng.Close(context.Background())) })
	return eng
}

var onceFromTheStart = engine.SubscribeOptions{OffsetReset: engine.Earliest, MaxRetries: engine.NoRetries}

// awaitRefusal returns the error of the first delivery that fails in openWithMilliseconds's group.
func awaitRefusal(t *testing.T, database *mongo.Database) string {
	failed := bson.M{"consumerGroup": "milliseconds", "status": "error"}
	await(t, database, "deliveries", failed, 1)
	delivery := must(database.Collection("orionjs.pulse.deliveries").FindOne(t.Context(), failed).Raw())
	return delivery.Lookup("error", "message").StringValue()
}

func TestTheRefusalOfAnAmbiguousEventNamesAMigrationThatDeliversIt(t *testing.T) {
	type offer struct {
		Price *big.Int
		Valid time.Duration
	}
	testmongo.Both(t, func(t *testing.T, uri string) {
		ctx, database := t.Context(), testmongo.Database(t, uri)
		eng, handled := openWithMilliseconds(t, database, false), make(chan offer, 1)
		id := must(engine.NewTopic[bson.M]("offers").Publish(ctx, eng, bson.M{"price": "1999", "valid": int64(5000)}))
		// Release 0.6 gave this label to the events of a client with BSON options only.
		must(database.Collection("orionjs.pulse.events").UpdateByID(ctx, id,
			bson.M{"$set": bson.M{"codecs": bson.A{}}, "$unset": bson.M{"registry": "", "uncoded": ""}}))
		must(engine.NewTopic[offer]("offers").Subscribe(ctx, eng, onceFromTheStart, func(_ context.Context, e engine.Event[offer]) error {
			handled <- e.Data
			return nil
		}))
		if refusal := awaitRefusal(t, database); !strings.Contains(refusal, id) || !strings.Contains(refusal, "docs/engine/old-events.md#ambiguous-events") {
			t.Errorf("the refusal names no event or no migration: %s", refusal)
		}
		migrate(t, database, id)
		operator := must(operate.New(operate.Options{Store: mongostore.New(database)}))
		must(operator.Retry(ctx, operate.Ref{EventID: id}, operate.Request{By: "oncall", Reason: "migrated"}))
		await(t, database, "deliveries", bson.M{"status": "success"}, 1)
		if got := <-handled; got.Price.Int64() != 1999 || got.Valid != 5*time.Second {
			t.Errorf("got %+v", got)
		}
	})
}

func TestTheTypesThatAReleaseListsAreHonoured(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		database := restore(t, uri, must(os.ReadFile("testdata/1858921c/features.json")))
		must(engine.NewTopic[transfer]("undiscovered").Subscribe(t.Context(), openWithMilliseconds(t, database, true), onceFromTheStart,
			func(context.Context, engine.Event[transfer]) error { return nil }))
		if refusal := awaitRefusal(t, database); !strings.Contains(refusal, "data.hold was") || strings.Contains(refusal, "migration") {
			t.Errorf("got %s", refusal)
		}
	})
}
