package payload_test

import (
	"encoding/json"
	"errors"
	"fmt"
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
	"github.com/fencepost-sim/fencepost/internal/enginetest/samplecodec"
)

// cents has a marshaler, which BSON finds only through a pointer.
type cents struct{ n int64 }

func (c *cents) MarshalBSONValue() (byte, []byte, error) {
	kind, value, err := bson.MarshalValue(c.n)
	return byte(kind), value, err
}

const wait = 5 * time.Second

func codecOf(client store.Codec) payload.Codec { return payload.New(client, false) }

type base struct{ ID string }

func TestEncodeRefusesContentThatBSONWouldDrop(t *testing.T) {
	type date time.Time
	type node struct{ Next *node }
	amount, ring, loop := big.NewInt(1999), &node{}, bson.M{}
	ring.Next, loop["self"] = ring, loop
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
		"data.cents would be lost":      struct{ Units, cents int }{49, 99},
		"data.Next.Next":                ring,
		"data[self][self]":              loop,
		"data[id] would be lost: BSON":  bson.M{"id": json.Number("12345678901234567890123")},
	} {
		if _, _, err := payload.Encode(codecOf(store.Codec{}), data); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%T: got %v, want %q", data, err, want)
		}
	}
}

func refusalOf[T any](data T) error {
	_, _, err := payload.Encode(codecOf(store.Codec{}), data)
	return err
}

type colour struct{ Name string }

func (c colour) String() string { return c.Name }

// written has an encoder, and no decoder.
type written struct{ Cents int }

func (w written) MarshalBSON() ([]byte, error) { return bson.Marshal(bson.M{"amount": w.Cents}) }

func TestEncodeRefusesWhatAHandlerOfTheTypeCouldNotRead(t *testing.T) {
	for want, err := range map[string]error{
		"shade":                    refusalOf(struct{ Shade fmt.Stringer }{colour{"red"}}),
		"data.Price would be lost": refusalOf(struct{ Price written }{written{5}}),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if err := refusalOf(struct{ At time.Time }{time.Now().In(time.FixedZone("", 3600))}); err != nil {
		t.Errorf("a time keeps its instant to the millisecond: %v", err)
	}
}

func TestEncodeAcceptsWhatLosesNothing(t *testing.T) {
	locked := &struct {
		sync.Mutex
		N int
	}{N: 1}
	locked.Lock()
	for _, data := range []any{
		nil, 1, []byte("a"), struct{}{}, (*big.Int)(nil), locked,
		time.Unix(1, 0), bson.NewDecimal128(1, 2), bson.NewObjectID(), bson.A{bson.M{"at": time.Unix(1, 0)}},
		&struct{ Price cents }{cents{5}}, []cents{{5}}, struct{ base }{},
		struct{ Public, private int }{1, 0}, json.Number("0.1"), json.Number("9007199254740993"),
		struct {
			Cache *big.Int `bson:"-"`
		}{big.NewInt(1)},
	} {
		got, _, err := payload.Encode(codecOf(store.Codec{}), data)
		want, _ := bson.Marshal(bson.D{{Key: "data", Value: data}})
		if err != nil || !got.Equal(bson.Raw(want).Lookup("data")) {
			t.Errorf("%T: got %v, %v", data, got, err)
		}
	}
	if err := refusalOf(new(big.Int)); err != nil {
		t.Errorf("a zero big.Int, as its own type: %v", err)
	}
}

func TestConsumersDecodeAsThePublisherEncoded(t *testing.T) {
	type user struct {
		UserID string `json:"user_id"`
	}
	codecs := []payload.Codec{
		codecOf(store.Codec{}),
		codecOf(store.Codec{JSONTags: true}),
		codecOf(store.Codec{Registry: bson.NewRegistry()}),
		codecOf(store.Codec{Registry: bson.NewRegistry(), JSONTags: true}),
	}
	for i, publisher := range codecs {
		stored, format, err := payload.Encode(publisher, user{"u1"})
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
	codec, stored := codecOf(store.Codec{Decoder: (*bson.Decoder).DefaultDocumentM}), bson.D{{Key: "a", Value: "b"}}
	for encoding, want := range map[payload.Encoding]any{payload.Default: stored, payload.Client: bson.M{"a": "b"}} {
		if got, err := payload.Decode[any](codec, stored, payload.Format{Encoding: encoding}); !reflect.DeepEqual(got, want) || err != nil {
			t.Errorf("%q: got %#v, %v", encoding, got, err)
		}
	}
}

func TestConsumersUseTheirRegistryUnlessTheDefaultsEncoded(t *testing.T) {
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
		"registry":           {store.Codec{Registry: samplecodec.Milliseconds()}, true, true},
		"registry with tags": {store.Codec{Registry: samplecodec.Milliseconds(), JSONTags: true}, true, true},
	}
	sent := job{5 * time.Second, map[string][]*time.Duration{"a": {new(time.Minute)}}}
	for from, publisher := range clients {
		for _, byPointer := range []bool{false, true} {
			stored, format, err := payload.Encode(codecOf(publisher.Codec), sent)
			if byPointer {
				stored, format, err = payload.Encode(codecOf(publisher.Codec), &sent)
			}
			if err != nil {
				t.Fatal(err)
			}
			for to, consumer := range clients {
				got, err := payload.Decode[job](codecOf(consumer.Codec), stored, format)
				if publisher.writes && !consumer.reads {
					continue // it gets the stored numbers
				}
				refused := publisher.writes && publisher.JSONTags != consumer.JSONTags
				if refused != (err != nil) || !refused && !reflect.DeepEqual(got, sent) {
					t.Errorf("from %s to %s: got %+v, %v; want refused = %v", from, to, got, err, refused)
				}
			}
		}
	}
}

func TestRelayedDataIsDecodedWithTheConsumersRegistry(t *testing.T) {
	codec := codecOf(store.Codec{Registry: samplecodec.Milliseconds()})
	stored, format, err := payload.Encode(codec, bson.M{"wait": int64(5000)})
	if got, _ := payload.Decode[struct{ Wait time.Duration }](codec, stored, format); got.Wait != wait || err != nil {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestAnInterfaceGetsTheStoredValueOfACodec(t *testing.T) {
	type job struct {
		ID    string
		Extra map[string]any
	}
	with, without := codecOf(store.Codec{Registry: samplecodec.Milliseconds()}), codecOf(store.Codec{})
	stored, format, err := payload.Encode(with, job{"a", map[string]any{"wait": 5 * time.Second}})
	if err != nil {
		t.Fatal(err)
	}
	for _, consumer := range []payload.Codec{with, without} {
		if got, err := payload.Decode[job](consumer, stored, format); got.Extra["wait"] != int64(5000) || err != nil {
			t.Errorf("got %v, %v; want the stored value", got, err)
		}
	}
	if got, err := payload.Decode[struct{ ID string }](without, stored, format); got.ID != "a" || err != nil {
		t.Errorf("without the field: got %v, %v", got, err)
	}
	if got, err := payload.Decode[bson.RawValue](without, stored, format); !got.Equal(stored) || err != nil {
		t.Errorf("as stored: got %v, %v", got, err)
	}
	if got, err := payload.Decode[struct{ Extra map[string]time.Duration }](with, stored, format); got.Extra["wait"] != 5*time.Second {
		t.Errorf("with its type: got %v, %v", got, err)
	}
}

// Release 0.4 stored an encoding without codecs.
func TestEventsWithoutAListOfCodecsAreReadAsBefore(t *testing.T) {
	const plain, tags = payload.Client, payload.ClientJSONTags
	registry := store.Codec{Registry: samplecodec.Milliseconds()}
	tagged := store.Codec{Registry: samplecodec.Milliseconds(), JSONTags: true}
	for name, c := range map[string]struct {
		consumer store.Codec
		encoding payload.Encoding
		stored   int64
		want     time.Duration
	}{
		"the publisher's registry":       {registry, plain, 5000, 5 * time.Second},
		"the publisher's registry, tags": {tagged, tags, 5000, 5 * time.Second},
		"tags, from the recipe":          {tagged, plain, 5e9, 5 * time.Second},
		"a registry, from tags alone":    {registry, tags, 5e9, 5 * time.Second},
		"no codec":                       {store.Codec{}, plain, 5e9, 5 * time.Second},
		"an empty registry":              {store.Codec{Registry: bson.NewRegistry()}, plain, 5e9, 5 * time.Second},
	} {
		got, err := payload.Decode[time.Duration](codecOf(c.consumer), c.stored, payload.Format{Encoding: c.encoding})
		if got != c.want || err != nil {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, c.want)
		}
	}
}
