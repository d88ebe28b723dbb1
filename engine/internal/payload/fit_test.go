package payload_test

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/samplecodec"
)

type (
	Duration int64 // has the short name of time.Duration
	percent  int64
	share    int64 // percent, as another service calls it
	plainInt int64 // has an encoder and no decoder
	lenient  int64 // has a decoder and no encoder
	Timed    struct{ Wait time.Duration }
	wrapped  struct{ Wait time.Duration } // its codec delegates to that of Timed
	chain    struct {
		Wait time.Duration
		Next *chain
	}
	marshalled struct{ Wait time.Duration }
)

func (m marshalled) MarshalBSON() ([]byte, error) { return bson.Marshal(Timed(m)) }

func (m *marshalled) UnmarshalBSON(data []byte) error { return bson.Unmarshal(data, (*Timed)(m)) }

func encodeScaled[T ~int64](r *bson.Registry, by int64) {
	r.RegisterTypeEncoder(reflect.TypeFor[T](), bson.ValueEncoderFunc(func(_ bson.EncodeContext, w bson.ValueWriter, v reflect.Value) error {
		return w.WriteInt64(v.Int() * by)
	}))
}

func scale[T ~int64](r *bson.Registry, by int64) {
	encodeScaled[T](r, by)
	r.RegisterTypeDecoder(reflect.TypeFor[T](), bson.ValueDecoderFunc(func(_ bson.DecodeContext, r bson.ValueReader, v reflect.Value) error {
		n, err := r.ReadInt64()
		v.SetInt(n / by)
		return err
	}))
}

func richRegistry() *bson.Registry {
	r := samplecodec.Milliseconds()
	scale[percent](r, 100)
	scale[share](r, 100)
	encodeScaled[plainInt](r, 1)
	r.RegisterTypeDecoder(reflect.TypeFor[lenient](), bson.ValueDecoderFunc(func(_ bson.DecodeContext, r bson.ValueReader, v reflect.Value) error {
		text, err := r.ReadString()
		n, _ := strconv.ParseInt(text, 10, 64)
		v.SetInt(n)
		return err
	}))
	r.RegisterTypeEncoder(reflect.TypeFor[wrapped](), bson.ValueEncoderFunc(func(c bson.EncodeContext, w bson.ValueWriter, v reflect.Value) error {
		encoder, _ := c.LookupEncoder(reflect.TypeFor[Timed]())
		return encoder.EncodeValue(c, w, reflect.ValueOf(Timed(v.Interface().(wrapped))))
	}))
	r.RegisterTypeDecoder(reflect.TypeFor[wrapped](), bson.ValueDecoderFunc(func(c bson.DecodeContext, r bson.ValueReader, v reflect.Value) error {
		var inner Timed
		decoder, _ := c.LookupDecoder(reflect.TypeFor[Timed]())
		err := decoder.DecodeValue(c, r, reflect.ValueOf(&inner).Elem())
		v.Set(reflect.ValueOf(wrapped(inner)))
		return err
	}))
	return r
}

// arrives publishes with the rich registry. Its consumers must get want, or, if refusal is set, an
// error with that text. A format that is given replaces the publisher's.
func arrives[T any](t *testing.T, consumer store.Codec, sent any, want T, refusal string, relabelled ...payload.Format) {
	t.Helper()
	stored, format, err := payload.New(store.Codec{Registry: richRegistry()}).Encode(sent)
	if err != nil {
		t.Fatal(err)
	}
	if len(relabelled) > 0 {
		format = relabelled[0]
	}
	got, err := payload.Decode[T](payload.New(consumer), stored, format)
	if refusal == "" && (err != nil || !reflect.DeepEqual(got, want)) || !strings.Contains(fmt.Sprint(err), refusal) {
		t.Errorf("%T with %q: got %+v, %v; want %+v or the refusal %q", sent, format.Codecs, got, err, want, refusal)
	}
}

func arrivesWhole[T any](t *testing.T, consumer store.Codec, sent T) {
	t.Helper()
	arrives(t, consumer, sent, sent, "")
}

func withOverride() store.Codec {
	return store.Codec{Registry: bson.NewRegistry(), Overridden: richRegistry()}
}

type namesakes struct {
	A time.Duration
	B Duration
}

const wait = 5 * time.Second

func TestThePublishersRegistryReadsAllThatItWrites(t *testing.T) {
	var long *chain
	for range 100 { // too many paths to list
		long = &chain{wait, long}
	}
	for name, consumer := range map[string]store.Codec{"own": {Registry: richRegistry()}, "overridden": withOverride()} {
		t.Run(name, func(t *testing.T) {
			arrivesWhole(t, consumer, wrapped{wait})
			arrivesWhole(t, consumer, namesakes{wait, 120})
			arrivesWhole(t, consumer, struct{ N plainInt }{3})
			arrivesWhole(t, consumer, []*time.Duration{nil, new(wait)})
			arrivesWhole(t, consumer, map[int][1]Timed{7: {{wait}}})
			arrivesWhole(t, consumer, chain{wait, &chain{Wait: wait}})
			arrivesWhole(t, consumer, long)
			arrivesWhole(t, consumer, struct {
				Own  marshalled
				Wait time.Duration `bson:"Pause,omitempty"`
			}{marshalled{wait}, wait})
			arrivesWhole(t, consumer, struct {
				*Timed `bson:",inline"`
				Rest   map[string]percent `bson:",inline"`
				N      int
			}{&Timed{wait}, map[string]percent{"*": 1, "a.b": 2}, 3})
			arrivesWhole(t, consumer, struct {
				Timed `bson:",inline"`
				Wait  int // hides the inlined field
			}{Wait: 3})
			arrives(t, consumer, struct{ P percent }{7}, struct{ P share }{7}, "")
			arrives(t, consumer, bson.M{"Wait": wait, "n": 1}, Timed{wait}, "")
			arrives(t, consumer, struct{ N string }{"12"}, struct{ N lenient }{12}, "")
			arrives(t, consumer, bson.M{"n": "12", "p": percent(7)}, struct {
				N lenient
				P percent
			}{12, 7}, "")
		})
	}
}

func TestARegistryThatWouldMisreadAPathIsRefused(t *testing.T) {
	more, encoderOnly := richRegistry(), bson.NewRegistry()
	scale[Duration](more, 60)
	encodeScaled[percent](encoderOnly, 100)
	type pause time.Duration
	arrives(t, store.Codec{}, struct{ P percent }{7}, struct{ P share }{}, "data.p with a registered codec")
	arrives(t, store.Codec{Registry: richRegistry()}, Timed{wait}, struct{ Wait pause }{}, "no decoder for payload_test.pause")
	arrives(t, store.Codec{Registry: encoderOnly}, []percent{7}, []percent{}, "data.0 with a registered codec")
	arrives(t, store.Codec{Registry: more}, namesakes{wait, 120}, namesakes{}, "data.b without a registered codec")
	arrivesWhole(t, store.Codec{Registry: more}, Duration(120))
}

func TestAPlainTypeGetsTheStoredValue(t *testing.T) {
	for _, consumer := range []store.Codec{{}, {Registry: richRegistry()}, withOverride()} {
		arrives(t, consumer, Timed{wait}, struct{ Wait int64 }{5000}, "")
		arrives(t, consumer, Timed{wait}, struct{ Wait *float64 }{new(5000.0)}, "")
		arrives(t, consumer, Timed{wait}, bson.M{"wait": int64(5000)}, "")
		arrives(t, consumer, Timed{wait}, struct{ Wait time.Time }{}, "no decoder for time.Time")
	}
}

func TestARegistryWithOtherTagsIsUsedOnlyWhereTheyCannotMatter(t *testing.T) {
	tagged := store.Codec{Registry: richRegistry(), JSONTags: true}
	type renamed struct {
		Wait time.Duration `json:"pause"`
	}
	arrivesWhole(t, tagged, Timed{wait})
	arrives(t, tagged, renamed{wait}, renamed{}, "UseJSONStructTags set to false")
	arrives(t, tagged, wrapped{wait}, wrapped{}, "UseJSONStructTags set to false")
}

func TestTheAdviceForAnEventWithoutPathsWorks(t *testing.T) {
	old, relabelled := payload.Format{Encoding: payload.Client}, payload.Format{Encoding: payload.Client, Codecs: []string{"*"}}
	arrives(t, withOverride(), wrapped{wait}, wrapped{}, `codecs to ["*"]`, old)
	arrives(t, withOverride(), namesakes{wait, 120}, namesakes{}, `codecs to ["*"]`, old)
	arrives(t, withOverride(), bson.M{"n": "12", "wait": int64(wait)}, struct {
		N    lenient
		Wait time.Duration
	}{}, `codecs to ["*"]`, old)
	for _, consumer := range []store.Codec{withOverride(), {Registry: richRegistry()}} {
		arrives(t, consumer, wrapped{wait}, wrapped{wait}, "", relabelled)
		arrives(t, consumer, namesakes{wait, 120}, namesakes{wait, 120}, "", relabelled)
		arrives(t, consumer, bson.M{"wait": int64(wait)}, Timed{wait}, "", payload.Format{Encoding: payload.Client, Codecs: []string{}})
	}
	arrives(t, store.Codec{}, Timed{wait}, Timed{}, "the same registry", relabelled)
}
