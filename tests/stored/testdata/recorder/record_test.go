package stored

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/testutil/testserver"
)

func save(name string, data []byte) {
	check(os.WriteFile(filepath.Join(os.Getenv("FIXTURES"), name), data, 0o644))
}

func emptyDatabase(name string) *mongo.Database {
	client := must(mongo.Connect(options.Client().ApplyURI(os.Getenv("FENCEPOST_TEST_MONGODB_URI"))))
	return client.Database(name + "_" + filepath.Base(os.Getenv("FIXTURES")))
}

func TestRecordMongoDB(t *testing.T) {
	ctx, database := t.Context(), emptyDatabase("fixture")
	eng, running := openEngine(t, database), make(chan bool, 8)
	for _, topic := range topics {
		subscription := subscribe(t, eng, topic, func(context.Context, engine.Event[int]) error {
			switch topic {
			case "retrying":
				return errors.New("declined")
			case "running", "running-unordered":
				running <- true
				<-ctx.Done()
			}
			return nil
		})
		if topic == "undiscovered" {
			subscription.Unsubscribe()
		}
		must(engine.NewTopic[int](topic).Publish(ctx, eng, 1))
		must(engine.NewTopic[int](topic).Publish(ctx, eng, 2))
	}
	for range 3 {
		<-running
	}
	await(t, database, "deliveries", bson.M{"status": "success"}, 2)
	await(t, database, "history", bson.M{"attempt": 2}, 1)
	saveDatabase(ctx, "mongodb.json", database)
}

func saveDatabase(ctx context.Context, file string, database *mongo.Database) {
	fixture := mongoFixture{Recorded: time.Now()}
	for _, name := range must(database.ListCollectionNames(ctx, bson.D{})) {
		c := collection{Name: name}
		check(must(database.Collection(name).Indexes().List(ctx)).All(ctx, &c.Indexes))
		check(must(database.Collection(name).Find(ctx, bson.D{})).All(ctx, &c.Documents))
		fixture.Collections = append(fixture.Collections, c)
	}
	text := must(bson.MarshalExtJSON(fixture, true, false))
	save(file, regexp.MustCompile(`([\[,])(\{"(_id|v)":)`).ReplaceAll(text, []byte("$1\n$2")))
}

func TestRecordRedis(t *testing.T) {
	client := testserver.RedisClient(t, testserver.Redis(t))
	a := startApp(t, client, "old")
	a.requests()
	must(a.saga("hotel", "compensate"))
	check(a.guard.Sweep(a.ctx))
	must(a.do("running", func(ctx context.Context) (string, error) {
		fixture := redisFixture{time.Now(), map[string]map[string]string{}}
		for _, key := range must(client.Keys(ctx, "*").Result()) {
			fixture.Hashes[key] = must(client.HGetAll(ctx, key).Result())
			for field, value := range fixture.Hashes[key] {
				fixture.Hashes[key][field] = strconv.Quote(value)
			}
		}
		save("redis.json", must(json.MarshalIndent(fixture, "", " ")))
		return "", nil
	}))
}

func TestRecordPostgres(t *testing.T) {
	address := testserver.Postgres(t)
	consume(t, address, "1", "2")
	dump := must(exec.Command("pg_dump", "--inserts", "--no-owner", address).Output())
	save("postgres.sql", regexp.MustCompile(`(?m)^(--.*|\\.*|SET .*|)\n`).ReplaceAll(dump, nil))
}
