package outbound

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
)

const form, grpc = "Content-Type: application/x-www-form-urlencoded", "Content-Type: application/grpc"

// call takes a line such as "POST /charges", a body, and headers such as "Name: value".
func call(line, body string, headers ...string) *Call {
	method, target, _ := strings.Cut(line, " ")
	request := httptest.NewRequest(method, target, nil)
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
	}
	c := HTTP("pay.example", request, []byte(body))
	c.UseKey("Request-Id", "data.requestId", "2.3")
	c.UseUsualKey()
	return c
}

func mailWith(header string) *Call {
	c := Mail("smtp.example", "shop@shop.example", nil, header+": a\r\nSubject: Receipt\r\n\r\nPaid")
	c.UseKey("Request-Id")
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
		{call("POST /token", "grant_type=password", form), true},
		{call("POST /token", "grant_type=urn:ietf:params:oauth:grant-type:token-exchange", form), true},
		{call("POST /token", "grant_type=urn:ietf:params:oauth:grant-type:device_code", form), false},
		{call("POST /graphql", `[{"query": "{ a }"}, {"query": "query B { b }"}]`), true},
		{call("POST /graphql", `[{"query": "{ a }"}, {"query": "mutation { b }"}]`), false},
		{call("POST /graphql", `[{"query": "{ a }"}, {"operationName": "Persisted"}]`), false},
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
	const key, sqs = "Idempotency-Key: a", `{"QueueUrl": "q.fifo", "MessageDeduplicationId": "a", "MessageBody": "1"}`
	packed := gzipped(`{"idempotency_key": "a"}`)
	for name, c := range map[string]struct {
		first, second *Call // without a second, the first comes again
		want          Match
	}{
		"a plain POST":                       {call("POST /c", "1"), nil, New},
		"a key in a header":                  {call("POST /c", "1", key), nil, SameKey},
		"a named header":                     {call("POST /c", "1", "Request-Id: a"), nil, SameKey},
		"a named field":                      {call("POST /c", `{"data": {"requestId": 7}}`), nil, SameKey},
		"a key in a form":                    {call("POST /c", "idempotency_key=a", form), nil, SameKey},
		"a key in gzip":                      {call("POST /c", packed, "Content-Encoding: gzip"), nil, SameKey},
		"a key in the user's data":           {call("POST /c", `{"metadata": {"idempotency_key": "a"}}`), nil, New},
		"fields in another order":            {call("POST /c", `{"a": 1, "b": 2}`, key), call("POST /c", `{"b": 2, "a": 1}`, key), SameKey},
		"another body":                       {call("POST /c", "1", key), call("POST /c", "2", key), ReusedKey},
		"another path":                       {call("POST /c/1", "1", key), call("POST /c/2", "1", key), ReusedKey},
		"another key":                        {call("POST /c", "1", key), call("POST /c", "1", "Idempotency-Key: b"), FreshKey},
		"another message of SQS":             {call("POST /", sqs), call("POST /", strings.Replace(sqs, "1", "2", 1)), SameKey},
		"another queue of SQS":               {call("POST /", sqs), call("POST /", strings.Replace(sqs, `"q.`, `"r.`, 1)), New},
		"a standard queue of SQS":            {call("POST /", strings.Replace(sqs, ".fifo", "", 1)), nil, New},
		"a field of gRPC":                    {call("POST /pay.Cards/Charge", "\x00\x00\x00\x00\x08\x08\x96\x01\x12\x03\x1a\x01k", grpc), nil, SameKey},
		"gRPC without that field":            {call("POST /pay.Cards/Charge", "\x00\x00\x00\x00\x05\x12\x03\x0a\x01k", grpc), nil, New},
		"a mail with Resend's key":           {mailWith("Resend-Idempotency-Key"), nil, SameKey},
		"a mail with a named key":            {mailWith("Request-Id"), nil, SameKey},
		"a header that no mail server reads": {mailWith("X-Idempotency-Key"), nil, New},
		"an equal PUT":                       {call("PUT /f/1?X-Amz-Date=1", "1"), call("PUT /f/1?X-Amz-Date=2", "1"), SameResource},
		"an equal DELETE":                    {call("DELETE /f/1", ""), nil, SameResource},
		"a PUT of other content":             {call("PUT /f/1", "1"), call("PUT /f/1", "2"), OtherContent},
		"a PUT of another file":              {call("PUT /f/1", "1"), call("PUT /f/2", "1"), New},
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
		`{"idempotency_key": "a"}`:                              24 * time.Hour,
		`{"QueueUrl": "q.fifo", "MessageDeduplicationId": "a"}`: 5 * time.Minute,
		`{"QueueUrl": "q.fifo", "MessageBody": "a"}`:            5 * time.Minute,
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

func TestACallCountsByWhatItLeavesOfItsResource(t *testing.T) {
	for calls, want := range map[string]struct {
		last    Match
		records string
	}{
		"PUT /o a, PUT /o a":                                {SameResource, "a"},
		"PUT /o a, PUT /p b, PUT /o a":                      {SameResource, "ab"},
		"PUT /o/1 a, POST /o b, PUT /o/1 a":                 {SameResource, "ab"},
		"PUT /o a, PUT /o b, PUT /o a":                      {Reverts, "a"},
		"PUT /o a, PUT /o b, PUT /o a, PUT /o a":            {SameResource, "a"},
		"PUT /o a, PUT /o b, PUT /o a, PUT /o b":            {OtherContent, "ab"},
		"PUT /o a, DELETE /o b, PUT /o a":                   {Reverts, "a"},
		"DELETE /o a, PUT /o b, DELETE /o a":                {Reverts, "a"},
		"PUT /o a, PATCH /o b, PUT /o a, PATCH /o b":        {New, "ab"},
		"PUT /o a, POST /o/ship b, PUT /o a":                {Reverts, "ab"},
		"PUT /o?part=1 a, PUT /o?part=2 b, PUT /o?part=1 a": {Reverts, "ab"},
	} {
		var ledger Ledger[bool]
		var found Relation
		for line := range strings.SplitSeq(calls, ", ") {
			target, body, _ := strings.CutLast(line, " ")
			next := call(target, body)
			found, _ = ledger.Find(next)
			if found.Match.HasEffect() {
				ledger.Add(next, true)
			}
		}
		records := ""
		for _, record := range ledger.Records() {
			records += record.Values[len(record.Values)-1].Text
		}
		if found.Match != want.last || records != want.records {
			t.Errorf("%s: want %v, got the match %d and the records %q", calls, want, found.Match, records)
		}
	}
}

func TestEachMessageOfABatchHasItsOwnKey(t *testing.T) {
	for name, batchOf := range map[string]func(a, b string) *Call{
		"SQS": func(a, b string) *Call {
			const entry = `{"Id": "%d", "MessageBody": "paid", "MessageDeduplicationId": %q}`
			return call("POST /", fmt.Sprintf(`{"QueueUrl": "q.fifo", "Entries": [`+entry+","+entry+`]}`, 1, a, 2, b))
		},
		"SNS": func(a, b string) *Call {
			const entry = "&PublishBatchRequestEntries.member.%d.MessageDeduplicationId=%s"
			return call("POST /", fmt.Sprintf("TopicArn=t.fifo"+entry+entry, 1, a, 2, b), form)
		},
	} {
		var ledger Ledger[bool]
		var matches []Match
		for _, part := range slices.Concat(batchOf("a", "b").Parts(), batchOf("a", "c").Parts(), batchOf("c", "b").Parts()) {
			part.UseUsualKey()
			found, _ := ledger.Find(part)
			if found.Match.HasEffect() {
				ledger.Add(part, true)
			}
			matches = append(matches, found.Match)
		}
		if !slices.Equal(matches, []Match{New, New, SameKey, New, SameKey, SameKey}) {
			t.Errorf("%s: got %v", name, matches)
		}
	}
}
