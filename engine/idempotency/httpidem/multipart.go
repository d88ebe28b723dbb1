package httpidem

// Clients choose a new multipart boundary for each attempt, so a fingerprint must not depend on it:
// neither on its text, nor, through a count of raw bytes, on its length.

import (
	"bytes"
	"fmt"
	"hash"
	"io"
	"math"
	"mime"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

const (
	// maxDelimiterLine is the longest line that is searched for a boundary, which has at most 70
	// characters (RFC 2046, section 5.1.1).
	maxDelimiterLine = 512
	// maxNesting limits the boundaries that are known at one time.
	maxNesting = 16
)

// partsHash hashes a multipart body as it streams by, with a fixed mark in place of each boundary,
// also of nested parts. Its lengths count the bytes after that replacement.
type partsHash struct {
	hash       hash.Hash
	length     int64    // of what was written; it can exceed limit
	limit      int64    // the hash ignores what follows
	boundaries []string // outermost first
	line       []byte   // held back, since it may have a boundary
	passing    bool     // the current line has none
}

// boundaryOf returns the boundary of a multipart media type, or "".
func boundaryOf(contentType string) string {
	if !strings.HasPrefix(mediaType(contentType), "multipart/") {
		return ""
	}
	_, parameters, _ := mime.ParseMediaType(contentType) // nil if it is malformed
	return parameters["boundary"]
}

func (b *requestBody) beginParts() *partsHash {
	return &partsHash{hash: b.newHash("parts"), limit: math.MaxInt64, boundaries: []string{b.boundary}}
}

// Write implements io.Writer. It never fails.
func (h *partsHash) Write(p []byte) (int, error) {
	for piece := range bytes.Lines(p) {
		isStart := !h.passing && len(h.line) == 0
		if (isStart && !strings.ContainsRune("-Cc", rune(piece[0]))) || len(h.line)+len(piece) > maxDelimiterLine {
			h.emit(h.line)
			h.line = h.line[:0]
			h.passing = true
		}
		if h.passing {
			h.emit(piece)
		} else {
			h.line = append(h.line, piece...)
		}
		if piece[len(piece)-1] == '\n' {
			h.endLine()
		}
	}
	return len(p), nil
}

func (h *partsHash) endLine() {
	if len(h.line) > 0 {
		h.emit([]byte(h.withoutBoundary(string(h.line))))
	}
	h.line = h.line[:0]
	h.passing = false
}

// withoutBoundary replaces the boundary in a delimiter, or in the header that declares a nested
// one.
func (h *partsHash) withoutBoundary(line string) string {
	const mark = "\x00"
	if rest, ok := strings.CutPrefix(strings.TrimRight(line, " \t\r\n"), "--"); ok {
		depth := slices.IndexFunc(h.boundaries, func(boundary string) bool { return rest == boundary || rest == boundary+"--" })
		if depth < 0 {
			return line
		}
		h.boundaries = h.boundaries[:depth+1] // the nested ones have ended
		return "--" + mark + line[len("--")+len(h.boundaries[depth]):]
	}
	name, value, _ := strings.Cut(line, ":")
	if !strings.EqualFold(name, "Content-Type") || boundaryOf(value) == "" || len(h.boundaries) == maxNesting {
		return line
	}
	kind, parameters, _ := mime.ParseMediaType(value)
	h.boundaries = append(h.boundaries, parameters["boundary"])
	delete(parameters, "boundary")
	return name + mark + mime.FormatMediaType(kind, parameters) + "\n"
}

func (h *partsHash) emit(p []byte) {
	_, _ = h.hash.Write(p[:min(int64(len(p)), max(0, h.limit-h.length))]) // never fails
	h.length += int64(len(p))
}

// seal implements bodyHash. It leaves out the unfinished line of a body that has not ended, since
// that may be half a boundary.
func (h *partsHash) seal(_ int64, ended bool) claims.Fingerprint {
	if !ended {
		return h.fingerprint(partsStartLabel, h.length)
	}
	h.endLine()
	return h.fingerprint(partsLabel, h.length)
}

func (h *partsHash) fingerprint(label string, n int64) claims.Fingerprint {
	return claims.Fingerprint(fmt.Sprintf("%s:%d:%x", label, n, h.hash.Sum(nil)))
}

// partsMatch compares as much of the body as the first request's handler read.
func (b *requestBody) partsMatch(stored claims.Fingerprint, label string, n int64) (bool, error) {
	h, body, chunk := b.beginParts(), b.reader(), make([]byte, chunkSize)
	h.limit = n
	for h.length < n || (h.length == n && label == partsLabel) {
		read, err := body.Read(chunk)
		_, _ = h.Write(chunk[:read])
		if err == io.EOF {
			h.endLine()
			break
		}
		if err != nil {
			return false, err
		}
	}
	hasLength := h.length == n || (h.length > n && label == partsStartLabel)
	return hasLength && h.fingerprint(label, n) == stored, nil
}
