//go:build fencepost_integration

package stores

// The twins that all stores share, on those that need no further driver.

import (
	"context"
	"testing"

	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
	"github.com/fencepost-sim/fencepost/tests/internal/storesuite"
)

func TestSuiteOnPostgres(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: storesuite.Schema()})
	storesuite.Run(t, onPostgres(server, false))
}

func TestSuiteOnRedis(t *testing.T) {
	twins.NeedRuntime(t)
	storesuite.Run(t, storesuite.Store{In: func(w *simtest.World) storesuite.Connect {
		address := simredis.New(w, simredis.Options{}).Addr()
		return func(*simtest.Process) (storesuite.Client, error) {
			return redisNumbers{redis.NewClient(&redis.Options{Addr: address, MaxRetries: -1})}, nil
		}
	}})
}

type redisNumbers struct{ db *redis.Client }

func (r redisNumbers) Read(name string) (int, error) {
	number, err := r.db.Get(context.Background(), name).Int()
	if err == redis.Nil {
		return 0, nil
	}
	return number, err
}

func pairsOf(values []storesuite.Value) (args []any) {
	for _, v := range values {
		args = append(args, v.Name, v.Number)
	}
	return args
}

func (r redisNumbers) Write(values ...storesuite.Value) error {
	return r.db.MSet(context.Background(), pairsOf(values)...).Err()
}

// WriteIf declares no key, so only the commands of its script tell what it touches.
func (r redisNumbers) WriteIf(old int, values ...storesuite.Value) (bool, error) {
	const script = `if (redis.call('get', ARGV[1]) or '0') ~= table.remove(ARGV) then return 0 end
		redis.call('mset', unpack(ARGV)) return 1`
	return r.db.Eval(context.Background(), script, nil, append(pairsOf(values), old)...).Bool()
}

func TestSuiteOnMongoDB(t *testing.T) {
	twins.NeedRuntime(t)
	connect := func(p *simtest.Process) (storesuite.Client, error) {
		client, err := mongo.Connect(options.Client().ApplyURI(simmongo.URI(p)).SetRetryWrites(false))
		if err != nil {
			return nil, err
		}
		numbers := client.Database("suite").Collection("numbers")
		zeros := bson.M{"$max": fieldsOf([]storesuite.Value{{Name: "head"}, {Name: "part1"}, {Name: "part2"}})}
		_, err = numbers.UpdateByID(context.Background(), 1, zeros, options.UpdateOne().SetUpsert(true))
		return mongoNumbers{numbers}, err
	}
	storesuite.Run(t, storesuite.Store{In: func(*simtest.World) storesuite.Connect { return connect }})
}

// mongoNumbers keeps them in one document, whose updates are atomic.
type mongoNumbers struct{ *mongo.Collection }

func fieldsOf(values []storesuite.Value) (fields bson.D) {
	for _, v := range values {
		fields = append(fields, bson.E{Key: v.Name, Value: v.Number})
	}
	return fields
}

func (m mongoNumbers) Read(name string) (int, error) {
	var numbers map[string]int
	err := m.FindOne(context.Background(), bson.M{}).Decode(&numbers)
	return numbers[name], err
}

func (m mongoNumbers) Write(values ...storesuite.Value) error {
	_, err := m.UpdateByID(context.Background(), 1, bson.M{"$set": fieldsOf(values)})
	return err
}

func (m mongoNumbers) WriteIf(old int, values ...storesuite.Value) (bool, error) {
	result, err := m.UpdateOne(context.Background(), bson.M{values[0].Name: old}, bson.M{"$set": fieldsOf(values)})
	return err == nil && result.MatchedCount > 0, err
}
