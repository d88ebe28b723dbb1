package payload

// A protobuf message is stored in its wire format, unless the client has a codec for it. BSON would
// store Go's names of the exported fields, which a compatible change of the message does not keep.

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

func declaresMessage(t reflect.Type) bool {
	return slices.ContainsFunc(declaredTypes(t, nil), isMessage)
}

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

// withWireFormat returns the dialect for data of the type. A registry cannot be copied, so if the
// type declares a message, a new one forwards to the codecs of the other declared types. A codec
// for the interface proto.Message would also take a struct that embeds a message.
func (d dialect) withWireFormat(t reflect.Type) dialect {
	if !declaresMessage(t) {
		return d
	}
	registry := bson.NewRegistry()
	for _, declared := range declaredTypes(t, nil) {
		switch {
		case declared.Kind() == reflect.Interface, d.hasOwnEncoder(reflect.New(declared).Elem()), d.hasOwnDecoder(declared):
			registry.RegisterTypeEncoder(declared, forwarder{d.registry()})
			registry.RegisterTypeDecoder(declared, forwarder{d.registry()})
		case isMessage(declared):
			registry.RegisterTypeEncoder(declared, wireCodec{d})
			registry.RegisterTypeDecoder(declared, wireCodec{d})
		}
	}
	d.Registry = registry
	return d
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
// since the handler is to get what was published. Its dialect reads one that is stored as a
// document, as by an earlier release or from a plain struct.
type wireCodec struct{ dialect }

func (wireCodec) EncodeValue(_ bson.EncodeContext, w bson.ValueWriter, v reflect.Value) (err error) {
	defer recoverMessage(v.Type(), &err)
	message := messageOf(v)
	if err := checkMessage(message.ProtoReflect(), 1); err != nil {
		return err
	}
	wire, err := proto.MarshalOptions{AllowPartial: true, Deterministic: true}.Marshal(message)
	if err != nil {
		return err
	}
	return w.WriteBinary(wire)
}

func (c wireCodec) DecodeValue(context bson.DecodeContext, r bson.ValueReader, v reflect.Value) (err error) {
	defer recoverMessage(v.Type(), &err)
	var stored bson.RawValue
	if err := (forwarder{c.registry()}).DecodeValue(context, r, reflect.ValueOf(&stored).Elem()); err != nil {
		return err
	}
	if stored.Type == bson.TypeEmbeddedDocument {
		return c.decodeByNames(stored.Document(), messageOf(v))
	}
	_, wire, ok := stored.BinaryOK()
	if !ok && stored.Type != bson.TypeNull {
		return fmt.Errorf("cannot decode %v into the protobuf message %v", stored.Type, v.Type())
	}
	if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(wire, messageOf(v)); err != nil {
		return err
	}
	if err := checkMessage(messageOf(v).ProtoReflect(), 1); err != nil {
		return err
	}
	return checkWidths(wire, messageOf(v).ProtoReflect().Descriptor())
}

// decodeByNames fails if the document has a value that no field of the message has taken.
func (d dialect) decodeByNames(document bson.Raw, message proto.Message) error {
	if err := d.decodeInto(message, document); err != nil {
		return err
	}
	taken := map[string]bool{}
	for path := range d.leavesOf(message) {
		taken[strings.ToLower(path)] = true // the decoder also finds a name in lower case
	}
	zeros := slices.Collect(maps.Values(dialect{}.leavesOf(bson.A{nil, false, 0, 0.0, "", []byte{}})))
	stored := dialect{}.leavesOf(document)
	for _, path := range slices.Sorted(maps.Keys(stored)) {
		if !taken[strings.ToLower(path)] && !slices.Contains(zeros, stored[path]) {
			return fmt.Errorf("the message is stored by the names of its fields, and %T has no exported field for %s; "+
				"handle the event with the type that has published it", message, strings.TrimPrefix(path, ".data."))
		}
	}
	return nil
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
