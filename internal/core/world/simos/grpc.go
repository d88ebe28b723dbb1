package simos

// Failing a call to an outside gRPC API, by headers that are added on the way. The last of equal
// headers counts, and one that is never indexed leaves the state of HPACK alone.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
)

const flagEndStream = 0x1

// failCall makes the call that a client's write begins end with a status. A refused call names an
// unknown compression, so the server answers without running its handler.
func (c *conn) failCall(data []byte, t Transit) []byte {
	stream := c.frames.call
	if c.peer.statuses == nil {
		c.peer.statuses = map[uint32]int{}
	}
	if c.peer.statuses[stream] = t.GRPCStatus; t.Refused {
		return c.frames.withHeaders(data, stream, 0, [2]string{"grpc-encoding", "refused"})
	}
	return data
}

// withStatuses puts the statuses of failed calls into a server's trailers.
func (c *conn) withStatuses(data []byte) []byte {
	for stream, status := range c.statuses { // each has a frame of its own, so their order is irrelevant
		data = c.frames.withHeaders(data, stream, flagEndStream,
			[2]string{"grpc-status", strconv.Itoa(status)},
			[2]string{"grpc-message", "injected by Fencepost"})
	}
	return data
}

// withHeaders adds fields to a stream's first complete frame of headers that has the flags. data is
// what describe was last called with.
func (r *frameReader) withHeaders(data []byte, stream uint32, flags byte, fields ...[2]string) []byte {
	var added bytes.Buffer
	for _, field := range fields {
		// A literal that is never indexed, whose name and value are short (RFC 7541, section
		// 6.2.3).
		fmt.Fprintf(&added, "\x10%c%s%c%s", len(field[0]), field[0], len(field[1]), field[1])
	}
	flags |= flagEndHeaders
	for at := r.firstFrame; at >= 0 && at+headerLength <= len(data); {
		frame := data[at:]
		length := int(binary.BigEndian.Uint32(frame) >> 8)
		end := at + headerLength + length
		if frame[3] == frameHeaders && frame[4]&(flags|flagPadded) == flags && binary.BigEndian.Uint32(frame[5:]) == stream && end <= len(data) {
			data = slices.Concat(data[:end], added.Bytes(), data[end:])
			binary.BigEndian.PutUint32(data[at:], uint32(length+added.Len())<<8|frameHeaders)
			break
		}
		at = end
	}
	return data
}
