package payload

// Whether two events have the same data is a question of its meaning. The bytes differ with the
// order of a map, and are equal for a protobuf message whose types have changed.

import (
	"bytes"
	"cmp"
	"reflect"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// Same reports whether stored data means the same as sent, which Encode has returned for a T.
func Same[T any](c Codec, sent bson.RawValue, sentFormat Format, stored any, format Format) bool {
	if slices.Equal(format.Protobuf, sentFormat.Protobuf) && sameBSON(stored, sent) {
		return true
	}
	// The stored event may be from before a change of its type or its encoding.
	first, err := Decode[T](c, stored, format)
	if err != nil {
		return false
	}
	second, err := Decode[T](c, sent, sentFormat)
	if err != nil {
		return false
	}
	if declarationOf(reflect.TypeFor[T]()).readsMessage {
		c.reader.normalizeMessages(reflect.ValueOf(&first))
		c.reader.normalizeMessages(reflect.ValueOf(&second))
	}
	firstAgain, _, firstErr := Encode(c, first)
	secondAgain, _, secondErr := Encode(c, second)
	if firstErr == nil && secondErr == nil && sameBSON(firstAgain, secondAgain) {
		return true
	}
	return reflect.DeepEqual(first, second) // a codec that encrypts never writes the same bytes twice
}

// normalizeMessages changes the messages in decoded data, so that equal ones encode alike.
func (d dialect) normalizeMessages(v reflect.Value) {
	if isMessage(v.Type()) {
		normalizeAnys(messageOf(v).ProtoReflect())
		return
	}
	if isOlderMessage(v.Type()) && v.CanSet() {
		if size := v.FieldByName("XXX_sizecache"); size.IsValid() { // set by whoever has marshaled it
			size.SetZero()
		}
	}
	for part := range d.partsOf(v, isContainer) {
		d.normalizeMessages(part)
	}
}

// normalizeAnys marshals the content of each Any again. Its packer has written maps in any order.
func normalizeAnys(message protoreflect.Message) {
	for _, inner := range messagesIn(message) {
		normalizeAnys(inner)
	}
	if message.Descriptor().FullName() != anyName {
		return
	}
	url, content := message.Descriptor().Fields().ByNumber(anyTypeURL), message.Descriptor().Fields().ByNumber(anyContent)
	packed, err := protoregistry.GlobalTypes.FindMessageByURL(message.Get(url).String())
	if err != nil {
		return
	}
	unpacked := packed.New()
	if (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(message.Get(content).Bytes(), unpacked.Interface()) != nil {
		return
	}
	normalizeAnys(unpacked)
	if wire, err := marshalMessage(unpacked.Interface()); err == nil {
		message.Set(content, protoreflect.ValueOfBytes(wire))
	}
}

// sameBSON compares two values, whatever the order of their documents' fields.
func sameBSON(a, b any) bool {
	first, firstErr := bson.Marshal(bson.D{{Key: "data", Value: a}})
	second, secondErr := bson.Marshal(bson.D{{Key: "data", Value: b}})
	return firstErr == nil && secondErr == nil && sameFields(first, second)
}

// sameFields compares two documents, or two arrays, whose names are their indexes.
func sameFields(a, b bson.Raw) bool {
	return bytes.Equal(a, b) || slices.EqualFunc(sortedFields(a), sortedFields(b), func(a, b bson.RawElement) bool {
		first, second := a.Value(), b.Value()
		switch {
		case a.Key() != b.Key():
			return false
		case first.Type != second.Type:
			return sameNumber(first, second)
		case first.Type == bson.TypeEmbeddedDocument || first.Type == bson.TypeArray:
			return sameFields(first.Value, second.Value)
		}
		return first.Equal(second)
	})
}

// sameNumber compares numbers of different types. In an any, the type of a number changes on a way
// through JSON.
func sameNumber(a, b bson.RawValue) bool {
	first, isNumber := a.AsFloat64OK()
	second, isOther := b.AsFloat64OK()
	return isNumber && isOther && first == second && a.AsInt64() == b.AsInt64()
}

func sortedFields(document bson.Raw) []bson.RawElement {
	fields, _ := document.Elements() // it was just encoded
	slices.SortStableFunc(fields, func(a, b bson.RawElement) int { return cmp.Compare(a.Key(), b.Key()) })
	return fields
}
