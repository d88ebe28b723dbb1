package player

// The reports of the built-in worker.

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/builtin"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// reportKinds lists the events that a process can report, each with its injection point, if any.
// A side effect is not among them, since the director decides its result.
var reportKinds = []struct {
	kind  journal.Kind
	point string
	data  func() journal.Data
}{
	{journal.HandlerStarted, protocol.HandlerStart, func() journal.Data { return &journal.Attempt{} }},
	{journal.HandlerEnded, protocol.HandlerEnd, func() journal.Data { return &journal.Attempt{} }},
	{journal.HandlerCancelled, "", func() journal.Data { return &journal.Attempt{} }},
	{journal.Answered, "", func() journal.Data { return &journal.Reply{} }},
	{journal.ErrorReported, "", func() journal.Data { return &journal.Problem{} }},
	{journal.EngineOpened, "", func() journal.Data { return &journal.Engine{} }},
	{journal.Subscribed, "", func() journal.Data { return &journal.Subscription{} }},
	{journal.Unsubscribed, "", func() journal.Data { return &journal.Subscription{} }},
	{journal.Published, "", func() journal.Data { return &journal.Publication{} }},
	{journal.ProcessClosed, "", func() journal.Data { return &journal.Problem{} }},
}

// maxUnsettled is the backlog above which publishers are throttled.
const maxUnsettled = 1000

// ServeHTTP receives a report, or the call of a handler.
func (p *Process) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if strings.HasSuffix(request.URL.Path, handlerPath) {
		p.serveHandler(w, request)
		return
	}
	var report builtin.Report
	if err := json.NewDecoder(request.Body).Decode(&report); err != nil {
		http.Error(w, fmt.Sprintf("not a report: %v", err), http.StatusBadRequest)
		return
	}
	if report.Kind == journal.EffectPerformed.String() {
		p.serveEffect(w, request, report)
		return
	}
	if !p.handleReport(report) {
		panic(http.ErrAbortHandler) // hangs up
	}
	if report.Kind == journal.Published.String() {
		p.throttle()
	}
	w.WriteHeader(http.StatusNoContent)
}

// serveEffect treats the side effect of a built-in handler as that of one which posts its event.
func (p *Process) serveEffect(w http.ResponseWriter, request *http.Request, report builtin.Report) {
	var effect journal.Effect
	if err := json.Unmarshal(report.Data, &effect); err != nil {
		http.Error(w, fmt.Sprintf("not an effect: %v", err), http.StatusBadRequest)
		return
	}
	defer p.run.Disturb()() // a round must not end during a handler
	switch err := p.performEffect(request.Context(), report.Task, PostedEvent{ID: effect.Key, Attempt: effect.Number}, &effect); {
	case errors.Is(err, scenarios.ErrDeclined):
		w.WriteHeader(builtin.Declined)
	case err != nil:
		panic(http.ErrAbortHandler) // hangs up
	}
}

// throttle blocks a publisher until the workers catch up, which adapts the load to the machine.
func (p *Process) throttle() {
	r := p.run
	for !p.IsDead() && r.Context.Err() == nil && r.Journal.Unsettled() > maxUnsettled {
		rig.Sleep(r.Context, rig.PollInterval)
	}
}

// handleReport returns whether to respond.
func (p *Process) handleReport(report builtin.Report) bool {
	if report.Kind == builtin.Goroutines {
		count, err := strconv.ParseInt(string(report.Data), 10, 64)
		p.goroutines.Store(count)
		return err == nil
	}
	for _, known := range reportKinds {
		if known.kind.String() == report.Kind {
			data := known.data()
			return json.Unmarshal(report.Data, data) == nil && p.report(report.Task, known.kind, known.point, data)
		}
	}
	return false
}

// report records an event of the process, and injects the faults that are due at its point. It
// returns false if the process has died, or the event was an effect that is lost.
func (p *Process) report(taskName string, kind journal.Kind, point string, data journal.Data) bool {
	r := p.run
	r.busy.RLock()
	defer r.busy.RUnlock()
	task := r.Journal.Task(p.actor, taskName)
	recordOnce := sync.OnceValue(func() (isEffective bool) {
		r.Journal.Report(p.actor, journal.Event{Kind: kind, Process: p.Index, Task: task, Data: data})
		p.noteVisit(history.Visit{Point: point, IsEffective: true})
		return true
	})
	// A handler has started, whatever fault fires now. Only the built-in worker reports early
	// enough for a crash to prevent that.
	preventsStart := func(f faults.Fault) bool {
		return f.Kind == faults.Crash && f.Position == faults.Before && f.Point == point
	}
	if kind == journal.HandlerStarted && !(r.options.Service.IsBuiltIn() && slices.ContainsFunc(r.Faults.Remaining(), preventsStart)) {
		recordOnce()
	}
	if p.withFaults(point, task, recordOnce, func() {}) == Answered {
		return true
	}
	if p.IsDead() || point == protocol.Effect {
		return false // an effect is an external message, and can be lost
	}
	return recordOnce()
}
