// Package wire reads and writes the part of MySQL's client/server protocol that the backend needs.
// A driver would become a dependency of every user, and could raise the version of theirs.
package wire

import (
	"bytes"
	"encoding/binary"
)

// The first byte of a request.
const (
	Quit            = 0x01
	InitDB          = 0x02
	Query           = 0x03
	Ping            = 0x0e
	Prepare         = 0x16
	Execute         = 0x17
	SendLongData    = 0x18
	CloseStatement  = 0x19
	ResetStatement  = 0x1a
	SetOption       = 0x1b
	ResetConnection = 0x1f
)

const headerSize, maxChunk = 4, 1<<24 - 1

// Packet frames a body, in several chunks if it has 16 MB or more.
func Packet(sequence byte, body []byte) (data []byte) {
	for ; ; sequence++ {
		size := min(len(body), maxChunk)
		data = binary.LittleEndian.AppendUint32(data, uint32(size)|uint32(sequence)<<24)
		data = append(data, body[:size]...)
		if size < maxChunk {
			return data
		}
		body = body[size:]
	}
}

// Command returns the packet of a request.
func Command(kind byte, argument string) []byte { return Packet(0, append([]byte{kind}, argument...)) }

// Cut returns the body of the first packet, and its size in data. That is 0 if it is incomplete.
func Cut(data []byte) (body []byte, size int) {
	for len(data) >= size+headerSize {
		length := int(binary.LittleEndian.Uint32(data[size:]) & maxChunk)
		size += headerSize + length
		if size > len(data) {
			break
		}
		chunk := data[size-length : size : size]
		if body == nil {
			body = chunk
		} else {
			body = append(body, chunk...)
		}
		if length < maxChunk {
			return body, size
		}
	}
	return nil, 0
}

// reader yields zeros past the end of its data, so malformed input needs only one check.
type reader struct {
	data    []byte
	isShort bool
}

func (r *reader) bytes(size uint64) []byte {
	if size > uint64(len(r.data)) {
		r.isShort = true
		size = uint64(len(r.data))
	}
	taken := r.data[:size]
	r.data = r.data[size:]
	return taken
}

func (r *reader) fixed(size uint64) uint64 {
	var padded [8]byte
	copy(padded[:], r.bytes(size))
	return binary.LittleEndian.Uint64(padded[:])
}

// number reads a length-encoded integer.
func (r *reader) number() uint64 {
	switch first := r.fixed(1); first {
	case 0xfc:
		return r.fixed(2)
	case 0xfd:
		return r.fixed(3)
	case 0xfe:
		return r.fixed(8)
	default:
		return first
	}
}

func (r *reader) counted() []byte { return r.bytes(r.number()) }

func (r *reader) terminated() string {
	text, rest, _ := bytes.Cut(r.data, []byte{0})
	r.data = rest
	return string(text)
}

func (r *reader) packet() reader {
	body, size := Cut(r.data)
	r.data = r.data[size:]
	r.isShort = r.isShort || size == 0
	return reader{data: body}
}

func (r *reader) startsWith(marker byte) bool { return len(r.data) > 0 && r.data[0] == marker }
