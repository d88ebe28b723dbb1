package httpidem

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"mime"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// streamHash hashes a body as it comes. It leaves out the boundary between the parts of a form,
// since clients draw a new one for each attempt.
type streamHash struct {
	hash     hash.Hash
	boundary []byte // or nil
	held     []byte // may be the beginning of a boundary
}

func (b *requestBody) beginStream() *streamHash {
	h := &streamHash{hash: b.begin("stream")}
	if b.mediaType == "multipart/form-data" {
		if _, parameters, err := mime.ParseMediaType(b.contentType); err == nil && parameters["boundary"] != "" {
			h.boundary = []byte(parameters["boundary"])
		}
	}
	return h
}

// Write implements io.Writer. It never fails.
func (h *streamHash) Write(p []byte) (int, error) {
	if h.boundary == nil {
		return h.hash.Write(p)
	}
	h.held = append(h.held, p...)
	for at := bytes.Index(h.held, h.boundary); at >= 0; at = bytes.Index(h.held, h.boundary) {
		_, _ = h.hash.Write(h.held[:at])
		h.held = h.held[at+len(h.boundary):]
	}
	sure := max(0, len(h.held)-len(h.boundary)+1)
	_, _ = h.hash.Write(h.held[:sure])
	h.held = append([]byte(nil), h.held[sure:]...)
	return len(p), nil
}

// print ends the hashing.
func (h *streamHash) print(label string, n int64) claims.Fingerprint {
	_, _ = h.hash.Write(h.held)
	h.held = nil
	return claims.Fingerprint(fmt.Sprintf("%s:%d:%s", label, n, hex.EncodeToString(h.hash.Sum(nil))))
}

// boundaries is by how much a body may be longer than the first one, because its boundaries are.
const boundaries = 64 << 10

// streamMatches compares as much of the body as the first handler has read.
func (b *requestBody) streamMatches(stored claims.Fingerprint, label string, n int64) (bool, error) {
	h, most := b.beginStream(), n
	switch label {
	case longLabel:
		most += boundaries // what is longer still is another body
	case rawLabel:
		h = &streamHash{hash: b.begin(rawLabel)}
	}
	read, err := io.Copy(h, io.LimitReader(b.reader(), most))
	return err == nil && (label == longLabel || read == n) && h.print(label, n) == stored, err
}
