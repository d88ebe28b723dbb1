package servicetest

// An outside host of an application, whose calls are part of the outcome.

import (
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
)

// host is state of its run, like the driver.
type host struct {
	driver *serviceDriver
	name   string
	// declined counts the calls that it has declined.
	declined int
	// answers has those to replay, by their idempotency keys.
	answers map[string]keptAnswer
}

type keptAnswer struct {
	call   state.Record
	answer *httptest.ResponseRecorder
}

func (h *host) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d := h.driver
	call := h.recordOf(r)
	key := r.Header.Get(d.service.IdempotencyKeys[h.name])
	var answer *httptest.ResponseRecorder
	d.run.Serve(func([]*history.Call) { answer = h.knownAnswer(r, call, key) })
	if answer == nil {
		answer = httptest.NewRecorder()
		reply(d.service.Replies[h.name], answer, r)
		d.run.Serve(func([]*history.Call) { h.answered(r, call, key, answer) })
	}
	maps.Copy(w.Header(), answer.Header())
	w.WriteHeader(answer.Code)
	_, _ = w.Write(answer.Body.Bytes()) // the caller may have gone
	d.run.DelayReply(h.takes())
}

// decide is ServeHTTP for a backend.Host.
func (h *host) decide(effect backend.Effect) backend.Decision {
	d := h.driver
	decision := backend.Decision{Takes: h.takes()}
	d.run.ServeOp(effect.Op, func([]*history.Call) {
		decision.Declined = h.declines()
		if !decision.Declined {
			d.calls = append(d.calls, effect.Record)
		}
	})
	return decision
}

func (h *host) takes() time.Duration {
	if probe := h.driver.probe; probe != nil {
		return history.EffectTakes + probe.slower
	}
	return history.EffectTakes
}

// declines is true once for each request that asks for a failure.
func (h *host) declines() bool {
	failing := slices.DeleteFunc(slices.Clone(h.driver.requests), func(r *request) bool { return !r.fails })
	times := len(failing)
	if h.driver.script.Name == hostFails && len(h.driver.steps) == 0 && h.driver.begun.IsSet() { // a flow without a request
		times = 1
	}
	if h.declined >= times {
		return false
	}
	h.declined++
	h.driver.declinedAt[h.name] = h.driver.run.Now
	h.driver.run.Record(history.Entry{Kind: history.Decline})
	return true
}

// knownAnswer returns the answer to a call that has no effect, or nil.
func (h *host) knownAnswer(r *http.Request, call state.Record, key string) *httptest.ResponseRecorder {
	if !isRead(r) && h.declines() {
		answer := httptest.NewRecorder()
		decline(answer)
		return answer
	}
	kept, isRepeat := h.answers[r.URL.Path+" "+key]
	if isRepeat && !isRead(r) && !outcome.SameContent(kept.call, call) {
		h.driver.reusedKeys[call.Source] = true
	}
	return kept.answer
}

func (h *host) answered(r *http.Request, call state.Record, key string, answer *httptest.ResponseRecorder) {
	d := h.driver
	known := func(other state.Record) bool { return other.Source == call.Source }
	if answer.Code >= http.StatusBadRequest || (isRead(r) && slices.ContainsFunc(d.calls, known)) {
		return
	}
	d.calls = append(d.calls, call)
	if key == "" || isRead(r) {
		return
	}
	if h.answers == nil {
		h.answers = map[string]keptAnswer{}
	}
	h.answers[r.URL.Path+" "+key] = keptAnswer{call, answer}
}

func (h *host) recordOf(r *http.Request) state.Record {
	call := state.New(state.Call, r.Method+" "+h.name+state.General(r.URL.Path))
	if isRead(r) {
		call.Kind = state.Read
		return call
	}
	call.Set(state.KeyField, r.URL.Path)
	setForm(&call, r.URL.RawQuery)
	switch body := string(bodyOf(r)); {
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
