package engine_test

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/samplecodec"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

type transfer struct {
	Amount *big.Int
	UserID string `json:"user_id"`
}

// withBigInts returns the database with JSON tags, and a registry that stores a *big.Int as text.
func withBigInts(database *mongo.Database) *mongo.Database {
	return database.Client().Database(database.Name(),
		options.Database().SetRegistry(samplecodec.BigInts()).SetBSONOptions(&options.BSONOptions{UseJSONStructTags: true}))
}

func openOnDatabase(t *testing.T, database *mongo.Database) *engine.Engine {
	t.Helper()
	eng, err := engine.Open(t.Context(), engine.Options{Store: mongostore.New(database), ConsumerGroup: "billing"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = eng.Close(context.Background()) })
	return eng
}

func TestDataIsEncodedLikeTheClientsOwnDocuments(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		ctx, database := t.Context(), testmongo.Database(t, uri)
		plain, custom := openOnDatabase(t, database), openOnDatabase(t, withBigInts(database))
		for name, unordered := range map[string]bool{"ordered": false, "unordered": true} {
			topic, got := engine.NewTopic[transfer](name), make(chan transfer, 3)
			_, err := topic.Subscribe(ctx, custom, engine.SubscribeOptions{Unordered: unordered},
				func(_ context.Context, event engine.Event[transfer]) error { got <- event.Data; return nil })
			if err != nil {
				t.Fatal(err)
			}
			deliver := func(eng *engine.Engine, sent transfer, key string) {
				t.Helper()
				if _, err := topic.Publish(ctx, eng, sent, engine.PublishOptions{Key: key}); err != nil {
					t.Fatal(err)
				}
				select {
				case data := <-got:
					if !reflect.DeepEqual(data, sent) {
						t.Errorf("%s: got %+v, want %+v", name, data, sent)
					}
				case <-time.After(time.Minute):
					t.Fatalf("%s: %+v was not delivered", name, sent)
				}
			}
			sent := transfer{big.NewInt(1999), "u1"}
			deliver(custom, sent, "")
			deliver(custom, sent, "keyed")
			deliver(plain, transfer{UserID: "stored as by earlier releases"}, "")
			if _, err := topic.Publish(ctx, plain, sent); err == nil || !strings.Contains(err.Error(), "data.Amount") {
				t.Errorf("%s: without a codec: got %v", name, err)
			}
		}
		if _, err := engine.NewTopic[string]("without codecs").Publish(ctx, custom, "a"); err != nil {
			t.Fatal(err)
		}
		for want, filter := range map[int64]bson.M{
			4: {"data.amount": "1999", "data.user_id": "u1"},
			2: {"encoding": bson.M{"$exists": false}},
			0: {"encoding": bson.M{"$exists": true}, "registry": bson.M{"$exists": false}}, // like release 0.4's
		} {
			if got, err := database.Collection("orionjs.pulse.events").CountDocuments(ctx, filter); got != want {
				t.Errorf("%v matches %d events, %v; want %d", filter, got, err, want)
			}
		}
	})
}

func TestLargestEventLeavesRoomForARestamp(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		ctx, database := t.Context(), testmongo.Database(t, uri)
		eng, topic := openOnDatabase(t, withBigInts(database)), engine.NewTopic[string]("t")
		data, header := strings.Repeat("x", 16<<20-16<<10-5), strings.Repeat("h", 8<<10-9)
		id, err := topic.Publish(ctx, eng, data, engine.PublishOptions{Key: "k", Headers: map[string]string{"h": header}})
		if err != nil {
			t.Fatal(err)
		}
		stored, err := database.Collection("orionjs.pulse.events").FindOne(ctx, bson.M{"_id": id}).Raw()
		if room := 16<<20 - len(stored); err != nil || room < 4<<10 {
			t.Errorf("%d bytes of room, %v", room, err)
		}
		tooLarge := map[string]string{"h": header + "h"}
		_, one := topic.Publish(ctx, eng, data, engine.PublishOptions{Headers: tooLarge})
		ids, all := topic.PublishAll(ctx, eng, []engine.Message[string]{{Data: "small"}, {Data: data, Headers: tooLarge}})
		for _, err := range []error{one, all} {
			if !errors.Is(err, engine.ErrConfiguration) || !strings.Contains(err.Error(), "headers") || len(ids) > 0 {
				t.Errorf("one byte more: got %v, and IDs %v", err, ids)
			}
		}
	})
}

func TestPublishWithDefaultsKeepsPayloadsWhileARegistryIsIntroduced(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		plain := testmongo.Database(t, uri)
		next := plain.Client().Database(plain.Name(), options.Database().SetRegistry(samplecodec.Milliseconds()))
		withOption, err := engine.Open(t.Context(), engine.Options{Store: mongostore.New(next), ConsumerGroup: "billing", PublishWithDefaults: true})
		if err != nil {
			t.Fatal(err)
		}
		defer withOption.Close(t.Context())
		deploys := []*engine.Engine{openOnDatabase(t, plain), withOption, openOnDatabase(t, next)}
		for i := range 9 {
			if i == 6 { // the last deploy begins once every consumer has the registry
				continue
			}
			topic, got := engine.NewTopic[time.Duration](fmt.Sprint(i)), make(chan time.Duration, 1)
			_, err := topic.Subscribe(t.Context(), deploys[i%3], engine.SubscribeOptions{},
				func(_ context.Context, event engine.Event[time.Duration]) error { got <- event.Data; return nil })
			if err == nil {
				_, err = topic.Publish(t.Context(), deploys[i/3], 5*time.Second)
			}
			if err != nil {
				t.Fatal(err)
			}
			select {
			case wait := <-got:
				if wait != 5*time.Second {
					t.Errorf("from deploy %d to deploy %d, 5s became %v", i/3+1, i%3+1, wait)
				}
			case <-time.After(time.Minute):
				t.Fatalf("deploy %d did not get the event of deploy %d", i%3+1, i/3+1)
			}
		}
	})
}
