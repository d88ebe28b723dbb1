package once_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

// roundID has the digits with which JSON writes the nearest float64, whose value differs.
const roundID = int64(1720349851526552000)

func randomNumber(random *rand.Rand) any {
	integer := int64(random.Uint64()) >> random.IntN(16)
	integer -= integer % int64(math.Pow10(random.IntN(8)))
	numbers := []any{
		integer, uint64(integer) / 10_000 * 10_000, float64(integer), roundID, float64(roundID), random.IntN(100),
		math.Ldexp(random.NormFloat64(), random.IntN(200)-100), json.Number(fmt.Sprint(integer, "000000")),
	}
	return numbers[random.IntN(len(numbers))]
}

func randomJSON(random *rand.Rand, depth int) any {
	switch kind := random.IntN(3 + 2*min(depth, 2)); {
	case kind == 0:
		return []any{nil, true, "", fmt.Sprint(`"`, roundID, "\n")}[random.IntN(4)]
	case kind < 3:
		return randomNumber(random)
	case kind%2 == 0:
		list := []any{}
		for range random.IntN(5) {
			list = append(list, randomJSON(random, depth-1))
		}
		return list
	}
	object := map[string]any{}
	for range random.IntN(5) {
		object[fmt.Sprint(randomNumber(random))] = randomJSON(random, depth-1)
	}
	return object
}

// exactValue returns nil for anything but a number.
func exactValue(value any) *big.Rat {
	switch number := value.(type) {
	case float64:
		return new(big.Rat).SetFloat64(number)
	case int, int64, uint64, json.Number:
		exact, _ := new(big.Rat).SetString(fmt.Sprint(number))
		return exact
	}
	return nil
}

// sameValue lets an integer change its type, and nothing else.
func sameValue(first, replayed any) bool {
	switch first := first.(type) {
	case []any:
		list, ok := replayed.([]any)
		return ok && slices.EqualFunc(first, list, sameValue)
	case map[string]any:
		object, ok := replayed.(map[string]any)
		return ok && maps.EqualFunc(first, object, sameValue)
	case int, int64, uint64, json.Number:
		exact := exactValue(replayed)
		return exact != nil && exact.Cmp(exactValue(first)) == 0
	}
	return first == replayed
}

func TestAReplayHasTheValueOfTheFirstCall(t *testing.T) {
	codec := once.JSON[any]()
	for seed := range uint64(3000) {
		first := randomJSON(rand.New(rand.NewPCG(seed, 0)), 3)
		plain, plainErr := json.Marshal(first)
		stored, encodeErr := codec.Encode(first)
		replayed, decodeErr := codec.Decode(stored)
		if err := errors.Join(plainErr, encodeErr, decodeErr); err != nil || !sameValue(first, replayed) {
			t.Fatalf("seed %d: %#v is stored as %q, and replayed as %#v, %v", seed, first, stored, replayed, err)
		}

		// Earlier releases store plain JSON, and must read a new record as they read their own.
		var own, newer any
		err := errors.Join(json.Unmarshal(plain, &own), json.Unmarshal(stored, &newer))
		if err != nil || !reflect.DeepEqual(own, newer) {
			t.Fatalf("seed %d: %q is not equivalent to %q: %v", seed, stored, plain, err)
		}
	}
}

func TestAReplayTellsAnIntegerFromAFloatWithItsDigits(t *testing.T) {
	type result struct {
		embedded
		Integer int64
		Float   *float64
		Raw     json.RawMessage
		Both    [2]any
	}
	expectEqualReplay(t, result{
		embedded: embedded{float64(roundID)}, Integer: roundID, Float: new(float64(roundID)),
		Raw: json.RawMessage(`[1720349851526552000]`), Both: [2]any{roundID, float64(-roundID)},
	})
	expectEqualReplay(t, map[string]any{"id": int64(1779154569373658000)})
	expectEqualReplay(t, []any{json.Number("1e400"), json.Number("1e-400")})

	codec := once.JSON[any]()
	stored, encodeErr := codec.Encode(struct {
		IDs    []int64
		Floats []float64
	}{[]int64{roundID}, []float64{float64(roundID)}})
	got, decodeErr := codec.Decode(stored)
	want := map[string]any{"IDs": []any{roundID}, "Floats": []any{float64(roundID)}}
	if err := errors.Join(encodeErr, decodeErr); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, %v; want %#v", got, err, want)
	}
}

func TestOnlyAnAmbiguousIntegerInAnInterfaceChangesTheStoredBytes(t *testing.T) {
	for text, value := range map[string][]any{
		"[1720349851526552000,1861234567890123457]":     {float64(roundID), largeID}, // as in every release
		"[1720349851526552000.0,1720349851526552000]\n": {float64(roundID), roundID},
	} {
		if stored, err := once.JSON[[]any]().Encode(value); err != nil || string(stored) != text {
			t.Errorf("stored %q, %v; want %q", stored, err, text)
		}
		if got, err := once.JSON[[]any]().Decode([]byte(text)); err != nil || !reflect.DeepEqual(got, value) {
			t.Errorf("%q is replayed as %#v, %v", text, got, err)
		}
	}
	if stored, err := once.JSON[int64]().Encode(roundID); err != nil || string(stored) != fmt.Sprint(roundID) {
		t.Errorf("stored %q, %v", stored, err)
	}
}
