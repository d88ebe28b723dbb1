package payload

// BSON sees only the exported fields of a protobuf message. It misses unknown fields and all of the
// Opaque API, and cannot read a oneof. Data that would lose something in that way is stored with
// its messages in their wire format.

import (
	"errors"
	"fmt"
	"reflect"

	"go.mongodb.org/mongo-driver/v2/bson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// isMessage reports whether the type is the struct of a protobuf message. A struct that embeds a
// message inherits its methods, but may have other fields, so it is none.
func isMessage(t reflect.Type) bool {
	message := reflect.TypeFor[proto.Message]()
	if t.Kind() != reflect.Struct || !reflect.PointerTo(t).Implements(message) {
		return false
	}
	for field := range t.Fields() {
		if field.Anonymous && (field.Type.Implements(message) || reflect.PointerTo(field.Type).Implements(message)) {
			return false
		}
	}
	return true
}

// messageOf returns the message for a value of a type that isMessage accepts.
func messageOf(v reflect.Value) proto.Message {
	if v.CanAddr() {
		return v.Addr().Interface().(proto.Message)
	}
	return pointerToCopy(v).Interface().(proto.Message)
}

// wireDialect returns BSON's defaults, with the wire format for each message that the type
// declares. A codec for the interface proto.Message would also take a struct that embeds a message.
func wireDialect(t reflect.Type, jsonTags bool) dialect {
	registry := bson.NewRegistry()
	for _, declared := range declaredTypes(t, nil) {
		if isMessage(declared) {
			registry.RegisterTypeEncoder(declared, wireCodec{})
			registry.RegisterTypeDecoder(declared, wireCodec{})
		}
	}
	return dialect{Registry: registry, JSONTags: jsonTags}
}

// encodeWithMessages encodes data with its messages in their wire format. The refusal says why the
// dialect itself could not encode it.
func (d dialect) encodeWithMessages(value reflect.Value, refusal error) (bson.RawValue, Format, error) {
	// The client's codec may encrypt or redact, so storing the value without it is no remedy.
	if coded := d.findCodec(value); coded != nil {
		return bson.RawValue{}, Format{}, fmt.Errorf("%w (protobuf's wire format is not used beside the client's codec "+
			"for data%s; register a codec for each message too, or publish the bytes of proto.Marshal)", refusal, coded.path)
	}
	format := Format{Encoding: Protobuf, Registry: new(false)}
	if d.JSONTags {
		format.Encoding = ProtobufJSONTags
	}
	encoded, err := wireDialect(value.Type(), d.JSONTags).encodeWhole(value)
	if err != nil {
		return bson.RawValue{}, Format{}, err
	}
	return encoded, format, nil
}

// findCodec returns the path of a part, outside of messages, that a registered codec writes.
func (d dialect) findCodec(v reflect.Value) *lossError {
	switch t := v.Type(); {
	case d.hasCodec(t):
		return &lossError{}
	case isMessage(t), d.hasOwnEncoder(v) && t != reflect.TypeFor[bson.D]():
		return nil
	}
	return d.checkParts(v, d.findCodec)
}

// writesWire reports whether the dialect stores the type in protobuf's wire format.
func (d dialect) writesWire(t reflect.Type) bool {
	encoder, _ := d.registry().LookupEncoder(t)
	_, ok := encoder.(wireCodec)
	return ok
}

// compareMessages leaves it to protobuf to say what belongs to the value of a message.
func (d dialect) compareMessages(sent, got reflect.Value) *lossError {
	// Where the round trip of the whole data does not return the type, as in an interface, the
	// caller passes the sent message twice.
	if !sent.CanAddr() || (got.CanAddr() && sent.Addr().Equal(got.Addr())) {
		got = d.readBack(sent)
	}
	if !equalMessages(messageOf(sent), messageOf(got)) {
		return &lossError{reason: fmt.Sprintf("the protobuf message %v is not read back equal; "+
			"declare the field or the topic with its generated type, or publish the bytes of proto.Marshal", sent.Type())}
	}
	return nil
}

func equalMessages(sent, got proto.Message) (equal bool) {
	// BSON restores the presence bits of an opaque message without the fields that they stand for.
	defer func() { _ = recover() }()
	return proto.Equal(sent, got)
}

// wireCodec stores a message as binary data. It accepts a message that lacks a required field,
// since the handler is to get what was published.
type wireCodec struct{}

func (wireCodec) EncodeValue(_ bson.EncodeContext, w bson.ValueWriter, v reflect.Value) (err error) {
	defer recoverMessage(v.Type(), &err)
	message := messageOf(v)
	if isTooDeep(message.ProtoReflect(), 0) {
		return errors.New("the protobuf message refers to itself, or is nested too deeply")
	}
	wire, err := proto.MarshalOptions{AllowPartial: true, Deterministic: true}.Marshal(message)
	if err != nil {
		return err
	}
	return w.WriteBinary(wire)
}

func (wireCodec) DecodeValue(_ bson.DecodeContext, r bson.ValueReader, v reflect.Value) (err error) {
	defer recoverMessage(v.Type(), &err)
	if r.Type() == bson.TypeNull {
		return r.ReadNull()
	}
	wire, _, err := r.ReadBinary()
	if err != nil {
		return err
	}
	return proto.UnmarshalOptions{AllowPartial: true}.Unmarshal(wire, messageOf(v))
}

// recoverMessage turns a panic into an error. The zero value of a dynamic message panics, since it
// has no descriptor.
func recoverMessage(t reflect.Type, err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("%v cannot be used as a protobuf message: %v", t, cause)
	}
}

// isTooDeep is checkDepth for a message, whose fields may be private.
func isTooDeep(message protoreflect.Message, depth int) bool {
	tooDeep := depth == maxDepth
	visit := func(value protoreflect.Value) bool {
		if inner, ok := value.Interface().(protoreflect.Message); ok && !tooDeep {
			tooDeep = isTooDeep(inner, depth+1)
		}
		return !tooDeep
	}
	message.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case field.Message() == nil:
		case field.IsMap():
			value.Map().Range(func(_ protoreflect.MapKey, element protoreflect.Value) bool { return visit(element) })
		case field.IsList():
			for i := range value.List().Len() {
				visit(value.List().Get(i))
			}
		default:
			visit(value)
		}
		return !tooDeep
	})
	return tooDeep
}
