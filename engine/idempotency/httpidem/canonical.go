package httpidem

import (
	"bytes"
	"encoding/binary"
	"io"
	"mime"
	"mime/multipart"
	"net/url"
	"slices"
	"strings"
)

// The encodings in which a body is compared.
const (
	rawForm       = "raw"
	jsonForm      = "json"
	urlForm       = "form"
	multipartForm = "multipart"
)

// canonical returns the canonical encoding of a non-JSON body, and that encoding's name.
func canonical(mediaType, contentType string, body []byte) (form string, encoded []byte) {
	switch {
	case len(body) == 0:
	case mediaType == "application/x-www-form-urlencoded" && body[0] != '{' && body[0] != '[': // curl uses this type for JSON too
		if values, err := url.ParseQuery(string(body)); err == nil {
			return urlForm, []byte(values.Encode())
		}
	case mediaType == "multipart/form-data":
		if encoded, ok := canonicalMultipart(contentType, body); ok {
			return multipartForm, encoded
		}
	}
	return rawForm, body
}

// canonicalMultipart encodes the parts in order, without the boundary, which clients randomize for
// each attempt.
func canonicalMultipart(contentType string, body []byte) (encoded []byte, ok bool) {
	_, parameters, err := mime.ParseMediaType(contentType)
	if err != nil || parameters["boundary"] == "" {
		return nil, false
	}
	add := func(text []byte) {
		encoded = append(binary.BigEndian.AppendUint64(encoded, uint64(len(text))), text...)
	}
	for parts := multipart.NewReader(bytes.NewReader(body), parameters["boundary"]); ; {
		part, err := parts.NextRawPart()
		if err == io.EOF {
			return encoded, true
		}
		if err != nil {
			return nil, false
		}
		content, err := io.ReadAll(part)
		if err != nil {
			return nil, false
		}
		names := make([]string, 0, len(part.Header))
		for name, values := range part.Header {
			names = append(names, name+"\x00"+strings.Join(values, "\x00"))
		}
		slices.Sort(names)
		add([]byte(strings.Join(names, "\x01")))
		add(content)
	}
}
