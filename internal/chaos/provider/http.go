package provider

// Calls by HTTP/1, by HTTP/2 and by unary gRPC, and their answers.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/tls"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// answer is the reply to a call.
type answer struct {
	// status is 400 or more for an error of gRPC too, although that is sent with 200.
	status          int
	header, trailer http.Header
	body            []byte
}

func jsonAnswer(status int, body string) *answer {
	return &answer{status: status, header: http.Header{"Content-Type": {"application/json"}}, body: []byte(body)}
}

func written(write func(http.ResponseWriter)) *answer {
	recorder := httptest.NewRecorder()
	write(recorder)
	return &answer{status: recorder.Code, header: recorder.Header(), body: recorder.Body.Bytes()}
}

// idOf returns the ID in the provider's own answer. A call with an effect creates something new,
// and any other finds the same each time. The digits suit a client that expects a text or a number.
func idOf(call *outbound.Call, isNew bool) string {
	const lowest = 700_000_000_000_000 // no Unix time is near it, in any unit
	number := uint64(crc32.ChecksumIEEE(fmt.Append(nil, call.Record)))
	if isNew {
		number = rand.Uint64N(lowest / 7)
	}
	return fmt.Sprint(lowest + number)
}

// ownAnswer is the least that a client takes for a success.
func ownAnswer(request *http.Request, call *outbound.Call, isNew bool) *answer {
	switch operation := call.AWSOperation(); {
	case outbound.IsGRPC(request.Header):
		const emptyMessage = "\x00\x00\x00\x00\x00"
		return &answer{http.StatusOK, http.Header{"Content-Type": {"application/grpc"}}, http.Header{grpcStatus: {"0"}}, []byte(emptyMessage)}
	case call.AsksForToken():
		return jsonAnswer(http.StatusOK, `{"access_token":"fencepost","token_type":"Bearer","expires_in":3600}`)
	case call.IsGraphQLQuery() && len(call.GraphQLBatch()) > 0:
		return jsonAnswer(http.StatusOK, "["+strings.Repeat(`{"data":{}},`, len(call.GraphQLBatch())-1)+`{"data":{}}]`)
	case call.IsGraphQLQuery():
		return jsonAnswer(http.StatusOK, `{"data":{}}`)
	case operation == "AmazonSQS.SendMessage": // its SDKs check the digest
		return jsonAnswer(http.StatusOK, fmt.Sprintf(`{"MD5OfMessageBody":"%x"}`, md5.Sum([]byte(call.Field("MessageBody")))))
	case operation != "" && operation == call.Field("Action"): // the older protocol of AWS
		body := fmt.Sprintf("<%sResponse><%[1]sResult></%[1]sResult></%[1]sResponse>", operation)
		return &answer{status: http.StatusOK, header: http.Header{"Content-Type": {"text/xml"}}, body: []byte(body)}
	}
	return jsonAnswer(http.StatusOK, fmt.Sprintf(`{"id":%q}`, idOf(call, isNew)))
}

const grpcStatus = "Grpc-Status"

// grpcCodes has INVALID_ARGUMENT, ABORTED and UNAVAILABLE.
var grpcCodes = map[int]string{http.StatusUnprocessableEntity: "3", http.StatusConflict: "10", http.StatusServiceUnavailable: "14"}

func (a *answer) write(w http.ResponseWriter, isGRPC bool) {
	if isGRPC && !outbound.IsGRPC(a.header) { // an error of the provider's own
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set(grpcStatus, cmp.Or(grpcCodes[a.status], grpcCodes[http.StatusServiceUnavailable]))
		return
	}
	maps.Copy(w.Header(), a.header)
	if !isGRPC {
		w.WriteHeader(a.status)
	}
	_, _ = w.Write(a.body) // the caller may have gone
	for name, values := range a.trailer {
		w.Header()[http.TrailerPrefix+name] = values
	}
}

// maxBody bounds the memory of one call, and maxUnary the time in which a call of gRPC must have
// sent its message.
const maxBody, maxUnary = 32 << 20, 10 * time.Second

// serveCall serves a call to a port of a host, or to a variable. Without a mock, the provider
// answers.
func (e *Endpoint) serveCall(w http.ResponseWriter, request *http.Request, host, port string) {
	redact.RememberCall(host + request.URL.RequestURI())
	target := e.provider.routes.mockOf(host, port)
	if target == nil && host == localHost {
		e.provider.routes.Note(answeredAsLocal, nameOf(host, port))
	}
	if request.Header.Get("Upgrade") == "websocket" {
		e.caller.Unreadable(fmt.Errorf("a connection to %s is a WebSocket; %s", host, ownAdvice))
		panic(http.ErrAbortHandler) // hangs up
	}
	isGRPC := outbound.IsGRPC(request.Header)
	isStream := time.AfterFunc(maxUnary, func() {
		if isGRPC {
			e.caller.Unreadable(fmt.Errorf("%s%s is a stream of gRPC, and only unary calls are recorded; %s", host, request.URL.Path, ownAdvice))
		}
	})
	body, err := io.ReadAll(http.MaxBytesReader(w, request.Body, maxBody)) // this sends "100 Continue"
	isStream.Stop()
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		e.caller.Unreadable(fmt.Errorf("a call to %s has a body of more than %d MB; publish a smaller job", host, maxBody>>20))
	}
	if err != nil { // the caller has given up
		panic(http.ErrAbortHandler)
	}
	described := outbound.HTTP(host, request, body)
	call := e.provider.newCall(described, func(isNew bool) *answer {
		if target == nil {
			return ownAnswer(request, described, isNew)
		}
		defer e.provider.clock.Busy()() // a mock has the real time
		return askMock(target, request, body)
	})
	if !e.caller.Serve(request.Context(), call) {
		panic(http.ErrAbortHandler)
	}
	call.answer.write(w, isGRPC)
}

// askMock lets a server answer a call, even if the caller has died meanwhile.
func askMock(server *url.URL, request *http.Request, body []byte) *answer {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(request.Context()), time.Minute)
	defer cancel()
	forwarded := httputil.ProxyRequest{In: request, Out: request.Clone(ctx)}
	forwarded.SetURL(server)
	out := forwarded.Out
	out.RequestURI = ""
	out.TransferEncoding = nil
	out.ContentLength = int64(len(body))
	out.Body = http.NoBody
	if len(body) > 0 {
		out.Body = io.NopCloser(bytes.NewReader(body))
	}
	for _, hopByHop := range []string{"Expect", "Connection", "Upgrade", "Http2-Settings", "Proxy-Connection"} {
		out.Header.Del(hopByHop)
	}
	transport := transportTo(server, outbound.IsGRPC(request.Header))
	defer transport.CloseIdleConnections()
	reply, err := transport.RoundTrip(out)
	if err == nil {
		defer reply.Body.Close()
		body, err = io.ReadAll(reply.Body)
	}
	if err != nil {
		return written(func(w http.ResponseWriter) { http.Error(w, err.Error(), http.StatusBadGateway) })
	}
	reply.Header.Del("Connection")
	a := &answer{reply.StatusCode, reply.Header, reply.Trailer, body}
	if cmp.Or(reply.Trailer.Get(grpcStatus), reply.Header.Get(grpcStatus), "0") != "0" {
		a.status = http.StatusInternalServerError
	}
	return a
}

// transportTo does not check the certificate of a mock on this machine, which is often self-signed.
func transportTo(server *url.URL, needsHTTP2 bool) *http.Transport {
	transport := &http.Transport{
		DisableKeepAlives: true, DisableCompression: true, Protocols: &http.Protocols{},
		TLSClientConfig: &tls.Config{InsecureSkipVerify: isLocal(server.Hostname())},
	}
	transport.Protocols.SetHTTP1(!needsHTTP2)
	transport.Protocols.SetHTTP2(needsHTTP2)
	transport.Protocols.SetUnencryptedHTTP2(needsHTTP2)
	return transport
}

// passOn relays a request that is not recorded.
func passOn(w http.ResponseWriter, request *http.Request, server *url.URL) {
	proxy := httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(server) },
		Transport: transportTo(server, false),
		ErrorLog:  silent,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
	}
	proxy.ServeHTTP(w, request)
}
