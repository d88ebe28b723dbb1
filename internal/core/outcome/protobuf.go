package outcome

// The wire format of protobuf, without a schema. The core imports only the standard library.

import (
	"encoding/binary"
	"strconv"
	"strings"
	"unicode"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// The wire types that are in use.
const (
	wireVarint  = 0
	wireFixed64 = 1
	wireBytes   = 2
	wireFixed32 = 5
)

// maxFieldNumber is far above those of real messages, and rules out much that is none.
const maxFieldNumber = 1 << 11

// ProtobufValues lists the texts and the numbers of a message, with those of its nested ones.
func ProtobufValues(message string) (values []string) {
	fields, ok := protobufFields(message)
	if !ok {
		return []string{message}
	}
	for _, field := range fields {
		if strings.ContainsFunc(field.Text, unicode.IsControl) {
			values = append(values, ProtobufValues(field.Text)...)
		} else {
			values = append(values, field.Text)
		}
	}
	return values
}

// protobufFields names each field by its number. It reports false for anything but a whole message.
func protobufFields(message string) (fields []state.Value, ok bool) {
	for rest := []byte(message); len(rest) > 0; {
		tag, size := binary.Uvarint(rest)
		if size <= 0 || tag>>3 == 0 || tag>>3 > maxFieldNumber {
			return nil, false
		}
		text, length := protobufValue(tag&7, rest[size:])
		if length <= 0 {
			return nil, false
		}
		fields = append(fields, state.Value{Name: strconv.FormatUint(tag>>3, 10), Text: text})
		rest = rest[size+length:]
	}
	return fields, true
}

// protobufValue returns a length of 0 or less for a value that is cut short, or of another type.
func protobufValue(wire uint64, data []byte) (text string, length int) {
	number, size := binary.Uvarint(data)
	switch {
	case wire == wireVarint:
		return strconv.FormatInt(int64(number), 10), size
	case wire == wireFixed64 && len(data) >= 8:
		return strconv.FormatUint(binary.LittleEndian.Uint64(data), 10), 8
	case wire == wireFixed32 && len(data) >= 4:
		return strconv.FormatUint(uint64(binary.LittleEndian.Uint32(data)), 10), 4
	case wire == wireBytes && size > 0 && number <= uint64(len(data)-size):
		length = size + int(number)
		return string(data[size:length]), length
	}
	return "", 0
}
