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

// storedVersion is the first byte of a stored answer. Version 1 had no lines without values.
const storedVersion = 2

// encodeResponse writes an answer: version, status, number of headers, each name, number of values
// and values, body; numbers as varints, texts with their length before them. It sorts the headers,
// so that equal answers are stored as equal bytes. One without values is stored too: net/http does
// not guess a Content-Type that is there with none.
func encodeResponse(status int, header []line, policy HeaderPolicy, body []byte) []byte {
	slices.SortFunc(header, func(a, b line) int { return strings.Compare(a.name, b.name) })
	count := 0
	for _, l := range header {
		if policy.stores(l) {
			count++
		}
	}
	const usual = 64 // bytes of a header
	encoded := append(make([]byte, 0, len(body)+usual*(count+1)), storedVersion)
	encoded = binary.AppendUvarint(encoded, uint64(status))
	encoded = binary.AppendUvarint(encoded, uint64(count))
	for _, l := range header {
		if policy.stores(l) {
			encoded = binary.AppendUvarint(appendText(encoded, l.name), uint64(len(l.values)))
			for _, value := range l.values {
				encoded = appendText(encoded, value)
			}
		}
	}
	return append(encoded, body...)
}

func appendText(to []byte, text string) []byte {
	return append(binary.AppendUvarint(to, uint64(len(text))), text...)
}

// sendStored answers with a stored answer. On an error nothing was sent.
func sendStored(w http.ResponseWriter, r *http.Request, encoded []byte) error {
	d := decoder{left: encoded}
	if version := d.bytes(1); len(version) != 1 || version[0] != storedVersion {
		return fmt.Errorf("%w: the stored response has an unknown format", idempotency.ErrResultNotStored)
	}
	status, lines := d.number(), d.number()
	fields := http.Header{}
	for ; lines > 0 && !d.broken; lines-- {
		name := string(d.bytes(d.number()))
		fields[name] = nil
		for values := d.number(); values > 0 && !d.broken; values-- {
			fields[name] = append(fields[name], string(d.bytes(d.number())))
		}
	}
	if d.broken || status < 200 || status > 999 {
		return fmt.Errorf("%w: the stored response is corrupt", idempotency.ErrResultNotStored)
	}
	body := d.left
	if fields.Get("Content-Encoding") == "gzip" && !acceptsGzip(r) {
		plain, err := unzipped(body)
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

// acceptsGzip tells whether the client takes what another request of it was given. Source: RFC
// 9110, section 12.5.3.
func acceptsGzip(r *http.Request) bool {
	for _, value := range r.Header.Values("Accept-Encoding") {
		for coding := range strings.SplitSeq(value, ",") {
			name, quality, _ := strings.Cut(coding, ";")
			refused := strings.TrimRight(strings.TrimSpace(quality), "0.") == "q="
			if name = strings.ToLower(strings.TrimSpace(name)); (name == "gzip" || name == "*") && !refused {
				return true
			}
		}
	}
	return false
}

// largestUnzipped bounds what a stored answer may grow to.
const largestUnzipped = 64 << 20

func unzipped(body []byte) ([]byte, error) {
	reader, err := gzip.NewReader(bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	plain, err := io.ReadAll(io.LimitReader(reader, largestUnzipped+1))
	if err == nil && len(plain) > largestUnzipped {
		err = errors.New("it is larger than 64 MiB")
	}
	return plain, err
}

type decoder struct {
	left   []byte
	broken bool
}

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.left)
	if size <= 0 {
		d.broken = true
		return 0
	}
	d.left = d.left[size:]
	return n
}

func (d *decoder) bytes(n uint64) []byte {
	if n > uint64(len(d.left)) {
		d.broken = true
		return nil
	}
	text := d.left[:n]
	d.left = d.left[n:]
	return text
}
