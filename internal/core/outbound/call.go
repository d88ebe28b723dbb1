// Package outbound has the rules by which calls to outside services count: what a call is named,
// whether it only reads, and when a provider takes it for a repeat. The tests of applications and
// the crash table of a worker share them.
package outbound

import (
	"compress/gzip"
	"compress/zlib"
	"encoding/binary"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Call is a request to an outside host, or a mail.
type Call struct {
	// Record describes it as package outcome compares it. Its source is the call's name, as in
	// "POST pay.example/charges". It has no headers, which hold credentials and differ in each try.
	Record state.Record
	// IsRead says that the call has no effect, by the standard that it follows.
	IsRead bool
	// Key is its idempotency key, or "".
	Key string
	// At is when it has arrived, on any clock that the calls of one ledger share.
	At time.Time

	method string // empty for a mail
	header http.Header
	// resource is its host, its path and its query.
	resource url.URL
	// body is its decompressed body, and message that of gRPC without its frame.
	body, message string
	// fields has the texts in its query, in its form, and at the top of its JSON body.
	fields map[string]string

	// Key is valid at its whole host, unless it is a deduplication ID for a queue of SQS or SNS, or
	// the user has scoped it to an endpoint.
	queue, endpoint string
	window          time.Duration // see SetKeyWindow
}

// HTTP describes a request with its body. The caller sets the key.
func HTTP(host string, request *http.Request, body []byte) *Call {
	c := &Call{method: request.Method, header: request.Header, fields: map[string]string{}}
	c.Record = state.New(state.Call, "")
	c.Record.Set(state.KeyField, request.URL.Path)
	c.addForm(request.URL.RawQuery)
	query := url.Values{}
	for name, value := range c.fields {
		query.Set(name, value)
	}
	c.resource = url.URL{Host: host, Path: request.URL.Path, RawQuery: query.Encode()}
	text, contentType := Decompressed(request.Header.Get("Content-Encoding"), string(body)), request.Header.Get("Content-Type")
	c.body = text
	switch {
	case strings.HasPrefix(contentType, "application/x-www-form-urlencoded"):
		c.addForm(text)
	case IsGRPC(request.Header):
		messages, _ := Unframed(text)
		c.message = strings.Join(messages, "")
		c.Record.Set("", c.message)
	case text != "":
		c.Record.Values = append(c.Record.Values, state.Value{Text: text, Type: contentType})
		c.addJSON("", []byte(text))
	}
	c.Record.Source = request.Method + " " + host + state.General(request.URL.Path) + state.Safe(c.AWSOperation())
	c.IsRead = IsSafe(request.Method) || c.AsksForToken() || c.IsGraphQLQuery()
	return c
}

// IsSafe reports whether a method is meant to change nothing (RFC 9110, 9.2.1).
func IsSafe(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
}

// IsGRPC reports whether a request is a call of gRPC.
func IsGRPC(header http.Header) bool {
	return strings.HasPrefix(header.Get("Content-Type"), "application/grpc")
}

// Field returns the text of a field of the query or the body, or "".
func (c *Call) Field(name string) string { return c.fields[name] }

// lastingGrants are those of OAuth that use nothing up (RFC 6749, 4.3, 4.4 and 6, and RFC 7522,
// 7523 and 8693). The others of these standards present a code, which is valid once.
var lastingGrants = []string{
	"password", "client_credentials", "refresh_token", "urn:ietf:params:oauth:grant-type:saml2-bearer",
	"urn:ietf:params:oauth:grant-type:jwt-bearer", "urn:ietf:params:oauth:grant-type:token-exchange",
}

// AsksForToken reports whether the call exchanges lasting credentials for an OAuth token.
func (c *Call) AsksForToken() bool { return slices.Contains(lastingGrants, c.fields["grant_type"]) }

// RefreshesToken reports whether the call presents a refresh token. That lasts unless its provider
// rotates it, which no request shows.
func (c *Call) RefreshesToken() bool { return c.fields["grant_type"] == "refresh_token" }

// IsGraphQLQuery reports whether the call is an operation of GraphQL that only reads, or a batch of
// nothing but those.
func (c *Call) IsGraphQLQuery() bool {
	requests := c.GraphQLBatch()
	if len(requests) == 0 {
		requests = []GraphQLRequest{{c.fields["query"], c.fields["operationName"]}}
	}
	return !slices.ContainsFunc(requests, func(request GraphQLRequest) bool {
		operation, ok := OperationIn(request.Query, request.OperationName)
		return !ok || operation.Kind == "mutation"
	})
}

// GraphQLRequest is the text of a document, and the name of one of its operations.
type GraphQLRequest struct{ Query, OperationName string }

// GraphQLBatch reads a body that is a list as a batch of requests.
func (c *Call) GraphQLBatch() (requests []GraphQLRequest) {
	_ = json.Unmarshal([]byte(c.body), &requests) // an item that is no request stays empty
	return requests
}

// IsMail reports whether the call is a mail by SMTP.
func (c *Call) IsMail() bool { return strings.HasPrefix(c.Record.Source, state.AnyMail+" ") }

// IsGRPC reports whether the call is one of gRPC.
func (c *Call) IsGRPC() bool { return IsGRPC(c.header) }

// AWSOperation returns the name of an operation that AWS takes at the path "/", or "".
func (c *Call) AWSOperation() string {
	if c.Record.Get(state.KeyField) != "/" {
		return ""
	}
	if target := c.header.Get("X-Amz-Target"); target != "" || !strings.HasPrefix(c.header.Get("Authorization"), "AWS4-") {
		return target
	}
	return c.fields["Action"]
}

func (c *Call) addForm(text string) {
	form, _ := url.ParseQuery(text) // a damaged form counts as far as it goes
	for _, name := range slices.Sorted(maps.Keys(form)) {
		if !strings.HasPrefix(name, "X-Amz-") { // the signature of a presigned URL
			c.fields[name] = strings.Join(form[name], ",")
			c.Record.Set(name, c.fields[name])
		}
	}
}

// addJSON names a nested field by its path, as in "data.requestId". The items of a list share
// theirs.
func (c *Call) addJSON(path string, raw json.RawMessage) {
	var object map[string]json.RawMessage
	var list []json.RawMessage
	var text string
	switch {
	case json.Unmarshal(raw, &object) == nil:
		for name, value := range object {
			c.addJSON(strings.TrimPrefix(path+"."+name, "."), value)
		}
	case json.Unmarshal(raw, &list) == nil:
		for _, item := range list {
			c.addJSON(path, item)
		}
	case path == "": // the body is no JSON
	case json.Unmarshal(raw, &text) == nil:
		c.fields[path] = strings.TrimPrefix(c.fields[path]+","+text, ",")
	default:
		c.fields[path] = strings.TrimPrefix(c.fields[path]+","+string(raw), ",")
	}
}

// Decompressed undoes a Content-Encoding. It returns any other body as it is.
func Decompressed(encoding, body string) string {
	var reader io.Reader
	var err error
	switch strings.ToLower(encoding) {
	case "gzip":
		reader, err = gzip.NewReader(strings.NewReader(body))
	case "deflate":
		reader, err = zlib.NewReader(strings.NewReader(body))
	default:
		return body
	}
	if err != nil {
		return body
	}
	plain, _ := io.ReadAll(reader) // a damaged body counts as far as it goes
	return string(plain)
}

// Unframed reads each message of gRPC, which follows its flags and its length. gRPC-Web and the
// streams of Connect have their status in a last frame.
func Unframed(body string) (messages []string, last string) {
	const headerSize, isCompressed = 5, 1
	for len(body) >= headerSize {
		flags := body[0]
		length := uint64(binary.BigEndian.Uint32([]byte(body[1:headerSize])))
		end := min(headerSize+length, uint64(len(body)))
		content := body[headerSize:end]
		if flags&isCompressed != 0 {
			content = Decompressed("gzip", content)
		}
		if flags > isCompressed {
			return messages, content
		}
		messages = append(messages, content)
		body = body[end:]
	}
	return messages, ""
}
