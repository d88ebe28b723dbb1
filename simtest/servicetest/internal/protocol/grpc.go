package protocol

import (
	"cmp"
	"encoding/json"
	"net/http"
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// gRPC, and the protocols that Connect's clients speak beside it: gRPC-Web and Connect's own.

var grpcRead = regexp.MustCompile(`/(Batch)?(Get|List|Search)($|[^a-z])`)

// statusCanceled is also the answer of a server that cancels its handlers in a shutdown.
const statusCanceled = 499

// RPC takes a path such as /shop.v1.Orders/Pay. It returns nil for a request of plain HTTP.
func RPC(path string, header http.Header) *Call {
	name := strings.TrimPrefix(path, "/")
	name = name[strings.LastIndexByte(name, '.')+1:]
	isRead := grpcRead.MatchString(name) && !strings.Contains(name, "OrCreate")
	call := &Call{Name: state.Safe(name), IsRead: isRead, Values: framedValues, Passing: statusCanceled}
	switch contentType := header.Get("Content-Type"); {
	case outbound.IsGRPC(header):
		call.Result = grpcResult
	case strings.HasPrefix(contentType, "application/connect+"):
		call.Result = streamResult
	case header.Get("Connect-Protocol-Version") == "":
		return nil
	case contentType == "application/proto":
		call.Result = unaryResult
		call.Values = outcome.ProtobufValues
	default:
		call.Result = unaryResult
		call.Values = nil
	}
	return call
}

func framedValues(body string) (values []string) {
	messages, _ := outbound.Unframed(body)
	for _, message := range messages {
		values = append(values, outcome.ProtobufValues(message)...)
	}
	return values
}

// codes has the status that google.rpc.Code gives each code. The others have 500.
var codes = []struct {
	number, name string
	status       int
}{
	{"0", "ok", http.StatusOK},
	{"1", "canceled", statusCanceled},
	{"3", "invalid_argument", http.StatusBadRequest},
	{"4", "deadline_exceeded", http.StatusGatewayTimeout},
	{"5", "not_found", http.StatusNotFound},
	{"6", "already_exists", http.StatusConflict},
	{"7", "permission_denied", http.StatusForbidden},
	{"8", "resource_exhausted", http.StatusTooManyRequests},
	{"9", "failed_precondition", http.StatusBadRequest},
	{"10", "aborted", http.StatusConflict},
	{"11", "out_of_range", http.StatusBadRequest},
	{"12", "unimplemented", http.StatusNotImplemented},
	{"14", "unavailable", http.StatusServiceUnavailable},
	{"16", "unauthenticated", http.StatusUnauthorized},
}

// resultOf takes the number or the name of a code.
func resultOf(code, text string) Result {
	for _, known := range codes {
		if code == known.number || code == known.name {
			return Result{Status: known.status, Text: text}
		}
	}
	return Result{Status: http.StatusInternalServerError, Text: text}
}

// grpcResult also looks at the header, since an answer without a message may have no trailer.
func grpcResult(reply history.Reply) Result {
	_, last := outbound.Unframed(reply.Body)
	ofWeb := http.Header{}
	for line := range strings.Lines(last) {
		name, value, _ := strings.Cut(line, ":")
		ofWeb.Set(name, strings.TrimSpace(value))
	}
	field := func(name string) string {
		return cmp.Or(http.Header(reply.Trailer).Get(name), ofWeb.Get(name), http.Header(reply.Header).Get(name))
	}
	return resultOf(field("Grpc-Status"), field("Grpc-Message"))
}

// unaryResult is for a unary call of Connect, whose errors have an HTTP status of their own.
func unaryResult(history.Reply) Result { return Result{Status: http.StatusOK} }

func streamResult(reply history.Reply) Result {
	_, last := outbound.Unframed(reply.Body)
	var end struct {
		Error *struct{ Code, Message string }
	}
	if err := json.Unmarshal([]byte(last), &end); err != nil {
		return resultOf("internal", "the stream has no valid end")
	}
	if end.Error == nil {
		return Result{Status: http.StatusOK}
	}
	return resultOf(end.Error.Code, end.Error.Message)
}
