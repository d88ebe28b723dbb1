package simsmtp

import (
	"encoding/base64"
	"io"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	"net/mail"
	"net/textproto"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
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

// decode sets Subject and Body. Data without a header is all body.
func (m *Mail) decode() {
	message, err := mail.ReadMessage(strings.NewReader(m.Data))
	if err != nil {
		m.Body = m.Data
		return
	}
	m.Subject = message.Header.Get("Subject")
	if decoded, err := new(mime.WordDecoder).DecodeHeader(m.Subject); err == nil {
		m.Subject = decoded
	}
	m.Body = textOf(textproto.MIMEHeader(message.Header), message.Body)
}

// textOf decodes a damaged part as far as it goes.
func textOf(header textproto.MIMEHeader, body io.Reader) string {
	kind, parameters, _ := mime.ParseMediaType(header.Get("Content-Type"))
	if strings.HasPrefix(kind, "multipart/") {
		return textOfParts(multipart.NewReader(body, parameters["boundary"]))
	}
	switch strings.ToLower(header.Get("Content-Transfer-Encoding")) {
	case "base64":
		body = base64.NewDecoder(base64.StdEncoding, body)
	case "quoted-printable":
		body = quotedprintable.NewReader(body)
	}
	text, _ := io.ReadAll(body)
	return string(text)
}

func textOfParts(parts *multipart.Reader) string {
	var texts []string
	for {
		part, err := parts.NextRawPart()
		if err != nil {
			return strings.Join(texts, "\n")
		}
		texts = append(texts, textOf(part.Header, part))
	}
}

// effect names the mail by its subject, as a call is named by its path. Approving the loss of a
// reminder then does not approve that of an invoice.
func (m *Mail) effect(host string, op *operation.Op) backend.Effect {
	to := strings.Join(slices.Sorted(slices.Values(m.To)), ",")
	subject := state.General(strings.ReplaceAll(m.Subject, ",", "")) // no ignored name has a comma
	record := state.New(state.Call, strings.TrimSuffix("MAIL "+host+"/"+subject, "/"))
	record.Set(state.KeyField, m.Subject)
	record.Set("from", m.From)
	record.Set("to", to)
	record.Set("body", m.Body)
	return backend.Effect{Op: op, Record: record, Text: strings.Join([]string{to, m.Subject, m.Body, m.Data}, "\n"), Value: *m}
}
