package simtest

import (
	"context"
	"fmt"
	"net"
	"sync"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/runtime/simos"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/mongodriver"
)

// Process is one incarnation of a simulated process, as its main function sees it.
type Process struct {
	world      *World
	sim        *sim.Process
	life       int
	client     *mongo.Client
	connecting sync.Mutex

	contact *sim.Contact
}

// Go adds a process whose main function is ordinary Go: goroutines, timers, contexts and channels
// work as always, and time is virtual. As in any program, the process ends when main returns; with
// an error, or after a panic, it is started again a second later. After a crash main runs again,
// from the beginning, so what must outlive the process is kept outside.
//
// Under the deterministic runtime (see Main) the name is also the process's host name, and a panic
// is a finding. Without it, no goroutine may wait for a mutex whose holder is blocked.
//
// The context is cancelled by SIGTERM, and when the run is over: when all main functions have
// returned, and at the latest after Options.Limit.
func (w *World) Go(name string, main func(ctx context.Context, p *Process) error) {
	if main == nil {
		panic(fmt.Sprintf("simtest: process %q has no main function", name))
	}
	w.ordinary = true
	w.World.Go(name, func(ctx context.Context, p *sim.Process) error {
		return main(ctx, &Process{world: w, sim: p, life: p.Incarnation(), contact: p.Contact()})
	})
}

// Name returns the name of the process.
func (p *Process) Name() string {
	if p == nil { // what a server of Serve has done
		return "a server"
	}
	return p.sim.Name()
}

// Life counts the incarnations of the process from 1.
func (p *Process) Life() int { return p.life }

// Mongo returns the process's client of the world's MongoDB: MongoDB's own driver, with its
// retries. The options are those of its first call; what they say of servers means nothing. It
// panics if they cannot be.
func (p *Process) Mongo(opts ...*options.ClientOptions) *mongo.Client {
	p.contact.Here()    // otherwise the dead would get a client of the next life
	p.connecting.Lock() // goroutines of the process may ask at the same time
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

// Database returns the database of the client that World.Documents shows.
func (p *Process) Database() *mongo.Database { return p.Mongo().Database(sim.Database) }

// URI returns a connection string for code that connects by itself, with either version of
// MongoDB's driver. Without Main, the client needs Dialer too:
//
//	client, err := mongo.Connect(ctx, options.Client().ApplyURI(p.URI()).SetDialer(p.Dialer()))
func (p *Process) URI() string {
	p.contact.Here()
	return p.world.clients.URI(p.sim)
}

// Dialer leads the connections of a client to the simulated world.
func (p *Process) Dialer() mongodriver.Dialer {
	if simos.Available() { // other addresses lead into the simulated network
		return mongodriver.Dialer{Next: &net.Dialer{}}
	}
	return mongodriver.Dialer{}
}

// Engine opens an engine of package engine, which is closed when the process ends.
func (p *Process) Engine(ctx context.Context, options engine.Options) (*engine.Engine, error) {
	return p.sim.Open(ctx, options)
}

// EngineOptions is for a service that opens its engine itself: what it gives to engine.Open leads
// into the world.
func (p *Process) EngineOptions(options engine.Options) engine.Options { return p.sim.Options(options) }

// Store returns a Store for engines that shares the client of Mongo: what is published with the
// context of one of the client's transactions belongs to the transaction.
func (p *Process) Store() Store { return mongodriver.Store(p.sim, p.Mongo()) }

// Wait returns when the run is over. The run does not wait for a main function that is here, so
// this is where a service waits that has started all it does.
func (p *Process) Wait(ctx context.Context) {
	p.sim.Settled()
	<-ctx.Done()
}
