package engine

import (
	"context"
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
)

// core is what every part of an engine uses: its options, its way to the machine and to the
// database, and whether it is closing.
type core struct {
	options     Options
	host        host.Host
	store       store.Store
	collections collections
	codec       payload.Codec
	telemetry   telemetry
	observer    observe.Observer // nil in production

	// parts of many commands, built once
	ofGroup   bson.E // what belongs to the consumer group
	leaseEnd  bson.D // the end of a handler's lease that begins now
	briefly   bson.D // a tenth of a lease from now: the margin of deadline
	aLeaseAgo bson.D

	// of all database calls and handlers; cancelled when Close gives up waiting
	context context.Context
	cancel  context.CancelCauseFunc
	// of what ends as soon as closing begins: the change stream, and pauses after errors
	open context.Context
	stop context.CancelCauseFunc

	// the server's clock when the engine was opened, and what the monotonic clock said then
	opened     time.Time
	openedAt   time.Duration
	lastSecond uint32 // that a reply has told

	missingIndexes map[string]time.Duration // by name: until when it is not hinted; looked up only

	closing bool
	tasks   int         // running tasks
	spare   []*exchange // that no command uses
	idle    host.Signal
	streams bool // the database has change streams, and the options allow them
}

func newCore(options Options) (*core, error) {
	c := &core{
		options: options,
		host:    options.Host,
		store:   options.Store,
		collections: collections{
			events:        options.CollectionPrefix + ".events",
			subscriptions: options.CollectionPrefix + ".subscriptions",
			deliveries:    options.CollectionPrefix + ".deliveries",
			history:       options.CollectionPrefix + ".history",
		},
		missingIndexes: map[string]time.Duration{},

		ofGroup:   is("consumerGroup", options.ConsumerGroup),
		leaseEnd:  endAfter(options.LockTimeout),
		briefly:   endAfter(options.LockTimeout / 10),
		aLeaseAgo: endAfter(-options.LockTimeout),
	}
	c.observer, _ = options.Host.(observe.Observer)
	c.context, c.cancel = context.WithCancelCause(context.Background())
	c.open, c.stop = context.WithCancelCause(c.context)
	codec, err := store.CodecOf(options.Store)
	if err != nil {
		return nil, fmt.Errorf("fencepost: %w", err)
	}
	c.codec = payload.New(codec)
	c.telemetry, err = newTelemetry(options.Meter, options.Tracer)
	return c, err
}

type collections struct {
	events, subscriptions, deliveries, history string
}

// task starts a task that Close waits for.
func (c *core) task(name string, run func()) {
	c.tasks++
	c.host.Go(name, func() {
		defer func() {
			c.tasks--
			c.idle.Broadcast()
		}()
		run()
	})
}

// exchange is a command under way. Commands are large and frequent, so their memory is used again.
type exchange struct {
	ctx     context.Context
	command store.Command
	reply   store.Reply
	err     error
	send    func()
}

// roundTrip sends one command, outside the turn.
func (c *core) roundTrip(ctx context.Context, command store.Command) (store.Reply, error) {
	var x *exchange
	if last := len(c.spare) - 1; last >= 0 {
		x, c.spare = c.spare[last], c.spare[:last]
	} else {
		x = &exchange{}
		x.send = func() { x.reply, x.err = c.store.Run(x.ctx, x.command) }
	}
	x.ctx, x.command = ctx, command
	c.host.GiveWay(x.send)

	reply, err := x.reply, x.err
	c.hearTime(reply.Time)
	*x = exchange{send: x.send}
	c.spare = append(c.spare, x)
	if err != nil {
		return reply, fmt.Errorf("fencepost: %s: %w", command.Point, err)
	}
	return reply, nil
}

// findOne answers nil if nothing matched.
func (c *core) findOne(ctx context.Context, command store.Command) (bson.D, error) {
	command.Kind, command.Limit = store.Find, 1
	reply, err := c.run(ctx, command)
	if err != nil || len(reply.Documents) == 0 {
		return nil, err
	}
	return reply.Documents[0], nil
}

// serverNow is about the time by the server's clock. It decides when documents expire: by the wall
// clock of a publisher that is behind, an event could be gone before anybody has seen it.
func (c *core) serverNow() time.Time { return c.opened.Add(c.host.Monotonic() - c.openedAt) }

// hearTime corrects it. The monotonic clock can stand still while the machine does. To hear each
// second once is enough: from then on the clock goes on by itself.
func (c *core) hearTime(at bson.Timestamp) {
	if at.T <= c.lastSecond {
		return
	}
	c.lastSecond = at.T
	if behind := time.Unix(int64(at.T), 0).Sub(c.serverNow()); behind > 0 {
		c.opened = c.opened.Add(behind)
	}
}

// report passes an error that no caller gets to OnError, which may do what it likes.
func (c *core) report(err error) {
	if err == nil || err == errBatchFailed {
		return
	}
	c.host.GiveWay(func() {
		defer func() { host.Rethrow(recover()) }()
		c.options.OnError(err)
	})
}

// supervise runs one pass of a loop, reports its error, and turns a panic into an error: a worker
// never dies silently.
func (c *core) supervise(pass func() error) (err error) {
	defer func() { c.report(err) }()
	defer func() {
		if value := recover(); value != nil {
			host.Rethrow(value)
			err = fmt.Errorf("fencepost: %s: %s", protocol.Panicked, describe(value))
		}
	}()
	return pass()
}

// shortestPause is the least that a loop waits after an error.
const shortestPause = 10 * time.Millisecond

// pauseAfter waits before a loop that has failed so many times in a row tries again, so that a
// database that refuses or does not answer is not asked without pause: at first for a fraction of
// the poll interval, in the end for all of it.
func (c *core) pauseAfter(failures int) {
	first := max(shortestPause, c.options.PollInterval/64)
	_ = c.host.Sleep(c.open, min(c.options.PollInterval, first<<min(failures-1, 6)))
}
