package player

// An outside host of an application, whose calls are part of the outcome.

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// outside is what all outside hosts of a run have seen.
type outside struct {
	calls []state.Record
	// kept has what the servers among the hosts have accepted.
	kept []keptEffect
	// declinedAt has when each host has last declined a call.
	declinedAt map[string]time.Duration
	// declined has the moment of each such call.
	declined []observed.Period
	// reusedKeys has the first call of each source that has repeated a key with another body or
	// path.
	reusedKeys map[string]observed.ReusedKey
}

// keptEffect has a backend.Effect.Value.
type keptEffect struct {
	host  string
	value any
}

func (o *outside) lastDecline() (at time.Duration) {
	for _, declined := range o.declinedAt {
		at = max(at, declined)
	}
	return at
}

// host is state of its run, like the player.
type host struct {
	*outside
	player *Player
	name   string
	// count is that of the requests for a failure that it has dealt with.
	count int
	// ledger has the calls that have had an effect, with the answers to replay.
	ledger outbound.Ledger[*httptest.ResponseRecorder]
}

func (h *host) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	call := outbound.HTTP(h.name, r, traffic.RawBodyOf(r))
	call.UseKey(h.player.app.IdempotencyKeys[h.name])
	var answer *httptest.ResponseRecorder
	h.player.Run.Serve(func([]*history.Call) { answer = h.knownAnswer(call) })
	if answer == nil {
		answer = httptest.NewRecorder()
		traffic.Reply(h.player.app.Replies[h.name], answer, r)
		h.player.Run.Serve(func([]*history.Call) { h.answered(r, call, answer) })
	}
	maps.Copy(w.Header(), answer.Header())
	w.WriteHeader(answer.Code)
	_, _ = w.Write(answer.Body.Bytes()) // the caller may have gone
	h.player.Run.DelayReply(h.takes())
}

// decide is ServeHTTP for a backend.Host.
func (h *host) decide(effect backend.Effect) backend.Decision {
	decision := backend.Decision{Takes: h.takes()}
	h.player.Run.ServeOp(effect.Op, func([]*history.Call) {
		decision.Declined = h.declines()
		if !decision.Declined {
			h.calls = append(h.calls, effect.Record)
			h.kept = append(h.kept, keptEffect{h.name, effect.Value})
		}
	})
	return decision
}

func (h *host) takes() time.Duration { return history.EffectTakes + h.player.options.Slower }

// declines is true once for each request that asks for a failure.
func (h *host) declines() bool {
	due := h.player.workload.declines()
	if h.count >= due {
		return false
	}
	h.count++
	if h.player.app.Flow != nil { // the work of its earlier steps is over
		h.count = due
	}
	h.declined = append(h.declined, observed.Period{From: h.player.Run.Now, To: h.player.Run.Now})
	h.declinedAt[h.name] = h.player.Run.Now
	h.player.Run.Record(history.Entry{Kind: history.Decline})
	return true
}

// knownAnswer returns the answer to a call that has no effect, or nil.
func (h *host) knownAnswer(call *outbound.Call) *httptest.ResponseRecorder {
	if call.IsRead {
		return nil
	}
	if h.declines() {
		answer := httptest.NewRecorder()
		traffic.Decline(answer)
		return answer
	}
	call.At = time.Time{}.Add(h.player.Run.Now)
	found, answer := h.ledger.Find(call)
	switch found.Match {
	case outbound.SameKey:
		return answer
	case outbound.ReusedKey:
		if h.refuses(found) {
			refusal := httptest.NewRecorder()
			outbound.RefuseReusedKey(refusal)
			return refusal
		}
		if found.Name() == found.Earlier.Record.Source { // the answer of another endpoint would not fit
			return answer
		}
	}
	return nil // also for an equal PUT, since the test's handler may keep that resource
}

// refuses records the reuse of a key, and reports whether its call is refused.
func (h *host) refuses(reuse outbound.Relation) bool {
	name := reuse.Name()
	if _, ok := h.reusedKeys[name]; !ok {
		fields, diff := reuse.Difference()
		refusesKey := h.player.options.RefusesKey
		h.reusedKeys[name] = observed.ReusedKey{Source: name, Fields: fields, Diff: diff, IsRefused: refusesKey != nil && refusesKey(name)}
	}
	return h.reusedKeys[name].IsRefused
}

func (h *host) answered(r *http.Request, call *outbound.Call, answer *httptest.ResponseRecorder) {
	record := call.Record
	if call.IsRead {
		record = state.New(state.Read, record.Source)
	}
	known := func(other state.Record) bool { return other.Source == record.Source }
	found, _ := h.ledger.Find(call)
	if answer.Code >= http.StatusBadRequest || found.Match == outbound.SameResource || (call.IsRead && slices.ContainsFunc(h.calls, known)) {
		return
	}
	if seen := &h.player.seen; found.Match == outbound.FreshKey && !slices.Contains(seen.FreshKeys, record.Source) {
		seen.FreshKeys = append(seen.FreshKeys, record.Source)
	}
	if found.Match != outbound.Reverts {
		h.calls = append(h.calls, record)
	}
	reply := observed.HostReply{At: h.player.Run.Advance(), Asked: fmt.Sprint(r.URL, record.Values), Body: answer.Body.String()}
	h.player.seen.HostReplies = append(h.player.seen.HostReplies, reply)
	if call.IsRead {
		return
	}
	for _, voided := range h.ledger.Add(call, answer) {
		for i, other := range slices.Backward(h.calls) {
			if reflect.DeepEqual(other, voided) {
				h.calls = slices.Delete(h.calls, i, i+1)
				break
			}
		}
	}
}
