//go:build fencepost_integration

package stores

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// passes requires that a short search, or the plan of the options, finds nothing.
func passes(t *testing.T, o simtest.Options, build func(*simtest.World)) *simtest.Report {
	t.Helper()
	o.Runs = 5
	report, err := simtest.Explore(o, build)
	if err != nil {
		t.Fatal(err)
	}
	if len(report.Failures) > 0 {
		t.Fatal(simtest.Describe(&report.Failures[0]))
	} else if report.Warning != "" {
		t.Fatal(report.Warning)
	}
	return report
}

func expect[T any](got T, want string) error {
	if fmt.Sprint(got) != want {
		return fmt.Errorf("got %v, want %s", got, want)
	}
	return nil
}

func TestPreparedMongoDBKeepsDocumentsIndexesAndValidators(t *testing.T) {
	twins.NeedRuntime(t)
	type user struct {
		Email string
		At    time.Time
	}
	prepare := func(w *simtest.World) {
		w.Go("migrate", func(ctx context.Context, p *simtest.Process) error {
			time.Sleep(90 * time.Second)
			validator := options.CreateCollection().SetValidator(bson.M{"email": bson.M{"$type": "string"}})
			err := simmongo.Database(p).CreateCollection(ctx, "users", validator)
			users := simmongo.Database(p).Collection("users")
			must(users.Indexes().CreateOne(ctx, mongo.IndexModel{Keys: bson.M{"email": 1}, Options: options.Index().SetUnique(true)}))
			must(users.InsertOne(ctx, user{"a", time.Now()}))
			return err
		})
	}
	for _, plan := range []string{"\n", "fault failover process=app point=driver.insert occurrence=3 span=1s"} {
		report := passes(t, simtest.Options{Prepare: prepare, Plan: plan}, func(w *simtest.World) {
			var age time.Duration
			var duplicate, invalid error
			w.Go("app", func(ctx context.Context, p *simtest.Process) error {
				var first user
				users := simmongo.Database(p).Collection("users")
				err := users.FindOne(ctx, bson.M{}).Decode(&first)
				age = time.Since(first.At)
				_, duplicate = users.InsertOne(ctx, user{Email: "a"})
				_, invalid = users.InsertOne(ctx, bson.M{"email": 1})
				must(users.InsertOne(ctx, user{Email: "b"}))
				return err
			})
			w.Finally("all is carried over", func() error {
				return expect([]any{
					age > 0 && age < 2*time.Second, mongo.IsDuplicateKeyError(duplicate), invalid != nil, len(simmongo.Documents[bson.D](w, "users")),
				}, "[true true true 2]")
			})
		})
		if len(report.NotTriggered) > 0 {
			t.Errorf("not triggered: %v", report.NotTriggered)
		}
	}
}

type redisInstance interface {
	Addr() string
	Do(command string, args ...string) []string
}

func testPreparedRedis(t *testing.T, add func(*simtest.World) redisInstance) {
	prepare := func(w *simtest.World) {
		address := add(w).Addr()
		w.Go("fill", func(ctx context.Context, _ *simtest.Process) error {
			commands("set gone v ex 5", "set lease v ex 100", "hset h z 1 a 2", "rpush l b a", "sadd s x", "zadd z 1.5 m",
				"xadd q 1-1 f v", "xadd q 2-1 f w", "xgroup create q g 0", "xreadgroup group g c count 1 streams q >",
				"xgroup create empty g 0 mkstream", "39s", "copy l other db 3",
			)(&rd{ctx, redis.NewClient(&redis.Options{Addr: address}), func(...any) {}})
			return nil
		})
	}
	build := func(w *simtest.World) {
		server := add(w)
		var got []string
		for _, command := range []string{
			"exists gone", "ttl lease", "hgetall h", "lrange l 0 -1", "smembers s", "zscore z m", "xpending q g",
			"xreadgroup group g c streams q >", "type empty", "select 3", "llen other", "select 0",
		} {
			words := strings.Fields(command)
			got = append(got, strings.Join(server.Do(words[0], words[1:]...), " "))
		}
		w.Go("app", func(ctx context.Context, _ *simtest.Process) error {
			return redis.NewClient(&redis.Options{Addr: server.Addr()}).HSet(ctx, "h", "later", 3).Err()
		})
		w.Finally("all is carried over", func() error {
			return errors.Join(expect(server.Do("hget", "h", "z"), "[1]"),
				expect(strings.Join(got, "; "), "0; 60; z 1 a 2; b a; x; 1.5; 1 1-1 1-1 c 1; q 2-1 f w; stream; OK; 2; OK"))
		})
	}
	passes(t, simtest.Options{Prepare: prepare}, build)
	passes(t, simtest.Options{Prepare: prepare, Plan: "fault redis-failover process=app point=redis.hset position=after count=3"}, build)
}

func TestPreparedEmbeddedRedis(t *testing.T) {
	twins.NeedRuntime(t)
	testPreparedRedis(t, func(w *simtest.World) redisInstance { return simredis.New(w, simredis.Options{}) })
}

func TestPreparedRealRedis(t *testing.T) {
	server := twins.Redis(t, simredis.Options{})
	testPreparedRedis(t, func(w *simtest.World) redisInstance { return server.In(w) })
}

// migrating adds a process that creates each missing table, as a migration tool does.
func migrating(w *simtest.World, db *simpostgres.Database, tables int, then string) {
	w.Go("app", func(ctx context.Context, _ *simtest.Process) error {
		conn, err := pgx.Connect(ctx, db.URL())
		var version int
		if err == nil {
			err = conn.QueryRow(ctx, "select count(*) from versions").Scan(&version)
		}
		for ; err == nil && version < tables; version++ {
			_, err = conn.Exec(ctx, fmt.Sprintf(`insert into versions default values; create table t%d
				(id serial primary key, key uuid unique default gen_random_uuid(), at timestamptz default clock_timestamp())`, version))
		}
		if err == nil {
			_, err = conn.Exec(ctx, then)
		}
		return err
	})
}

const versionsSchema = "create table versions (n serial)"

func TestPreparedPostgres(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: versionsSchema})
	var prepared atomic.Int64
	prepare := func(w *simtest.World) {
		prepared.Add(1)
		db := server.In(w)
		migrating(w, db, 2, "select pg_sleep(30); insert into t0 default values")
		w.Finally("a check has a session too", func() error { return expect(simpostgres.Values[int](db, "select id from t0"), "[1]") })
	}
	report := passes(t, simtest.Options{Prepare: prepare}, func(w *simtest.World) {
		db := server.In(w)
		rows := simpostgres.Values[string](db, "select id || ' ' || (now() - at between '1ms' and '1s') from t0")
		migrating(w, db, 2, "insert into t0 default values")
		w.Finally("each run starts with the prepared row alone", func() error {
			return errors.Join(expect(rows, "[1 true]"), expect(simpostgres.Values[int](db, "select count(*) from versions"), "[2]"))
		})
	})
	if prepared.Load() != 1 || report.Runs < 5 {
		t.Errorf("%d preparations for %d runs", prepared.Load(), report.Runs)
	}
	passes(t, simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		db := server.In(w)
		versions := simpostgres.Values[int](db, "select count(*) from versions")
		migrating(w, db, 0, "select 1")
		w.Finally("another Check starts from the schema", func() error { return expect(versions, "[0]") })
	})
}

func TestWhatCannotBeCarriedOverIsRefused(t *testing.T) {
	twins.NeedRuntime(t)
	idle := func(w *simtest.World) { w.Go("a", func(context.Context, *simtest.Process) error { return nil }) }
	for want, prepare := range map[string]func(*simtest.World){
		"has a store at cache:1, but the world adds none": func(w *simtest.World) {
			simredis.New(w, simredis.Options{Addr: "cache:1"})
			idle(w)
		},
		`cannot copy the key "visitors"`: func(w *simtest.World) {
			must(simredis.New(w, simredis.Options{}).PfAdd("visitors", "a"))
			idle(w)
		},
		`leaves /disk/data on the disk of "b"`: func(w *simtest.World) {
			w.Disk("b").WriteFile("data", nil)
			w.Go("b", func(context.Context, *simtest.Process) error { return nil })
		},
		"no such schema": func(w *simtest.World) {
			w.Go("a", func(context.Context, *simtest.Process) error { return errors.New("no such schema") })
		},
		"it fails without any fault: no process panics": func(w *simtest.World) {
			w.Go("a", func(context.Context, *simtest.Process) error { panic("oops") })
		},
		"it opens an engine": func(w *simtest.World) {
			opened := false
			w.Until(func() bool { return opened })
			w.Go("a", func(ctx context.Context, p *simtest.Process) error {
				_, err := simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "g"})
				opened = true
				return err
			})
		},
	} {
		_, err := simtest.Explore(simtest.Options{Prepare: prepare, Plan: "\n"}, idle)
		if !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// BenchmarkPrepare measures a run of a service that migrates 30 tables, and then inserts a row.
func BenchmarkPrepare(b *testing.B) {
	server := twins.Postgres(b, simpostgres.Options{Schema: versionsSchema})
	migrate := func(w *simtest.World) { migrating(w, server.In(w), 30, "insert into t0 default values") }
	for _, c := range []struct {
		name    string
		prepare func(*simtest.World)
	}{{"cold", nil}, {"prepared", migrate}} {
		b.Run(c.name, func(b *testing.B) {
			report := must(simtest.Explore(simtest.Options{Prepare: c.prepare, Plan: "\n"}, func(w *simtest.World) {
				migrate(w)
				w.Finally("a failure gives access to the subject", func() error { return errors.New("always") })
			}))
			for failure := report.Failures[0]; b.Loop(); {
				must(failure.Subject.Run(failure.Outcome.Plan, 1, world.Hooks{}))
			}
		})
	}
}
