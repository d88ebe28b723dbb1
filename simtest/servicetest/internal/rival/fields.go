package rival

// The values in the path, the query and the body of a request.

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Request has the parts of a step that a rival may change. Target is its URL after the host.
type Request struct {
	Target, Body string
	Header       http.Header
}

// field is one value. It is replaced in place, so that all other bytes of the request stay.
type field struct {
	// id is the same in every run, and label is the name of the value, or the segment before it.
	id, label, value string
	isInBody         bool
	from, to         int
	encode           func(string) string
}

func (r Request) fields() []field {
	path, query, _ := strings.Cut(r.Target, "?")
	all := append(inPath(path), inForm(query, len(path)+1)...)
	for _, f := range r.inBody() {
		f.isInBody = true
		all = append(all, f)
	}
	counts := map[string]int{}
	for i := range all {
		f := &all[i]
		f.label = state.General(f.label)
		counts[f.label]++
		f.id = f.label
		if count := counts[f.label]; count > 1 {
			f.id = fmt.Sprint(f.label, ".", count)
		}
	}
	return all
}

func (r Request) inBody() []field {
	switch kind := r.Header.Get("Content-Type"); {
	case r.Header.Get("Content-Encoding") != "":
	case json.Valid([]byte(r.Body)):
		return inJSON(r.Body)
	case strings.HasPrefix(kind, "application/x-www-form-urlencoded"):
		return inForm(r.Body, 0)
	case strings.HasPrefix(kind, "multipart/form-data"):
		return inParts(r.Body)
	}
	return nil
}

// inPath leaves out the first segment, which names the route.
func inPath(path string) (all []field) {
	from, label := 0, ""
	for segment := range strings.SplitSeq(path, "/") {
		if value, err := url.PathUnescape(segment); err == nil && label != "" {
			all = append(all, field{label: label, value: value, from: from, to: from + len(segment), encode: url.PathEscape})
		}
		from += len(segment) + 1
		label = segment
	}
	return all
}

func inForm(form string, from int) (all []field) {
	for pair := range strings.SplitSeq(form, "&") {
		name, text, hasValue := strings.Cut(pair, "=")
		if value, err := url.QueryUnescape(text); err == nil && hasValue {
			all = append(all, field{label: name, value: value, from: from + len(name) + 1, to: from + len(pair), encode: url.QueryEscape})
		}
		from += len(pair) + 1
	}
	return all
}

// nextScalar finds the next string or number in valid JSON. from is negative if there is none.
func nextScalar(body string, after int) (from, to int) {
	skipped := strings.IndexAny(body[after:], `"-0123456789`)
	if skipped < 0 {
		return -1, -1
	}
	from = after + skipped
	if body[from] != '"' {
		return from, len(body) - len(strings.TrimLeft(body[from:], "0123456789.eE+-"))
	}
	for to = from + 1; body[to] != '"'; to++ {
		if body[to] == '\\' {
			to++
		}
	}
	return from, to + 1
}

func inJSON(body string) (all []field) {
	label := "item"
	for from, to := nextScalar(body, 0); from >= 0; from, to = nextScalar(body, to) {
		f := field{label: label, value: body[from:to], from: from, to: to, encode: verbatim}
		if isKey := strings.HasPrefix(strings.TrimLeft(body[to:], " \t\r\n"), ":"); isKey {
			label = body[from+1 : to-1]
			continue
		}
		if json.Unmarshal([]byte(f.value), &f.value) == nil {
			f.encode = quoted
		}
		all = append(all, f)
	}
	return all
}

// part matches the name of a part, and then the name of its file or its one line of text.
var part = regexp.MustCompile(`form-data; name="([^"]+)"(?:; filename="([^"]+)"|\r\n\r\n([^\r]*)\r\n--)`)

func inParts(body string) (all []field) {
	for _, at := range part.FindAllStringSubmatchIndex(body, -1) {
		from, to := max(at[4], at[6]), max(at[5], at[7])
		all = append(all, field{label: body[at[2]:at[3]], value: body[from:to], from: from, to: to, encode: verbatim})
	}
	return all
}

func verbatim(text string) string { return text }

func quoted(text string) string {
	encoded, _ := json.Marshal(text) // a string has no error
	return string(encoded)
}

// with takes the request's fields, and new values by their ids.
func (r Request) with(fields []field, values map[string]string) Request {
	replaced := func(text string, isBody bool) string {
		var edited strings.Builder
		end := 0
		for _, f := range fields {
			if value, changes := values[f.id]; changes && f.isInBody == isBody {
				edited.WriteString(text[end:f.from] + f.encode(value))
				end = f.to
			}
		}
		return edited.String() + text[end:]
	}
	r.Target = replaced(r.Target, false)
	r.Body = replaced(r.Body, true)
	return r
}
