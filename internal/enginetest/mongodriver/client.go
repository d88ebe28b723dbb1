// Package mongodriver runs MongoDB's official driver inside a simulation. The driver's code runs in
// the coroutines of simulated processes, and its messages go one at a time through
// internal/backend/mongo/wire to the model, under the world's scheduler and faults. It is the
// harness's own; users want [simtest].
//
// It has two uses. [Through] connects an engine to the model by the production path:
// engine/store/mongostore, the driver and the wire protocol. [Clients] gives simulated processes a
// *mongo.Client, so that a production handler, transactions included, can be tested in every crash
// window.
//
// The driver sees a lost request or reply as a network error, so its retryable reads and writes and
// its change stream resumption are exercised. Its session and request ids are random, and affect
// neither the journal nor any decision.
//
// The driver's real-time timers do not work in virtual time: a client Timeout is refused, and
// contexts must not have a deadline. Session.WithTransaction waits a few real milliseconds before a
// retry; the matching virtual time passes before the driver sees the error.
package mongodriver

import (
	"errors"
	"fmt"
	"sync/atomic"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/enginetest/port"
	"github.com/fencepost-sim/fencepost/sim"
)

// Clients makes clients for the processes of one world. They all talk to the world's model.
type Clients struct {
	world    *sim.World
	server   *wire.Server
	hello    bson.D // fetched up front, because processes connect concurrently
	helloErr error
	changed  atomic.Pointer[func()] // wakes the world's waiting commands
	hosts    []host                 // handed out by URI
	used     map[string][]string    // the databases in which commands have named a collection
}

// In returns the clients of a world.
func In(w *sim.World) *Clients {
	c := &Clients{world: w, used: map[string][]string{}}
	options := wire.Options{Model: w.Model(), Now: w.ServerNow, Router: w.Router, Changed: func() { (*c.changed.Load())() }}
	for i := range w.Members() {
		options.Hosts = append(options.Hosts, fmt.Sprintf("member-%d:27017", i+1))
	}
	c.server = wire.NewServer(options)
	reply, err := w.Model().Run(w.ServerNow(), "admin", store.Command{Kind: store.Hello})
	c.hello, c.helloErr = reply.Document, err
	return c
}

// DatabasesOf lists the databases in which the clients have used a collection so far.
func (c *Clients) DatabasesOf(collection string) []string { return c.used[collection] }

// bindChanged stores the connection's Changed, which is equivalent for all connections of a world.
func (c *Clients) bindChanged(connection port.Connection) {
	changed := connection.Changed
	c.changed.Store(&changed)
}

// ErrTimeout is returned by Connect for options with a Timeout, which the driver would measure in
// real time.
var ErrTimeout = errors.New("mongodriver: a client in a simulated world has no Timeout")

// Connect returns a client for the process's current incarnation. Only that incarnation's tasks
// (its main function and handlers) may call Connect or use the client. Each command is an injection
// point, named by PointOf.
//
// Connection and server options are ignored. The client needs no Disconnect.
func (c *Clients) Connect(p *sim.Process, opts ...*options.ClientOptions) (*mongo.Client, error) {
	merged := options.MergeClientOptions(opts...)
	if merged.Timeout != nil && !c.world.InBubble() {
		return nil, fmt.Errorf("%w: it is %v", ErrTimeout, *merged.Timeout)
	}
	connected := &client{world: c.world, connection: connect(p), server: c.server, used: c.used}
	c.bindChanged(connected.connection)
	if c.helloErr != nil {
		return nil, fmt.Errorf("mongodriver: hello: %w", c.helloErr)
	}
	if err := newDeployment(connected, c.hello).install(merged); err != nil {
		return nil, fmt.Errorf("mongodriver: %w", err)
	}
	return mongo.Connect(merged)
}

func connect(p *sim.Process) port.Connection { return p.Host().(port.Host).Connect() }

// PointOf returns the injection point of a client's command, for example "driver.insert" or
// "driver.commitTransaction".
func PointOf(command string) string { return "driver." + command }

// PointGetMore is the injection point of the getMore commands of an engine's change stream. The
// journal shows only their faults, not the commands.
var PointGetMore = PointOf("getMore")
