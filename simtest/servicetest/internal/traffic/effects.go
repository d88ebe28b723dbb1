package traffic

// Seeing the effects that a test has named.

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/protocol"
)

// Counters has the function that counts each effect of a request, by the effect's name.
type Counters map[string]func(id string) int

// Names lists the effects in order.
func (c Counters) Names() []string { return slices.Sorted(maps.Keys(c)) }

// Check validates the entries.
func (c Counters) Check() error {
	for _, name := range c.Names() {
		if name == "" || c[name] == nil {
			return fmt.Errorf("the entry %q of Effects needs a name and a function", name)
		}
	}
	return nil
}

// Recount returns a check that fails only for a negative count. It counts after each write, so that
// it knows which call has had an effect, or has undone one.
func (t *Traffic) Recount(all Counters) func() error {
	names := all.Names()
	return func() error {
		t.Run.Advance()
		causes, changed := t.Run.Causes()
		if !changed || t.Run.Closing {
			return nil
		}
		for _, r := range t.Requests {
			for _, name := range names {
				count := all[name](r.ID)
				if count < 0 {
					return fmt.Errorf("it has returned %d for %s", count, r.ID)
				}
				t.counted(r, name, count, causes)
			}
		}
		return nil
	}
}

func (t *Traffic) counted(r *Request, name string, count int, causes []*history.Call) {
	known := len(r.EffectsNamed(name))
	for range known - count {
		t.Run.Record(history.Entry{Kind: history.Undo, Key: r.Name, Text: name, Causes: causes})
	}
	for range count - known {
		t.Happened(r, name, causes)
	}
}

// Happened records an effect of a request.
func (t *Traffic) Happened(r *Request, name string, causes []*history.Call) {
	if len(r.EffectsNamed(name)) == 0 {
		t.Active = max(t.Active, t.Run.Now)
	}
	t.Run.Record(history.Entry{Kind: history.Effect, Key: r.Name, Text: name, Causes: causes})
	t.noteOvertaking(r)
}

// noteOvertaking asks for a follow-up in which a request that a fault holds up goes on just after
// another has had its effect. A longer fault would make it time out, and start afresh.
func (t *Traffic) noteOvertaking(by *Request) {
	for _, r := range t.Requests {
		if d := r.Deliveries[0]; r != by && !r.Checks && d.Submitted.IsSet() && !d.IsDone() && !d.HasFailed() {
			t.Run.TakenOver(d.Replicas[0])
		}
	}
}

// BodyOf returns the body of a request to an outside host without its compression, and leaves it
// readable as it was.
func BodyOf(r *http.Request) []byte {
	return []byte(protocol.Decompressed(r.Header, string(RawBodyOf(r))))
}

// RawBodyOf is BodyOf with the compression.
func RawBodyOf(r *http.Request) []byte {
	raw, _ := io.ReadAll(r.Body) // it is in memory
	r.Body = io.NopCloser(bytes.NewReader(raw))
	return raw
}

// IsRead reports whether a request is meant to change nothing.
func IsRead(method string) bool { return method == http.MethodGet || method == http.MethodHead }

// Reply answers as the test's handler does, or else with an empty object.
func Reply(handler http.Handler, w http.ResponseWriter, r *http.Request) {
	if handler != nil {
		handler.ServeHTTP(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprint(w, "{}")
}

// Decline answers as a host does that fails once.
func Decline(w http.ResponseWriter) {
	http.Error(w, "the effect fails once, as the test intends", http.StatusServiceUnavailable)
}
