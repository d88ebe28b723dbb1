package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Frame is one raw wire message, for use by proxies.
type Frame []byte

// ReadFrame reads one message. It returns io.EOF when the connection ended between messages.
func ReadFrame(r io.Reader) (Frame, error) {
	header := make([]byte, headerSize)
	if _, err := io.ReadFull(r, header); err != nil {
		return nil, err
	}
	length := int64(Frame(header).number(0))
	if length < headerSize || length > maxMessageSize {
		return nil, malformed("a length of %d bytes", length)
	}
	// The buffer grows as data arrives, so a false length causes no large allocation.
	frame := bytes.NewBuffer(header)
	if _, err := io.CopyN(frame, r, length-headerSize); err != nil {
		return nil, fmt.Errorf("read the rest of a message: %w", err)
	}
	return frame.Bytes(), nil
}

// number reads the little-endian int32 at the offset.
func (f Frame) number(at int) int32 { return int32(binary.LittleEndian.Uint32(f[at:])) }

// flags returns the flag bits of an OP_MSG, or 0 for other messages.
func (f Frame) flags() uint32 {
	if f.number(12) != opMsg || len(f) < headerSize+4 {
		return 0
	}
	return uint32(f.number(headerSize))
}

// Body is the command or the reply, with its document sequences as array fields.
func (f Frame) Body() (bson.D, error) {
	if f.number(12) != opReply {
		m, err := f.message()
		return m.body, err
	}
	const prefix = headerSize + 20 // responseFlags, cursorID, startingFrom, numberReturned
	if len(f) < prefix {
		return nil, malformed("a reply is cut off")
	}
	body, _, err := takeDocument(f[prefix:])
	return body, err
}

// OneWay reports whether the sender expects no reply (moreToCome).
func (f Frame) OneWay() bool { return f.flags()&flagMoreToCome != 0 }

// AskForReply clears moreToCome. The message must have no checksum.
func (f Frame) AskForReply() {
	binary.LittleEndian.PutUint32(f[headerSize:], f.flags()&^flagMoreToCome)
}

// AskOnce clears exhaustAllowed, so that the server sends a single reply. It leaves a message with
// a checksum unchanged.
func (f Frame) AskOnce() {
	if flags := f.flags(); flags&flagExhaustAllowed != 0 && flags&flagChecksumPresent == 0 {
		binary.LittleEndian.PutUint32(f[headerSize:], flags&^flagExhaustAllowed)
	}
}

// Reply encodes a reply to the request.
func (f Frame) Reply(body bson.D) (Frame, error) {
	return encodeReply(message{id: f.number(4), opcode: f.number(12)}, 0, body, false)
}
