package rawbson

import (
	"bytes"
	"encoding/binary"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Element is a field of a document, and shares its memory.
type Element struct {
	Key   []byte
	Value bson.RawValue
}

// emptySize counts the four bytes of a document's length, and its final zero.
const emptySize = 5

// Room holds the elements of most documents, and fits on the stack.
type Room [12]Element

// Elements is bson.Raw.Elements without its allocations, and in one pass. It reports false for a
// malformed document. Bytes after the document's own length are ignored.
func (room *Room) Elements(raw []byte) ([]Element, bool) {
	if len(raw) < emptySize {
		return nil, false
	}
	size := int(binary.LittleEndian.Uint32(raw))
	if size < emptySize || size > len(raw) || raw[size-1] != 0 {
		return nil, false
	}
	elements := room[:0]
	for rest := raw[4 : size-1]; len(rest) > 0; {
		kind := bson.Type(rest[0])
		key, data, hasKey := bytes.Cut(rest[1:], []byte{0})
		length := lengthOf(kind, data)
		if !hasKey || length < 0 || length > int64(len(data)) {
			return elementsByDriver(raw)
		}
		elements = append(elements, Element{key, bson.RawValue{Type: kind, Value: data[:length]}})
		rest = data[length:]
	}
	return elements, true
}

// lengthOf returns that of the value at the start of data, or -1 for a rare type.
func lengthOf(kind bson.Type, data []byte) int64 {
	var prefix [4]byte
	copy(prefix[:], data)
	stated := int64(binary.LittleEndian.Uint32(prefix[:]))
	switch kind {
	case bson.TypeNull:
		return 0
	case bson.TypeBoolean:
		return 1
	case bson.TypeInt32:
		return 4
	case bson.TypeInt64, bson.TypeDouble, bson.TypeDateTime, bson.TypeTimestamp:
		return 8
	case bson.TypeObjectID:
		return 12
	case bson.TypeEmbeddedDocument, bson.TypeArray:
		return stated
	case bson.TypeString:
		return 4 + stated
	case bson.TypeBinary: // it has a byte for its subtype
		return 5 + stated
	}
	return -1
}

func elementsByDriver(raw bson.Raw) (all []Element, ok bool) {
	elements, err := raw.Elements()
	length := emptySize
	for _, e := range elements {
		length += len(e)
		all = append(all, Element{[]byte(e.Key()), e.Value()})
	}
	return all, err == nil && length == int(binary.LittleEndian.Uint32(raw))
}
