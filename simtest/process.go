package simtest

import (
	"context"
	"fmt"
	"reflect"

	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/simtest/internal/plugin"
)

// Process is the handle that [World.Go] passes to a main function. Each restart gets a new one.
type Process struct {
	world       *World
	core        *world.Process
	incarnation int
	contact     *world.Instance
	plugin      plugin.Process
}

// Go adds a process whose main function is ordinary Go: goroutines, timers, contexts and channels
// work as usual, in virtual time.
//
// The process exits when main returns. If main returns an error or panics, the process restarts a
// second later. After a crash, main runs again from the beginning. State that must survive a crash
// belongs in a database, or in a variable declared outside main.
//
// The context is cancelled by SIGTERM, and when the run ends: see [World.Until] and Options.Limit.
//
// Under the deterministic runtime (see [Main]), name is also the process's host name, and a panic
// is a violation. Without it, no goroutine may wait for a mutex whose holder is blocked.
func (w *World) Go(name string, main func(ctx context.Context, p *Process) error) {
	if main == nil {
		panic(fmt.Sprintf("simtest: process %q has no main function", name))
	}
	w.addReplica(name, reflect.ValueOf(main))
	if w.ordinary = true; w.isolate {
		main = w.isolated(main)
	}
	w.addProcess(name, func(ctx context.Context, p *Process) error { return w.runMain(ctx, p, main) })
}

func (w *World) newProcess(name string) *Process {
	p := w.core.Process(name)
	return &Process{world: w, core: p, incarnation: p.Incarnation(), contact: p.Instance()}
}

// Name returns the name of the process.
func (p *Process) Name() string {
	if p != nil {
		return p.core.Name()
	}
	// A program and a server of World.Serve report without a Process.
	if current := simos.Current(); world.InstanceOf(current) != nil {
		return current.Host()
	}
	return "a server"
}

// Life returns the number of this incarnation: 1 at the first start, and one more after each
// restart.
func (p *Process) Life() int { return p.incarnation }

// Note adds a line to the timeline. A handler of [World.Serve] has no process: with a nil p, Note
// does nothing.
func (p *Process) Note(text string) {
	if p != nil {
		p.contact.Remark(text)
	}
}

// Wait blocks until ctx is cancelled, as it is at the end of the run. Call it at the end of a
// service's main function, after starting its background work. A main function that is in Wait does
// not keep the run from ending.
func (p *Process) Wait(ctx context.Context) {
	p.core.Settled()
	<-ctx.Done()
}
