package simtest

// A response on its way from a handler of World.Serve to its client. Until the handler flushes, the
// two take turns. From then on both run, with a buffer in between.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/world"
	store "github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// exchange is one request and its response.
type exchange struct {
	client   *world.Instance
	request  *http.Request
	ctx      context.Context // of the handler
	cancel   func()
	forget   func() // stops waiting for the client's death
	detach   func(status int64)
	finished atomic.Bool // the handler has returned

	mutex    sync.Mutex
	written  *httptest.ResponseRecorder // its Body is what the client has yet to read
	response *http.Response             // nil until the handler flushes or returns
	trailer  http.Header
	began    bool  // the header is fixed
	declared int64 // by Content-Length, or -1
	size     int64 // of all writes, also of refused ones
	end      error // follows the body; nil while more can come
	live     bool  // the client reads a stream that is still being written
	// These are made at the first flush, by the handler: a client that waited for a channel of its
	// own process would seem deadlocked.
	readable, writable chan struct{}
}

func newExchange(client *world.Instance, request *http.Request) *exchange {
	e := &exchange{client: client, request: request, written: httptest.NewRecorder(), declared: -1}
	e.ctx, e.cancel = context.WithCancel(context.WithoutCancel(request.Context()))
	e.forget = simos.OnKill(e.leave)
	return e
}

// leave tells a running handler that its client has gone. Unlike a real server it spares one that
// has returned, because fakes use the context for later callbacks.
func (e *exchange) leave() {
	if !e.finished.Load() {
		e.cancel()
	}
}

func (e *exchange) finish(aborted bool) {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	e.finished.Store(true)
	if e.forget(); aborted || e.declared > 0 || e.ctx.Err() != nil {
		e.end = cmp.Or(e.end, context.Cause(e.request.Context()), io.ErrUnexpectedEOF)
	}
	if e.end = cmp.Or(e.end, io.EOF); !aborted {
		e.response, e.trailer = cmp.Or(e.response, responseOf(e.written, e.request)), e.written.Result().Trailer
	}
	wake(e.readable)
}

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// await unlocks the exchange until it is woken, ctx is done, or a span other than 0 has passed.
func (e *exchange) await(ctx context.Context, c chan struct{}, span time.Duration) {
	e.mutex.Unlock()
	defer e.mutex.Lock()
	var timeout <-chan time.Time
	if span > 0 {
		timeout = time.After(span)
	}
	select {
	case <-timeout:
	case <-c:
	case <-ctx.Done():
	}
}

// outcome returns what the client gets for the result of its call.
func (e *exchange) outcome(err error) (*http.Response, error) {
	if err != nil {
		e.forget()
		e.leave()
	}
	failure, failed := errors.AsType[store.HTTPFailure](err)
	if errors.Is(err, world.ErrRefused) {
		failure, failed = store.HTTPFailure{Status: http.StatusServiceUnavailable}, true
	}
	e.mutex.Lock()
	defer e.mutex.Unlock()
	switch {
	case failed && !failure.Truncated:
		refusal := httptest.NewRecorder()
		if failure.RetryAfter > 0 {
			refusal.Header().Set("Retry-After", fmt.Sprint(math.Ceil(failure.RetryAfter.Seconds())))
		}
		refusal.WriteHeader(failure.Status)
		return responseOf(refusal, e.request), nil
	case errors.Is(err, world.ErrNoAnswer):
		return nil, &net.OpError{Op: "read", Net: "tcp", Err: err}
	case err != nil && !failed:
		return nil, err
	case e.response == nil: // the handler has aborted
		return nil, &net.OpError{Op: "read", Net: "tcp", Err: io.ErrUnexpectedEOF}
	case failed && (e.size > 0 || e.end == nil): // an empty body was complete with the headers
		e.written.Body.Truncate(e.written.Body.Len() / 2)
		e.end = io.ErrUnexpectedEOF
	}
	if e.response.Body == http.NoBody {
		e.leave()
		return e.response, nil
	}
	if e.response.Body, e.live = (responseBody{e}), e.end == nil; e.live {
		context.AfterFunc(e.request.Context(), e.leave)
	}
	return e.response, nil
}

// unchunked is the largest body whose length an http.Server works out by itself.
const unchunked = 2048

// responseOf returns what a handler has written as a real client would see it.
func responseOf(written *httptest.ResponseRecorder, request *http.Request) *http.Response {
	r, size := written.Result(), written.Body.Len()
	r.Request, r.Header = request, r.Header.Clone()
	switch head := request.Method == http.MethodHead; {
	case r.StatusCode == http.StatusNoContent || r.StatusCode == http.StatusNotModified:
		r.Header.Del("Content-Length")
		if r.Body = http.NoBody; !head {
			r.ContentLength = 0
		}
	case r.ContentLength >= 0:
	case !written.Flushed && size <= unchunked && len(r.Trailer) == 0 && (size > 0 || !head):
		r.Header.Set("Content-Length", strconv.Itoa(size))
		r.ContentLength = int64(size)
	case !head:
		r.TransferEncoding = []string{"chunked"}
		r.Header.Del("Trailer")
	}
	if request.Method == http.MethodHead {
		r.Body = http.NoBody
	}
	return r
}

// responseWriter is the handler's side of an exchange.
type responseWriter struct{ *exchange }

func (w responseWriter) Header() http.Header { return w.written.Header() }

func (w responseWriter) WriteHeader(status int) {
	if status/100 != 1 || status == http.StatusSwitchingProtocols {
		w.begin()
		w.written.WriteHeader(status)
	}
}

func (w responseWriter) begin() {
	if length, err := strconv.ParseInt(w.Header().Get("Content-Length"), 10, 64); !w.began && err == nil {
		w.declared = length
	}
	w.began = true
}

// streamBuffer is how much unread data blocks a handler that has flushed, as on a socket.
const streamBuffer = 1 << 20

func (w responseWriter) Write(data []byte) (int, error) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	for w.writable != nil && w.written.Body.Len() >= streamBuffer && w.ctx.Err() == nil {
		w.await(w.ctx, w.writable, 0)
	}
	if w.writable != nil && w.ctx.Err() != nil {
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: io.ErrClosedPipe}
	}
	w.begin()
	if w.size += int64(len(data)); w.size == w.declared {
		w.end = io.EOF
	} else if w.declared >= 0 && w.size > w.declared {
		return 0, http.ErrContentLength
	}
	wake(w.readable)
	return w.written.Write(data)
}

func (w responseWriter) WriteString(text string) (int, error) { return w.Write([]byte(text)) }

func (w responseWriter) Flush() {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if w.response == nil {
		w.begin()
		w.written.Flush()
		soFar := *w.written // a recorder keeps its first result, which would lack the trailers
		w.response, w.readable, w.writable = responseOf(&soFar, w.request), make(chan struct{}, 1), make(chan struct{}, 1)
		w.detach(int64(soFar.Code))
	}
}

// responseBody is the client's side of an exchange.
type responseBody struct{ *exchange }

func (b responseBody) Read(into []byte) (int, error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	for ctx := b.request.Context(); b.live; {
		held := b.client.CutOffFrom(b.request.URL.Hostname())
		if held == 0 && (b.written.Body.Len() > 0 || b.end != nil) {
			break
		} else if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		b.await(ctx, b.readable, held)
	}
	if b.written.Body.Len() > 0 {
		wake(b.writable)
		return b.written.Body.Read(into)
	}
	if b.trailer != nil {
		b.response.Trailer = b.trailer
	}
	return 0, b.end
}

func (b responseBody) Close() error {
	b.leave()
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.live, b.end = false, cmp.Or(b.end, http.ErrBodyReadAfterClose)
	wake(b.readable)
	return nil
}
