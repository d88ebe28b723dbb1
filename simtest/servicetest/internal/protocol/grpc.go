package protocol

import (
	"cmp"
	"encoding/binary"
	"net/http"
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

var grpcRead = regexp.MustCompile(`/(Batch)?(Get|List|Search)($|[^a-z])`)

// GRPC takes a path such as /shop.v1.Orders/Pay.
func GRPC(path string) *Call {
	name := strings.TrimPrefix(path, "/")
	name = name[strings.LastIndexByte(name, '.')+1:]
	isRead := grpcRead.MatchString(name) && !strings.Contains(name, "OrCreate")
	return &Call{Name: state.Safe(name), IsRead: isRead, Status: grpcStatus, Values: grpcValues}
}

// grpcValues reads each message, which follows a flag and its length.
func grpcValues(body string) (values []string) {
	const headerSize = 5
	for len(body) >= headerSize {
		length := uint64(binary.BigEndian.Uint32([]byte(body[1:headerSize])))
		end := min(headerSize+length, uint64(len(body)))
		values = append(values, outcome.ProtobufValues(body[headerSize:end])...)
		body = body[end:]
	}
	return values
}

// grpcStatuses has the status that google.rpc.Code gives each code. The others have 500.
var grpcStatuses = map[string]int{
	"0":  http.StatusOK,
	"3":  http.StatusBadRequest,         // InvalidArgument
	"4":  http.StatusGatewayTimeout,     // DeadlineExceeded
	"5":  http.StatusNotFound,           // NotFound
	"6":  http.StatusConflict,           // AlreadyExists
	"7":  http.StatusForbidden,          // PermissionDenied
	"8":  http.StatusTooManyRequests,    // ResourceExhausted
	"9":  http.StatusBadRequest,         // FailedPrecondition
	"10": http.StatusConflict,           // Aborted
	"11": http.StatusBadRequest,         // OutOfRange
	"12": http.StatusNotImplemented,     // Unimplemented
	"14": http.StatusServiceUnavailable, // Unavailable
	"16": http.StatusUnauthorized,       // Unauthenticated
}

// grpcStatus also looks at the header, since an answer without a message may have no trailer.
func grpcStatus(reply history.Reply) (status int, text string) {
	field := func(name string) string {
		return cmp.Or(http.Header(reply.Trailer).Get(name), http.Header(reply.Header).Get(name))
	}
	return cmp.Or(grpcStatuses[field("Grpc-Status")], http.StatusInternalServerError), field("Grpc-Message")
}
