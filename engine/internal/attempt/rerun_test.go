package attempt_test

import (
	"context"
	"math/big"
	"reflect"
	"sync"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/internal/payload"
)

type order struct {
	Lines  []struct{ Cents *int }
	Extra  map[string]any
	Amount *big.Int
	Cache  map[int]int `bson:"-"`
	runs   int
}

func newOrder() *order {
	return &order{Lines: []struct{ Cents *int }{{new(1000)}}, Extra: map[string]any{"tags": bson.A{"a"}}, Amount: big.NewInt(5)}
}

// deliver returns the context that the engine gives a handler of data.
func deliver[T any](t *testing.T, data T) context.Context {
	return attempt.With[T](t.Context(), payload.Codec{}.Allocations(data))
}

func TestARerunUndoesTheHandlersChangesAndKeepsTheRouters(t *testing.T) {
	o, routed := newOrder(), newOrder()
	ctx := deliver(t, o)
	*o.Lines[0].Cents, *routed.Lines[0].Cents = 900, 900
	reset := attempt.Reruns[*order](ctx)
	for run := range 3 {
		if reset(); !reflect.DeepEqual(o, routed) {
			t.Fatalf("run %d gets %+v", run, o)
		}
		*o.Lines[0].Cents -= 100
		o.Extra["tags"].(bson.A)[0], o.Extra["new"], o.Lines = "b", true, nil
		o.Amount.Neg(o.Amount)
		o.runs++
	}
}

// interned decodes to a table that the application shares.
type interned struct{ Table map[int]int }

func (*interned) UnmarshalBSON([]byte) error { return nil }

func TestARerunLeavesTheApplicationsObjectsAlone(t *testing.T) {
	type job struct {
		Order  *order
		Prices map[int]int
		Shared *interned
	}
	cache := map[int]int{}
	j := &job{newOrder(), map[int]int{}, &interned{cache}}
	ctx := deliver(t, j)
	j.Order.Cache, j.Prices = cache, cache
	reset := attempt.Reruns[*job](ctx)
	for range 3 {
		reset()
		j.Order.Cache[0]++
		j.Prices[0]++
		j.Shared.Table[0]++
	}
	if cache[0] != 9 {
		t.Errorf("the cache has %d of 9 writes", cache[0])
	}
}

func TestARerunLeavesAnEventAloneThatOthersMayChange(t *testing.T) {
	type locked struct {
		mutex sync.Mutex
		Runs  int
	}
	twice := func(reset func(), runs *int) {
		for range 2 {
			reset()
			*runs++
		}
	}
	withLock, converted, shared := &locked{}, new(0), new(0)
	withLock.mutex.Lock()
	twice(attempt.Reruns[*locked](deliver(t, withLock)), &withLock.Runs)
	twice(attempt.Reruns[string](deliver(t, converted)), converted)
	ctx := deliver(t, shared)
	_ = new(attempt.Step).Run(ctx, attempt.Key{Group: "charge"}, nil, func(context.Context) (bool, error) {
		return false, new(attempt.Step).Run(ctx, attempt.Key{Group: "mail"}, nil, func(ctx context.Context) (bool, error) { // beside, not inside
			twice(attempt.Reruns[*int](ctx), shared)
			return false, nil
		})
	})
	if withLock.Runs != 2 || *converted != 2 || *shared != 2 {
		t.Errorf("of 2 writes, %d remain with a lock, %d if converted, and %d beside a guard", withLock.Runs, *converted, *shared)
	}
}

func TestHasTypeTellsAConvertedEvent(t *testing.T) {
	if ctx := deliver(t, 1); !attempt.HasType[int](ctx) || attempt.HasType[string](ctx) {
		t.Error("want only the topic's type")
	}
}
