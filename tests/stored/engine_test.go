package stored

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

// downtime is how long ago the release seems to have stopped. Stored times are moved to fit, so
// that leases have lapsed and nothing has expired.
const downtime = 2 * time.Minute

// filesOf returns the files of all releases that match a pattern, and requires at least count.
func filesOf(t *testing.T, pattern string, count int) []string {
	paths := must(filepath.Glob(filepath.Join("testdata", "*", pattern)))
	if len(paths) < count {
		t.Fatalf("%d files match %s, want at least %d", len(paths), pattern, count)
	}
	return paths
}

// eachRelease runs a test on a file that every release has.
func eachRelease(t *testing.T, file string, test func(t *testing.T, fixture []byte)) {
	for _, path := range filesOf(t, file, len(filesOf(t, "mongodb.json", 15))) {
		t.Run(filepath.Base(filepath.Dir(path)), func(t *testing.T) { test(t, must(os.ReadFile(path))) })
	}
}

func moveTimes(document bson.D, seconds int64) {
	for i, field := range document {
		switch value := field.Value.(type) {
		case bson.D:
			moveTimes(value, seconds)
		case bson.A:
			for _, element := range value {
				if nested, ok := element.(bson.D); ok {
					moveTimes(nested, seconds)
				}
			}
		case bson.DateTime:
			if value > 0 {
				document[i].Value = value + bson.DateTime(seconds*1000)
			}
		case bson.Timestamp:
			if value.T > 0 {
				document[i].Value = bson.Timestamp{T: value.T + uint32(seconds), I: value.I}
			}
		}
	}
}

// restore loads a recorded database.
func restore(t *testing.T, uri string, text []byte) *mongo.Database {
	var fixture mongoFixture
	check(bson.UnmarshalExtJSON(text, true, &fixture))
	database, shift := testmongo.Database(t, uri), time.Since(fixture.Recorded)-downtime
	for _, c := range fixture.Collections {
		indexes := bson.D{{Key: "createIndexes", Value: c.Name}, {Key: "indexes", Value: c.Indexes}}
		check(database.RunCommand(t.Context(), indexes).Err())
		for _, document := range c.Documents {
			moveTimes(document, int64(shift.Seconds()))
			must(database.Collection(c.Name).InsertOne(t.Context(), document))
		}
	}
	return database
}

func TestTheEngineFinishesTheWorkOfARelease(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		eachRelease(t, "mongodb.json", func(t *testing.T, text []byte) { finishWork(t, restore(t, uri, text)) })
	})
}

// Only an engine of another group runs while the retention of all events ends.
func TestAnUpgradeKeepsTheWorkOfAGroupThatIsDown(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		for _, release := range []string{"fcde5000", "c88ddb05"} {
			t.Run(release, func(t *testing.T) {
				database := restore(t, uri, must(os.ReadFile(filepath.Join("testdata", release, "mongodb.json"))))
				collect(t, database)
				await(t, database, "events", bson.M{"expiresAt": bson.M{"$exists": true}}, 0)
				must(database.Collection("orionjs.pulse.events").UpdateMany(t.Context(), bson.M{},
					bson.M{"$set": bson.M{"keptUntil": time.Now().Add(-time.Hour)}}))
				must(database.Collection("orionjs.pulse.subscriptions").UpdateMany(t.Context(), bson.M{},
					bson.M{"$set": bson.M{"eventRetentionMs": 1}}))
				collect(t, database)
				await(t, database, "events", bson.M{"topic": "done"}, 0)
				finishWork(t, database)
			})
		}
	})
}

// collect runs one pass of the collector, in an engine without a subscription.
func collect(t *testing.T, database *mongo.Database) {
	leases := database.Collection("orionjs.pulse.coordination")
	must(leases.ReplaceOne(t.Context(), bson.M{"_id": "collector"}, bson.M{}, options.Replace().SetUpsert(true)))
	eng := must(engine.Open(t.Context(), engine.Options{Store: mongostore.New(database), ConsumerGroup: "shop"}))
	defer func() { check(eng.Close(context.Background())) }()
	await(t, database, "coordination", bson.M{"passedAt": bson.M{"$gt": time.Unix(0, 0)}}, 1)
}

// finishWork runs the recorded group, which must handle what it had left, and nothing else.
func finishWork(t *testing.T, database *mongo.Database) {
	var mu sync.Mutex
	eng, handled := openEngine(t, database), map[string][]string{}
	for _, topic := range topics {
		subscribe(t, eng, topic, func(_ context.Context, e engine.Event[int]) error {
			mu.Lock()
			defer mu.Unlock()
			handled[topic] = append(handled[topic], fmt.Sprintf("%d#%d", e.Data, e.Attempt))
			return nil
		})
		must(engine.NewTopic[int](topic).Publish(t.Context(), eng, 3))
	}
	await(t, database, "deliveries", bson.M{"status": "success"}, int64(3*len(topics)))
	check(eng.Close(t.Context()))
	slices.Sort(handled["running-unordered"])
	for topic, want := range map[string]string{ // event#attempt
		"done": "3#1", "retrying": "1#2 2#1 3#1", "running": "1#2 2#1 3#1",
		"running-unordered": "1#2 2#2 3#1", "undiscovered": "1#1 2#1 3#1",
	} {
		if got := strings.Join(handled[topic], " "); got != want {
			t.Errorf("%s: handled %s, want %s", topic, got, want)
		}
	}
}
