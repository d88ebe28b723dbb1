package payload_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/samplecodec"
)

type (
	euros   float64 // stored as cents
	percent int64   // stored in hundredths
	lower   string  // has only a decoder
)

func richRegistry() *bson.Registry {
	r := samplecodec.Milliseconds()
	samplecodec.Convert(r, func(e euros) int64 { return int64(e * 100) }, func(n int64) euros { return euros(n) / 100 })
	samplecodec.Convert(r, func(p percent) int64 { return int64(p * 100) }, func(n int64) percent { return percent(n / 100) })
	r.RegisterTypeDecoder(reflect.TypeFor[lower](), bson.ValueDecoderFunc(func(_ bson.DecodeContext, r bson.ValueReader, v reflect.Value) error {
		text, err := r.ReadString()
		v.SetString(strings.ToLower(text))
		return err
	}))
	return r
}

func arrives[T comparable](t *testing.T, consumer store.Codec, format payload.Format, stored any, want T) {
	t.Helper()
	if got, err := payload.Decode[T](codecOf(consumer), stored, format); got != want || err != nil {
		t.Errorf("%v as a %T: got %v, %v; want %v", stored, want, got, err, want)
	}
}

func TestACodecGetsOnlyValuesThatTheDefaultsCannotHaveWritten(t *testing.T) {
	defaults := payload.Format{Registry: new(false)}
	consumer := store.Codec{Registry: richRegistry()}
	arrives(t, consumer, defaults, int64(wait), wait)
	arrives(t, consumer, defaults, int64(7), percent(7))
	arrives(t, consumer, defaults, 2.5, euros(2.5))
	arrives(t, consumer, defaults, int64(250), euros(2.5))
	arrives(t, consumer, defaults, "ADA", lower("ada"))
}

func TestARegistryWithOtherTagsIsUsedWhereTheNamesAgree(t *testing.T) {
	tagged, format := store.Codec{Registry: richRegistry(), JSONTags: true}, payload.Format{Encoding: payload.Client, Registry: new(true)}
	arrives(t, tagged, format, bson.M{"wait": int64(5000)}, struct{ Wait time.Duration }{wait})
}
