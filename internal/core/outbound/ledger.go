package outbound

import (
	"io"
	"net/http"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Match says how a call relates to those that have had an effect.
type Match int

// The matches.
const (
	New          Match = iota
	SameKey            // it repeats a call with its idempotency key
	SameResource       // it repeats a PUT or a DELETE
	ReusedKey          // an earlier call has its key, but another path or body
	FreshKey           // an earlier call is equal, but has another key
	ExpiredKey         // it repeats a call with its key, which the provider has forgotten
	OtherContent       // an earlier PUT or DELETE has its path, but another query or body
)

// HasEffect reports whether a provider acts on such a call.
func (m Match) HasEffect() bool { return m != SameKey && m != SameResource && m != ReusedKey }

// Relation is the match of a call. Earlier is the call that it matches, and nil if it is New.
type Relation struct {
	Match         Match
	Call, Earlier *Call
}

// Name is that of the call.
func (r Relation) Name() string { return r.Call.Record.Source }

// Difference names the fields in which the two calls differ, and shows their values without
// secrets.
func (r Relation) Difference() (fields, diff []string) {
	if !r.Call.hasPathOf(r.Earlier) {
		return []string{"the path"}, nil
	}
	return outcome.ContentDiff(r.Earlier.Record, r.Call.Record)
}

// Ledger has the calls that have had an effect, each with its answer. The zero value has none.
type Ledger[Answer any] struct{ entries []entry[Answer] }

type entry[Answer any] struct {
	call   *Call
	answer Answer
}

// Add records a call that has had an effect.
func (l *Ledger[Answer]) Add(call *Call, answer Answer) {
	l.entries = append(l.entries, entry[Answer]{call, answer})
}

// Records describes the calls, in their order.
func (l *Ledger[Answer]) Records() (records []state.Record) {
	for _, e := range l.entries {
		records = append(records, e.call.Record)
	}
	return records
}

// Find compares a call with the ledger, and returns the answer that the earlier call has got.
func (l *Ledger[Answer]) Find(call *Call) (found Relation, first Answer) {
	found.Call = call
	for _, e := range slices.Backward(l.entries) {
		if match := call.match(e.call); slices.Index(precedence, match) > slices.Index(precedence, found.Match) {
			found.Match, found.Earlier, first = match, e.call, e.answer
		}
	}
	return found, first
}

// precedence ends with the match that decides, if a call has several. Among equal ones the latest
// does.
var precedence = []Match{New, OtherContent, FreshKey, ExpiredKey, SameResource, ReusedKey, SameKey}

func (c *Call) match(earlier *Call) Match {
	hasKey := c.Key != "" && c.hasKeyOf(earlier)
	isKnown := hasKey && c.At.Sub(earlier.At) < c.KeyWindow()
	if !hasKey && !c.isIdempotent && (c.Key == "" || earlier.Key == "") {
		return New
	}
	isEqual := c.hasPathOf(earlier) && outcome.SameContent(c.Record, earlier.Record)
	isRepeat := hasKey && (isEqual || c.queue != "") // SQS and SNS drop a repeat without looking at it
	switch {
	case isKnown && isRepeat:
		return SameKey
	case isKnown:
		return ReusedKey
	case c.isIdempotent && isEqual:
		return SameResource
	case isRepeat:
		return ExpiredKey
	case isEqual:
		return FreshKey
	case c.isIdempotent && c.hasPathOf(earlier):
		return OtherContent
	}
	return New
}

func (c *Call) hasKeyOf(other *Call) bool {
	return c.Key == other.Key && c.queue == other.queue && state.HostOf(c.Record.Source) == state.HostOf(other.Record.Source)
}

func (c *Call) hasPathOf(other *Call) bool {
	a, b := c.Record, other.Record
	return a.Source == b.Source && a.Get(state.KeyField) == b.Get(state.KeyField)
}

// RefuseReusedKey answers a call with a ReusedKey, as the IETF's draft on Idempotency-Key asks.
func RefuseReusedKey(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusUnprocessableEntity)
	const body = `{"error":{"type":"idempotency_error","message":"this idempotency key was used for another request"}}`
	_, _ = io.WriteString(w, body) // the caller may have gone
}
