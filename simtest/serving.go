package simtest

// Whose call a server of World.Serve is handling. Only the deterministic runtime can tell.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// servedCall is a call whose handler is running.
type servedCall struct {
	goroutine, process int
	began              finding.Effect
}

// beginServing is called on a handler's goroutine, just after the caller's task has started it.
func (w *World) beginServing(caller *world.Instance) (end func()) {
	if !simos.Available() {
		return func() {}
	}
	events := w.core.Journal().Events
	call := &servedCall{goroutine: simos.CurrentGoroutine(), process: caller.Process().Index()}
	call.began.Event = len(events)
	for _, event := range slices.Backward(events) {
		if event.Kind == journal.Resumed && event.Process == call.process {
			call.began.Task = event.Task
			break
		}
	}
	w.serving = append(w.serving, call)
	return func() {
		w.serving = slices.DeleteFunc(w.serving, func(other *servedCall) bool { return other == call })
	}
}

// servedNow returns the call that the calling goroutine handles, or nil.
func (w *World) servedNow() *servedCall {
	goroutine := simos.CurrentGoroutine()
	for _, call := range w.serving {
		if call.goroutine == goroutine {
			return call
		}
	}
	return nil
}

// callerOfServer returns the number of the process for which a server's goroutine works, or 0. For
// one that a handler has started, or that reads a connection, that is the last to reach any server.
func (w *World) callerOfServer() int {
	if call := w.servedNow(); call != nil {
		return call.process
	}
	events := w.core.Journal().Events
	for i, event := range slices.Backward(events) {
		if j := slices.IndexFunc(w.serving, func(call *servedCall) bool { return call.began.Event > i }); j >= 0 {
			return w.serving[j].process
		}
		if reply, ok := event.Data.(*journal.Reply); ok && event.Kind == journal.Applied && w.isOutside(reply.Point) {
			return event.Process
		}
	}
	return 0
}

// isOutside reports whether a point is a request or a packet to something that is no process or
// store of the world.
func (w *World) isOutside(point string) bool {
	op := operation.At(point)
	sends := op.Backend == faultspec.Network && !slices.Contains(w.core.Journal().Processes, op.Peer)
	return sends || op.Backend == faultspec.HTTP
}

// effectOf returns where in the journal the effect is that a report stands for. It is zero if that
// is unknown.
func (w *World) effectOf(p *Process) finding.Effect {
	if p == nil && (!simos.Available() || simos.Current() == nil) {
		return finding.Effect{}
	}
	if p == nil && world.InstanceOf(simos.Current()) == nil {
		if call := w.servedNow(); call != nil {
			return call.began
		}
	}
	return finding.Effect{Event: len(w.core.Journal().Events)}
}
