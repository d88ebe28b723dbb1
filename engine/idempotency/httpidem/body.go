package httpidem

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// Labels of fingerprints. A change of an algorithm gets a new label, so that a rolling deploy
// compares nothing that cannot be compared.
const (
	wholeLabel = "c1" // c1:digest, of the body's meaning
	startLabel = "s2" // s2:n:digest, of the first n bytes: the handler has read no more
	longLabel  = "l2" // l2:n:digest, of all n bytes of a body that is not held in memory
	formLabel  = "f1" // f1:digest, of a form that outer middleware has parsed
	rawLabel   = "r1" // r1:n:digest, of the first n raw bytes; only release d7c17bf wrote it
)

// requestBody is what the middleware knows about a request's body.
type requestBody struct {
	mediaType, query string
	contentType      string
	// known before the handler runs; empty for large bodies
	fingerprint claims.Fingerprint
	form        claims.Fingerprint // replaces it, if set; see hashParsedForm

	original io.ReadCloser
	read     []byte       // the whole body, if it fits into memory
	whole    bytes.Reader // on it
	rest     io.Reader    // else: what was read of it, and what follows
	partial  *hashing     // hashes what the handler reads, if the fingerprint is not known before
	closed   atomic.Bool
	skip     bool
}

// readBody reads a body that fits into memory. Of a larger one no more is held than the limit and
// one piece, and what could not be read to its end is left to the handler to judge.
func (m *mount) readBody(r *http.Request) *requestBody {
	b := &requestBody{original: r.Body, skip: m.options.SkipBody}
	if b.skip {
		return b
	}
	b.contentType = r.Header.Get("Content-Type")
	b.mediaType, b.query = mediaType(b.contentType), sortedQuery(r.URL.RawQuery)
	// a length of 0 says nothing: somebody may have put another body there
	if r.Body == nil || r.Body == http.NoBody {
		b.fingerprint = b.wholePrint(nil)
		return b
	}
	if r.ContentLength > m.options.MaxHashedBody {
		b.rest = r.Body
		return b
	}
	read, chunks, err := readUpTo(r.Body, r.ContentLength, m.options.MaxHashedBody)
	switch {
	case err != nil: // what the body says when it is read again, and else the error
		b.rest = io.MultiReader(append(chunks, r.Body, failed{err})...)
	case chunks != nil:
		b.rest = io.MultiReader(append(chunks, r.Body)...)
	default:
		b.read = read
		if len(read) == 0 && len(r.PostForm) > 0 { // somebody has read the form before, and the handler gets it
			read = []byte(r.PostForm.Encode())
		}
		b.fingerprint = b.wholePrint(read)
	}
	return b
}

type failed struct{ err error }

func (f failed) Read([]byte) (int, error) { return 0, f.err }

// chunkSize is how much of a body of unknown length is read into one piece. Pieces are not joined,
// or grown, before the end is seen, so that a large body costs no more than the limit.
const chunkSize = 64 << 10

// readUpTo reads the body to its end, or a little more than the limit, which it returns in pieces,
// as it does with what came before an error. A known length that is short is read into one piece of
// that size, and a byte more, where the end is seen. A middleware that decompresses may have left
// the length of what came, and then the body is longer. Otherwise memory follows what has arrived,
// not what was promised.
func readUpTo(body io.Reader, known, limit int64) (whole []byte, pieces []io.Reader, err error) {
	size := int64(chunkSize)
	if known > 0 {
		size = min(size, known+1)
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

// fill reads until the chunk is full, and returns the reader's own error: io.ReadFull would not
// tell the end of a body from one that was cut off.
func fill(body io.Reader, chunk []byte) (n int, err error) {
	for n < len(chunk) && err == nil {
		var more int
		more, err = body.Read(chunk[n:])
		n += more
	}
	return n, err
}

func readers(chunks [][]byte) []io.Reader {
	pieces := make([]io.Reader, len(chunks))
	for i, chunk := range chunks {
		pieces[i] = bytes.NewReader(chunk)
	}
	return pieces
}

// attach gives the handler a body with the very bytes that came.
func (b *requestBody) attach(r *http.Request) *http.Request {
	if b.skip || (b.read == nil && b.rest == nil) {
		return r
	}
	if b.rest != nil {
		b.partial = &hashing{from: b.rest, hash: b.beginStream(), length: r.ContentLength}
	}
	b.whole.Reset(b.read)
	r.Body = b
	return r
}

// Read is what the handler reads.
func (b *requestBody) Read(p []byte) (int, error) {
	if b.closed.Load() {
		return 0, http.ErrBodyReadAfterClose
	}
	if b.partial != nil {
		return b.partial.Read(p)
	}
	return b.whole.Read(p)
}

// Close closes the original.
func (b *requestBody) Close() error {
	b.closed.Store(true)
	return b.original.Close()
}

// hashing hashes what is read through it, until it is sealed.
//
// A handler may return while somebody still reads for it: the transport of a proxy whose backend
// has answered early does. So there is a mutex, which is not held while the client is waited for.
type hashing struct {
	from   io.Reader
	length int64 // that was declared; else 0, or negative

	mu     sync.Mutex
	hash   *streamHash
	n      int64
	ended  bool // the handler has seen the end of the body
	sealed bool
}

func (h *hashing) Read(p []byte) (int, error) {
	n, err := h.from.Read(p)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.sealed { // as net/http says to whoever reads after the handler has returned
		return 0, http.ErrBodyReadAfterClose
	}
	_, _ = h.hash.Write(p[:n]) // never fails
	h.n += int64(n)
	h.ended = h.ended || err == io.EOF
	return n, err
}

// seal ends the hashing: nobody gets a byte that is not in the fingerprint.
func (h *hashing) seal() claims.Fingerprint {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sealed = true
	// who parses a form stops at its last boundary, and HTTP/2 tells the end only afterwards
	if h.ended || (h.n > 0 && h.n == h.length) {
		return h.hash.print(longLabel, h.n)
	}
	return h.hash.print(startLabel, h.n)
}

// final is the fingerprint to store with the answer: empty if the one of the claim stands. The
// handler has returned.
func (b *requestBody) final() claims.Fingerprint {
	if b.partial == nil || b.form != "" {
		return ""
	}
	return b.partial.seal()
}

// preamble appends what belongs to a digest beside the body, each part with its length before it.
func (b *requestBody) preamble(to []byte, kind string) []byte {
	for _, part := range [...]string{"fencepost.http", kind, b.mediaType, b.query} {
		to = append(binary.BigEndian.AppendUint64(to, uint64(len(part))), part...)
	}
	return to
}

func (b *requestBody) begin(kind string) hash.Hash {
	h := sha256.New()
	_, _ = h.Write(b.preamble(nil, kind)) // never fails
	return h
}

// wholePrint is the fingerprint of a whole body: JSON with sorted names and without white space,
// forms by their fields, everything else, and whatever is malformed, by its bytes. The form is part
// of the digest, so that no two forms meet.
func (b *requestBody) wholePrint(body []byte) claims.Fingerprint {
	if len(body) > 0 && (b.mediaType == "application/json" || strings.HasSuffix(b.mediaType, "+json")) {
		c := canonicalizers.Get().(*canonicalizer)
		defer c.release()
		if image, ok := c.canonicalize(b.preamble(c.out[:0], jsonForm), body); ok {
			return wholeText(sha256.Sum256(image))
		}
	}
	form, canonical := canonical(b.mediaType, b.contentType, body)
	h := b.begin(form)
	_, _ = h.Write(canonical) // never fails
	return wholeText([sha256.Size]byte(h.Sum(nil)))
}

func wholeText(sum [sha256.Size]byte) claims.Fingerprint {
	var text [len(wholeLabel) + 1 + 2*sha256.Size]byte
	copy(text[:], wholeLabel+":")
	hex.Encode(text[len(wholeLabel)+1:], sum[:])
	return claims.Fingerprint(text[:])
}

// largestRecomputed bounds what is read into memory when another release, with another
// MaxHashedBody, has stored a fingerprint of the whole body.
const largestRecomputed = 16 << 20

// matches tells whether the stored fingerprint may be this request's, or why the body that would
// tell it cannot be read. It is asked when there is an answer to replay, and may use the body up.
func (b *requestBody) matches(stored claims.Fingerprint) (bool, error) {
	label, rest, _ := strings.Cut(string(stored), ":")
	switch {
	case stored == "" || b.skip:
		return true, nil
	case label == formLabel:
		return b.form == stored, nil
	case label == startLabel || label == longLabel || label == rawLabel:
		length, _, _ := strings.Cut(rest, ":")
		n, err := strconv.ParseInt(length, 10, 64)
		if err != nil {
			return false, err
		}
		return b.streamMatches(stored, label, n)
	case label == wholeLabel && b.fingerprint == "":
		body, err := io.ReadAll(io.LimitReader(b.reader(), largestRecomputed+1))
		return err == nil && len(body) <= largestRecomputed && b.wholePrint(body) == stored, err
	case label == wholeLabel:
		return b.fingerprint == stored, nil
	}
	return true, nil // an algorithm that this release does not know
}

func (b *requestBody) reader() io.Reader {
	if b.rest == nil {
		return bytes.NewReader(b.read)
	}
	return b.rest
}

// mediaType is the type without its parameters, in lower case.
func mediaType(contentType string) string {
	bare, _, _ := strings.Cut(contentType, ";")
	return strings.ToLower(strings.TrimSpace(bare))
}

// sortedQuery is the query with its names in order, and the values of each name in theirs.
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
