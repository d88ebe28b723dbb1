package postgres

import (
	"encoding/binary"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// message is a wire protocol message: a type, a length and a body.
type message []byte

const headerSize = 5

func (m message) body() []byte { return m[headerSize:] }

// text is the string at the start of the body.
func (m message) text() string {
	text, _, _ := strings.Cut(string(m.body()), "\x00")
	return text
}

// decodes reports whether a client's message is well-formed.
func (m message) decodes(into pgproto3.Message) (valid bool) {
	defer func() { _ = recover() }() // older versions of pgproto3 panic at a negative length
	return into.Decode(m.body()) == nil
}

// checkHeader returns why the server would close the connection at the start of a client's message,
// without waiting for the rest, or "".
func checkHeader(data []byte) (code, reason string) {
	limit := uint32(10000)
	switch {
	case len(data) == 0:
	case strings.IndexByte("QFBPd", data[0]) >= 0:
		limit = 1<<30 - 2
	case strings.IndexByte("XCDEHScf", data[0]) < 0:
		return protocolViolation, "invalid frontend message type " + strconv.Itoa(int(data[0]))
	}
	if len(data) >= headerSize {
		if size := binary.BigEndian.Uint32(data[1:]); size < 4 || size > limit {
			return "", "invalid message length"
		}
	}
	return "", ""
}

// cut returns the first message, or nil if it is incomplete.
func cut(data []byte) message {
	if len(data) < headerSize {
		return nil
	}
	size := 1 + int(binary.BigEndian.Uint32(data[1:]))
	if len(data) < size {
		return nil
	}
	return data[:size:size]
}

func find(all []message, kind byte) message {
	for _, m := range all {
		if m[0] == kind {
			return m
		}
	}
	return nil
}

func encode(messages ...pgproto3.Message) (data []byte) {
	for _, m := range messages {
		switch m := any(m).(type) { // the signature changed in pgx 5.5.4
		case interface{ Encode([]byte) []byte }:
			data = m.Encode(data)
		case interface{ Encode([]byte) ([]byte, error) }:
			data, _ = m.Encode(data) // only a message of a gigabyte fails
		}
	}
	return data
}

// newMessage encodes a message whose type in pgproto3 differs between versions of pgx.
func newMessage(kind byte, fields ...uint32) message {
	m := binary.BigEndian.AppendUint32([]byte{kind}, uint32(4+4*len(fields)))
	for _, field := range fields {
		m = binary.BigEndian.AppendUint32(m, field)
	}
	return m
}

func errorMessage(severity, code, text string) message {
	return encode(&pgproto3.ErrorResponse{Severity: severity, SeverityUnlocalized: severity, Code: code, Message: text})
}

func replyOf(output []message) backend.Reply {
	reply := backend.Reply{Text: "OK"}
	for _, m := range output {
		switch reply.Data = append(reply.Data, m...); m[0] {
		case 'C':
			reply.Text = m.text()
			reply.Rows, _ = strconv.ParseInt(reply.Text[strings.LastIndexByte(reply.Text, ' ')+1:], 10, 64)
		case 'E':
			var failure pgproto3.ErrorResponse
			_ = failure.Decode(m.body()) // server output is well-formed
			reply.Error = failure.Code + " " + failure.Message
		}
	}
	return reply
}
