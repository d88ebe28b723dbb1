package mongoclaims_test

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/mongoclaims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
	"github.com/fencepost-sim/fencepost/mongotest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestStorePassesContract(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		database := testmongo.Database(t, uri)
		idemtest.Contract(t, func(t *testing.T) idemtest.Subject {
			// Earlier subtests leave the records of other services in the collection.
			store, err := mongoclaims.New(database, rand.Text(), mongoclaims.Options{CallTimeout: time.Minute})
			check(t, err)
			check(t, store.Check(t.Context()))
			return idemtest.Subject{Store: store, Pass: time.Sleep}
		})
	})
}

// service counts the executions of a guarded function.
type service struct {
	guard *idempotency.Guard
	runs  atomic.Int64
}

func start(t *testing.T, database *mongo.Database) *service {
	guard, err := mongoclaims.Init(t.Context(), database, "billing", idempotency.Config{})
	check(t, err)
	t.Cleanup(func() { check(t, guard.Shutdown(context.Background())) })
	return &service{guard: guard}
}

func (s *service) charge(ctx context.Context, key idempotency.Key, receipt string) (string, error) {
	got, _, err := once.Do(ctx, s.guard, idempotency.Op{Key: key}, once.JSON[string](),
		func(context.Context) (string, error) { s.runs.Add(1); return receipt, nil })
	return got, err
}

func (s *service) expectReplay(t *testing.T, key idempotency.Key) {
	t.Helper()
	got, err := s.charge(t.Context(), key, "second")
	if runs := s.runs.Swap(0); got != "first" || err != nil || runs != 1 {
		t.Errorf("%s: got %q, %v after %d runs; want a replay of one run", key, got, err, runs)
	}
}

func TestKeyIsExecutedOnce(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		database := testmongo.Database(t, uri)
		s, ctx := start(t, database), t.Context()
		t.Run("by concurrent callers", func(t *testing.T) {
			for range 10 {
				key := idempotency.Key(rand.Text())
				var callers sync.WaitGroup
				for range 8 {
					callers.Go(func() {
						if _, err := s.charge(ctx, key, "first"); err != nil && !errors.Is(err, idempotency.ErrInFlight) {
							t.Error(err)
						}
					})
				}
				callers.Wait()
				s.expectReplay(t, key)
			}
		})
		t.Run("inside a transaction that aborts", func(t *testing.T) {
			session, err := database.Client().StartSession()
			check(t, err)
			check(t, session.StartTransaction())
			_, err = s.charge(mongo.NewSessionContext(ctx, session), "aborted", "first")
			check(t, err)
			session.EndSession(ctx)
			s.expectReplay(t, "aborted")
		})
		t.Run("if its result is too large", func(t *testing.T) {
			_, err := s.charge(ctx, "large", strings.Repeat("x", 16<<20))
			check(t, err)
			if _, err := s.charge(ctx, "large", ""); !errors.Is(err, idempotency.ErrResultNotStored) {
				t.Errorf("got %v", err)
			}
		})
		t.Run("if a later release stored it", func(t *testing.T) {
			_, err := database.Collection("idempotency_claims").InsertOne(ctx, bson.M{"_id": "billing:new", "version": 2})
			check(t, err)
			_, err = s.charge(ctx, "new", "")
			if _, ok := errors.AsType[*idempotency.VersionError](err); !ok {
				t.Errorf("got %v", err)
			}
		})
	})
}

func TestLostReplyCausesNoSecondExecution(t *testing.T) {
	for _, command := range []string{"findAndModify", "update"} {
		s := start(t, testmongo.Database(t, mongotest.Options{Faults: "lose-reply command=" + command}.Start(t)))
		_, err := s.charge(t.Context(), "key", "first")
		check(t, err)
		s.expectReplay(t, "key")
	}
}

func TestResultSurvivesLossOfPrimary(t *testing.T) {
	set := localmongo.ForTest(t, localmongo.Config{Members: 3})
	database := testmongo.Database(t, set.URI())
	s := start(t, database)
	primary, err := set.Primary(t.Context())
	check(t, err)
	_, err = s.charge(t.Context(), "key", "first")
	check(t, err)
	check(t, primary.Kill())
	_, err = database.Collection("probe").InsertOne(t.Context(), bson.D{}) // waits for the election
	check(t, err)
	s.expectReplay(t, "key")
}

func TestInvalidArgumentsAreNamed(t *testing.T) {
	_, database := mongoclaims.New(nil, "billing", mongoclaims.Options{})
	_, name := mongoclaims.New(nil, "a:b", mongoclaims.Options{})
	_, timeout := mongoclaims.New(nil, "billing", mongoclaims.Options{CallTimeout: 5})
	_, store := mongoclaims.Init(t.Context(), nil, "billing", idempotency.Config{Store: &idemtest.Memory{}})
	for field, err := range map[string]error{"database": database, "serviceID": name, "CallTimeout": timeout, "Store": store} {
		if !errors.Is(err, idempotency.ErrConfiguration) || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v", field, err)
		}
	}
}

// The model has no text in the _id of a collection with a collation.
func TestKeysThatACollationMergesStayDifferent(t *testing.T) {
	database, ctx := testmongo.Database(t, localmongo.URI(t)), t.Context()
	check(t, database.CreateCollection(ctx, "idempotency_claims",
		options.CreateCollection().SetCollation(&options.Collation{Locale: "en", Strength: 2})))
	s := start(t, database)
	for _, key := range []idempotency.Key{"abc", "ABC", "Abc"} {
		_, err := s.charge(ctx, key, "first")
		check(t, err)
		s.expectReplay(t, key)
	}
	expired, err := database.Collection("idempotency_claims").DeleteOne(ctx, bson.M{"_id": "billing:abc"})
	check(t, err)
	if got, err := start(t, database).charge(ctx, "ABC", "second"); got != "first" || err != nil || expired.DeletedCount != 1 {
		t.Errorf("after the first key has expired: got %q, %v", got, err)
	}
}

func TestKeysBeyondVisibleASCIIStayDifferent(t *testing.T) {
	for _, c := range []struct {
		collation     options.Collation
		first, second idempotency.Key
	}{
		{options.Collation{Locale: "en", Strength: 1, CaseLevel: true}, "cafe", "café"},
		{options.Collation{Locale: "en", Alternate: "shifted", MaxVariable: "space"}, "ab", "a b"},
		{options.Collation{Locale: "en", Strength: 4, Alternate: "shifted"}, "café", "cafe\u0301"},
	} {
		database, ctx := testmongo.Database(t, localmongo.URI(t)), t.Context()
		check(t, database.CreateCollection(ctx, "idempotency_claims", options.CreateCollection().SetCollation(&c.collation)))
		s := start(t, database)
		for _, key := range []idempotency.Key{c.first, c.second} {
			_, err := s.charge(ctx, key, "first")
			check(t, err)
		}
		expired, err := database.Collection("idempotency_claims").DeleteOne(ctx, bson.M{"_id": "billing:" + c.first})
		check(t, err)
		if got, err := start(t, database).charge(ctx, c.second, "second"); got != "first" || err != nil || expired.DeletedCount != 1 {
			t.Errorf("%+q, after the first key has expired: got %q, %v", c.second, got, err)
		}
	}
}
