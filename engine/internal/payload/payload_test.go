package payload_test

import (
	"errors"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// cents has a marshaler, which BSON finds only through a pointer.
type cents struct{ n int64 }

func (c *cents) MarshalBSONValue() (byte, []byte, error) {
	kind, value, err := bson.MarshalValue(c.n)
	return byte(kind), value, err
}

type base struct{ ID string }

func TestEncodeRefusesContentThatBSONWouldDrop(t *testing.T) {
	type date time.Time
	amount := big.NewInt(1999)
	for want, data := range map[string]any{
		"data would be lost: big.Int":   amount,
		"data.From would be lost":       struct{ From netip.Addr }{netip.MustParseAddr("10.1.2.3")},
		"data[1] would be lost":         []*big.Int{new(big.Int), amount},
		"data[a] would be lost":         bson.M{"b": amount, "a": amount, "c": amount},
		"data[0].Value would be lost":   bson.D{{Key: "amount", Value: amount}},
		"data[0] would be lost":         [1]big.Int{*amount},
		"data.Err would be lost":        struct{ Err error }{errors.New("declined")},
		"data.Due would be lost":        struct{ Due date }{date(time.Unix(1, 0))},
		"data.Price would be lost":      struct{ Price cents }{cents{5}},
		"data.base would be lost: BSON": struct{ base }{base{"a"}},
	} {
		if _, _, err := payload.New(store.Codec{}).Encode(data); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%T: got %v, want %q", data, err, want)
		}
	}
}

func TestEncodeAcceptsWhatLosesNothing(t *testing.T) {
	locked := &struct {
		sync.Mutex
		N int
	}{N: 1}
	locked.Lock()
	for _, data := range []any{
		nil, 1, []byte("a"), struct{}{}, (*big.Int)(nil), new(big.Int), locked,
		time.Unix(1, 0), bson.NewDecimal128(1, 2), bson.NewObjectID(), bson.A{bson.M{"at": time.Unix(1, 0)}},
		&struct{ Price cents }{cents{5}}, []cents{{5}}, struct{ base }{},
		struct{ Public, private int }{1, 2},
		struct {
			Cache *big.Int `bson:"-"`
		}{big.NewInt(1)},
	} {
		got, _, err := payload.New(store.Codec{}).Encode(data)
		want, _ := bson.Marshal(bson.D{{Key: "data", Value: data}})
		if err != nil || !got.Equal(bson.Raw(want).Lookup("data")) {
			t.Errorf("%T: got %v, %v", data, got, err)
		}
	}
}

func TestConsumersDecodeAsThePublisherEncoded(t *testing.T) {
	type user struct {
		UserID string `json:"user_id"`
	}
	codecs := []payload.Codec{
		payload.New(store.Codec{}),
		payload.New(store.Codec{JSONTags: true}),
		payload.New(store.Codec{Registry: bson.NewRegistry()}),
		payload.New(store.Codec{Registry: bson.NewRegistry(), JSONTags: true}),
	}
	for i, publisher := range codecs {
		stored, format, err := publisher.Encode(user{"u1"})
		if err != nil {
			t.Fatal(err)
		}
		for j, consumer := range codecs {
			if got, err := payload.Decode[user](consumer, stored, format); got.UserID != "u1" || err != nil {
				t.Errorf("from %d to %d: got %+v, %v", i, j, got, err)
			}
		}
	}
}

func TestDecoderOptionsSpareEventsWithoutAnEncoding(t *testing.T) {
	codec, stored := payload.New(store.Codec{Decoder: (*bson.Decoder).DefaultDocumentM}), bson.D{{Key: "a", Value: "b"}}
	for encoding, want := range map[payload.Encoding]any{payload.Default: stored, payload.Client: bson.M{"a": "b"}} {
		if got, err := payload.Decode[any](codec, stored, payload.Format{Encoding: encoding}); !reflect.DeepEqual(got, want) || err != nil {
			t.Errorf("%q: got %#v, %v", encoding, got, err)
		}
	}
}

// inMilliseconds returns a registry that stores a time.Duration as milliseconds.
func inMilliseconds() *bson.Registry {
	registry, duration := bson.NewRegistry(), reflect.TypeFor[time.Duration]()
	registry.RegisterTypeEncoder(duration, bson.ValueEncoderFunc(func(_ bson.EncodeContext, w bson.ValueWriter, v reflect.Value) error {
		return w.WriteInt64(time.Duration(v.Int()).Milliseconds())
	}))
	registry.RegisterTypeDecoder(duration, bson.ValueDecoderFunc(func(_ bson.DecodeContext, r bson.ValueReader, v reflect.Value) error {
		ms, err := r.ReadInt64()
		v.SetInt(ms * int64(time.Millisecond))
		return err
	}))
	return registry
}

func TestDataIsDecodedAsItWasEncodedOrRefused(t *testing.T) {
	type job struct {
		Wait  time.Duration `json:"pause"`
		Later map[string][]*time.Duration
	}
	type client struct {
		store.Codec
		writes, reads bool // milliseconds
	}
	clients := map[string]client{
		"none":               {},
		"options":            {Codec: store.Codec{Encoder: (*bson.Encoder).NilMapAsEmpty}},
		"tags":               {Codec: store.Codec{JSONTags: true}},
		"empty registry":     {Codec: store.Codec{Registry: bson.NewRegistry()}},
		"overridden":         {store.Codec{Registry: bson.NewRegistry(), Overridden: inMilliseconds()}, false, true},
		"registry":           {store.Codec{Registry: inMilliseconds()}, true, true},
		"registry with tags": {store.Codec{Registry: inMilliseconds(), JSONTags: true}, true, true},
	}
	sent := job{5 * time.Second, map[string][]*time.Duration{"a": {new(time.Minute)}}}
	for from, publisher := range clients {
		for _, data := range []any{sent, &sent} {
			stored, format, err := payload.New(publisher.Codec).Encode(data)
			if err != nil {
				t.Fatal(err)
			}
			for to, consumer := range clients {
				got, err := payload.Decode[job](payload.New(consumer.Codec), stored, format)
				if refused := publisher.writes && !consumer.reads; refused != (err != nil) || !refused && !reflect.DeepEqual(got, sent) {
					t.Errorf("from %s to %s: got %+v, %v; want refused = %v", from, to, got, err, refused)
				}
			}
		}
	}
}

func TestAnOverriddenRegistryNeedsNoDecoderForItsEncoder(t *testing.T) {
	type cents int64
	registry := bson.NewRegistry()
	registry.RegisterTypeEncoder(reflect.TypeFor[cents](), bson.ValueEncoderFunc(func(_ bson.EncodeContext, w bson.ValueWriter, v reflect.Value) error {
		return w.WriteDouble(float64(v.Int()))
	}))
	stored, format, err := payload.New(store.Codec{Registry: registry}).Encode(cents(5))
	if err != nil {
		t.Fatal(err)
	}
	consumer := payload.New(store.Codec{Registry: bson.NewRegistry(), Overridden: registry})
	if got, err := payload.Decode[cents](consumer, stored, format); got != 5 || err != nil {
		t.Errorf("got %v, %v; want 5", got, err)
	}
}

func TestFormatSaysWhatTheRegistryDid(t *testing.T) {
	codec := payload.New(store.Codec{Registry: inMilliseconds()})
	changed, unchanged := payload.Format{Encoding: payload.Client, Codecs: []string{"Duration"}}, payload.Format{Codecs: []string{}}
	for _, c := range []struct {
		data any
		want payload.Format
	}{
		{time.Second, changed},
		{bson.M{"a": bson.A{1, time.Second}, "b": time.Second}, changed},
		{struct{ Any any }{bson.D{{Key: "a", Value: time.Second}}}, changed},
		{bson.M{"a": int64(1), "at": time.Unix(1, 0), "none": nil}, unchanged},
		{struct {
			Skipped time.Duration `bson:"-"`
		}{}, unchanged},
		{nil, unchanged},
	} {
		if _, got, err := codec.Encode(c.data); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%v: got %#v, %v; want %#v", c.data, got, err, c.want)
		}
	}
}

// Release 8f79ceb7 stored an encoding without codecs.
func TestEventWithoutAListOfCodecsUsesTheConsumersRegistry(t *testing.T) {
	codec := payload.New(store.Codec{Registry: inMilliseconds()})
	if got, err := payload.Decode[time.Duration](codec, int64(5000), payload.Format{Encoding: payload.Client}); got != 5*time.Second {
		t.Errorf("got %v, %v", got, err)
	}
}
