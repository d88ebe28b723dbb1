package protocol

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/history"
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
	for _, op := range operationsOf(request.Query) {
		if request.OperationName == "" || request.OperationName == op.name {
			return &Call{Name: op.kind + " " + cmp.Or(op.name, op.firstField), IsRead: op.kind != "mutation", Result: graphQLResult, Passing: http.StatusConflict}
		}
	}
	return nil
}

type operation struct{ kind, name, firstField string }

// graphQLToken matches a string, a comment, a name or a bracket.
var graphQLToken = regexp.MustCompile(`(?s)""".*?"""|"(?:\\.|[^"\\])*"|#[^\n]*|@?\w+|[{}()]`)

// operationsOf lists those of a document, and leaves out its fragments.
func operationsOf(document string) (all []operation) {
	var op operation
	var open []string
	for _, token := range graphQLToken.FindAllString(document, -1) {
		switch {
		case strings.ContainsAny(token[:1], `"#@`):
		case token == "{", token == "(":
			open = append(open, token)
		case token == "}", token == ")":
			open = open[:max(0, len(open)-1)]
		case len(open) == 0 && op.kind == "":
			op.kind = token
		case len(open) == 0:
			op.name = token
		case open[0] == "{":
			op.firstField = cmp.Or(op.firstField, token)
		}
		if token == "}" && len(open) == 0 {
			op.kind = cmp.Or(op.kind, "query")
			all = append(all, op)
			op = operation{}
		}
	}
	return slices.DeleteFunc(all, func(op operation) bool {
		return op.firstField == "" || !slices.Contains([]string{"query", "mutation", "subscription"}, op.kind)
	})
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
