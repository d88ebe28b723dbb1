package sim

import (
	"context"
	"slices"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim/internal/port"
	"github.com/fencepost-sim/fencepost/sim/mongosim"
)

// The injection points around a handler.
//
// Deprecated: fault plans name points by their text, such as "effect.perform".
const (
	PointHandlerStart = protocol.HandlerStart
	PointEffect       = protocol.Effect
	PointHandlerEnd   = protocol.HandlerEnd
)

// HandlerPoints lists the points around a handler, in order.
//
// Deprecated: explore.Windows lists the points that a run reaches.
var HandlerPoints = slices.Clone(protocol.UserSteps)

// Handle returns the handler.
//
// Deprecated: engines in a simulated process instrument their handlers themselves.
func Handle[T any](_ *Process, handler engine.Handler[T]) engine.Handler[T] { return handler }

// Subscribe subscribes to the topic.
//
// Deprecated: use [engine.Topic.Subscribe].
func Subscribe[T any](ctx context.Context, _ *Process, eng *engine.Engine, topic engine.Topic[T],
	options engine.SubscribeOptions, handler engine.Handler[T]) (*engine.Subscription, error) {
	return topic.Subscribe(ctx, eng, options, handler)
}

// Unsubscribe ends the subscription.
//
// Deprecated: use [engine.Subscription.Unsubscribe].
func Unsubscribe(_ *Process, _ *engine.Engine, subscription *engine.Subscription) {
	subscription.Unsubscribe()
}

// Deprecated: connect through package mongodriver.
type (
	// Connection links one incarnation of a process to the database.
	Connection struct{ connection }
	// Feed is a change stream with faults applied.
	Feed struct{ port.Feed }
	// Message is one command on its way to the database.
	Message = port.Message
)

// KindWatch is the Kind of a Message that opens a change stream.
//
// Deprecated: connect through package mongodriver.
const KindWatch = port.KindWatch

// Connect returns the connection of the process's current incarnation.
//
// Deprecated: connect through package mongodriver.
func (p *Process) Connect() *Connection { return &Connection{connection{p, p.instance}} }

// Process returns the connection's process.
func (c *Connection) Process() *Process { return c.process }

// NewFeed returns a feed of the stream. If a fault breaks it, it fails with the error broken.
func (c *Connection) NewFeed(model *mongosim.Stream, broken error) *Feed {
	return &Feed{c.connection.NewFeed(model, broken)}
}

// Changed wakes the commands that wait for a change in the database.
//
// Deprecated: the world and package mongodriver call it themselves.
func (w *World) Changed() { w.core.Changed() }
