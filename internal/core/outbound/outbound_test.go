package outbound

import (
	"bytes"
	"compress/gzip"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

const form = "Content-Type: application/x-www-form-urlencoded"

// call takes a line such as "POST /charges", a body, and headers such as "Name: value".
func call(line, body string, headers ...string) *Call {
	method, target, _ := strings.Cut(line, " ")
	request := httptest.NewRequest(method, target, nil)
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
	}
	c := HTTP("pay.example", request, []byte(body))
	c.UseKey("Request-Id", "data.requestId")
	c.UseUsualKey()
	return c
}

func gzipped(text string) string {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return packed.String()
}

func TestOnlyAStandardMakesACallARead(t *testing.T) {
	for _, c := range []struct {
		call *Call
		want bool
	}{
		{call("GET /orders", ""), true},
		{call("POST /token", "grant_type=client_credentials", form), true},
		{call("POST /token", `{"grant_type": "client_credentials"}`), true},
		{call("POST /token", "grant_type=refresh_token", form), true},
		{call("POST /token", "grant_type=authorization_code", form), false},
		{call("POST /graphql", `{"query": "{ order(id: 1) { total } }"}`), true},
		{call("POST /graphql", `{"query": "mutation { pay(id: 1) { ok } }"}`), false},
		{call("POST /graphql", `{"query": "query A { a } mutation B { b }", "operationName": "B"}`), false},
		{call("POST /sql", `{"query": "delete from orders"}`), false},
		{call("POST /search", "{}"), false},
	} {
		if c.call.IsRead != c.want {
			t.Errorf("%v: want IsRead %v", c.call.Record, c.want)
		}
	}
}

func TestEachOperationOfAWSHasItsOwnName(t *testing.T) {
	for want, c := range map[string]*Call{
		"POST pay.example/AmazonSQS.SendMessage": call("POST /", "{}", "X-Amz-Target: AmazonSQS.SendMessage"),
		"POST pay.example/Publish":               call("POST /", "Action=Publish", form, "Authorization: AWS4-HMAC-SHA256 x"),
		"POST pay.example/":                      call("POST /", "Action=Publish", form),
	} {
		if c.Record.Source != want {
			t.Errorf("want %q, got %q", want, c.Record.Source)
		}
	}
}

func TestASecondCallIsMatchedAsItsProviderWould(t *testing.T) {
	const key, sqs = "Idempotency-Key: a", `{"QueueUrl": "q", "MessageDeduplicationId": "a", "MessageBody": "1"}`
	packed := gzipped(`{"idempotency_key": "a"}`)
	for name, c := range map[string]struct {
		first, second *Call // without a second, the first comes again
		want          Match
	}{
		"a plain POST":             {call("POST /c", "1"), nil, New},
		"a key in a header":        {call("POST /c", "1", key), nil, SameKey},
		"a named header":           {call("POST /c", "1", "Request-Id: a"), nil, SameKey},
		"a named field":            {call("POST /c", `{"data": {"requestId": 7}}`), nil, SameKey},
		"a key in a form":          {call("POST /c", "idempotency_key=a", form), nil, SameKey},
		"a key in gzip":            {call("POST /c", packed, "Content-Encoding: gzip"), nil, SameKey},
		"a key in the user's data": {call("POST /c", `{"metadata": {"idempotency_key": "a"}}`), nil, New},
		"fields in another order":  {call("POST /c", `{"a": 1, "b": 2}`, key), call("POST /c", `{"b": 2, "a": 1}`, key), SameKey},
		"another body":             {call("POST /c", "1", key), call("POST /c", "2", key), ReusedKey},
		"another path":             {call("POST /c/1", "1", key), call("POST /c/2", "1", key), ReusedKey},
		"another key":              {call("POST /c", "1", key), call("POST /c", "1", "Idempotency-Key: b"), FreshKey},
		"another message of SQS":   {call("POST /", sqs), call("POST /", strings.Replace(sqs, "1", "2", 1)), SameKey},
		"another queue of SQS":     {call("POST /", sqs), call("POST /", strings.Replace(sqs, `"q"`, `"r"`, 1)), New},
		"an equal PUT":             {call("PUT /f/1?X-Amz-Date=1", "1"), call("PUT /f/1?X-Amz-Date=2", "1"), SameResource},
		"an equal DELETE":          {call("DELETE /f/1", ""), nil, SameResource},
		"a PUT of other content":   {call("PUT /f/1", "1"), call("PUT /f/1", "2"), OtherContent},
		"a PUT of another file":    {call("PUT /f/1", "1"), call("PUT /f/2", "1"), New},
	} {
		var ledger Ledger[string]
		ledger.Add(c.first, "first")
		if c.second == nil {
			c.second = c.first
		}
		got, answer := ledger.Find(c.second)
		if got.Match != c.want || (got.Match == New) == (answer == "first") {
			t.Errorf("%s: want the match %d, got %d with the answer %q", name, c.want, got.Match, answer)
		}
	}
}

func TestAKeyLastsForItsProvidersWindowFromItsEffect(t *testing.T) {
	for body, window := range map[string]time.Duration{
		`{"idempotency_key": "a"}`:                       24 * time.Hour,
		`{"MessageDeduplicationId": "a"}`:                5 * time.Minute,
		`{"Entries": [{"MessageDeduplicationId": "a"}]}`: 5 * time.Minute,
	} {
		var ledger Ledger[time.Duration]
		for _, c := range []struct {
			at, first time.Duration
			want      Match
		}{{0, 0, New}, {window - 1, 0, SameKey}, {window, 0, ExpiredKey}, {window + 1, window, SameKey}} {
			next := call("POST /", body)
			next.At = next.At.Add(c.at)
			got, first := ledger.Find(next)
			if got.Match != c.want || first != c.first {
				t.Errorf("%s after %v: want the match %d, got %d with the call at %v", body, c.at, c.want, got.Match, first)
			}
			if got.Match.HasEffect() {
				ledger.Add(next, c.at)
			}
		}
	}
}
