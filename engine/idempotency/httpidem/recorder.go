package httpidem

import (
	"bufio"
	"cmp"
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

// recorder is the handler's ResponseWriter. It buffers the response until it is stored. It switches
// permanently to passthrough if the response is a stream, too large, too slow or hijacked.
//
// The mutex guards against the drain timer and a reverse proxy's flush timer.
type recorder struct {
	client  http.ResponseWriter
	options *Options
	// acceptEncoding is the request's, from before the handler: compression middleware deletes it.
	acceptEncoding []string

	mu          sync.Mutex
	outer       http.Header    // what middleware had set before the handler
	header      http.Header    // the handler's
	sent        headerSnapshot // as it was at WriteHeader
	status      int            // zero before WriteHeader
	length      int64          // the declared Content-Length, or negative
	body        []byte
	passthrough bool   // writes go straight to the client
	obstacle    string // why the response cannot be stored, if known
	hijacked    bool
	finished    bool // the handler has returned or panicked
	timer       *time.Timer
}

func newRecorder(client http.ResponseWriter, options *Options) *recorder {
	w := &recorder{client: client, options: options, header: http.Header{}}
	if outer := client.Header(); len(outer) > 0 {
		w.outer = outer.Clone() // deep: the handler may edit a value in place
		maps.Copy(w.header, outer)
	}
	return w
}

// Unwrap lets http.ResponseController reach the underlying writer.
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
	if status < 100 || status > 999 { // panic now, like net/http, and not when the response is sent
		panic(fmt.Sprintf("invalid WriteHeader code %v", status))
	}
	switch {
	case w.passthrough || w.status != 0: // superfluous
	case status >= 100 && status <= 199 && status != http.StatusSwitchingProtocols:
		replaceHeader(w.client.Header(), w.header) // an informational response
		w.client.WriteHeader(status)
	default:
		w.status = status
		w.sent.take(w.header)
		w.length = w.declaredLength()
		w.obstacle = w.obstacleInHeaders()
		if w.obstacle != "" {
			w.startPassthrough()
			return
		}
		w.timer = time.AfterFunc(w.options.DrainTimeout, w.onDrainTimeout)
	}
}

// streamingTypes are the media types that are never buffered. gRPC-Web is not listed, because its
// unary and streaming responses share a type. gRPC is, because it responds with 200 to a failure
// too; use grpcidem for it.
var streamingTypes = []string{
	"text/event-stream", "application/x-ndjson", "application/jsonl", "application/json-seq",
	"application/grpc", "application/grpc+proto", "application/grpc+json", "application/connect+json",
	"application/connect+proto", "multipart/x-mixed-replace",
}

// bufferingHeader, set to "no", tells proxies not to buffer a response.
const bufferingHeader = "X-Accel-Buffering"

const tooLarge = "it was too large"

// obstacleInHeaders returns why the headers rule out storing the response, or "". bufferingHeader
// counts only if the handler set it: outer middleware may set it on every response.
func (w *recorder) obstacleInHeaders() string {
	switch {
	case w.status == http.StatusSwitchingProtocols,
		slices.Contains(streamingTypes, mediaType(w.sent.get("Content-Type"))),
		strings.EqualFold(w.sent.get(bufferingHeader), "no") && w.outer.Get(bufferingHeader) == "":
		return "it was a stream"
	case w.length > w.options.MaxCachedResponse:
		return tooLarge
	}
	return ""
}

// declaredLength returns the Content-Length, or -1. Like net/http, it ignores a non-numeric one.
func (w *recorder) declaredLength() int64 {
	length, err := strconv.ParseInt(w.sent.get("Content-Length"), 10, 64)
	if err != nil {
		return -1
	}
	return length
}

// bodyless reports whether the status forbids a body (RFC 9110, section 6.4.1).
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
	if !w.passthrough && int64(len(w.body)+len(p)) > w.options.MaxCachedResponse {
		w.obstacle = tooLarge
		w.startPassthrough()
	}
	switch {
	case w.passthrough:
		return w.client.Write(p)
	case w.bodyless():
		return 0, http.ErrBodyNotAllowed
	case w.length >= 0 && int64(len(w.body)+len(p)) > w.length:
		return 0, http.ErrContentLength // as net/http does
	}
	w.body = append(w.body, p...)
	return len(p), nil
}

// startPassthrough sends the buffered response and stops buffering.
func (w *recorder) startPassthrough() {
	w.passthrough = true
	w.sent.restore(w.client.Header())
	w.client.WriteHeader(w.status)
	if len(w.body) > 0 {
		_, _ = w.client.Write(w.body) // the client may be gone; the next write reports it
	}
	w.body = nil
}

func (w *recorder) stopTimer() {
	if w.timer != nil {
		w.timer.Stop()
	}
}

// onDrainTimeout sends the buffered response of a slow handler.
func (w *recorder) onDrainTimeout() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.finished || w.passthrough {
		return
	}
	w.obstacle = "it took too long to write"
	w.passthroughAndFlush()
}

func (w *recorder) passthroughAndFlush() {
	w.startPassthrough()
	_ = http.NewResponseController(w.client).Flush() // not every writer supports it
}

// FlushError is called by http.ResponseController. It does not end buffering, because proxies flush
// every response of unknown length. The drain timer delivers slow responses.
func (w *recorder) FlushError() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.hijacked {
		return http.ErrHijacked
	}
	if w.status == 0 {
		w.writeHeader(http.StatusOK)
	}
	if !w.passthrough && (implements[http.Flusher](w.client) || implements[interface{ FlushError() error }](w.client)) {
		return nil
	}
	return http.NewResponseController(w.client).Flush()
}

// hijack hands the connection over to the handler.
func (w *recorder) hijack() (net.Conn, *bufio.ReadWriter, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.status != 0 && !w.passthrough { // send what was written before the hijack
		w.passthroughAndFlush()
	}
	connection, buffered, err := http.NewResponseController(w.client).Hijack()
	if err == nil {
		w.hijacked, w.passthrough = true, true
	}
	return connection, buffered, err
}

// finish ends the recording. It returns the status, and whether the whole response is buffered. A
// body shorter than its Content-Length is incomplete: the server aborts it.
func (w *recorder) finish() (status int, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finished = true
	w.stopTimer()
	if w.status == 0 && !w.hijacked {
		w.status = http.StatusOK
		w.sent.take(w.header)
		w.length = w.declaredLength()
	}
	complete := w.length < 0 || w.length == int64(len(w.body)) || w.bodyless()
	return w.status, !w.passthrough && complete
}

// abandon ends the recording of a handler that did not return, and returns its status, or zero. A
// proxy panics when its backend or the client disconnects mid-response.
func (w *recorder) abandon() (status int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finished = true
	w.stopTimer()
	return w.status
}

// whyNotStored returns the text with which retries are refused. It is stored in place of the
// response, and begins with a letter, which no release takes for a storedVersion.
func (w *recorder) whyNotStored() string {
	switch {
	case w.hijacked:
		return "The handler took over the connection."
	case !w.options.CacheableStatus(w.status):
		return fmt.Sprintf("The response had status %d, which is not stored.", w.status)
	}
	return fmt.Sprintf("The response had status %d, but %s.", w.status, cmp.Or(w.obstacle, "it was cut short"))
}

// markNotStored warns the client that a retry will not get this response. It has no effect once the
// headers are sent.
func (w *recorder) markNotStored() {
	w.sent.fields = append(w.sent.fields, headerField{StoredHeader, []string{"false"}})
}

// encode serializes the response for the store. It omits headers set by outer middleware, such as a
// CSRF token: a retry gets its own.
func (w *recorder) encode() []byte {
	own := w.sent.fields
	if len(w.outer) > 0 {
		own = slices.DeleteFunc(slices.Clone(own), func(f headerField) bool {
			values, set := w.outer[f.name]
			return set && slices.Equal(values, f.values)
		})
		own = append(own, w.deleted()...)
	}
	own = markUnnegotiated(w.acceptEncoding, own)
	return encodeResponse(w.status, append(own, w.trailers()...), w.options.ReplayHeaders, w.body)
}

// trailers returns the handler's trailers as headers with http.TrailerPrefix. net/http sends those
// as trailers, so a replay needs no knowledge of them.
func (w *recorder) trailers() (fields []headerField) {
	for _, declared := range w.sent.values("Trailer") {
		for name := range strings.SplitSeq(declared, ",") {
			name = http.CanonicalHeaderKey(strings.TrimSpace(name))
			if values := w.header[name]; len(values) > 0 {
				fields = append(fields, headerField{http.TrailerPrefix + name, values})
			}
		}
	}
	for name, values := range w.header {
		if strings.HasPrefix(name, http.TrailerPrefix) && !slices.Equal(values, w.sent.values(name)) {
			fields = append(fields, headerField{name, values})
		}
	}
	return fields
}

// deleted returns the outer middleware's headers that the handler removed, as fields without
// values.
func (w *recorder) deleted() (lines []headerField) {
	for name := range w.outer {
		if slices.ContainsFunc(w.sent.fields, func(f headerField) bool { return f.name == name }) {
			continue
		}
		removed := headerField{name: name}
		if name == "Content-Type" && len(w.body) > 0 && w.sent.get("Content-Encoding") == "" {
			removed.values = []string{http.DetectContentType(w.body)} // as net/http does
		}
		lines = append(lines, removed)
	}
	return lines
}

// send writes the response if it is still buffered, and then the trailers.
func (w *recorder) send() {
	switch {
	case w.passthrough:
	case w.hasUndeclaredTrailers():
		w.passthroughAndFlush() // otherwise net/http sends a Content-Length and no trailers
	default:
		w.startPassthrough()
	}
	w.sendTrailers()
}

// hasUndeclaredTrailers reports whether the handler used http.TrailerPrefix.
func (w *recorder) hasUndeclaredTrailers() bool {
	for name := range w.header {
		if strings.HasPrefix(name, http.TrailerPrefix) {
			return true
		}
	}
	return false
}

// sendTrailers forwards the headers that the handler set after WriteHeader. It keeps those that
// outer middleware has added to the client's writer since.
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

// Handlers detect http.Flusher and http.Hijacker by type assertion. These wrappers expose exactly
// the interfaces that the client's writer has.
type (
	flusher         struct{ *recorder }
	hijacker        struct{ *recorder }
	flusherHijacker struct{ *recorder }
)

func (w flusher) Flush()         { _ = w.FlushError() }
func (w flusherHijacker) Flush() { _ = w.FlushError() }

func (w hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error)        { return w.hijack() }
func (w flusherHijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) { return w.hijack() }

// forHandler wraps the recorder to match the optional interfaces of the client's writer.
func (w *recorder) forHandler() http.ResponseWriter {
	flushes, hijacks := implements[http.Flusher](w.client), implements[http.Hijacker](w.client)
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

// implements reports whether w, or a writer that it wraps, implements T.
func implements[T any](w http.ResponseWriter) bool {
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
