package outbound

import (
	"io"
	"net/http"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Match says how a call relates to those that have had an effect.
type Match int

// The matches. Only a call that is New or has a FreshKey has an effect of its own.
const (
	New          Match = iota
	SameKey            // it repeats a call with its idempotency key
	SameResource       // it repeats a PUT or a DELETE
	ReusedKey          // an earlier call has its key, but another path or body
	FreshKey           // an earlier call is equal, but has another key
)

// HasEffect reports whether a provider acts on such a call.
func (m Match) HasEffect() bool { return m == New || m == FreshKey }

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

// Find compares a call with the ledger. For a known key or resource it returns the first answer.
func (l *Ledger[Answer]) Find(call *Call) (match Match, first Answer) {
	for _, e := range l.entries {
		if call.Key == "" || !e.call.hasKeyOf(call) {
			continue
		}
		if call.queue == "" && !e.call.equals(call) { // SQS and SNS drop a repeat without looking at it
			return ReusedKey, e.answer
		}
		return SameKey, e.answer
	}
	for _, e := range l.entries {
		switch {
		case call.isIdempotent && e.call.equals(call):
			return SameResource, e.answer
		case call.Key != "" && e.call.Key != "" && e.call.equals(call):
			return FreshKey, first
		}
	}
	return New, first
}

func (c *Call) hasKeyOf(other *Call) bool {
	return c.Key == other.Key && c.queue == other.queue && state.HostOf(c.Record.Source) == state.HostOf(other.Record.Source)
}

func (c *Call) equals(other *Call) bool {
	a, b := c.Record, other.Record
	return a.Source == b.Source && a.Get(state.KeyField) == b.Get(state.KeyField) && outcome.SameContent(a, b)
}

// RefuseReusedKey answers a call with a ReusedKey, as the IETF's draft on Idempotency-Key asks.
func RefuseReusedKey(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusUnprocessableEntity)
	const body = `{"error":{"type":"idempotency_error","message":"this idempotency key was used for another request"}}`
	_, _ = io.WriteString(w, body) // the caller may have gone
}
