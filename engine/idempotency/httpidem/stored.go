package httpidem

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
)

// storedVersion is the first byte of a stored response. Version 1 had no headers without values.
const storedVersion = 2

// encodeResponse serializes a response: version, status, header count, then each header's name,
// value count and values, then the body. Numbers are varints, and strings are length-prefixed.
// Headers are sorted, so equal responses encode equally. A header without values is kept: an empty
// Content-Type stops net/http from sniffing one.
func encodeResponse(status int, header []headerField, policy HeaderPolicy, body []byte) []byte {
	slices.SortFunc(header, func(a, b headerField) int { return strings.Compare(a.name, b.name) })
	count := 0
	for _, f := range header {
		if policy.stores(f) {
			count++
		}
	}
	const typicalFieldSize = 64 // bytes
	encoded := append(make([]byte, 0, len(body)+typicalFieldSize*(count+1)), storedVersion)
	encoded = binary.AppendUvarint(encoded, uint64(status))
	encoded = binary.AppendUvarint(encoded, uint64(count))
	for _, f := range header {
		if policy.stores(f) {
			encoded = binary.AppendUvarint(appendText(encoded, f.name), uint64(len(f.values)))
			for _, value := range f.values {
				encoded = appendText(encoded, value)
			}
		}
	}
	return append(encoded, body...)
}

func appendText(to []byte, text string) []byte {
	return append(binary.AppendUvarint(to, uint64(len(text))), text...)
}

// sendStored writes a stored response. On error it has written nothing.
func sendStored(w http.ResponseWriter, r *http.Request, encoded []byte) error {
	d := decoder{rest: encoded}
	if version := d.bytes(1); len(version) != 1 || version[0] != storedVersion {
		return fmt.Errorf("%w: the stored response has an unknown format", idempotency.ErrResultNotStored)
	}
	status, lines := d.number(), d.number()
	fields := http.Header{}
	for ; lines > 0 && !d.corrupt; lines-- {
		name := string(d.bytes(d.number()))
		fields[name] = nil
		for values := d.number(); values > 0 && !d.corrupt; values-- {
			fields[name] = append(fields[name], string(d.bytes(d.number())))
		}
	}
	if d.corrupt || status < 200 || status > 999 {
		return fmt.Errorf("%w: the stored response is corrupt", idempotency.ErrResultNotStored)
	}
	body := d.rest
	if fields.Get("Content-Encoding") == "gzip" && !acceptsGzip(r) {
		plain, err := gunzip(body)
		if err != nil {
			return fmt.Errorf("%w: the stored response is corrupt: %w", idempotency.ErrResultNotStored, err)
		}
		fields.Del("Content-Encoding")
		body = plain
	}
	header := w.Header()
	for name, values := range fields {
		header[name] = values
	}
	header.Set(ReplayedHeader, "true")
	w.WriteHeader(int(status))
	if len(body) > 0 {
		_, _ = w.Write(body) // the client may be gone
	}
	return nil
}

// acceptsGzip reports whether the request accepts gzip (RFC 9110, section 12.5.3).
func acceptsGzip(r *http.Request) bool {
	for _, value := range r.Header.Values("Accept-Encoding") {
		for coding := range strings.SplitSeq(value, ",") {
			name, quality, _ := strings.Cut(coding, ";")
			refused := strings.TrimRight(strings.TrimSpace(quality), "0.") == "q="
			name = strings.ToLower(strings.TrimSpace(name))
			if (name == "gzip" || name == "*") && !refused {
				return true
			}
		}
	}
	return false
}

// maxUnzippedSize limits the decompressed size of a stored response.
const maxUnzippedSize = 64 << 20

func gunzip(body []byte) ([]byte, error) {
	reader, err := gzip.NewReader(bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	plain, err := io.ReadAll(io.LimitReader(reader, maxUnzippedSize+1))
	if err == nil && len(plain) > maxUnzippedSize {
		err = errors.New("it is larger than 64 MiB")
	}
	return plain, err
}

type decoder struct {
	rest    []byte
	corrupt bool
}

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 {
		d.corrupt = true
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

func (d *decoder) bytes(n uint64) []byte {
	if n > uint64(len(d.rest)) {
		d.corrupt = true
		return nil
	}
	text := d.rest[:n]
	d.rest = d.rest[n:]
	return text
}
