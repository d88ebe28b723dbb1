package outbound

import (
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Match says how a call relates to those that have had an effect.
type Match int

// The matches.
const (
	New          Match = iota
	SameKey            // it repeats a call with its idempotency key
	SameResource       // it repeats a PUT or a DELETE, and nothing has changed that resource since
	ReusedKey          // an earlier call has its key, but another path or body
	FreshKey           // an earlier call is equal, but has another key
	ExpiredKey         // it repeats a call with its key, which the provider has forgotten
	OtherContent       // an earlier PUT or DELETE has its path, but another query or body
	Reverts            // it repeats a PUT or a DELETE, and so undoes what later calls have done to that resource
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
	// isVoid says that the resource has been set back to before the call, or that the call has done
	// that. Its key is still known.
	isVoid bool
}

// Add records a call that has had an effect. A call that Reverts adds no record. Instead it voids
// the calls that it overwrites, whose records Add returns: so a retry that repeats all its writes
// to a resource leaves the records of a single attempt, and one that stops halfway lacks the rest.
func (l *Ledger[Answer]) Add(call *Call, answer Answer) (voided []state.Record) {
	found, _ := l.Find(call)
	for i := len(l.entries) - 1; found.Match == Reverts && l.entries[i].call != found.Earlier; i-- {
		if e := &l.entries[i]; !e.isVoid && call.overwrites(e.call) {
			e.isVoid = true
			voided = append(voided, e.call.Record)
		}
	}
	l.entries = append(l.entries, entry[Answer]{call, answer, found.Match == Reverts})
	return voided
}

// Records describes the calls whose effects last, in their order.
func (l *Ledger[Answer]) Records() (records []state.Record) {
	for _, e := range l.entries {
		if !e.isVoid {
			records = append(records, e.call.Record)
		}
	}
	return records
}

// Find compares a call with the ledger, and returns the answer that the earlier call has got.
func (l *Ledger[Answer]) Find(call *Call) (found Relation, first Answer) {
	found.Call = call
	hasChanged := false // the call's resource, after the entry
	for _, e := range slices.Backward(l.entries) {
		match := call.match(e.call)
		switch {
		case match == SameResource && hasChanged && e.isVoid:
			match = New
		case match == SameResource && hasChanged:
			match = Reverts
		case e.call.mayChange(call):
			hasChanged = true
		}
		if slices.Index(precedence, match) > slices.Index(precedence, found.Match) {
			found.Match, found.Earlier, first = match, e.call, e.answer
		}
	}
	return found, first
}

// precedence ends with the match that decides, if a call has several. Among equal ones the latest
// does.
var precedence = []Match{New, OtherContent, FreshKey, ExpiredKey, Reverts, SameResource, ReusedKey, SameKey}

func (c *Call) match(earlier *Call) Match {
	hasKey := c.hasKeyOf(earlier)
	isKnown := hasKey && c.At.Sub(earlier.At) < c.KeyWindow()
	if !hasKey && !c.isIdempotent() && (c.Key == "" || earlier.Key == "") {
		return New
	}
	isEqual := c.hasPathOf(earlier) && outcome.SameContent(c.Record, earlier.Record)
	isRepeat := hasKey && (isEqual || c.queue != "") // SQS and SNS drop a repeat without looking at it
	switch {
	case isKnown && isRepeat:
		return SameKey
	case isKnown:
		return ReusedKey
	case c.isIdempotent() && isEqual:
		return SameResource
	case isRepeat:
		return ExpiredKey
	case isEqual:
		return FreshKey
	case c.isIdempotent() && c.hasPathOf(earlier):
		return OtherContent
	}
	return New
}

// isIdempotent holds for PUT and DELETE, which replace the state of their resource (RFC 9110, 9.3).
func (c *Call) isIdempotent() bool {
	return c.method == http.MethodPut || c.method == http.MethodDelete
}

// overwrites reports whether nothing remains of an earlier call. A POST may have done anything.
func (c *Call) overwrites(earlier *Call) bool {
	return c.resource == earlier.resource && (earlier.isIdempotent() || earlier.method == http.MethodPatch)
}

// mayChange reports whether the call is for another's resource, for a part of it such as
// /orders/1/status, or deletes or replaces the whole that it is a part of.
func (c *Call) mayChange(other *Call) bool {
	isWithin := func(part, whole url.URL) bool {
		return part.Host == whole.Host && strings.HasPrefix(part.Path+"/", strings.TrimSuffix(whole.Path, "/")+"/")
	}
	return isWithin(c.resource, other.resource) || (c.isIdempotent() && isWithin(other.resource, c.resource))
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
