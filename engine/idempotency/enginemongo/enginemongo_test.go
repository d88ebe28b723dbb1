package enginemongo_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
	"github.com/fencepost-sim/fencepost/mongotest"
)

type event = engine.Event[int]

// shop writes an invoice for each event. Each subtest has its own event, named after it.
type shop struct {
	guard    *enginemongo.Guard
	invoices *mongo.Collection
	waiting  chan error
}

// deliver calls then inside the transaction, after the write.
func (s shop) deliver(t *testing.T, group string, then func(context.Context) error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = value.(error)
		}
	}()
	return enginemongo.Handler(s.guard, func(ctx context.Context, e event) error {
		if _, err := s.invoices.InsertOne(ctx, bson.M{"event": e.ID}); err != nil || then == nil {
			return err
		}
		return then(ctx)
	})(t.Context(), event{ID: t.Name(), Topic: "orders", ConsumerGroup: group})
}

func (s shop) expect(t *testing.T, want int64, deliveries ...error) {
	t.Helper()
	got, err := s.invoices.CountDocuments(t.Context(), bson.M{"event": t.Name()})
	if err = errors.Join(append(deliveries, err)...); got != want || err != nil {
		t.Errorf("got %d invoices, %v; want %d", got, err, want)
	}
}

func (s shop) perGroup(t *testing.T) {
	s.expect(t, 1, s.deliver(t, "billing", nil), s.deliver(t, "billing", nil))
	s.expect(t, 2, s.deliver(t, "audit", nil))
	expiring, err := s.invoices.Database().Collection("consumed_events").CountDocuments(t.Context(), bson.M{
		"_id.event": t.Name(),
		"expiresAt": bson.M{"$gt": time.Now().AddDate(0, 0, 29), "$lt": time.Now().AddDate(0, 0, 31)},
	})
	if expiring != 2 {
		t.Errorf("%d markers expire in 30 days, %v; want 2", expiring, err)
	}
}

func (s shop) afterFailures(t *testing.T) {
	for name, fail := range map[string]func(context.Context) error{
		"error": func(context.Context) error { return errors.New("declined") },
		"panic": func(context.Context) error { panic(errors.New("declined")) },
		"abort": func(ctx context.Context) error { return mongo.SessionFromContext(ctx).AbortTransaction(ctx) },
		"duplicate key": func(ctx context.Context) error {
			_, err := s.invoices.InsertMany(ctx, []bson.M{{"_id": 1}, {"_id": 1}})
			return err
		},
	} {
		if s.deliver(t, "billing", fail) == nil {
			t.Errorf("%s: the event was acknowledged", name)
		}
		s.expect(t, 0)
	}
	s.expect(t, 1, s.deliver(t, "billing", nil))
}

func (s shop) concurrently(t *testing.T) {
	second := make(chan error, 1)
	overlap := sync.OnceFunc(func() {
		go func() { second <- s.deliver(t, "billing", nil) }()
		select {
		case <-s.waiting:
		case err := <-second:
			second <- errors.Join(errors.New("the second attempt did not wait"), err)
		}
	})
	first := s.deliver(t, "billing", func(context.Context) error { overlap(); return nil })
	if first != nil {
		t.Fatal(first)
	}
	s.expect(t, 1, <-second)
}

func TestEventIsCommittedOnce(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		database, waiting := testmongo.Database(t, uri), make(chan error, 16)
		guard, err := enginemongo.Init(t.Context(), database, enginemongo.Options{
			OnError: func(err error) { waiting <- err },
		})
		if err != nil {
			t.Fatal(err)
		}
		s := shop{guard, database.Collection("invoices"), waiting}
		t.Run("per consumer group", s.perGroup)
		t.Run("after failures", s.afterFailures)
		t.Run("by concurrent attempts", s.concurrently)
	})
}

func TestInvalidArgumentsAreNamed(t *testing.T) {
	for field, options := range map[string]enginemongo.Options{"database": {}, "Options.Retention": {Retention: 30}} {
		_, err := enginemongo.Init(t.Context(), nil, options)
		if invalid, ok := errors.AsType[*idempotency.ConfigurationError](err); !ok || invalid.Field != field {
			t.Errorf("%s: got %v", field, err)
		}
	}
}

func TestACollationThatMergesMarkersIsRefused(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		for strength, refused := range map[int]bool{2: true, 3: false} {
			database := testmongo.Database(t, uri)
			collation := options.CreateCollection().SetCollation(&options.Collation{Locale: "en", Strength: strength})
			if err := database.CreateCollection(t.Context(), "consumed_events", collation); err != nil {
				t.Fatal(err)
			}
			_, err := enginemongo.Init(t.Context(), database, enginemongo.Options{})
			if errors.Is(err, idempotency.ErrConfiguration) != refused || !refused && err != nil {
				t.Errorf("strength %d: %v", strength, err)
			}
		}
	})
}

// The model has none of these collations. Each verdict is checked against the _id index itself.
func TestACollationIsRefusedOnlyIfItsIndexMergesKeys(t *testing.T) {
	uri, ctx := localmongo.URI(t), t.Context()
	clustered := bson.M{"key": bson.M{"_id": 1}, "unique": true, "name": "markers"}
	for _, c := range []struct {
		collation options.Collation
		clustered bool
		merges    bool
	}{
		{collation: options.Collation{Locale: "en", Alternate: "shifted"}, merges: true},
		{collation: options.Collation{Locale: "en", NumericOrdering: true}, merges: true},
		{collation: options.Collation{Locale: "en", Strength: 2}, clustered: true, merges: true},
		{collation: options.Collation{Locale: "en", Strength: 1, CaseLevel: true}},
		{collation: options.Collation{Locale: "en", Strength: 4, Alternate: "shifted"}},
		{collation: options.Collation{Locale: "en", Strength: 5, NumericOrdering: true}},
	} {
		database, create := testmongo.Database(t, uri), options.CreateCollection().SetCollation(&c.collation)
		if c.clustered {
			create.SetClusteredIndex(clustered)
		}
		err := database.CreateCollection(ctx, "consumed_events", create)
		if server, ok := errors.AsType[mongo.CommandError](err); ok && c.clustered && server.Code != 0 {
			t.Log("the server has no clustered collections:", err)
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		_, err = enginemongo.Init(ctx, database, enginemongo.Options{})
		_, insertErr := database.Collection("consumed_events").InsertMany(ctx, []bson.M{
			{"_id": "a1"}, {"_id": "A1"}, {"_id": "a01"}, {"_id": "a-1"},
		})
		if (err != nil) != c.merges || errors.Is(err, idempotency.ErrConfiguration) != c.merges || mongo.IsDuplicateKeyError(insertErr) != c.merges {
			t.Errorf("%+v: Init returns %v, and the insert %v", c, err, insertErr)
		}
	}
}

func TestInitNeedsNoRightToCheckTheCollation(t *testing.T) {
	const unauthorized, atlasError = 13, 8000
	for _, c := range []struct {
		denied            bson.A
		code              int
		caseless, refused bool
	}{
		{denied: bson.A{"listIndexes"}, code: unauthorized},
		{denied: bson.A{"listIndexes"}, code: atlasError},
		{denied: bson.A{"listIndexes"}, code: atlasError, caseless: true, refused: true},
		{denied: bson.A{"listIndexes", "aggregate"}, code: atlasError, caseless: true},
	} {
		database, ctx, create := testmongo.Database(t, mongotest.Start(t)), t.Context(), options.CreateCollection()
		if c.caseless {
			create.SetCollation(&options.Collation{Locale: "en", Strength: 2})
		}
		deny := bson.D{
			{Key: "configureFailPoint", Value: "failCommand"}, {Key: "mode", Value: "alwaysOn"},
			{Key: "data", Value: bson.M{"failCommands": c.denied, "errorCode": c.code}},
		}
		err := errors.Join(
			database.CreateCollection(ctx, "consumed_events", create), database.Client().Database("admin").RunCommand(ctx, deny).Err())
		if err != nil {
			t.Fatal(err)
		}
		_, err = enginemongo.Init(ctx, database, enginemongo.Options{})
		if (err != nil) != c.refused || errors.Is(err, idempotency.ErrConfiguration) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestInitWorksInsideATransaction(t *testing.T) {
	database := testmongo.Database(t, localmongo.URI(t))
	err := database.Client().UseSession(t.Context(), func(ctx context.Context) error {
		_, err := mongo.SessionFromContext(ctx).WithTransaction(ctx, func(ctx context.Context) (any, error) {
			return enginemongo.Init(ctx, database, enginemongo.Options{})
		})
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestOnlyAnEventWithoutAMarkerCanBeTooOld(t *testing.T) {
	guard, err := enginemongo.Init(t.Context(), testmongo.Database(t, mongotest.Start(t)), enginemongo.Options{})
	if err != nil {
		t.Fatal(err)
	}
	runs := 0
	handler := enginemongo.Handler(guard, func(context.Context, event) error {
		runs++
		return nil
	})
	order := event{ID: "1", Topic: "orders", ConsumerGroup: "billing"}
	late := attempt.WithLimits(t.Context(), attempt.Limits{CheckRetention: func(time.Duration) error { return idempotency.ErrTooOld }})
	if err := handler(late, order); !errors.Is(err, idempotency.ErrTooOld) || runs != 0 {
		t.Errorf("without a marker: %d runs, %v", runs, err)
	}
	if err := errors.Join(handler(t.Context(), order), handler(late, order)); err != nil || runs != 1 {
		t.Errorf("with a marker: %d runs, %v", runs, err)
	}
}
