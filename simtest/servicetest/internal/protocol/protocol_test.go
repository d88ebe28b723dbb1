package protocol

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/history"
)

func describe(call *Call) string {
	if call == nil {
		return ""
	}
	return fmt.Sprint(call.Name, " ", call.IsRead)
}

func TestGraphQLOperationIsNamed(t *testing.T) {
	for body, want := range map[string]string{
		`{"query": "mutation Add($in: In = {a: 1}) @live { add(in: $in) { id } }"}`: "mutation Add false",
		`{"query": "# query Old {\nmutation($n: Int) { add(text: \"}\") }"}`:        "mutation add false",
		`{"query": "{ count }"}`: "query count true",
		`{"query": "fragment F on T { id } query A { a } mutation B { b }", "operationName": "B"}`: "mutation B false",
		`{"operationName": "Add"}`:  "operation Add false",
		`{"query": "red shoes"}`:    "",
		`{"query": "}) rate{job}"}`: "",
		`{"query": {"match": 1}}`:   "",
		`query=1`:                   "",
	} {
		if got := describe(GraphQL(body)); got != want {
			t.Errorf("%s is %q, want %q", body, got, want)
		}
	}
}

func TestGraphQLAnswerWithErrorsIsNoSuccess(t *testing.T) {
	for body, want := range map[string]int{
		`{"data": {"add": null}}`:                             200,
		`{"data": {"add": {"count": null}}, "errors": [{}]}`:  500,
		`{"errors": [{"extensions": {"code": "CONFLICT"}}]}`:  409,
		`{"data": {"add": null}, "errors": [{}]}`:             500,
		`{"errors": [{"extensions": {"code": 7}}]}`:           500,
		`{"errors": [{"extensions": {"code": "FORBIDDEN"}}]}`: 403,

		`{"data": {"a": 1}, "errors": [{"extensions": {"code": "FORBIDDEN"}}]}`: 200,
		`{"errors": [{"extensions": {"code": "PERSISTED_QUERY_NOT_FOUND"}}]}`:   400,
		`{"data": {"add": null, "__typename": "Mutation"}, "errors": [{}]}`:     500,
	} {
		if got := graphQLResult(history.Reply{Body: body}).Status; got != want {
			t.Errorf("%s has %d, want %d", body, got, want)
		}
	}
}

func TestGRPCMethodIsNamed(t *testing.T) {
	for path, want := range map[string]string{
		"/shop.v1.Orders/Pay": "Orders/Pay false", "/Orders/GetOrder": "Orders/GetOrder true",
		"/Orders/Listen": "Orders/Listen false", "/Orders/GetOrCreate": "Orders/GetOrCreate false",
	} {
		if got := describe(RPC(path, http.Header{"Content-Type": {"application/grpc"}})); got != want {
			t.Errorf("%s is %q, want %q", path, got, want)
		}
	}
}

func TestGRPCBodyHasItsValues(t *testing.T) {
	const order = "\x00\x00\x00\x00\x0b" + "\x0a\x04ord7" + "\x32\x03\x08\xe9\x07"
	for body, want := range map[string]string{order: "[ord7 1001]", order + order: "[ord7 1001 ord7 1001]", order[:11]: "[ord7]", "\x00": "[]"} {
		if got := fmt.Sprint(framedValues(body)); got != want {
			t.Errorf("%q has %s, want %s", body, got, want)
		}
	}
}
