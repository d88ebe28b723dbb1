//go:build fencepost_integration

package spellings

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
	"github.com/fencepost-sim/fencepost/tests/internal/spellings"
)

func TestMain(m *testing.M) { simtest.Main(m) }

func TestVerdictDoesNotDependOnSpelling(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: spellings.PostgreSQL.Schema()})
	onPostgres := func(w *simtest.World) spellings.Connect {
		url := server.In(w).URL()
		return func(_ *simtest.Process, keys string) (spellings.Client, error) {
			db, err := sql.Open("pgx", url)
			return spellings.SQL{Dialect: spellings.PostgreSQL, DB: db, Keys: keys}, err
		}
	}
	stores := spellings.Stores{"postgres": onPostgres, "redis": onRedis, "mongodb": onMongoDB}
	spellings.Run(t, stores, simtest.Options{})
}

func onRedis(w *simtest.World) spellings.Connect {
	address := simredis.New(w, simredis.Options{}).Addr()
	return func(*simtest.Process, string) (spellings.Client, error) {
		return redisClient{redis.NewClient(&redis.Options{Addr: address, MaxRetries: -1, DisableIdentity: true})}, nil
	}
}

// redisClient has a key for each record, and a list for each log.
type redisClient struct{ db *redis.Client }

func (r redisClient) Read(table, key string) (string, error) {
	value, err := r.db.Get(context.Background(), table+":"+key).Result()
	if errors.Is(err, redis.Nil) {
		return "", nil
	}
	return value, err
}

func (r redisClient) Raise(key string) error {
	return r.db.Incr(context.Background(), spellings.Meters+":"+key).Err()
}

func (r redisClient) Keep(table, key, value string, ttl time.Duration) error {
	return r.db.Set(context.Background(), table+":"+key, value, ttl).Err()
}

func (r redisClient) Delete(table, key string) error {
	return r.db.Del(context.Background(), table+":"+key).Err()
}

func (r redisClient) ReadThrough(table, key string) (string, error) {
	const script = `if redis.call('exists', KEYS[1]) == 0 then redis.call('set', KEYS[1], redis.call('get', KEYS[2]), 'ex', 86400) end
		return redis.call('get', KEYS[1])`
	return r.db.Eval(context.Background(), script, []string{spellings.Cache + ":" + key, table + ":" + key}).Text()
}

const commitScript = `
for i, key in ipairs(KEYS) do
	if ARGV[3*i-2] == 'check' and (redis.call('get', key) or '') ~= ARGV[3*i-1] then return 0 end
end
for i, key in ipairs(KEYS) do
	redis.call(ARGV[3*i-2] == 'append' and 'rpush' or 'set', key, ARGV[3*i])
end
return 1`

func (r redisClient) Commit(writes ...spellings.Write) (bool, error) {
	var keys, args []string
	for _, w := range writes {
		key, mode := w.Table+":"+w.Key, "set"
		switch {
		case w.Key == "":
			key, mode = w.Table, "append"
		case w.IsChecked:
			mode = "check"
		}
		keys = append(keys, key)
		args = append(args, mode, w.Old, w.Value)
	}
	return r.db.Eval(context.Background(), commitScript, keys, args).Bool()
}

func onMongoDB(*simtest.World) spellings.Connect {
	return func(p *simtest.Process, _ string) (spellings.Client, error) {
		client, err := mongo.Connect(options.Client().ApplyURI(simmongo.URI(p)).SetRetryWrites(false))
		if err != nil {
			return nil, err
		}
		return mongoClient{client.Database("app")}, nil
	}
}

type mongoClient struct{ db *mongo.Database }

func (m mongoClient) Read(table, key string) (string, error) {
	var document struct{ V string }
	err := m.db.Collection(table).FindOne(context.Background(), bson.M{"_id": key}).Decode(&document)
	if errors.Is(err, mongo.ErrNoDocuments) {
		return "", nil
	}
	return document.V, err
}

func (m mongoClient) Raise(key string) error {
	raise := bson.M{"$inc": bson.M{"v": 1}}
	_, err := m.db.Collection(spellings.Meters).UpdateByID(context.Background(), key, raise, options.UpdateOne().SetUpsert(true))
	return err
}

var errCheck = errors.New("a check has failed")

func (m mongoClient) Commit(writes ...spellings.Write) (bool, error) {
	err := m.atomically(writes)
	if errors.Is(err, errCheck) || mongo.IsDuplicateKeyError(err) {
		return false, nil
	}
	return err == nil, err
}

// atomically leaves the retry of a transaction to the application's client.
func (m mongoClient) atomically(writes []spellings.Write) error {
	if len(writes) == 1 {
		return m.write(context.Background(), writes[0])
	}
	return m.db.Client().UseSession(context.Background(), func(ctx context.Context) error {
		session := mongo.SessionFromContext(ctx)
		if err := session.StartTransaction(); err != nil {
			return err
		}
		for _, w := range writes {
			if err := m.write(ctx, w); err != nil {
				return err
			}
		}
		return session.CommitTransaction(ctx)
	})
}

func (m mongoClient) write(ctx context.Context, w spellings.Write) (err error) {
	collection := m.db.Collection(w.Table)
	set := bson.M{"$set": bson.M{"v": w.Value}}
	switch {
	case w.Key == "":
		_, err = collection.InsertOne(ctx, bson.M{"v": w.Value})
	case !w.IsChecked:
		_, err = collection.UpdateByID(ctx, w.Key, set, options.UpdateOne().SetUpsert(true))
	case w.Old == "":
		_, err = collection.InsertOne(ctx, bson.M{"_id": w.Key, "v": w.Value})
	default:
		err = collection.FindOneAndUpdate(ctx, bson.M{"_id": w.Key, "v": w.Old}, set).Err()
	}
	if errors.Is(err, mongo.ErrNoDocuments) {
		return errCheck
	}
	return err
}
