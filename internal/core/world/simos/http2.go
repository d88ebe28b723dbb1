package simos

// Naming what an unencrypted HTTP/2 connection carries, so that a timeline shows gRPC's methods and
// statuses. Messages, metadata and query strings may hold secrets, and are never shown.

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// The framing of RFC 9113.
const (
	clientPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
	headerLength  = 9

	frameData, frameHeaders, frameReset, frameGoAway, frameContinuation = 0, 1, 3, 7, 9
	flagEndHeaders, flagPadded, flagPriority                            = 0x4, 0x8, 0x20
)

// grpcCodes are the names of gRPC's status codes, by number.
var grpcCodes = strings.Fields("OK Canceled Unknown InvalidArgument DeadlineExceeded NotFound AlreadyExists " +
	"PermissionDenied ResourceExhausted FailedPrecondition Aborted OutOfRange Unimplemented Internal " +
	"Unavailable DataLoss Unauthenticated")

// frameReader follows what one end of a connection writes.
type frameReader struct {
	requests map[uint32]string // by stream; both ends share it
	decode   headerDecoder
	unread   []byte // the start of a frame
	// Of the last write: where its first frame begins, or -1, and the stream of its first gRPC
	// call.
	firstFrame int
	call       uint32
	block      []byte // of headers that continue in the next frame
}

type headerDecoder = func(block []byte) (map[string]string, error)

func newFrameReaders() (client, server *frameReader) {
	patched := any(http.HTTP2Config{}).(interface{ SimHeaderDecoder() headerDecoder })
	requests := map[uint32]string{}
	reader := func() *frameReader { return &frameReader{requests: requests, decode: patched.SimHeaderDecoder()} }
	return reader(), reader()
}

// decoded returns what a write means, or "" if it is not HTTP/2.
func (c *conn) decoded(data []byte) (text string) {
	if c.frames == nil && !bytes.HasPrefix(data, []byte(clientPreface)) {
		// A server may send its settings before the client's preface. They need no state.
		return ""
	}
	Detached(func() { // or package hpack would add preemption points
		preface := 0
		if c.frames == nil {
			c.frames, c.peer.frames = newFrameReaders()
			preface = len(clientPreface)
		}
		text = c.frames.describe(data[preface:])
		c.frames.firstFrame += preface
	})
	return text
}

// describe names the frames that the data completes.
func (r *frameReader) describe(data []byte) string {
	var parts []string
	other := faultspec.ControlFrames
	if r.firstFrame, r.call = 0, 0; len(r.unread) >= headerLength {
		r.firstFrame = headerLength + int(binary.BigEndian.Uint32(r.unread)>>8) - len(r.unread)
	} else if len(r.unread) > 0 {
		r.firstFrame = -1
	}
	for r.unread = append(r.unread, data...); len(r.unread) >= headerLength; {
		end := headerLength + int(binary.BigEndian.Uint32(r.unread)>>8)
		kind, flags, stream := r.unread[3], r.unread[4], binary.BigEndian.Uint32(r.unread[5:])&(1<<31-1)
		if kind == frameData {
			other = "data of " + r.requests[stream]
		}
		if len(r.unread) < end {
			break
		}
		switch kind {
		case frameHeaders, frameContinuation:
			parts = append(parts, r.readHeaders(stream, flags, r.unread[headerLength:end]))
			other = "headers of " + r.requests[stream]
		case frameReset:
			parts = append(parts, "resets the stream of "+r.requests[stream])
		case frameGoAway:
			parts = append(parts, "HTTP/2 GOAWAY")
		}
		r.unread = r.unread[end:]
	}
	if parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" }); len(parts) == 0 {
		return other
	}
	return strings.Join(parts, "; ")
}

func (r *frameReader) readHeaders(stream uint32, flags byte, payload []byte) string {
	const priorityLength = 5
	if flags&flagPadded != 0 && len(payload) > 0 {
		payload = payload[1:max(1, len(payload)-int(payload[0]))]
	}
	if flags&flagPriority != 0 {
		payload = payload[min(priorityLength, len(payload)):]
	}
	if r.block = append(r.block, payload...); flags&flagEndHeaders == 0 {
		return ""
	}
	header, err := r.decode(r.block)
	if r.block = nil; err != nil {
		return "HTTP/2 headers"
	}
	return r.describeHeaders(stream, header)
}

func (r *frameReader) describeHeaders(stream uint32, header map[string]string) string {
	path, _, _ := strings.Cut(header[":path"], "?")
	grpc := strings.HasPrefix(header["content-type"], "application/grpc")
	switch code, err := strconv.Atoi(header["grpc-status"]); {
	case path != "" && grpc:
		r.requests[stream], r.call = "gRPC "+path, cmp.Or(r.call, stream)
	case path != "":
		r.requests[stream] = header[":method"] + " " + path
	case err == nil && code >= 0 && code < len(grpcCodes):
		return fmt.Sprintf("status %s of %s", grpcCodes[code], r.requests[stream])
	case err == nil:
		return fmt.Sprintf("status %d of %s", code, r.requests[stream])
	case grpc || header[":status"] == "":
		return "" // the status follows
	default:
		return fmt.Sprintf("status %s of %s", header[":status"], r.requests[stream])
	}
	return r.requests[stream]
}
