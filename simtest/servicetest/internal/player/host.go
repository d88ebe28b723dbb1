package player

// An outside host of an application, whose calls are part of the outcome.

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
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
	// reusedKeys has the sources of the calls that have repeated a key with another body.
	reusedKeys map[string]bool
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
	// answers has those to replay, by their idempotency keys.
	answers map[string]keptAnswer
}

type keptAnswer struct {
	call   state.Record
	answer *httptest.ResponseRecorder
}

func (h *host) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	call := h.recordOf(r)
	key := r.Header.Get(h.player.app.IdempotencyKeys[h.name])
	var answer *httptest.ResponseRecorder
	h.player.Run.Serve(func([]*history.Call) { answer = h.knownAnswer(r, call, key) })
	if answer == nil {
		answer = httptest.NewRecorder()
		traffic.Reply(h.player.app.Replies[h.name], answer, r)
		h.player.Run.Serve(func([]*history.Call) { h.answered(r, call, key, answer) })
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
func (h *host) knownAnswer(r *http.Request, call state.Record, key string) *httptest.ResponseRecorder {
	if !traffic.IsRead(r.Method) && h.declines() {
		answer := httptest.NewRecorder()
		traffic.Decline(answer)
		return answer
	}
	kept, isRepeat := h.answers[r.URL.Path+" "+key]
	if isRepeat && !traffic.IsRead(r.Method) && !outcome.SameContent(kept.call, call) {
		h.reusedKeys[call.Source] = true
	}
	return kept.answer
}

func (h *host) answered(r *http.Request, call state.Record, key string, answer *httptest.ResponseRecorder) {
	known := func(other state.Record) bool { return other.Source == call.Source }
	if answer.Code >= http.StatusBadRequest || (traffic.IsRead(r.Method) && slices.ContainsFunc(h.calls, known)) {
		return
	}
	h.calls = append(h.calls, call)
	reply := observed.HostReply{At: h.player.Run.Advance(), Asked: fmt.Sprint(r.URL, call.Values), Body: answer.Body.String()}
	h.player.seen.HostReplies = append(h.player.seen.HostReplies, reply)
	if key == "" || traffic.IsRead(r.Method) {
		return
	}
	if h.answers == nil {
		h.answers = map[string]keptAnswer{}
	}
	h.answers[r.URL.Path+" "+key] = keptAnswer{call, answer}
}

func (h *host) recordOf(r *http.Request) state.Record {
	call := state.New(state.Call, r.Method+" "+h.name+state.General(r.URL.Path))
	if traffic.IsRead(r.Method) {
		call.Kind = state.Read
		return call
	}
	call.Set(state.KeyField, r.URL.Path)
	setForm(&call, r.URL.RawQuery)
	switch body := string(traffic.BodyOf(r)); {
	case strings.HasPrefix(r.Header.Get("Content-Type"), "application/x-www-form-urlencoded"):
		setForm(&call, body)
	case body != "":
		call.Values = append(call.Values, state.Value{Text: body, Type: r.Header.Get("Content-Type")})
	}
	return call
}

func setForm(call *state.Record, text string) {
	form, _ := url.ParseQuery(text) // a damaged form counts as far as it goes
	for _, name := range slices.Sorted(maps.Keys(form)) {
		call.Set(name, strings.Join(form[name], ","))
	}
}
