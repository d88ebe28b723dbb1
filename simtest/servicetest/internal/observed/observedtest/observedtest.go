// Package observedtest writes the observation of a run without faults, for tests of the decisions
// that are made from one.
package observedtest

import (
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// The programs of a written run.
const (
	API    = "api"
	Worker = "worker"
)

// Request is sent to API, and is accepted. A request by GET is a read, and any other is a step.
type Request struct {
	Route, Body, Reply string
	// Handling has the calls of API before the answer, and Background the calls of Worker after it.
	Handling, Background []observed.Call
	// HostReply is what an outside host answers before the handling, or "".
	HostReply string
}

// Reads returns a call that reads a table.
func Reads(table string) []observed.Call {
	call := observed.Call{Uses: []operation.Use{{Object: table}}}
	call.Backend = "postgres"
	return []observed.Call{call}
}

// Writes returns a call that changes a table.
func Writes(table string) []observed.Call {
	call := observed.Call{Uses: []operation.Use{{Object: table, Writes: true}}, Writes: true, MayWrite: true, Changes: true, IsDurable: true}
	call.Backend = "postgres"
	if table == window.Files {
		call.Backend = faultspec.Files
	}
	return []observed.Call{call}
}

// Updates returns two calls, which read a table and then change it.
func Updates(table string) []observed.Call { return append(Reads(table), Writes(table)...) }

// Run sends the requests an hour apart, so that each has finished its work. Each event takes 1 s.
func Run(requests ...Request) *observed.Observation {
	w := &writer{}
	w.State.Records = []state.Record{}
	w.Started = w.tick()
	w.Begun = w.tick()
	for _, r := range requests {
		w.now.Time += time.Hour
		w.send(r)
	}
	w.Idle = w.tick()
	return &w.Observation
}

type writer struct {
	observed.Observation
	now history.Moment
	// reads counts the reads since the last step.
	reads int
}

func (w *writer) tick() history.Moment {
	w.now.Event++
	w.now.Time += time.Second
	return w.now
}

func (w *writer) send(r Request) {
	sent := observed.Copy{Number: len(w.Steps) + len(w.Reads) + 1, Released: w.tick(), Tries: 1, IsDone: true, IsAccepted: true}
	sent.Submitted = sent.Released
	if r.HostReply != "" {
		w.HostReplies = append(w.HostReplies, observed.HostReply{At: w.tick(), Body: r.HostReply})
	}
	w.call(API, r.Handling)
	sent.Answered = w.tick()
	w.call(Worker, r.Background)

	method, target, _ := strings.Cut(r.Route, " ")
	s := observed.Step{
		Name: r.Route, Route: r.Route, Role: API, Copies: []observed.Copy{sent},
		Request: observed.Request{URL: "http://" + API + target, Target: target, Body: r.Body},
		Reply:   history.Reply{Status: 200, Body: r.Reply},
	}
	s.Answer.IsAccepted = true
	if method == "GET" {
		w.reads++
		s.Place = history.Place{Step: len(w.Steps) - 1, Read: w.reads}
		w.Reads = append(w.Reads, s)
		return
	}
	w.reads = 0
	s.Place = history.Place{Step: len(w.Steps)}
	w.Steps = append(w.Steps, s)
}

func (w *writer) call(process string, calls []observed.Call) {
	for _, call := range calls {
		call.Process = process
		call.Moment = w.tick()
		w.Calls = append(w.Calls, call)
	}
}
