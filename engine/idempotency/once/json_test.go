package once_test

import (
	"context"
	"encoding/json"
	"math"
	"reflect"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

const largeID = int64(1861234567890123457)

func expectEqualReplay[T any](t *testing.T, want T) {
	t.Helper()
	g := open(t, idempotency.Config{})
	for _, replayed := range []bool{false, true} {
		got, outcome, err := once.Do(t.Context(), g, op, once.JSON[T](), func(context.Context) (T, error) { return want, nil })
		if err != nil || !outcome.Stored || outcome.Replayed != replayed || !reflect.DeepEqual(got, want) {
			t.Errorf("got %#v, %+v, %v; want %#v", got, outcome, err, want)
		}
	}
}

func TestAReplayKeepsEveryDigitOfANumber(t *testing.T) {
	expectEqualReplay(t, map[string]any{
		"payment": largeID, "negative": -largeID, "unsigned": uint64(math.MaxUint64), "first odd": int64(1<<53 + 1),
		"decimal": json.Number("0.12345678901234567890123"),
		"nested":  []any{map[string]any{"id": largeID}, nil, "1861234567890123457"},
		"floats":  []any{1.0, 0.1 + 0.2, 1e18, float64(largeID), 1e300, math.SmallestNonzeroFloat64},
	})
	expectEqualReplay[any](t, largeID)
}

type embedded struct{ Promoted any }

// verbatim decodes itself, into a json.Number.
type verbatim struct{ Value any }

func (v verbatim) MarshalJSON() ([]byte, error) { return json.Marshal(v.Value) }

func (v *verbatim) UnmarshalJSON(text []byte) error {
	v.Value = json.Number(text)
	return nil
}

func TestAReplayKeepsTheNumbersInAStruct(t *testing.T) {
	type line struct{ ID, Amount any }
	type receipt struct {
		embedded
		Typed    int64
		Declared json.Number
		Own      verbatim
		Lines    map[int]line
		Pair     [2]*line
		private  any
	}
	expectEqualReplay(t, receipt{
		embedded: embedded{2.5}, Typed: largeID, Declared: "7", Own: verbatim{json.Number("8")},
		Lines: map[int]line{1: {largeID, 9.0}}, Pair: [2]*line{{largeID, 0.5}}, private: nil,
	})
}

func TestJSONCodecRefusesTextAfterALargeNumber(t *testing.T) {
	if got, err := once.JSON[any]().Decode([]byte(`1861234567890123457 x`)); err == nil {
		t.Errorf("got %v", got)
	}
}
