package servicetest

// Seeing the effects that a test has named.

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/history"
)

// counters has the function that counts each effect of a request, by the effect's name.
type counters map[string]func(id string) int

func (c counters) names() []string { return slices.Sorted(maps.Keys(c)) }

func (c counters) check() error {
	for _, name := range c.names() {
		if name == "" || c[name] == nil {
			return fmt.Errorf("the entry %q of Effects needs a name and a function", name)
		}
	}
	return nil
}

// recount returns a check that fails only for a negative count. It counts after each write, so that
// it knows which call has had an effect, or has undone one.
func (t *traffic) recount(all counters) func() error {
	names := all.names()
	return func() error {
		t.run.Advance()
		causes, changed := t.run.Causes()
		if !changed || t.run.Closing {
			return nil
		}
		for _, r := range t.requests {
			for _, name := range names {
				count := all[name](r.id)
				if count < 0 {
					return fmt.Errorf("it has returned %d for %s", count, r.id)
				}
				t.counted(r, name, count, causes)
			}
		}
		return nil
	}
}

func (t *traffic) counted(r *request, name string, count int, causes []*history.Call) {
	known := len(r.EffectsNamed(name))
	for range known - count {
		t.run.Record(history.Entry{Kind: history.Undo, Key: r.Name, Text: name, Causes: causes})
	}
	for range count - known {
		t.happened(r, name, causes)
	}
}

func (t *traffic) happened(r *request, name string, causes []*history.Call) {
	if len(r.EffectsNamed(name)) == 0 {
		t.active = max(t.active, t.run.Now)
	}
	t.run.Record(history.Entry{Kind: history.Effect, Key: r.Name, Text: name, Causes: causes})
	t.noteOvertaking(r)
}

// noteOvertaking asks for a follow-up in which a request that a fault holds up goes on just after
// another has had its effect. A longer fault would make it time out, and start afresh.
func (t *traffic) noteOvertaking(by *request) {
	for _, r := range t.requests {
		if d := r.deliveries[0]; r != by && !r.checks && d.Submitted.IsSet() && !d.IsDone() && !d.HasFailed() {
			t.run.TakenOver(d.replicas[0])
		}
	}
}

// bodyOf returns the body of a request to an outside host without its compression, and leaves it
// readable as it was.
func bodyOf(r *http.Request) []byte {
	raw, _ := io.ReadAll(r.Body) // it is in memory
	r.Body = io.NopCloser(bytes.NewReader(raw))
	var reader io.Reader
	var err error
	switch strings.ToLower(r.Header.Get("Content-Encoding")) {
	case "gzip":
		reader, err = gzip.NewReader(bytes.NewReader(raw))
	case "deflate":
		reader, err = zlib.NewReader(bytes.NewReader(raw))
	default:
		return raw
	}
	if err != nil {
		return raw
	}
	plain, _ := io.ReadAll(reader) // a damaged body counts as far as it goes
	return plain
}

func isRead(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// reply answers as the test's handler does, or else with an empty object.
func reply(handler http.Handler, w http.ResponseWriter, r *http.Request) {
	if handler != nil {
		handler.ServeHTTP(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprint(w, "{}")
}

func decline(w http.ResponseWriter) {
	http.Error(w, "the effect fails once, as the test intends", http.StatusServiceUnavailable)
}
