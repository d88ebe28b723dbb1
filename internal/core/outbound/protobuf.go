package outbound

// Fields of a protobuf message. This package is linked into every program under test, so it imports
// no library for them.

import (
	"encoding/binary"
	"strconv"
	"strings"
)

// The wire types of protobuf.
const varint, fixed64, delimited, fixed32 = 0, 1, 2, 5

// protobufField returns the bytes of the field at a path of numbers, such as "1.3", or "".
func protobufField(message, path string) string {
	for part := range strings.SplitSeq(path, ".") {
		number, err := strconv.ParseUint(part, 10, 32)
		if err != nil {
			return ""
		}
		message = fieldWithNumber([]byte(message), number)
	}
	return message
}

func fieldWithNumber(message []byte, number uint64) string {
	for {
		tag, tagSize := binary.Uvarint(message)
		if tagSize <= 0 {
			return ""
		}
		message = message[tagSize:]
		value, valueSize := binary.Uvarint(message)
		size := uint64(max(0, valueSize))
		switch tag & 7 {
		case varint:
		case fixed64:
			size = 8
		case fixed32:
			size = 4
		case delimited:
			message = message[size:]
			size = value
		default:
			return ""
		}
		if size > uint64(len(message)) {
			return ""
		}
		if tag>>3 == number {
			return string(message[:size])
		}
		message = message[size:]
	}
}
