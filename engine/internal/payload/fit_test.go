package payload_test

import (
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/store"
)

func fitOf[Received, Sent any](t *testing.T, client store.Codec, sent Sent) error {
	t.Helper()
	codec := payload.New(client, false)
	stored, format, err := payload.Encode(codec, sent)
	if err != nil {
		t.Fatal(err)
	}
	_, err = payload.Decode[Received](codec, stored, format)
	return err
}

func TestDataOfWhichATypeReadsNothingIsRefused(t *testing.T) {
	type before struct{ Cents int }
	type renamed struct {
		AmountCents int `json:"amount,omitempty"`
	}
	type tagged struct {
		AmountCents int `bson:"cents"`
	}
	type envelope[T any] struct{ Payment T }
	type sparse struct {
		Cents int `bson:",omitempty"`
		Note  string
	}
	type inlined struct {
		Inner before `bson:",inline"`
	}
	type open struct {
		Other  int
		Others map[string]int `bson:",inline"`
	}
	plain, jsonTags, sent := store.Codec{}, store.Codec{JSONTags: true}, before{4200}
	for name, err := range map[string]error{
		"a renamed field": fitOf[renamed](t, plain, sent),
		"with json tags":  fitOf[*renamed](t, jsonTags, sent),
		"in a list":       fitOf[[]renamed](t, plain, []before{sent}),
		"in an envelope":  fitOf[envelope[renamed]](t, plain, envelope[before]{sent}),
		"from a map":      fitOf[renamed](t, plain, map[string]time.Time{"at": time.Unix(1, 0)}),
		"private fields":  fitOf[struct{ before }](t, plain, sent),
		"beside omitted":  fitOf[renamed](t, plain, sparse{Note: "n"}),
	} {
		if err == nil || !strings.Contains(err.Error(), "none of the fields") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	for name, err := range map[string]error{
		"the stored name in a tag": fitOf[tagged](t, plain, sent),
		"no fields":                fitOf[struct{}](t, plain, sent),
		"no fields, of a text":     fitOf[struct{}](t, plain, "text"),
		"an inline struct":         fitOf[inlined](t, plain, sent),
		"an inline map":            fitOf[open](t, plain, sent),
		"nothing to lose":          fitOf[renamed](t, plain, before{}),
		"an empty common field":    fitOf[before](t, plain, struct{ Cents, Fee int }{0, 5}),
		"an omitted common field":  fitOf[[]envelope[before]](t, plain, []envelope[sparse]{{sparse{Note: "n"}}}),
	} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAConversionThatChangesAValueIsRefused(t *testing.T) {
	type in[T any] struct{ Values []T }
	type fromJSON struct {
		OrderID string `json:"order_id"`
		Cents   int
	}
	plain, now := store.Codec{}, time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	snakeCase := map[string]any{"order_id": "a", "cents": 5}
	for want, err := range map[string]error{
		"data.values.1 is an integer that a float64 would round": fitOf[in[float64]](t, plain, in[int64]{[]int64{1, 1<<53 + 1}}),
		"no bool":                   fitOf[map[string]*bool](t, plain, map[string]int{"state": 2}),
		"in the year 1970":          fitOf[in[*time.Time]](t, plain, in[int64]{[]int64{now.Unix()}}),
		"in the year 57974":         fitOf[time.Time](t, plain, now.UnixMicro()),
		"has 2 elements":            fitOf[[16]byte](t, plain, []byte{1, 2}),
		"a [3]int would pad":        fitOf[[3]int](t, plain, []int{1, 2}),
		"a map[int]int would merge": fitOf[map[int]int](t, plain, map[string]int{"1": 1, "01": 2}),
		"no ObjectID":               fitOf[bson.ObjectID](t, plain, "customer-123"),
		`the tag bson:"order_id"`:   fitOf[fromJSON](t, plain, snakeCase),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for name, err := range map[string]error{
		"an exact float":          fitOf[float64](t, plain, int64(1<<60)),
		"one as true":             fitOf[bool](t, plain, 1),
		"milliseconds":            fitOf[time.Time](t, plain, now.UnixMilli()),
		"an absent list":          fitOf[[3]int](t, plain, []int{}),
		"an ID in hexadecimal":    fitOf[bson.ObjectID](t, plain, bson.ObjectID{1}.Hex()),
		"a client with json tags": fitOf[fromJSON](t, store.Codec{JSONTags: true}, snakeCase),
		"both spellings":          fitOf[fromJSON](t, plain, map[string]any{"order_id": "a", "orderid": "a"}),
	} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
