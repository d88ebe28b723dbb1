package httpidem

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"io"
	"math"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// Fingerprint labels. A changed algorithm needs a new label, so that a rolling deploy never
// compares incompatible digests.
const (
	wholeLabel = "c1" // c1:digest, of the canonicalized body
	startLabel = "s2" // s2:n:digest, of the first n bytes, which is all that the handler read
	longLabel  = "l2" // l2:n:digest, of all n bytes of a body that is not held in memory
	formLabel  = "f1" // f1:digest, of a form that outer middleware has parsed
	rawLabel   = "r1" // r1:n:digest, of the first n raw bytes; only release 0.1 wrote it

	partsLabel      = "m1" // m1:n:digest, of a whole multipart body; see partsHash
	partsStartLabel = "n1" // n1:n:digest, of as much of it as the handler read
)

// requestBody is what the middleware knows about a request's body.
type requestBody struct {
	mediaType, query string
	contentType      string
	boundary         string // of a multipart body
	// fingerprint is computed before the handler runs. It is empty for large bodies.
	fingerprint claims.Fingerprint
	form        claims.Fingerprint // replaces it, if set; see hashParsedForm

	original io.ReadCloser
	buffered []byte         // the whole body, if it fits in memory
	whole    bytes.Reader   // reads buffered
	rest     io.Reader      // otherwise: the bytes read so far, then the remainder
	partial  *hashingReader // hashes rest as the handler reads it
	closed   atomic.Bool
	skip     bool
	withheld bool  // the client sends the body only once it is read
	limit    int64 // Options.MaxHashedBody
}

// readBody buffers a body of up to MaxHashedBody. Of a larger one it holds at most the limit plus
// one chunk. A read error is left for the handler to see.
func (m *middleware) readBody(r *http.Request) *requestBody {
	b := &requestBody{original: r.Body, skip: m.options.SkipBody, limit: m.options.MaxHashedBody}
	if b.skip {
		return b
	}
	b.contentType = r.Header.Get("Content-Type")
	b.mediaType, b.query = mediaType(b.contentType), sortedQuery(r.URL.RawQuery)
	b.boundary = boundaryOf(b.contentType)
	// ContentLength 0 is not reliable: middleware may have replaced the body.
	if r.Body == nil || r.Body == http.NoBody {
		b.fingerprint = b.wholeFingerprint(nil)
		return b
	}
	// A read would send 100 Continue, which the handler may want to withhold.
	b.withheld = strings.EqualFold(r.Header.Get("Expect"), "100-continue") && r.PostForm == nil
	if r.ContentLength > m.options.MaxHashedBody || b.withheld {
		b.rest = r.Body
		return b
	}
	read, chunks, err := readUpTo(r.Body, r.ContentLength, m.options.MaxHashedBody)
	switch {
	case err != nil:
		b.rest = io.MultiReader(append(chunks, &resumedReader{r.Body, err})...)
	case chunks != nil:
		b.rest = io.MultiReader(append(chunks, r.Body)...)
	default:
		b.buffered = read
		if len(read) == 0 && len(r.PostForm) > 0 { // outer middleware consumed the body to parse the form
			read = []byte(r.PostForm.Encode())
		}
		b.fingerprint = b.fingerprintOf(read)
	}
	return b
}

// resumedReader reads on after an error, since the handler may have extended the read deadline. It
// repeats the error if the body only ends, as one does that has reported its truncation once.
type resumedReader struct {
	body io.Reader
	err  error // nil once more has arrived
}

func (r *resumedReader) Read(p []byte) (int, error) {
	n, err := r.body.Read(p)
	if n > 0 {
		r.err = nil
	}
	if err == io.EOF && r.err != nil {
		return 0, r.err
	}
	return n, err
}

// chunkSize is the first read size for a body of unknown length. Chunks are joined only at EOF, so
// a large body costs no more memory than the limit.
const chunkSize = 64 << 10

// readUpTo returns the whole body if it fits the limit. Otherwise, and on error, it returns the
// parts read so far. A short body of known length is read into one chunk, with an extra byte to
// detect EOF. contentLength is only a hint: decompressing middleware may leave it too small, and
// memory must grow with the bytes received, not the bytes declared.
func readUpTo(body io.Reader, contentLength, limit int64) (whole []byte, parts []io.Reader, err error) {
	size := int64(chunkSize)
	if contentLength > 0 {
		size = min(size, contentLength+1)
	}
	var chunks [][]byte
	for total := int64(0); total <= limit; size = max(size, min(total, limit+1-total)) {
		chunk := make([]byte, size)
		n, err := fill(body, chunk)
		chunks, total = append(chunks, chunk[:n]), total+int64(n)
		switch {
		case err == io.EOF && total <= limit:
			if len(chunks) == 1 {
				return chunks[0], nil, nil
			}
			return bytes.Join(chunks, nil), nil, nil
		case err != nil && err != io.EOF:
			return nil, readers(chunks), err
		}
	}
	return nil, readers(chunks), nil
}

// fill reads until chunk is full, and returns the reader's own error. io.ReadFull would not
// distinguish a complete body from a truncated one.
func fill(body io.Reader, chunk []byte) (n int, err error) {
	for n < len(chunk) && err == nil {
		var more int
		more, err = body.Read(chunk[n:])
		n += more
	}
	return n, err
}

func readers(chunks [][]byte) []io.Reader {
	parts := make([]io.Reader, len(chunks))
	for i, chunk := range chunks {
		parts[i] = bytes.NewReader(chunk)
	}
	return parts
}

// attach sets r.Body to a reader of the original bytes.
func (b *requestBody) attach(r *http.Request) *http.Request {
	if b.skip || (b.buffered == nil && b.rest == nil) {
		return r
	}
	if b.rest != nil {
		b.partial = &hashingReader{from: b.rest, hash: b.beginStream(), length: r.ContentLength}
		if b.boundary != "" {
			b.partial.hash = b.beginParts()
		}
		if b.withheld {
			b.partial.keep = b.limit
		}
	}
	b.whole.Reset(b.buffered)
	r.Body = b
	if reflect.TypeOf(b.original) == maxBytesReaderType {
		r.Body = http.MaxBytesReader(nil, b, math.MaxInt64)
	}
	return r
}

// maxBytesReaderType is the type by which Request.ParseForm knows that the body has a limit. It
// applies one of 10 MB to any other.
var maxBytesReaderType = reflect.TypeOf(http.MaxBytesReader(nil, nil, 0))

// Read implements io.Reader for the handler.
func (b *requestBody) Read(p []byte) (int, error) {
	if b.closed.Load() {
		return 0, http.ErrBodyReadAfterClose
	}
	if b.partial != nil {
		return b.partial.Read(p)
	}
	return b.whole.Read(p)
}

// Close closes the original body.
func (b *requestBody) Close() error {
	b.closed.Store(true)
	return b.original.Close()
}

// bodyHash fingerprints a body that is not held in memory.
type bodyHash interface {
	io.Writer
	// seal returns the fingerprint of the n bytes written. ended says that they are the whole body.
	seal(n int64, ended bool) claims.Fingerprint
}

// hashingReader hashes what is read through it, until it is sealed.
//
// Reads can outlive the handler, as in a proxy whose backend responds early. Hence the mutex, which
// is not held while waiting for the client.
type hashingReader struct {
	from   io.Reader
	length int64 // the declared length, if positive
	keep   int64 // a body of up to this size is also kept, for its canonical form

	mu     sync.Mutex
	hash   bodyHash
	kept   []byte
	n      int64
	sawEOF bool
	sealed bool
}

func (h *hashingReader) Read(p []byte) (int, error) {
	n, err := h.from.Read(p)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.sealed { // like net/http, for reads after the handler has returned
		return 0, http.ErrBodyReadAfterClose
	}
	_, _ = h.hash.Write(p[:n]) // never fails
	h.n += int64(n)
	if h.n <= h.keep {
		h.kept = append(h.kept, p[:n]...)
	}
	h.sawEOF = h.sawEOF || err == io.EOF
	return n, err
}

// seal returns the fingerprint and fails later reads, so that every byte delivered is in it.
func (h *hashingReader) seal(ofWhole func([]byte) claims.Fingerprint) claims.Fingerprint {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sealed = true
	// A multipart parser stops at the last boundary, and HTTP/2 signals EOF only after that.
	ended := h.sawEOF || (h.n > 0 && h.n == h.length)
	if ended && h.keep > 0 && h.n <= h.keep {
		return ofWhole(h.kept)
	}
	return h.hash.seal(h.n, ended)
}

// finalFingerprint returns the fingerprint to store with the response, or "" to keep the claim's.
// Call it after the handler has returned.
func (b *requestBody) finalFingerprint() claims.Fingerprint {
	if b.partial == nil || b.form != "" {
		return ""
	}
	return b.partial.seal(b.fingerprintOf)
}

// preamble appends the length-prefixed digest inputs that precede the body.
func (b *requestBody) preamble(to []byte, kind string) []byte {
	for _, part := range [...]string{"fencepost.http", kind, b.mediaType, b.query} {
		to = append(binary.BigEndian.AppendUint64(to, uint64(len(part))), part...)
	}
	return to
}

func (b *requestBody) newHash(kind string) hash.Hash {
	h := sha256.New()
	_, _ = h.Write(b.preamble(nil, kind)) // never fails
	return h
}

// fingerprintOf returns the fingerprint to store for a body that is held in memory.
func (b *requestBody) fingerprintOf(body []byte) claims.Fingerprint {
	if b.boundary == "" || b.mediaType == "multipart/form-data" {
		return b.wholeFingerprint(body)
	}
	parts := b.beginParts()
	_, _ = parts.Write(body) // never fails
	return parts.seal(int64(len(body)), true)
}

// wholeFingerprint hashes a whole body: JSON with sorted keys and no whitespace, forms by their
// fields, and anything else or malformed by its bytes. The encoding's name is hashed too, so
// different encodings never collide.
func (b *requestBody) wholeFingerprint(body []byte) claims.Fingerprint {
	if len(body) > 0 && (b.mediaType == "application/json" || strings.HasSuffix(b.mediaType, "+json")) {
		c := canonicalizers.Get().(*canonicalizer)
		defer c.release()
		if encoded, ok := c.canonicalize(b.preamble(c.out[:0], jsonForm), body); ok {
			return formatWholeFingerprint(sha256.Sum256(encoded))
		}
	}
	form, canonical := canonical(b.mediaType, b.contentType, body)
	h := b.newHash(form)
	_, _ = h.Write(canonical) // never fails
	return formatWholeFingerprint([sha256.Size]byte(h.Sum(nil)))
}

func formatWholeFingerprint(sum [sha256.Size]byte) claims.Fingerprint {
	var text [len(wholeLabel) + 1 + 2*sha256.Size]byte
	copy(text[:], wholeLabel+":")
	hex.Encode(text[len(wholeLabel)+1:], sum[:])
	return claims.Fingerprint(text[:])
}

// maxRecomputedBody limits buffering when a server with a larger MaxHashedBody has stored a
// whole-body fingerprint.
const maxRecomputedBody = 16 << 20

// matches reports whether the stored fingerprint can be this request's. It runs only before a
// replay, and may consume the body.
func (b *requestBody) matches(stored claims.Fingerprint) (bool, error) {
	label, rest, _ := strings.Cut(string(stored), ":")
	switch {
	case stored == "" || b.skip || stored == b.fingerprint:
		return true, nil
	case label == formLabel:
		return b.form == stored, nil
	case slices.Contains([]string{startLabel, longLabel, rawLabel, partsLabel, partsStartLabel}, label):
		length, _, _ := strings.Cut(rest, ":")
		n, err := strconv.ParseInt(length, 10, 64)
		if err != nil {
			return false, err
		}
		if label == partsLabel || label == partsStartLabel {
			return b.partsMatch(stored, label, n)
		}
		return b.streamMatches(stored, label, n)
	case label == wholeLabel && b.fingerprint.Label() != wholeLabel:
		body, err := io.ReadAll(io.LimitReader(b.reader(), maxRecomputedBody+1))
		return err == nil && len(body) <= maxRecomputedBody && b.wholeFingerprint(body) == stored, err
	case label == wholeLabel:
		return false, nil
	}
	return true, nil // an algorithm that this release does not know
}

func (b *requestBody) reader() io.Reader {
	if b.rest == nil {
		return bytes.NewReader(b.buffered)
	}
	return b.rest
}

// mediaType returns the lowercase media type, without parameters.
func mediaType(contentType string) string {
	bare, _, _ := strings.Cut(contentType, ";")
	return strings.ToLower(strings.TrimSpace(bare))
}

// sortedQuery sorts a query by name, keeping the order of each name's values.
func sortedQuery(raw string) string {
	if raw == "" {
		return ""
	}
	values, err := url.ParseQuery(raw)
	if err != nil {
		return raw
	}
	return values.Encode()
}
