package httpidem

// A retry need not accept the Content-Encoding that the first request has negotiated.

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// unnegotiatedMark is stored with a response whose first request did not accept its coding either.
// Such a handler encodes for every client, and its clients expect that. The mark is a header
// without values, which no release sends.
const unnegotiatedMark = "Idempotency-Unnegotiated-Encoding"

// markUnnegotiated adds unnegotiatedMark to the header of a response, if it applies.
func markUnnegotiated(acceptEncoding []string, header []headerField) []headerField {
	for _, f := range header {
		if strings.EqualFold(f.name, "Content-Encoding") && !acceptsAll(acceptEncoding, listElements(f.values)) {
			return append(slices.Clip(header), headerField{name: unnegotiatedMark})
		}
	}
	return header
}

// encodeAsAccepted decodes a stored body, and updates its header, if its codings were negotiated
// and the request does not accept them all.
func encodeAsAccepted(r *http.Request, header http.Header, body []byte) ([]byte, error) {
	if _, marked := header[unnegotiatedMark]; marked {
		delete(header, unnegotiatedMark)
		return body, nil
	}
	var codings []string
	for _, name := range slices.Sorted(maps.Keys(header)) {
		if strings.EqualFold(name, "Content-Encoding") {
			codings = append(codings, listElements(header[name])...)
		}
	}
	if len(body) == 0 || acceptsAll(r.Header.Values("Accept-Encoding"), codings) {
		return body, nil
	}
	for _, coding := range slices.Backward(codings) {
		var err error
		body, err = decode(coding, body)
		if err != nil {
			return nil, notReplayable(fmt.Sprintf("The response is stored with Content-Encoding %q, which the request does not accept.",
				strings.Join(codings, ", ")))
		}
	}
	maps.DeleteFunc(header, func(name string, _ []string) bool {
		return slices.Contains(ofEncodedBody, http.CanonicalHeaderKey(strings.TrimPrefix(name, http.TrailerPrefix)))
	})
	return body, nil
}

// ofEncodedBody are the headers that do not hold for the decoded body.
var ofEncodedBody = []string{"Content-Encoding", "Content-Digest", "Repr-Digest", "Digest", "Content-Md5"}

// listElements returns the lowercase elements of a comma-separated header.
func listElements(values []string) []string {
	list := strings.ToLower(strings.Join(values, ","))
	list = strings.NewReplacer(" ", "", "\t", "", "x-gzip", "gzip").Replace(list)
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

func acceptsAll(acceptEncoding, codings []string) bool {
	return !slices.ContainsFunc(codings, func(coding string) bool { return !accepts(acceptEncoding, coding) })
}

// accepts reports whether an Accept-Encoding allows a content coding (RFC 9110, section 12.5.3).
func accepts(acceptEncoding []string, coding string) bool {
	accepted := coding == "identity"
	for _, element := range listElements(acceptEncoding) {
		name, quality, _ := strings.Cut(element, ";")
		refused := strings.TrimRight(quality, "0.") == "q="
		switch name {
		case coding:
			return !refused
		case "*":
			accepted = !refused
		}
	}
	return accepted
}

// maxDecodedSize limits the decompressed size of a stored response.
const maxDecodedSize = 64 << 20

func decode(coding string, body []byte) (plain []byte, err error) {
	var reader io.Reader
	switch coding {
	case "identity":
		return body, nil
	case "gzip":
		reader, err = gzip.NewReader(bytes.NewReader(body))
	case "deflate":
		reader, err = zlib.NewReader(bytes.NewReader(body))
	default:
		err = errors.ErrUnsupported
	}
	if err != nil {
		return nil, err
	}
	plain, err = io.ReadAll(io.LimitReader(reader, maxDecodedSize+1))
	if err == nil && len(plain) > maxDecodedSize {
		err = errors.New("it is larger than 64 MiB")
	}
	return plain, err
}
