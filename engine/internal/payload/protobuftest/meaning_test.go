package protobuftest

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fencepost-sim/fencepost/engine/internal/payload"
)

// Messages as protobuf's older APIs generate them.
type (
	olderDuration struct {
		Seconds       int64 `protobuf:"varint,1,opt,name=seconds,proto3"`
		XXX_sizecache int32
	}
	olderZigZag struct {
		Cents int64 `protobuf:"zigzag64,1,opt,name=cents,proto3"`
	}
	olderFixed struct {
		Bits uint64 `protobuf:"fixed64,1,opt,name=bits,proto3"`
	}
	olderNanos struct {
		Nanos int32 `protobuf:"varint,2,opt,name=nanos,proto3"`
	}
)

func (*olderDuration) Reset()         {}
func (*olderDuration) String() string { return "" }
func (*olderDuration) ProtoMessage()  {}
func (*olderZigZag) Reset()           {}
func (*olderZigZag) String() string   { return "" }
func (*olderZigZag) ProtoMessage()    {}
func (*olderFixed) Reset()            {}
func (*olderFixed) String() string    { return "" }
func (*olderFixed) ProtoMessage()     {}
func (*olderNanos) Reset()            {}
func (*olderNanos) String() string    { return "" }
func (*olderNanos) ProtoMessage()     {}

func errorOf[T any](_ T, err error) error { return err }

func TestAValueThatWouldChangeItsMeaningIsRefused(t *testing.T) {
	type envelope[T any] struct{ Items map[string][]T }
	refund := envelope[*wrapperspb.Int64Value]{map[string][]*wrapperspb.Int64Value{"a.b": {wrapperspb.Int64(5), wrapperspb.Int64(-5)}}}
	list := &descriptorpb.SourceCodeInfo_Location{Path: []int32{65, 66}}
	twoOfOneKind := &descriptorpb.FieldOptions{Ctype: descriptorpb.FieldOptions_STRING.Enum(), Deprecated: new(true)}
	const other, unfit, several, text = "has another type", "does not fit", "one of several", "is a protobuf message, and no string"
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"a negative number as unsigned": {errorOf(reread[*wrapperspb.UInt64Value](t, wrapperspb.Int64(-500))), unfit},
		"a huge number as signed":       {errorOf(reread[*wrapperspb.Int64Value](t, wrapperspb.UInt64(math.MaxUint64))), unfit},
		"a sign in a nested list":       {errorOf(reread[envelope[*wrapperspb.UInt64Value]](t, refund)), unfit},
		"a number as zigzag":            {errorOf(reread[*olderZigZag](t, wrapperspb.Int64(4))), unfit},
		"a double as an integer":        {errorOf(reread[*olderFixed](t, wrapperspb.Double(1.5))), unfit},
		"a list of texts as one":        {errorOf(reread[*wrapperspb.StringValue](t, &fieldmaskpb.FieldMask{Paths: []string{"a", "b"}})), several},
		"a packed list as a number":     {errorOf(reread[*wrapperspb.Int32Value](t, list)), other},
		"a packed list as a text":       {errorOf(reread[*wrapperspb.StringValue](t, list)), other},
		"a text as a packed list":       {errorOf(reread[*descriptorpb.SourceCodeInfo_Location](t, wrapperspb.String("AB"))), other},
		"a number as a text":            {errorOf(reread[*structpb.Value](t, twoOfOneKind)), other},
		"an inner message as a text":    {errorOf(reread[*wrapperspb.StringValue](t, &structpb.ListValue{Values: []*structpb.Value{{}}})), other},
		"a message as a string":         {errorOf(reread[string](t, wrapperspb.String("ada"))), text},
		"a nested message as a string":  {errorOf(reread[envelope[*string]](t, refund)), text},
		"no field in common":            {errorOf(reread[*olderNanos](t, wrapperspb.Int64(5))), "none of the fields"},
		"only a number in common":       {errorOf(reread[*wrapperspb.Int64Value](t, &descriptorpb.EnumValueDescriptorProto{Number: new(int32(3))})), "none of the fields"},
		"a duration as a time":          {errorOf(reread[*timestamppb.Timestamp](t, &durationpb.Duration{Seconds: 5})), "and no google.protobuf.Timestamp"},
		"an Any as its content":         {errorOf(reread[*wrapperspb.StringValue](t, &anypb.Any{TypeUrl: "a/b"})), "is a google.protobuf.Any"},
		"a message as an Any":           {errorOf(reread[*anypb.Any](t, wrapperspb.String("ada"))), "and no google.protobuf.Any"},
		"an older message, renamed":     {errorOf(reread[*olderZigZag](t, &olderDuration{Seconds: 5})), "no exported field for seconds"},
	} {
		if c.err == nil || !strings.Contains(c.err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, c.err, c.want)
		}
	}
}

func TestAValueThatKeepsItsMeaningArrives(t *testing.T) {
	type beside[M, B any] struct {
		Message M
		Blob    B
	}
	var got []any
	add := func(value any, err error) {
		if err != nil {
			t.Errorf("value %d: %v", len(got), err)
		}
		got = append(got, value)
	}
	unsigned, err := reread[*wrapperspb.UInt64Value](t, wrapperspb.Int64(500))
	add(unsigned.GetValue(), err)
	text, err := reread[*wrapperspb.StringValue](t, &fieldmaskpb.FieldMask{Paths: []string{"a"}})
	add(text.GetValue(), err)
	older, err := reread[olderDuration](t, &durationpb.Duration{Seconds: 90, Nanos: 1})
	add(older.Seconds, err)
	newer, err := reread[*durationpb.Duration](t, &olderDuration{Seconds: 30, XXX_sizecache: 2})
	add(newer.GetSeconds(), err)
	onlyAdded, err := reread[*wrapperspb.Int64Value](t, &durationpb.Duration{Nanos: 1})
	add(onlyAdded.GetValue(), err)
	blob, err := reread[beside[*emptypb.Empty, string]](t, beside[*durationpb.Duration, []byte]{&durationpb.Duration{Nanos: 1}, []byte("b")})
	add(blob.Blob, err)
	if want := "[500 a 90 30 0 b]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// Earlier releases have stored a simple message as they store these structs.
func TestAnAddedFieldOfAMessageThatIsStoredByNamesIsIgnored(t *testing.T) {
	type withNote struct {
		Seconds int64
		Nanos   int32
		Note    string
	}
	type withoutNanos struct {
		Seconds int64
		Note    string
	}
	for _, sent := range []any{withNote{90, 0, "roaming"}, withoutNanos{90, "roaming"}} {
		if got, err := reread[*durationpb.Duration](t, sent); got.GetSeconds() != 90 || err != nil {
			t.Errorf("%+v: got %v, %v", sent, got, err)
		}
	}
}

func encoded[T any](t *testing.T, data T) (bson.RawValue, payload.Format) {
	t.Helper()
	stored, format, err := payload.Encode(defaults, data)
	if err != nil {
		t.Fatal(err)
	}
	return stored, format
}

func packed(t *testing.T, content proto.Message) *anypb.Any {
	t.Helper()
	message, err := anypb.New(content)
	if err != nil {
		t.Fatal(err)
	}
	return message
}

// One program has one type of a name, so the test edits the description of the publisher's.
func TestTheContentOfAnAnyIsCheckedToo(t *testing.T) {
	stored, format := encoded(t, packed(t, wrapperspb.UInt64(math.MaxUint64)))
	if _, err := payload.Decode[*anypb.Any](defaults, stored, format); err != nil {
		t.Fatal(err)
	}
	for i, entry := range format.Protobuf {
		format.Protobuf[i] = strings.Replace(entry, "1:uint64", "1:int64", 1)
	}
	if _, err := payload.Decode[*anypb.Any](defaults, stored, format); err == nil || !strings.Contains(err.Error(), "does not fit") {
		t.Errorf("got %v", err)
	}
}

func isSame[A, B any](t *testing.T, first A, second B) bool {
	t.Helper()
	stored, storedFormat := encoded(t, first)
	sent, format := encoded(t, second)
	return payload.Same[B](defaults, sent, format, stored, storedFormat)
}

func TestMessagesAreTheSameByTheirMeaning(t *testing.T) {
	large := &structpb.Struct{Fields: map[string]*structpb.Value{}}
	for i := range 100 {
		large.Fields[fmt.Sprint(i)] = structpb.NewNumberValue(float64(i))
	}
	nested := func(content proto.Message) []*anypb.Any { return []*anypb.Any{packed(t, packed(t, content))} }
	for name, c := range map[string]struct{ got, want bool }{
		"a map in an Any":           {isSame(t, nested(large), nested(large)), true},
		"another map in an Any":     {isSame(t, nested(large), nested(&structpb.Struct{})), false},
		"stored by names":           {isSame(t, struct{ Seconds int64 }{5}, &durationpb.Duration{Seconds: 5}), true},
		"marshaled meanwhile":       {isSame(t, &olderDuration{5, 0}, &olderDuration{5, 2}), true},
		"a wider type":              {isSame(t, wrapperspb.Int32(5), wrapperspb.Int64(5)), true},
		"equal bytes, another sign": {isSame(t, wrapperspb.Int64(-1), wrapperspb.UInt64(math.MaxUint64)), false},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %v", name, c.got)
		}
	}
}
