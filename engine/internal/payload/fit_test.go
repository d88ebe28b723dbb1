package payload_test

import (
	"strings"
	"testing"
	"time"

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
		"beside omitted":  fitOf[renamed](t, plain, sparse{Note: "n"}),
	} {
		if err == nil || !strings.Contains(err.Error(), "none of the fields") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	for name, err := range map[string]error{
		"the stored name in a tag": fitOf[tagged](t, plain, sent),
		"no fields":                fitOf[struct{}](t, plain, sent),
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
