package simsmtp

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// Mail is a message that the server has accepted.
type Mail struct {
	// From and To are the addresses of the envelope.
	From string
	To   []string
	// Subject and Body are without their MIME encodings. Body has all parts, one after the other.
	Subject, Body string
	// Data is the whole message as it was sent.
	Data string
}

// decode sets Subject and Body.
func (m *Mail) decode() { m.Subject, m.Body = outbound.DecodeMail(m.Data) }

func (m *Mail) effect(host string, op *operation.Op) backend.Effect {
	record := outbound.Mail(host, m.From, m.To, m.Data).Record
	return backend.Effect{Op: op, Record: record, Text: strings.Join([]string{record.Get("to"), m.Subject, m.Body, m.Data}, "\n"), Value: *m}
}
