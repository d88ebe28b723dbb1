package attempt_test

import (
	"bytes"
	"io"
	"math/big"
	"reflect"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
)

type order struct {
	Lines  []struct{ Cents *int }
	Extra  map[string]any
	Amount *big.Int
	Self   *order
	Err    error
}

func newOrder() *order {
	o := &order{Lines: []struct{ Cents *int }{{new(1000)}}, Extra: map[string]any{"tags": []string{"a"}}, Amount: big.NewInt(5), Err: io.EOF}
	o.Self = o
	return o
}

func TestEachRerunGetsTheEventAsItWas(t *testing.T) {
	original := newOrder()
	fresh := attempt.Reruns(t.Context(), original, map[string]string{"route": "shop"})
	for run := range 3 {
		o, headers := fresh()
		if !reflect.DeepEqual(o, newOrder()) || headers["route"] != "shop" || (o == original) != (run == 0) || o.Self != o || o.Err != io.EOF {
			t.Fatalf("run %d gets %+v, %v", run, o, headers)
		}
		*o.Lines[0].Cents -= 100
		o.Extra["tags"].([]string)[0], headers["route"] = "b", "billing"
		o.Amount.Neg(o.Amount)
	}
}

func TestARerunDecodesAgainUnlessARouterHasChangedTheData(t *testing.T) {
	type letter struct {
		To   string
		Text *bytes.Buffer
	}
	decode := func() (letter, error) { return letter{"ada", bytes.NewBufferString("hello")}, nil }
	ctx := attempt.With(t.Context(), decode)
	data, _ := decode()
	fresh := attempt.Reruns(ctx, data, nil)
	first, _ := fresh()
	first.Text.Reset()
	if again, _ := fresh(); again.Text.String() != "hello" {
		t.Errorf("the unexported fields are not renewed: %+v", again)
	}
	fresh = attempt.Reruns(ctx, letter{To: "grace"}, nil)
	fresh()
	if again, _ := fresh(); again.To != "grace" {
		t.Errorf("the router's change is lost: %+v", again)
	}
}

func TestHasTypeTellsAConvertedEvent(t *testing.T) {
	ctx := attempt.With(t.Context(), func() (int, error) { return 1, nil })
	if !attempt.HasType[int](ctx) || attempt.HasType[string](ctx) {
		t.Error("want only the topic's type")
	}
}
