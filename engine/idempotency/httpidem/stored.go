package httpidem

import (
	"encoding/binary"
	"fmt"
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
	body, err := encodeAsAccepted(r, fields, d.rest)
	if err != nil {
		return err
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
