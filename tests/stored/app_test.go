package stored

// The application that each release has run to record its data.

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
	"github.com/fencepost-sim/fencepost/engine/idempotency/engineidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginepg"
	"github.com/fencepost-sim/fencepost/engine/idempotency/grpcidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisstore"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

type mongoFixture struct {
	Recorded    time.Time
	Collections []collection
}

type collection struct {
	Name               string
	Indexes, Documents []bson.D
}

// redisFixture has the fields of each hash, as quoted strings.
type redisFixture struct {
	Recorded time.Time
	Hashes   map[string]map[string]string
}

// Each topic has events 1 and 2, and is named after the state in which the release left them.
var topics = []string{"done", "retrying", "running", "running-unordered", "undiscovered"}

func openEngine(t *testing.T, database *mongo.Database) *engine.Engine {
	eng := must(engine.Open(t.Context(), engine.Options{
		Store: mongostore.New(database), ConsumerGroup: "billing", PollInterval: 100 * time.Millisecond,
	}))
	t.Cleanup(func() { check(eng.Close(context.Background())) })
	return eng
}

func subscribe(t *testing.T, eng *engine.Engine, topic string, h engine.Handler[int]) *engine.Subscription {
	options := engine.SubscribeOptions{Unordered: topic == "running-unordered"}
	if topic == "retrying" {
		options.RetryDelay = time.Minute
	}
	return must(engine.NewTopic[int](topic).Subscribe(t.Context(), eng, options, h))
}

// await waits until exactly want documents match in the engine's collection with this suffix.
func await(t *testing.T, database *mongo.Database, suffix string, filter bson.M, want int64) {
	t.Helper()
	names := must(database.ListCollectionNames(t.Context(), bson.M{"name": bson.M{"$regex": suffix + "$"}}))
	for start := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		got := must(database.Collection(names[0]).CountDocuments(t.Context(), filter))
		if got == want {
			return
		}
		if time.Since(start) > time.Minute {
			t.Fatalf("%d %s match %v, want %d", got, suffix, filter, want)
		}
	}
}

// app uses every adapter of a guard. Its responses name the build that made them.
type app struct {
	ctx     context.Context
	guard   *idempotency.Guard
	build   string
	effects int
}

func startApp(t *testing.T, client *redis.Client, build string) *app {
	guard := must(redisstore.Init(t.Context(), client, "billing", idempotency.Config{}))
	t.Cleanup(func() { check(guard.Shutdown(context.Background())) })
	ctx := context.WithValue(t.Context(), idempotency.TenantID, "shop")
	return &app{ctx: context.WithValue(ctx, idempotency.UserID, "ada"), guard: guard, build: build}
}

func (a *app) charge(context.Context) (string, error) {
	a.effects++
	return a.build, nil
}

func (a *app) do(key idempotency.Key, f func(context.Context) (string, error)) (string, error) {
	value, _, err := once.Do(a.ctx, a.guard, idempotency.Op{Key: key}, once.JSON[string](), f)
	return value, err
}

func (a *app) saga(step string, phase once.Phase) (string, error) {
	value, _, err := once.SagaStep(a.ctx, a.guard,
		once.Step{Saga: "trip", Step: step, Phase: phase, IfUnknown: once.SkipIfUnknown},
		once.JSON[string](), a.charge)
	return value, err
}

func (a *app) post(key, body string) string {
	request := httptest.NewRequestWithContext(a.ctx, "POST", "/payments?b=1&a=2", strings.NewReader(body))
	request.Header = http.Header{"Idempotency-Key": {key}, "Content-Type": {"application/json"}}
	response := httptest.NewRecorder()
	guarded := httpidem.New(a.guard, httpidem.Options{MaxHashedBody: 64})
	guarded(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		must(io.ReadAll(r.Body))
		w.Header().Set("Location", "/1")
		fmt.Fprint(w, must(a.charge(a.ctx)))
	})).ServeHTTP(response, request)
	return fmt.Sprintf("%d %s %s", response.Code, response.Header().Get("Location"), response.Body)
}

func (a *app) rpc() string {
	intercept := grpcidem.UnaryServerInterceptor(a.guard, grpcidem.Options{AllMethods: true})
	ctx := metadata.NewIncomingContext(a.ctx, metadata.Pairs("idempotency-key", "rpc"))
	reply := must(intercept(ctx, wrapperspb.Int32(5), &grpc.UnaryServerInfo{FullMethod: "/shop.Payments/Charge"},
		func(ctx context.Context, _ any) (any, error) { return wrapperspb.String(must(a.charge(ctx))), nil }))
	return reply.(*wrapperspb.StringValue).Value
}

// requests makes one call of each kind, and returns the responses.
func (a *app) requests() []string {
	must(once.Webhook(a.ctx, a.guard, once.Delivery{Provider: "bank", ID: "1"},
		func(context.Context) error { a.effects++; return nil }))
	handler := engineidem.Handler(a.guard, func(context.Context, engine.Event[int]) error { a.effects++; return nil })
	check(handler(a.ctx, event("1")))
	_, rejection := a.do("rejected", func(context.Context) (string, error) {
		return "", status.Error(codes.NotFound, a.build)
	})
	return []string{
		must(a.do("paid", a.charge)), status.Convert(rejection).Message(), must(a.saga("flight", "action")), a.rpc(),
		a.post("small", `{"b": 1, "a": 2}`), a.post("large", strings.Repeat("1", 100)),
	}
}

func event(id string) engine.Event[int] {
	return engine.Event[int]{ID: id, Topic: "orders", ConsumerGroup: "billing"}
}

// consume delivers events under the PostgreSQL guard, and returns those that were handled.
func consume(t *testing.T, address string, ids ...string) (handled []string) {
	pool := must(pgxpool.New(t.Context(), address))
	defer pool.Close()
	executor := must(durable.NewPgxExecutor(pool, durable.Options{}))
	check(executor.Migrate(t.Context()))
	handler := enginepg.PgxHandler(executor, func(_ context.Context, _ pgx.Tx, e engine.Event[int]) error {
		handled = append(handled, e.ID)
		return nil
	})
	for _, id := range ids {
		check(handler(t.Context(), event(id)))
	}
	return handled
}
