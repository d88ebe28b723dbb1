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
	"regexp"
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

	// isIdempotent holds for PUT and DELETE (RFC 9110, 9.2.2).
	isIdempotent bool
	header       http.Header
	// fields has the texts in its query, in its form, and at the top of its JSON body.
	fields map[string]string
	// queue is where a deduplication ID of SQS or SNS is valid, if Key is one.
	queue string
}

// HTTP describes a request with its body. The caller sets the key.
func HTTP(host string, request *http.Request, body []byte) *Call {
	c := &Call{
		isIdempotent: request.Method == http.MethodPut || request.Method == http.MethodDelete,
		header:       request.Header, fields: map[string]string{},
	}
	c.Record = state.New(state.Call, "")
	c.Record.Set(state.KeyField, request.URL.Path)
	c.addForm(request.URL.RawQuery)
	text, contentType := Decompressed(request.Header.Get("Content-Encoding"), string(body)), request.Header.Get("Content-Type")
	switch {
	case strings.HasPrefix(contentType, "application/x-www-form-urlencoded"):
		c.addForm(text)
	case IsGRPC(request.Header):
		messages, _ := Unframed(text)
		c.Record.Set("", strings.Join(messages, ""))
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

// AsksForToken reports whether the call exchanges lasting credentials for an OAuth token (RFC 6749,
// 4.4 and 6, and RFC 7523). Any other grant uses up a code.
func (c *Call) AsksForToken() bool {
	grant := c.fields["grant_type"]
	return grant == "client_credentials" || grant == "urn:ietf:params:oauth:grant-type:jwt-bearer" || c.RefreshesToken()
}

// RefreshesToken reports whether the call presents a refresh token. That lasts unless its provider
// rotates it, which no request shows.
func (c *Call) RefreshesToken() bool { return c.fields["grant_type"] == "refresh_token" }

// IsGraphQLQuery reports whether the call is an operation of GraphQL that only reads.
func (c *Call) IsGraphQLQuery() bool {
	operation, ok := OperationIn(c.fields["query"], c.fields["operationName"])
	return ok && operation.Kind != "mutation"
}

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

// usualKey matches the usual names of a key, and deduplicationID that of SQS and SNS, also in a
// batch.
var (
	usualKey        = regexp.MustCompile(`(?i)^[^.]*idempotency[_-]?key$`)
	deduplicationID = regexp.MustCompile(`^(Entries\.|PublishBatchRequestEntries\.member\.1\.)?MessageDeduplicationId$`)
)

// UsualKeyWindow is how long Stripe promises to keep a key, and is taken for every provider but SQS
// and SNS, whose deduplication interval is queueKeyWindow.
const (
	UsualKeyWindow = 24 * time.Hour
	queueKeyWindow = 5 * time.Minute
)

// KeyWindow returns how long the provider remembers the call's key after its effect.
func (c *Call) KeyWindow() time.Duration {
	if c.queue != "" {
		return queueKeyWindow
	}
	return UsualKeyWindow
}

// UseKey takes the key from the first header or field that has one of the names.
func (c *Call) UseKey(names ...string) {
	for _, name := range names {
		for _, key := range []string{c.header.Get(name), c.fields[name]} {
			if c.Key != "" || key == "" {
				continue
			}
			c.Key = key
			if deduplicationID.MatchString(name) {
				c.queue = "queue " + c.fields["QueueUrl"] + c.fields["TopicArn"]
			}
		}
	}
}

// UseUsualKey takes the key from a header or a field that is named as providers name it.
func (c *Call) UseUsualKey() {
	names := slices.Concat(slices.Sorted(maps.Keys(c.header)), slices.Sorted(maps.Keys(c.fields)))
	c.UseKey(slices.DeleteFunc(names, func(name string) bool { return !usualKey.MatchString(name) && !deduplicationID.MatchString(name) })...)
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
