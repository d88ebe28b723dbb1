package observed

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/protocol"
)

// Step is a request with what has come of it.
type Step struct {
	// Name is unique in its run. Route is Name without the position that a repeated name gets.
	Name, Route string
	Place       history.Place
	// Role names the processes that get it.
	Role    string
	Request Request
	Copies  []Copy
	Answer  outcome.Answer
	// Reply is the answer that accepts it, or else the last one. Error is "" in the first case.
	Reply history.Reply
	Error string
	// Again is the answer that accepts a further copy, or nil.
	Again *history.Reply `json:",omitempty"`
	// IsDecoded says that a status may only stand for an error of gRPC or GraphQL.
	IsDecoded bool `json:",omitempty"`
	// AcceptsPart says that its body has ended early, and was answered with a success.
	AcceptsPart bool `json:",omitempty"`
}

// Request is what a step sends. Target is the part of its URL after the host.
type Request struct {
	Method            string `json:",omitempty"`
	URL, Target, Body string
	Header            map[string][]string
}

// Copy is one sender's tries at a step.
type Copy struct {
	// Number counts the copies of all requests in a run, from 1.
	Number int
	// Released is when the scene has asked for it, Submitted when its first try began, and Answered
	// when its last try ended.
	Released, Submitted, Answered history.Moment
	Tries                         int
	// Tried is when its last try began.
	Tried time.Duration
	// IsDone says that the sender has left it at its last answer.
	IsDone, IsAccepted bool
	// GivesUp says that the scene has cut its first try short.
	GivesUp bool
	// Error is the last one that says something about the request. Status is that error's, or 0.
	Error  string
	Status int
	// RefusedAt is when it has last got a status that does not accept it.
	RefusedAt   time.Duration
	RefusedWith int
	// HasErred says that some try has got the status 500.
	HasErred bool
}

// AsksForRetry reports whether a status below 500 tells a client that another try may succeed.
func AsksForRetry(status int) bool {
	passing := []int{http.StatusRequestTimeout, http.StatusConflict, http.StatusTooEarly, http.StatusTooManyRequests}
	return slices.Contains(passing, status)
}

// Overlaps reports whether two copies were under way at the same time.
func (c Copy) Overlaps(other Copy) bool {
	return other.Submitted.Event < c.Answered.Event && c.Submitted.Event < other.Answered.Event
}

// IsSent reports whether the step has a copy.
func (s Step) IsSent() bool { return len(s.Copies) > 0 }

// Released returns that moment of its first copy.
func (s Step) Released() history.Moment { return s.Copies[0].Released }

// Answered returns that moment of its first copy.
func (s Step) Answered() history.Moment { return s.Copies[0].Answered }

// IsDuring reports whether a call was made while its first copy was under way.
func (s Step) IsDuring(c Call) bool {
	return s.IsSent() && s.Released().Event <= c.Event && c.Event <= s.Answered().Event
}

// IsAcceptedTwice reports whether several of its copies were accepted.
func (s Step) IsAcceptedTwice() bool {
	return len(slices.DeleteFunc(slices.Clone(s.Copies), func(c Copy) bool { return !c.IsAccepted })) > 1
}

var errorParameter = regexp.MustCompile(`[?&#]error=[^&]`)

// RedirectsToError reports whether its answer sends the client on with the parameter "error".
func (s Step) RedirectsToError() bool {
	return slices.ContainsFunc(s.Reply.Header["Location"], errorParameter.MatchString)
}

// Call is a call of a program, other than one that it also makes while it is idle.
type Call struct {
	injection.Visit
	operation.Op
	history.Moment
	// Uses has its tables, collections or keys.
	Uses []operation.Use
	// Writes says that it is a write, and Changes that others can see an effect of it.
	Writes, Changes bool
	// MayWrite also holds if its reply does not tell.
	MayWrite bool
	// Target is the chief one as the state names it, or the outside call. IsDurable says that the
	// call has changed that, and that its transaction has committed.
	Target    string
	IsDurable bool
	// Rows counts those that a statement on tables has read or written.
	Rows int64
	// HasFailed says that the program has got an error.
	HasFailed bool
	// OnFile describes an operation on a file, with the file's name.
	OnFile string
	// IsHandshake says that it only looks after its connection.
	IsHandshake bool
	// Period is the time between two such calls of the idle application, or 0.
	Period time.Duration
	// Lines are those of the user's code, from the innermost. Stacks are costly, so they are set
	// only if the player was asked for them.
	Lines []outcome.Line
}

// IsRead reports whether the call has only looked at some data.
func (c Call) IsRead() bool { return len(c.Uses) > 0 && !c.MayWrite }

// ContentOf returns the parts of an answer that a client may use in its later requests.
func ContentOf(r history.Reply) string {
	return strings.Join(slices.Concat([]string{protocol.Decompressed(r.Header, r.Body)}, r.Header["Location"], r.Header["Set-Cookie"], r.Header["Etag"]), "\n")
}

// Timestamp matches a time in the format of RFC 3339, or of SQL.
var Timestamp = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)?`)

var keyName = regexp.MustCompile(`(?i)idempoten[a-z]*[-_.]?(key|id|token)`)

// HasKey reports whether the request has an idempotency key, in a header or in a field.
func (r Request) HasKey() bool {
	for name, values := range r.Header {
		if keyName.MatchString(name) && strings.Join(values, "") != "" {
			return true
		}
	}
	mayHaveKey := strings.Contains(strings.ToLower(r.Body), "idempoten") // much faster on an upload
	return keyField.MatchString(r.Target) || (mayHaveKey && keyField.MatchString(r.Body))
}

// LastWriteWins holds for a PUT or a DELETE without a key. HTTP gives a server no way to tell a
// late copy from a new request, so the copy rightly undoes the steps since.
func (r Request) LastWriteWins() bool {
	return (r.Method == http.MethodPut || r.Method == http.MethodDelete) && !r.HasKey()
}

// keyField matches such a name before a value of JSON, of a form or of a part.
var keyField = regexp.MustCompile(keyName.String() + `("\s*:\s*("[^"]|\d)|=[^&]|"\r\n\r\n[^\r])`)
