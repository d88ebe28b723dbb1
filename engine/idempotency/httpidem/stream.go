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

// streamHash hashes a body incrementally. It skips the boundaries of a form, but only to compare
// one with the record of an earlier release: see partsHash for new ones.
type streamHash struct {
	hash     hash.Hash
	boundary []byte // or nil
	pending  []byte // may be the start of a boundary
}

func (b *requestBody) beginStream() *streamHash {
	h := &streamHash{hash: b.newHash("stream")}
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
	h.pending = append(h.pending, p...)
	for at := bytes.Index(h.pending, h.boundary); at >= 0; at = bytes.Index(h.pending, h.boundary) {
		_, _ = h.hash.Write(h.pending[:at])
		h.pending = h.pending[at+len(h.boundary):]
	}
	safe := max(0, len(h.pending)-len(h.boundary)+1)
	_, _ = h.hash.Write(h.pending[:safe])
	h.pending = append([]byte(nil), h.pending[safe:]...)
	return len(p), nil
}

// seal implements bodyHash.
func (h *streamHash) seal(n int64, ended bool) claims.Fingerprint {
	if ended {
		return h.fingerprint(longLabel, n)
	}
	return h.fingerprint(startLabel, n)
}

// fingerprint finalizes the hash.
func (h *streamHash) fingerprint(label string, n int64) claims.Fingerprint {
	_, _ = h.hash.Write(h.pending)
	h.pending = nil
	return claims.Fingerprint(fmt.Sprintf("%s:%d:%s", label, n, hex.EncodeToString(h.hash.Sum(nil))))
}

// boundarySlack is how much longer a retry's body may be because of longer multipart boundaries.
const boundarySlack = 64 << 10

// streamMatches compares as much of the body as the first request's handler read.
func (b *requestBody) streamMatches(stored claims.Fingerprint, label string, n int64) (bool, error) {
	h, limit := b.beginStream(), n
	switch label {
	case longLabel:
		limit += boundarySlack // anything longer is a different body
	case rawLabel:
		h = &streamHash{hash: b.newHash(rawLabel)}
	}
	read, err := io.Copy(h, io.LimitReader(b.reader(), limit))
	return err == nil && (label == longLabel || read == n) && h.fingerprint(label, n) == stored, err
}
