package engine_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
	"github.com/fencepost-sim/fencepost/sim"
)

// History expires between the rounds, so only the event itself can deduplicate.
func TestPublishingAKeyAgainStoresAndDeliversNothing(t *testing.T) {
	const idOfA = "004582ca-cb31-8d25-ad6d-dc499a0a1ccc" // a stored format
	payments := engine.NewTopic[int]("payments")
	w, err := sim.New(sim.Config{Limit: 10 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	clients := mongodriver.In(w)
	var handled []int
	w.Add("service", func(ctx context.Context, p *sim.Process) error {
		shared, inTransaction, err := clients.Transactions(p)
		if err != nil {
			return err
		}
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: shared, HistoryRetention: time.Second})
		if err != nil {
			return err
		}
		_, err = payments.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(_ context.Context, event engine.Event[int]) error {
			handled = append(handled, event.Data)
			return nil
		})
		for round := 0; round < 3 && err == nil; round++ {
			publish := func(ctx context.Context) error {
				id, err := payments.Publish(ctx, eng, 10, engine.PublishOptions{Key: "a"})
				if id != idOfA {
					t.Errorf("round %d: ID %q, %v", round, id, err)
				}
				own := string(rune('b' + round))
				ids, err := payments.PublishAll(ctx, eng, []engine.Message[int]{
					{Data: 10, Key: "a"}, {Data: 20 + round, Key: own}, {Data: 20 + round, Key: own}, {Data: 30 + round},
				})
				if len(ids) != 4 || ids[0] != id || ids[1] != ids[2] {
					t.Errorf("round %d: IDs %v, %v", round, ids, err)
				}
				return err
			}
			if round == 2 {
				return inTransaction(ctx, publish)
			}
			if err = publish(ctx); err == nil {
				err = p.Sleep(ctx, 2*time.Minute)
			}
		}
		return err
	})
	w.Run()
	if want := []int{10, 20, 30, 21, 31, 22, 32}; !slices.Equal(handled, want) {
		t.Errorf("handled %v, want %v", handled, want)
	}
}

func TestOtherDataUnderAKnownKeyIsAnError(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		database := testmongo.Database(t, uri)
		eng := openOnDatabase(t, database)
		check := func(ctx context.Context, topic engine.Topic[int]) {
			first, err := topic.Publish(ctx, eng, 1000, engine.PublishOptions{Key: "account-7"})
			if err != nil {
				t.Fatal(err)
			}
			if id, err := topic.Publish(ctx, eng, 2500, engine.PublishOptions{Key: "account-7"}); id != first || !errors.Is(err, engine.ErrKeyReused) {
				t.Errorf("%s: got %q, %v; want %q and an error", topic.Name(), id, err, first)
			}
			ids, err := topic.PublishAll(ctx, eng, []engine.Message[int]{
				{Data: 499, Key: "account-7"}, {Data: 1000, Key: "account-7"}, {Data: 1, Key: "new"}, {Data: 2, Key: "new"}, {Data: 3},
			})
			reused, ok := errors.AsType[*engine.KeyReusedError](err)
			if !ok || reused.Key != "account-7" || !slices.Equal(reused.Messages, []int{0, 3}) || len(ids) != 5 || ids[0] != first {
				t.Errorf("%s: got %q, %v", topic.Name(), ids, err)
			}
		}
		check(t.Context(), engine.NewTopic[int]("plain"))
		err := database.Client().UseSession(t.Context(), func(ctx context.Context) error {
			_, err := mongo.SessionFromContext(ctx).WithTransaction(ctx, func(ctx context.Context) (any, error) {
				check(ctx, engine.NewTopic[int]("in a transaction"))
				return nil, nil
			})
			return err
		})
		stored, countErr := database.Collection("orionjs.pulse.events").CountDocuments(t.Context(), bson.D{})
		if err := errors.Join(err, countErr); err != nil || stored != 6 {
			t.Errorf("%d events are stored, want three in each topic; %v", stored, err)
		}
	})
}

// publishTwice returns the error of the second publication under one key.
func publishTwice[A, B any](t *testing.T, eng *engine.Engine, key string, first A, second B) error {
	t.Helper()
	traced := func(trace string) engine.PublishOptions {
		return engine.PublishOptions{Key: key, Headers: map[string]string{"traceparent": trace}}
	}
	id, err := engine.NewTopic[A]("payments").Publish(t.Context(), eng, first, traced("first"))
	if err != nil {
		t.Fatal(err)
	}
	again, err := engine.NewTopic[B]("payments").Publish(t.Context(), eng, second, traced("second"))
	if again != id {
		t.Errorf("%s: got the ID %q, want %q", key, again, id)
	}
	return err
}

func TestEqualDataUnderAKnownKeyIsADuplicateWhateverItsBytes(t *testing.T) {
	type secret string
	type payment struct{ Cents int }
	type newerPayment struct{ Cents, Fee int }
	registry, nonce := bson.NewRegistry(), 0
	registry.RegisterTypeEncoder(reflect.TypeFor[secret](), bson.ValueEncoderFunc(func(_ bson.EncodeContext, w bson.ValueWriter, v reflect.Value) error {
		nonce++
		return w.WriteString(fmt.Sprintf("%04d%s", nonce, v.String()))
	}))
	registry.RegisterTypeDecoder(reflect.TypeFor[secret](), bson.ValueDecoderFunc(func(_ bson.DecodeContext, r bson.ValueReader, v reflect.Value) error {
		text, err := r.ReadString()
		v.SetString(text[4:])
		return err
	}))
	large := map[string]int{}
	for i := range 100 {
		large[strconv.Itoa(i)] = i
	}
	testmongo.Both(t, func(t *testing.T, uri string) {
		database := testmongo.Database(t, uri)
		eng := openOnDatabase(t, database.Client().Database(database.Name(), options.Database().SetRegistry(registry)))
		if err := errors.Join(
			publishTwice(t, eng, "map", []any{large}, []any{large}),
			publishTwice(t, eng, "through JSON", map[string]any{"cents": 100}, map[string]any{"cents": 100.0}),
			publishTwice(t, eng, "new field", payment{5}, newerPayment{Cents: 5}),
			publishTwice(t, eng, "encrypted", secret("a"), secret("a")),
			publishTwice(t, eng, "nil", (*payment)(nil), (*payment)(nil)),
		); err != nil {
			t.Error(err)
		}
		for i, err := range []error{
			publishTwice(t, eng, "other order", []int{1, 2}, []int{2, 1}),
			publishTwice(t, eng, "other field", payment{5}, newerPayment{5, 1}),
			publishTwice(t, eng, "other secret", secret("a"), secret("b")),
			publishTwice(t, eng, "other number", map[string]any{"cents": 1<<53 + 1}, map[string]any{"cents": float64(1 << 53)}),
			publishTwice(t, eng, "other type", "5", payment{}),
		} {
			if !errors.Is(err, engine.ErrKeyReused) {
				t.Errorf("pair %d: got %v", i, err)
			}
		}
	})
}
