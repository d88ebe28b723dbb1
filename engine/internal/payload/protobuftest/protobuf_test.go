// These tests are apart from package payload because they need protobuf's generated packages. A
// user's go mod tidy loads the tests of payload, and must work with any version of protobuf.
package protobuftest

import (
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/samplecodec"
)

var defaults = payload.New(store.Codec{}, false)

// hidden keeps its content in a private field, like a message of the Opaque API.
type hidden struct {
	content *structpb.Value `protobuf:"bytes,1,opt,name=content"`
}

func (h *hidden) ProtoReflect() protoreflect.Message {
	if h.content == nil {
		h.content = &structpb.Value{}
	}
	return h.content.ProtoReflect()
}

func deliver[T any](t *testing.T, from, to payload.Codec, sent T, want payload.Encoding) T {
	t.Helper()
	encoded, format, err := payload.Encode(from, sent)
	if err != nil || format.Encoding != want {
		t.Fatalf("%T: got the encoding %q, %v; want %q", sent, format.Encoding, err, want)
	}
	var stored any // as the store returns it
	if err := encoded.Unmarshal(&stored); err != nil {
		t.Fatal(err)
	}
	got, err := payload.Decode[T](to, stored, format)
	if err != nil {
		t.Fatalf("%T: %v", sent, err)
	}
	return got
}

func wantEqual[T proto.Message](t *testing.T, sent T, want payload.Encoding) {
	t.Helper()
	withRegistry := payload.New(store.Codec{Registry: samplecodec.Milliseconds(), JSONTags: true}, false)
	for _, consumer := range []payload.Codec{defaults, withRegistry} {
		if got := deliver(t, defaults, consumer, sent, want); !proto.Equal(got, sent) {
			t.Errorf("got %v, want %v", got, sent)
		}
	}
}

func TestAMessageArrivesEqual(t *testing.T) {
	nested, err := structpb.NewValue(map[string]any{"cents": 4999, "tags": []any{"a", nil}})
	if err != nil {
		t.Fatal(err)
	}
	newer := wrapperspb.String("ada")
	newer.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 9, protowire.VarintType), 7))

	wantEqual(t, nested, payload.Protobuf)
	wantEqual(t, &structpb.Value{}, payload.Protobuf)
	wantEqual(t, newer, payload.Protobuf)
	wantEqual(t, wrapperspb.UInt64(1<<63), payload.Protobuf)
	wantEqual(t, &hidden{nested}, payload.Protobuf)
}

func TestAMessageThatBSONKeepsIsStoredAsADocument(t *testing.T) {
	sent := durationpb.New(90 * time.Second)
	wantEqual(t, sent, payload.Default)
	got, _, err := payload.Encode(defaults, sent)
	want, _ := bson.Marshal(bson.D{{Key: "seconds", Value: int64(90)}, {Key: "nanos", Value: int32(0)}})
	if err != nil || !reflect.DeepEqual(got.Value, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestTheFieldsBesideAMessageArrive(t *testing.T) {
	type envelope struct {
		*structpb.Value
		Tenant string
		Parts  map[string][]*hidden
		Absent *hidden
		Secret string `json:"-"`
	}
	text := structpb.NewStringValue("a")
	sent := envelope{Value: text, Tenant: "t", Parts: map[string][]*hidden{"p": {{text}}}, Secret: "s"}
	got := deliver(t, defaults, defaults, sent, payload.Protobuf)
	if !proto.Equal(got.Value, text) || !proto.Equal(got.Parts["p"][0], text) || got.Absent != nil {
		t.Errorf("messages: got %v, %v and %v", got.Value, got.Parts, got.Absent)
	}
	if got.Tenant != "t" || got.Secret != "s" {
		t.Errorf("got %q and %q", got.Tenant, got.Secret)
	}
	tagged := payload.New(store.Codec{JSONTags: true}, false)
	got = deliver(t, tagged, defaults, sent, payload.ProtobufJSONTags)
	if !proto.Equal(got.Value, text) || got.Tenant != "t" || got.Secret != "" {
		t.Errorf("with JSON tags: got %v, %q and %q", got.Value, got.Tenant, got.Secret)
	}
}

func refusalOf[T any](c payload.Codec, data T) error {
	_, _, err := payload.Encode(c, data)
	return err
}

func TestAMessageThatCannotArriveIsRefused(t *testing.T) {
	type mixed struct {
		Message *hidden
		Extra   any
		Amount  *big.Int
	}
	message := &hidden{structpb.NewBoolValue(true)}
	dynamic := dynamicpb.NewMessage(new(wrapperspb.BoolValue).ProtoReflect().Descriptor())
	dynamic.Set(dynamic.Descriptor().Fields().Get(0), protoreflect.ValueOfBool(true))
	list := &structpb.ListValue{}
	ring := structpb.NewListValue(list)
	list.Values = append(list.Values, ring)
	bigInts := payload.New(store.Codec{Registry: samplecodec.BigInts()}, false)
	for want, err := range map[string]error{
		"data[m] would be lost: the protobuf message": refusalOf(defaults, map[string]any{"m": message}),
		"data.Extra would be lost: in an interface":   refusalOf(defaults, mixed{Message: message, Extra: message}),
		"data.Amount would be lost":                   refusalOf(defaults, mixed{Message: message, Amount: big.NewInt(1)}),
		"the client's codec for data.Amount":          refusalOf(bigInts, mixed{Message: message, Amount: big.NewInt(1)}),
		"dynamicpb.Message":                           refusalOf(defaults, dynamic),
		"refers to itself":                            refusalOf(defaults, &hidden{ring}),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A guard restores the allocations before it reruns a handler.
func TestAllocationsIncludeThePrivateFieldsOfAMessage(t *testing.T) {
	content := structpb.NewBoolValue(true)
	for _, allocation := range defaults.Allocations(&hidden{content}) {
		if allocation.Interface() == any(content) {
			return
		}
	}
	t.Error("the content of the message is not listed")
}
