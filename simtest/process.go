package simtest

import (
	"context"
	"fmt"
	"net"
	"sync"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/mongodriver"
)

// Process is the handle that [World.Go] passes to a main function. It provides the process's
// clients. Each restart gets a new one.
type Process struct {
	world       *World
	sim         *sim.Process
	incarnation int
	client      *mongo.Client
	connecting  sync.Mutex

	contact *sim.Contact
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
	if w.ordinary = true; w.isolate {
		main = w.isolated(main)
	}
	w.World.Go(name, func(ctx context.Context, p *sim.Process) error {
		return w.runMain(ctx, &Process{world: w, sim: p, incarnation: p.Incarnation(), contact: p.Contact()}, main)
	})
}

// Name returns the name of the process.
func (p *Process) Name() string {
	if p != nil {
		return p.sim.Name()
	}
	// A program and a server of World.Serve report without a Process.
	if current := simos.Current(); current != nil && contactOf(current) != nil {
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

// Mongo returns the process's client for the simulated MongoDB. It is the official driver,
// including its retries. Only the options of the first call apply, and server addresses in them are
// ignored. It panics if the options are invalid.
func (p *Process) Mongo(opts ...*options.ClientOptions) *mongo.Client {
	p.contact.Here()    // a crashed incarnation must not get the next one's client
	p.connecting.Lock() // several goroutines of the process may call Mongo
	defer p.connecting.Unlock()
	if p.client == nil {
		client, err := p.world.clients.Connect(p.sim, opts...)
		if err != nil {
			panic(err)
		}
		p.client = client
	}
	return p.client
}

// Database returns the default database of [Process.Mongo], which [Documents] reads and
// [World.Insert] seeds.
func (p *Process) Database() *mongo.Database { return p.Mongo().Database(sim.Database) }

// URI returns a connection string for code that creates its own client, with either version of the
// MongoDB driver. Without [Main], the client also needs [Process.Dialer]:
//
//	client, err := mongo.Connect(options.Client().ApplyURI(p.URI()).SetDialer(p.Dialer()))
func (p *Process) URI() string {
	p.contact.Here()
	return p.world.clients.URI(p.sim)
}

// Dialer returns a dialer that connects a MongoDB client to the simulated world.
func (p *Process) Dialer() mongodriver.Dialer {
	if simos.Available() { // other addresses go to the simulated network
		return mongodriver.Dialer{Next: &net.Dialer{}}
	}
	return mongodriver.Dialer{}
}

// Engine opens an event delivery engine on the simulated MongoDB. It is closed when the process
// exits.
func (p *Process) Engine(ctx context.Context, options engine.Options) (*engine.Engine, error) {
	return p.sim.Open(ctx, options)
}

// EngineOptions returns options that connect an engine to the simulated world. Use it for a service
// that calls [engine.Open] itself.
func (p *Process) EngineOptions(options engine.Options) engine.Options { return p.sim.Options(options) }

// Store returns an engine Store that shares the client of [Process.Mongo]. An event that is
// published with the context of one of that client's transactions is part of the transaction.
func (p *Process) Store() Store { return mongodriver.Store(p.sim, p.Mongo()) }

// Wait blocks until ctx is cancelled, as it is at the end of the run. Call it at the end of a
// service's main function, after starting its background work. A main function that is in Wait does
// not keep the run from ending.
func (p *Process) Wait(ctx context.Context) {
	p.sim.Settled()
	<-ctx.Done()
}
