package payload

// A protobuf message is stored in its wire format, unless the client has a codec for it. BSON would
// store Go's names of the exported fields, which a compatible change of the message does not keep.

import (
	"errors"
	"fmt"
	"reflect"
	"sync"

	"go.mongodb.org/mongo-driver/v2/bson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/runtime/protoiface"
	"google.golang.org/protobuf/runtime/protoimpl"
)

// isMessage reports whether the type is the struct of a protobuf message.
func isMessage(t reflect.Type) bool { return declaresItself[proto.Message](t) }

// isOlderMessage reports whether the type is that of a message of protobuf's older Go APIs, such as
// gogo's. Their extensions are beyond today's library, so they are stored like any other struct.
func isOlderMessage(t reflect.Type) bool {
	return declaresItself[protoiface.MessageV1](t) && !isMessage(t)
}

// readsAsMessage reports whether the type can be read from the wire format.
func readsAsMessage(t reflect.Type) bool { return isMessage(t) || isOlderMessage(t) }

// declaresItself reports whether the type is a struct whose pointer has the methods of I. A struct
// that embeds a message inherits its methods, but may have other fields, so it does not count.
func declaresItself[I any](t reflect.Type) bool {
	methods := reflect.TypeFor[I]()
	if t.Kind() != reflect.Struct || !reflect.PointerTo(t).Implements(methods) {
		return false
	}
	for i := range t.NumField() {
		field := t.Field(i)
		if field.Anonymous && (field.Type.Implements(methods) || reflect.PointerTo(field.Type).Implements(methods)) {
			return false
		}
	}
	return true
}

// messageOf returns the message for a value of a type that readsAsMessage accepts. Package
// protoadapt would do for an older one, but is newer than the protobuf that a user may have pinned.
func messageOf(v reflect.Value) proto.Message {
	if !v.CanAddr() {
		v = pointerToCopy(v).Elem()
	}
	return protoimpl.X.ProtoMessageV2Of(v.Addr().Interface())
}

// standardWired is dialect.wired for the standard registries.
var standardWired sync.Map

// withWireFormat returns the dialect for data of the type. A registry cannot be copied, so if the
// type declares a message, a new one forwards to the codecs of the other declared types. A codec
// for the interface proto.Message would also take a struct that embeds a message.
func (d dialect) withWireFormat(t reflect.Type) dialect {
	if !declarationOf(t).readsMessage {
		return d
	}
	cache := d.wired
	if d.Registry == nil {
		cache = &standardWired
	}
	d.Registry = cached(cache, typeKey{t, d.JSONTags}, func() *bson.Registry { return d.newWireRegistry(t) })
	return d
}

func (d dialect) newWireRegistry(t reflect.Type) *bson.Registry {
	registry, base := bson.NewRegistry(), forwarder{d.registry()}
	for _, declared := range declaredTypes(t, nil) {
		switch {
		case declared.Kind() == reflect.Interface, d.hasOwnEncoder(reflect.New(declared).Elem()), d.hasOwnDecoder(declared):
			registry.RegisterTypeEncoder(declared, base)
			registry.RegisterTypeDecoder(declared, base)
		case isMessage(declared):
			registry.RegisterTypeEncoder(declared, wireCodec{base})
			registry.RegisterTypeDecoder(declared, wireCodec{base})
		case isOlderMessage(declared):
			plain, _ := registry.LookupDecoder(plainTypes[reflect.Struct]) // a struct always has one
			registry.RegisterTypeDecoder(declared, wireCodec{plain})
		}
	}
	return registry
}

// forwarder leaves a value, with all its parts, to another registry.
type forwarder struct{ registry *bson.Registry }

func (f forwarder) EncodeValue(c bson.EncodeContext, w bson.ValueWriter, v reflect.Value) error {
	c.Registry = f.registry
	encoder, err := c.LookupEncoder(v.Type())
	switch {
	case err == nil:
		return encoder.EncodeValue(c, w, v)
	case v.Kind() != reflect.Interface:
		return err
	case v.IsNil():
		return w.WriteNull()
	}
	return f.EncodeValue(c, w, v.Elem())
}

func (f forwarder) DecodeValue(c bson.DecodeContext, r bson.ValueReader, v reflect.Value) error {
	c.Registry = f.registry
	decoder, err := c.LookupDecoder(v.Type())
	if err != nil {
		return err
	}
	return decoder.DecodeValue(c, r, v)
}

// usesCodec reports whether a registered codec writes a part of the value, outside of messages.
func (d dialect) usesCodec(v reflect.Value) bool {
	switch t := v.Type(); {
	case d.Registry == nil:
		return false
	case d.hasCodec(t):
		return true
	case isMessage(t), d.hasOwnEncoder(v) && t != reflect.TypeFor[bson.D]():
		return false
	}
	for part := range d.partsOf(v, func(kind reflect.Kind) bool { return v.Type().Elem() != scalarTypes[kind] }) {
		if d.usesCodec(part) {
			return true
		}
	}
	return false
}

// compareMessages leaves it to protobuf to say what belongs to the value of a message.
func compareMessages(sent, got reflect.Value) (lost *lossError) {
	// BSON restores the presence bits of an opaque message without the fields that they stand for.
	defer func() { _ = recover() }()
	lost = &lossError{reason: fmt.Sprintf("the protobuf message %v is not read back equal; check its tag", sent.Type())}
	if proto.Equal(messageOf(sent), messageOf(got)) {
		return nil
	}
	return lost
}

// wireCodec stores a message as binary data. It accepts a message that lacks a required field,
// since the handler is to get what was published. byNames reads one that is stored as a
// document: see checkNames.
type wireCodec struct{ byNames bson.ValueDecoder }

func (wireCodec) EncodeValue(_ bson.EncodeContext, w bson.ValueWriter, v reflect.Value) (err error) {
	defer recoverMessage(v.Type(), &err)
	message := messageOf(v)
	if err := checkMessage(message.ProtoReflect(), 1); err != nil {
		return err
	}
	wire, err := marshalMessage(message)
	if err != nil {
		return err
	}
	return w.WriteBinary(wire)
}

func marshalMessage(message proto.Message) ([]byte, error) {
	return proto.MarshalOptions{AllowPartial: true, Deterministic: true}.Marshal(message)
}

func (c wireCodec) DecodeValue(context bson.DecodeContext, r bson.ValueReader, v reflect.Value) (err error) {
	defer recoverMessage(v.Type(), &err)
	switch r.Type() {
	case bson.TypeEmbeddedDocument:
		return c.byNames.DecodeValue(context, r, v)
	case bson.TypeNull:
		return r.ReadNull()
	case bson.TypeBinary:
		wire, _, err := r.ReadBinary()
		if err != nil {
			return err
		}
		return proto.UnmarshalOptions{AllowPartial: true}.Unmarshal(wire, messageOf(v))
	}
	return fmt.Errorf("cannot decode %v into the protobuf message %v", r.Type(), v.Type())
}

// recoverMessage turns a panic into an error. The zero value of a dynamic message panics, since it
// has no descriptor.
func recoverMessage(t reflect.Type, err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("%v cannot be used as a protobuf message: %v", t, cause)
	}
}

// checkMessage is checkDepth for a message, whose fields may be private. It also refuses a value of
// another wire type than its field's, which protobuf keeps as unknown while the field reads zero.
func checkMessage(message protoreflect.Message, depth int) error {
	if depth > maxDepth {
		return errors.New("the protobuf message refers to itself, or is nested too deeply")
	}
	for unknown := message.GetUnknown(); len(unknown) > 0; {
		number, _, length := protowire.ConsumeField(unknown)
		if field := message.Descriptor().Fields().ByNumber(number); field != nil {
			return fmt.Errorf("field %d of the protobuf message has another type than %s", number, field.FullName())
		}
		unknown = unknown[length:]
	}
	for _, inner := range messagesIn(message) {
		if err := checkMessage(inner, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// messagesIn returns the messages in the fields of one. Package protorange would do, but is newer
// than the protobuf that a user may have pinned.
func messagesIn(message protoreflect.Message) (all []protoreflect.Message) {
	for field, value := range message.Range {
		switch {
		case field.IsMap() && field.MapValue().Message() != nil:
			for _, entry := range value.Map().Range {
				all = append(all, entry.Message())
			}
		case field.IsMap(), field.Message() == nil:
		case field.IsList():
			for i := range value.List().Len() {
				all = append(all, value.List().Get(i).Message())
			}
		default:
			all = append(all, value.Message())
		}
	}
	return all
}
