package rawbson

// The driver decodes by reflection, which is a large share of a run that polls. So the common types
// are decoded here. A document with any other type, or with a defect, is left to the driver.

import (
	"bytes"
	"encoding/binary"

	"go.mongodb.org/mongo-driver/v2/bson"
)

func plainDocument(raw bson.Raw, depth int) (bson.D, bool) {
	elements, ok := new(Room).Elements(raw)
	if !ok || depth > MaxDepth {
		return nil, false
	}
	document := make(bson.D, len(elements))
	for i, element := range elements {
		document[i].Key = string(element.Key)
		if !setPlain(&document[i], element.Value, depth) {
			return nil, false
		}
	}
	return document, len(raw) == int(binary.LittleEndian.Uint32(raw))
}

func setPlain(field *bson.E, v bson.RawValue, depth int) (ok bool) {
	switch v.Type {
	case bson.TypeEmbeddedDocument:
		field.Value, ok = plainDocument(v.Value, depth+1)
	case bson.TypeArray:
		field.Value, ok = plainArray(v.Value, depth+1)
	case bson.TypeString:
		field.Value, ok = v.StringValueOK()
		return ok && v.Value[len(v.Value)-1] == 0
	case bson.TypeInt32:
		field.Value, ok = v.Int32OK()
	case bson.TypeInt64:
		field.Value, ok = v.Int64OK()
	case bson.TypeDouble:
		field.Value, ok = v.DoubleOK()
	case bson.TypeObjectID:
		field.Value, ok = v.ObjectIDOK()
	case bson.TypeBoolean:
		field.Value, ok = v.BooleanOK()
		return ok && v.Value[0] <= 1
	case bson.TypeNull:
		return true
	case bson.TypeDateTime:
		at, ok := v.DateTimeOK()
		field.Value = bson.DateTime(at)
		return ok
	case bson.TypeTimestamp:
		seconds, increment, ok := v.TimestampOK()
		field.Value = bson.Timestamp{T: seconds, I: increment}
		return ok
	case bson.TypeBinary:
		subtype, data, ok := v.BinaryOK()
		field.Value = bson.Binary{Subtype: subtype, Data: bytes.Clone(data)}
		return ok && subtype != bson.TypeBinaryBinaryOld
	}
	return ok
}

func plainArray(raw []byte, depth int) (bson.A, bool) {
	fields, ok := plainDocument(raw, depth)
	items := make(bson.A, len(fields))
	for i, field := range fields {
		items[i] = field.Value
	}
	return items, ok
}
