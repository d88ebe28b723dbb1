package payload_test

import (
	"math/big"
	"reflect"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/samplecodec"
)

// withCodecFor returns a client whose codec for T reads any value as the given one.
func withCodecFor[T any](decoded T) store.Codec {
	r := bson.NewRegistry()
	r.RegisterTypeEncoder(reflect.TypeFor[T](), bson.ValueEncoderFunc(func(_ bson.EncodeContext, w bson.ValueWriter, _ reflect.Value) error {
		return w.WriteNull()
	}))
	r.RegisterTypeDecoder(reflect.TypeFor[T](), bson.ValueDecoderFunc(func(_ bson.DecodeContext, r bson.ValueReader, v reflect.Value) error {
		v.Set(reflect.ValueOf(decoded))
		return r.Skip()
	}))
	return store.Codec{Registry: r}
}

// appliedOnlyTo checks that a consumer's codec gets a plain value, but not what the default
// registry has made of a T.
func appliedOnlyTo[T any](t *testing.T, plain any, byCodec, sent T) {
	t.Helper()
	arrives(t, withCodecFor(byCodec), plain, byCodec, "")
	arrivesWhole(t, withCodecFor(byCodec), sent)
}

// spelled is a number that its marshaler stores as text.
type spelled int

func (s spelled) MarshalBSONValue() (byte, []byte, error) {
	kind, value, err := bson.MarshalValue("one")
	return byte(kind), value, err
}

func (s *spelled) UnmarshalBSONValue(byte, []byte) error { *s = 1; return nil }

func TestACodecGetsAValueThatCannotBeItsTypeByDefault(t *testing.T) {
	type (
		level uint8
		ratio float32
		name  string
		point struct{ X int }
	)
	arrives(t, store.Codec{Registry: samplecodec.BigInts()}, bson.M{"n": "1999"}, struct{ N *big.Int }{big.NewInt(1999)}, "")
	appliedOnlyTo(t, 5.0, Duration(1), 2)
	appliedOnlyTo(t, "high", level(1), 2)
	appliedOnlyTo(t, 50, ratio(1), 2)
	appliedOnlyTo(t, 7, name("by codec"), "sent")
	appliedOnlyTo(t, "1,2", point{1}, point{2})
	appliedOnlyTo(t, "0a", [16]byte{1}, [16]byte{2})
	appliedOnlyTo(t, "a,b", []name{"by codec"}, []name{"sent"})
	appliedOnlyTo(t, int64(1_700_000_000), time.Unix(1, 0).UTC(), time.Unix(2, 0).UTC())
	arrivesWhole(t, withCodecFor(spelled(2)), spelled(1))
	arrivesWhole(t, withCodecFor(bson.DateTime(2)), bson.DateTime(1))
	arrivesWhole(t, withCodecFor(bson.ObjectID{2}), bson.ObjectID{1})
}

func TestACodecThatIsNotAppliedIsReported(t *testing.T) {
	registry := store.Codec{Registry: samplecodec.Milliseconds()}
	tagged := store.Codec{Registry: samplecodec.Milliseconds(), JSONTags: true}
	plain := bson.M{"wait": int64(5000)}
	for name, c := range map[string]struct {
		publisher, consumer store.Codec
		data                any
		reported            bool
	}{
		"a plain value":           {registry, registry, plain, true},
		"a plain value, tags":     {tagged, tagged, plain, true},
		"a publisher's options":   {store.Codec{Encoder: (*bson.Encoder).IntMinSize}, registry, plain, true},
		"the codec's type":        {registry, registry, Timed{wait}, false},
		"another field":           {registry, registry, bson.M{"n": 1}, false},
		"a consumer without it":   {registry, store.Codec{}, plain, false},
		"a consumer's override":   {registry, withOverride(), plain, false},
		"read by its override":    {registry, withOverride(), Timed{wait}, false},
		"8f79ceb7 did not either": {store.Codec{}, registry, plain, false},
	} {
		stored, format, err := payload.New(c.publisher).Encode(c.data)
		if err != nil {
			t.Fatal(err)
		}
		var got, want []payload.Unapplied
		if c.reported {
			want = append(want, payload.Unapplied{Path: "data.wait", Type: reflect.TypeFor[time.Duration]()})
		}
		consumer := payload.New(c.consumer).Reporting(func(u payload.Unapplied) { got = append(got, u) })
		if _, err := payload.Decode[Timed](consumer, stored, format); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, want)
		}
	}
}
