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

func reread[T, Sent any](t *testing.T, sent Sent) (T, error) {
	t.Helper()
	stored, format, err := payload.Encode(defaults, sent)
	if err != nil {
		t.Fatal(err)
	}
	return payload.Decode[T](defaults, stored, format)
}

// Field 1 is an int64 named "seconds" in a Duration and "value" in an Int64Value. In a Value it is
// an enum.
func TestAMessageIsReadByItsFieldNumbers(t *testing.T) {
	sent := durationpb.New(90 * time.Second)
	wantEqual(t, sent, payload.Protobuf)
	if got, err := reread[*wrapperspb.Int64Value](t, sent); got.GetValue() != 90 || err != nil {
		t.Errorf("under another name: got %v, %v", got, err)
	}
	if got, err := reread[*hidden](t, durationpb.New(1)); err == nil || !strings.Contains(err.Error(), "field 2") {
		t.Errorf("with another wire type: got %v, %v", got, err)
	}
}

func TestANumberThatIsTooWideForItsConsumerIsRefused(t *testing.T) {
	for _, number := range []int64{-5, 1<<31 - 1} {
		if got, err := reread[*wrapperspb.Int32Value](t, wrapperspb.Int64(number)); int64(got.GetValue()) != number || err != nil {
			t.Errorf("%d: got %v, %v", number, got, err)
		}
	}
	_, asInt32 := reread[*wrapperspb.Int32Value](t, wrapperspb.Int64(5_000_000_000))
	_, asUint32 := reread[*wrapperspb.UInt32Value](t, wrapperspb.Int64(-5))
	_, asBool := reread[*wrapperspb.BoolValue](t, wrapperspb.Int64(5))
	wide, _ := proto.Marshal(wrapperspb.Int64(1 << 40))
	_, inAList := reread[*structpb.ListValue](t, wrapperspb.Bytes(wide))
	for _, err := range []error{asInt32, asUint32, asBool, inAList} {
		if err == nil || !strings.Contains(err.Error(), "field 1 of the protobuf message does not fit") {
			t.Errorf("got %v", err)
		}
	}
}

// Earlier releases have stored a simple message as they store this struct.
func TestAMessageThatIsStoredByNamesArrivesWholeOrNotAtAll(t *testing.T) {
	type duration struct{ Seconds, Nanos int64 }
	if got, err := reread[*durationpb.Duration](t, duration{90, 1}); got.AsDuration() != 90*time.Second+1 || err != nil {
		t.Errorf("with the same names: got %v, %v", got, err)
	}
	if got, err := reread[*wrapperspb.Int64Value](t, bson.M{"Value": 7, "removed": ""}); got.GetValue() != 7 || err != nil {
		t.Errorf("without a field that is empty: got %v, %v", got, err)
	}
	_, renamed := reread[[]*wrapperspb.Int64Value](t, []duration{{Seconds: 90}})
	_, opaque := reread[*hidden](t, duration{Seconds: 90})
	for _, err := range []error{renamed, opaque} {
		if err == nil || !strings.Contains(err.Error(), "no exported field for seconds") {
			t.Errorf("got %v, want the lost field", err)
		}
	}
}

func TestAMessageHasItsWireFormatBesideTheClientsCodecs(t *testing.T) {
	type order[M any] struct {
		Wait    time.Duration
		Extra   map[string]any
		Labels  bson.D
		Message M
	}
	client := payload.New(store.Codec{Registry: samplecodec.Milliseconds()}, false)
	sent := order[*durationpb.Duration]{
		5 * time.Second, map[string]any{"wait": time.Second}, bson.D{{Key: "wait", Value: time.Second}}, durationpb.New(time.Minute),
	}
	stored, format, err := payload.Encode(client, sent)
	if err != nil {
		t.Fatal(err)
	}
	if wait := stored.Document().Lookup("wait"); wait.AsInt64() != 5000 {
		t.Errorf("the codec was bypassed: %v", stored)
	}
	got, err := payload.Decode[order[*wrapperspb.Int64Value]](client, stored, format)
	if err != nil || got.Wait != sent.Wait || got.Extra["wait"] != int64(1000) || got.Labels[0].Value != int64(1000) || got.Message.GetValue() != 60 {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestAMessageWithACodecIsStoredByThat(t *testing.T) {
	registry, message := bson.NewRegistry(), reflect.TypeFor[*wrapperspb.StringValue]()
	registry.RegisterTypeEncoder(message, bson.ValueEncoderFunc(func(_ bson.EncodeContext, w bson.ValueWriter, v reflect.Value) error {
		return w.WriteString(v.Interface().(*wrapperspb.StringValue).GetValue())
	}))
	registry.RegisterTypeDecoder(message, bson.ValueDecoderFunc(func(_ bson.DecodeContext, r bson.ValueReader, v reflect.Value) error {
		text, err := r.ReadString()
		v.Set(reflect.ValueOf(wrapperspb.String(text)))
		return err
	}))
	client, sent := payload.New(store.Codec{Registry: registry}, false), wrapperspb.String("ada")
	if stored, _, err := payload.Encode(client, sent); err != nil || stored.Type != bson.TypeString {
		t.Errorf("got %v, %v", stored, err)
	}
	if got := deliver(t, client, client, sent, payload.Client); !proto.Equal(got, sent) {
		t.Errorf("got %v", got)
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
	for want, err := range map[string]error{
		"data[m] would be lost: in an interface":    refusalOf(defaults, map[string]any{"m": message}),
		"data.Extra would be lost: in an interface": refusalOf(defaults, mixed{Message: message, Extra: message}),
		"data.Amount would be lost":                 refusalOf(defaults, mixed{Message: message, Amount: big.NewInt(1)}),
		"dynamicpb.Message":                         refusalOf(defaults, dynamic),
		"refers to itself":                          refusalOf(defaults, &hidden{ring}),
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
