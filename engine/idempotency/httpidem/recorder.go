package httpidem

import (
	"bufio"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// recorder stands between a handler and its client. It holds the answer back until it is stored,
// and gives up holding it back, for good, when it is a stream, too large, too slow or hijacked.
//
// The mutex is for those who come besides the handler: the drain timer, and that by which a proxy
// flushes.
type recorder struct {
	client  http.ResponseWriter
	options *Options

	mu       sync.Mutex
	outer    http.Header // what middleware had set before the handler
	header   http.Header // the handler's
	sent     snapshot    // as it was at WriteHeader
	status   int         // zero before WriteHeader
	length   int64       // that the handler has declared, or negative
	body     []byte
	passing  bool // what comes goes to the client
	hijacked bool
	over     bool // the handler has returned or panicked
	timer    *time.Timer
}

func newRecorder(client http.ResponseWriter, options *Options) *recorder {
	w := &recorder{client: client, options: options, header: http.Header{}}
	if outer := client.Header(); len(outer) > 0 {
		w.outer = outer.Clone() // deep: the handler may edit a value in place
		maps.Copy(w.header, outer)
	}
	return w
}

// Unwrap lets http.ResponseController find what this type does not have.
func (w *recorder) Unwrap() http.ResponseWriter { return w.client }

// Header implements http.ResponseWriter.
func (w *recorder) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *recorder) WriteHeader(status int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writeHeader(status)
}

func (w *recorder) writeHeader(status int) {
	if status < 100 || status > 999 { // as net/http does: now, and not when the answer is sent
		panic(fmt.Sprintf("invalid WriteHeader code %v", status))
	}
	switch {
	case w.passing || w.status != 0: // superfluous
	case status >= 100 && status <= 199 && status != http.StatusSwitchingProtocols:
		replaceHeader(w.client.Header(), w.header) // not the answer yet
		w.client.WriteHeader(status)
	default:
		w.status = status
		w.sent.take(w.header)
		w.length = w.declaredLength()
		if w.unstorable() {
			w.pass()
			return
		}
		w.timer = time.AfterFunc(w.options.DrainTimeout, w.drained)
	}
}

// streams are the types whose bytes are for now. gRPC-Web is none: its single answers have the same
// type as its streams. gRPC is one, since its outcome comes in trailers, which are not stored: it
// has a guard of its own, grpcidem.
var streams = []string{
	"text/event-stream", "application/x-ndjson", "application/jsonl", "application/json-seq",
	"application/grpc", "application/grpc+proto", "application/grpc+json", "application/connect+json", "application/connect+proto", "multipart/x-mixed-replace",
}

// unbuffered is the header that tells proxies, with "no", not to hold an answer back.
const unbuffered = "X-Accel-Buffering"

// unstorable tells by the header that the answer will not be stored. A middleware may say of all
// answers that proxies must not hold them back: only the handler says it of this one.
func (w *recorder) unstorable() bool {
	if w.status == http.StatusSwitchingProtocols || slices.Contains(streams, mediaType(w.sent.get("Content-Type"))) {
		return true
	}
	if strings.EqualFold(w.sent.get(unbuffered), "no") && w.outer.Get(unbuffered) == "" {
		return true
	}
	return w.length > w.options.MaxCachedResponse
}

// declaredLength is the Content-Length. net/http ignores one that is no number.
func (w *recorder) declaredLength() int64 {
	length, err := strconv.ParseInt(w.sent.get("Content-Length"), 10, 64)
	if err != nil {
		return -1
	}
	return length
}

// bodyless tells whether the answer has no body by its status, whatever is declared (RFC 9110,
// section 6.4.1).
func (w *recorder) bodyless() bool {
	return w.status == http.StatusNoContent || w.status == http.StatusNotModified
}

// Write implements http.ResponseWriter.
func (w *recorder) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.status == 0 {
		w.writeHeader(http.StatusOK)
	}
	if !w.passing && int64(len(w.body)+len(p)) > w.options.MaxCachedResponse {
		w.pass()
	}
	switch {
	case w.passing:
		return w.client.Write(p)
	case w.bodyless():
		return 0, http.ErrBodyNotAllowed
	case w.length >= 0 && int64(len(w.body)+len(p)) > w.length:
		return 0, http.ErrContentLength // as net/http does
	}
	w.body = append(w.body, p...)
	return len(p), nil
}

// pass sends what was held back and stops holding back.
func (w *recorder) pass() {
	w.passing = true
	w.sent.restore(w.client.Header())
	w.client.WriteHeader(w.status)
	if len(w.body) > 0 {
		_, _ = w.client.Write(w.body) // the client may be gone; the next write tells the handler
	}
	w.body = nil
}

func (w *recorder) stop() {
	if w.timer != nil {
		w.timer.Stop()
	}
}

// drained is called when the handler took too long from its first byte: its client must not wait
// any longer.
func (w *recorder) drained() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.over || w.passing {
		return
	}
	w.passNow()
}

// passNow does not leave it in the buffer of the client's writer.
func (w *recorder) passNow() {
	w.pass()
	_ = http.NewResponseController(w.client).Flush() // not every writer can
}

// FlushError is called by http.ResponseController. An answer that is held back stays here: proxies
// flush every answer whose length they do not know. If it is slow, its client gets it by the timer.
func (w *recorder) FlushError() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.hijacked {
		return http.ErrHijacked
	}
	if w.status == 0 {
		w.writeHeader(http.StatusOK)
	}
	if !w.passing && (has[http.Flusher](w.client) || has[interface{ FlushError() error }](w.client)) {
		return nil
	}
	return http.NewResponseController(w.client).Flush()
}

// hijack hands the connection over to the handler.
func (w *recorder) hijack() (net.Conn, *bufio.ReadWriter, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.status != 0 && !w.passing { // the handler goes on behind what it has written
		w.passNow()
	}
	connection, buffered, err := http.NewResponseController(w.client).Hijack()
	if err == nil {
		w.hijacked, w.passing = true, true
	}
	return connection, buffered, err
}

// finish ends the recording. It returns the status, and whether the whole answer is in hand: not if
// less was written than declared, which the server cuts off.
func (w *recorder) finish() (status int, whole bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.over = true
	w.stop()
	if w.status == 0 && !w.hijacked {
		w.status = http.StatusOK
		w.sent.take(w.header)
		w.length = w.declaredLength()
	}
	complete := w.length < 0 || w.length == int64(len(w.body)) || w.bodyless()
	return w.status, !w.passing && complete
}

// abandon ends the recording of a handler that did not return. It returns the status if there is
// one: a proxy panics when its backend, or the client, leaves in the middle of an answer.
func (w *recorder) abandon() (status int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.over = true
	w.stop()
	return w.status
}

// markNotStored tells the client that a repetition would not get this answer, unless the answer is
// on its way.
func (w *recorder) markNotStored() {
	w.sent.lines = append(w.sent.lines, line{StoredHeader, []string{"false"}})
}

// encode writes the answer for the store. It leaves out what outer middleware has set, such as a
// CSRF token: a repetition gets its own.
func (w *recorder) encode() []byte {
	own := w.sent.lines
	if len(w.outer) > 0 {
		own = slices.DeleteFunc(slices.Clone(own), func(l line) bool {
			values, set := w.outer[l.name]
			return set && slices.Equal(values, l.values)
		})
		own = append(own, w.deleted()...)
	}
	return encodeResponse(w.status, own, w.options.ReplayHeaders, w.body)
}

// deleted returns the outer middleware's headers that the handler removed, as lines without values.
func (w *recorder) deleted() (lines []line) {
	for name := range w.outer {
		if slices.ContainsFunc(w.sent.lines, func(l line) bool { return l.name == name }) {
			continue
		}
		removed := line{name: name}
		if name == "Content-Type" && len(w.body) > 0 && w.sent.get("Content-Encoding") == "" {
			removed.values = []string{http.DetectContentType(w.body)} // as net/http does
		}
		lines = append(lines, removed)
	}
	return lines
}

// send answers, or adds the trailers of an answer that is on its way.
func (w *recorder) send() {
	switch {
	case w.passing:
	case w.surprises():
		w.passNow() // else net/http sends a Content-Length, and no trailers
	default:
		w.pass()
	}
	w.sendTrailers()
}

// surprises tells whether there are trailers that the header does not announce.
func (w *recorder) surprises() bool {
	for name := range w.header {
		if strings.HasPrefix(name, http.TrailerPrefix) {
			return true
		}
	}
	return false
}

// sendTrailers passes on what the handler has set after WriteHeader. The client's writer may have
// headers of its own by now, from a middleware that adds them when it sees the status.
func (w *recorder) sendTrailers() {
	header := w.client.Header()
	for name, values := range w.header {
		if !slices.Equal(values, w.sent.values(name)) {
			header[name] = values
		}
	}
}

func replaceHeader(to, from http.Header) {
	clear(to)
	maps.Copy(to, from)
}

// A handler may ask its writer for http.Flusher and http.Hijacker by a type assertion. It must get
// an answer that is true of the client's writer, so there are four types.
type (
	flusher         struct{ *recorder }
	hijacker        struct{ *recorder }
	flusherHijacker struct{ *recorder }
)

func (w flusher) Flush()         { _ = w.FlushError() }
func (w flusherHijacker) Flush() { _ = w.FlushError() }

func (w hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error)        { return w.hijack() }
func (w flusherHijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) { return w.hijack() }

// forHandler returns the recorder with the abilities of the client's writer.
func (w *recorder) forHandler() http.ResponseWriter {
	flushes, hijacks := has[http.Flusher](w.client), has[http.Hijacker](w.client)
	switch {
	case flushes && hijacks:
		return flusherHijacker{w}
	case flushes:
		return flusher{w}
	case hijacks:
		return hijacker{w}
	}
	return w
}

// has tells whether the writer, or one that it wraps, has an ability.
func has[T any](w http.ResponseWriter) bool {
	for {
		if _, ok := w.(T); ok {
			return true
		}
		wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter })
		if !ok {
			return false
		}
		w = wrapper.Unwrap()
	}
}
