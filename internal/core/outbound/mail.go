package outbound

import (
	"encoding/base64"
	"io"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	"net/http"
	"net/mail"
	"net/textproto"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Mail describes a message with the addresses of its envelope. It is named by its subject, as a
// call is by its path: accepting the loss of a reminder then does not accept that of an invoice.
func Mail(host, from string, to []string, data string) *Call {
	subject, body := DecodeMail(data)
	name := state.General(strings.ReplaceAll(subject, ",", "")) // no ignored name has a comma
	record := state.New(state.Call, strings.TrimSuffix(state.AnyMail+" "+host+"/"+name, "/"))
	record.Set(state.KeyField, subject)
	record.Set("from", from)
	record.Set("to", strings.Join(slices.Sorted(slices.Values(to)), ","))
	record.Set("body", body)
	call := &Call{Record: record}
	if message, err := mail.ReadMessage(strings.NewReader(data)); err == nil {
		call.header = http.Header(message.Header)
	}
	return call
}

// DecodeMail undoes the MIME encodings of a message. The body has all parts, one after the other.
// Data without a header is all body.
func DecodeMail(data string) (subject, body string) {
	message, err := mail.ReadMessage(strings.NewReader(data))
	if err != nil {
		return "", data
	}
	subject = message.Header.Get("Subject")
	if decoded, err := new(mime.WordDecoder).DecodeHeader(subject); err == nil {
		subject = decoded
	}
	return subject, textOf(textproto.MIMEHeader(message.Header), message.Body)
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
