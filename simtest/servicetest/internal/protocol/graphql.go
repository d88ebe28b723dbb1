package protocol

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// GraphQL returns nil unless the body is one operation in JSON.
func GraphQL(body string) *Call {
	var request struct{ Query, OperationName string }
	if json.Unmarshal([]byte(body), &request) != nil {
		return nil
	}
	if request.Query == "" && request.OperationName != "" { // the server has its text
		return &Call{Name: "operation " + state.Safe(request.OperationName), Result: graphQLResult, Passing: http.StatusConflict}
	}
	op, ok := outbound.OperationIn(request.Query, request.OperationName)
	if !ok {
		return nil
	}
	return &Call{Name: op.Kind + " " + cmp.Or(op.Name, op.FirstField), IsRead: op.Kind != "mutation", Result: graphQLResult, Passing: http.StatusConflict}
}

// graphQLStatuses has the usual codes of errors. The others have 500.
var graphQLStatuses = map[string]int{
	"GRAPHQL_PARSE_FAILED":      http.StatusBadRequest,
	"GRAPHQL_VALIDATION_FAILED": http.StatusBadRequest,
	"PERSISTED_QUERY_NOT_FOUND": http.StatusBadRequest,
	"BAD_USER_INPUT":            http.StatusBadRequest,
	"BAD_REQUEST":               http.StatusBadRequest,
	"UNAUTHENTICATED":           http.StatusUnauthorized,
	"FORBIDDEN":                 http.StatusForbidden,
	"NOT_FOUND":                 http.StatusNotFound,
	"CONFLICT":                  http.StatusConflict,
	"ABORTED":                   http.StatusConflict,
	"UNAVAILABLE":               http.StatusServiceUnavailable,
	"SERVICE_UNAVAILABLE":       http.StatusServiceUnavailable,
}

// graphQLResult goes by the first error. If the answer has data too, only the errors that a retry
// may overcome count.
func graphQLResult(reply history.Reply) Result {
	var answer struct {
		Data   map[string]json.RawMessage
		Errors []struct {
			Message    string
			Extensions struct{ Code string }
		}
	}
	_ = json.Unmarshal([]byte(reply.Body), &answer) // a code that is no string counts as none
	maps.DeleteFunc(answer.Data, func(_ string, value json.RawMessage) bool { return string(value) == "null" })
	delete(answer.Data, "__typename") // which some clients add to every operation
	if len(answer.Errors) == 0 {
		return Result{Status: http.StatusOK}
	}
	statusOf := func(code string) int { return cmp.Or(graphQLStatuses[code], http.StatusInternalServerError) }
	if first := answer.Errors[0]; len(answer.Data) == 0 {
		return Result{Status: statusOf(first.Extensions.Code), Text: first.Message}
	}
	result := Result{Status: http.StatusOK}
	for _, e := range slices.Backward(answer.Errors) {
		if status := statusOf(e.Extensions.Code); status >= http.StatusConflict { // a forbidden field stays so
			result = Result{status, e.Message, append(result.Partial, state.General(e.Message))}
		}
	}
	return result
}
