package mongodriver

import (
	"context"
	"encoding/binary"
	"errors"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/internal/enginetest/port"
	"github.com/fencepost-sim/fencepost/sim"
)

// client is the simulation's state for one driver client.
type client struct {
	world      *sim.World
	connection port.Connection
	server     *wire.Server
	used       map[string][]string // see Clients
	links      map[int]*wire.Link  // by member
	retries    int                 // consecutive exchanges that the driver will retry
	committed  map[string]int64    // last committed txnNumber, by session
	dialed     *atomic.Bool        // whether its URI was dialed; nil without a URI
	ownMonitor bool                // connected by URI, so the driver runs its own monitor
}

// link returns the connection to the member that the process believes is primary.
func (c *client) link() *wire.Link {
	member := c.connection.Member()
	if c.links[member] == nil {
		if c.links == nil {
			c.links = map[int]*wire.Link{}
		}
		c.links[member] = c.server.Link(member)
	}
	return c.links[member]
}

// command holds the fields of a request that decide how it is routed.
type command struct {
	name, collection string
	database         string
	changeStream     bool   // opens a change stream
	session          string // random, chosen by the driver
	preference       string // read preference mode; empty for the primary
}

var errMalformed = errors.New("mongodriver: the driver sent something other than a command")

func parse(request []byte) (c command, err error) {
	if len(request) <= bodyAt {
		return c, errMalformed
	}
	if !isMessage(request) { // the initial handshake uses OP_QUERY
		return command{name: "hello"}, nil
	}
	body := bson.Raw(request[bodyAt:])
	first, err := body.IndexErr(0)
	if err != nil {
		return c, errMalformed
	}
	c.name = first.Key()
	c.collection, _ = first.Value().StringValueOK()
	c.database, _ = body.Lookup("$db").StringValueOK()
	if _, id, ok := body.Lookup("lsid", "id").BinaryOK(); ok {
		c.session = string(id)
	}
	c.preference, _ = body.Lookup("$readPreference", "mode").StringValueOK()
	if c.preference == "primaryPreferred" { // what a direct connection sends for primary reads
		c.preference = ""
	}
	if c.name == "getMore" {
		c.collection, _ = body.Lookup("collection").StringValueOK()
	}
	if c.name == "aggregate" {
		_, err := body.LookupErr("pipeline", "0", "$changeStream")
		c.changeStream = err == nil
	}
	return c, nil
}

// opMsg is the opcode of OP_MSG. Source: MongoDB's manual, "MongoDB Wire Protocol".
const opMsg = 2013

func isMessage(request []byte) bool { return binary.LittleEndian.Uint32(request[12:]) == opMsg }

// isHousekeeping reports whether the driver sent the command on its own behalf. Such commands do
// not yield and are not journaled. An engine's own hello is not one of them.
func (e *exchange) isHousekeeping() bool {
	return e.name == "killCursors" || e.name == "endSessions" ||
		e.step == nil && slices.Contains([]string{"hello", "isMaster", "ismaster"}, e.name)
}

// exchange sends a request and returns the reply. An error is a network error to the driver.
func (c *client) exchange(ctx context.Context, request []byte) (reply []byte, err error) {
	cmd, err := parse(request)
	if err != nil {
		return nil, err
	}
	onTask := c.connection.IsTurn() // ordinary code waits in SelectServer instead
	var result struct {
		reply []byte
		err   error
	}
	askErr := c.connection.Ask(ctx, cmd.session, PointOf(cmd.name), func() string { return orderKey(request) }, func() {
		result.reply, result.err = c.exchangeOnTask(ctx, request, cmd, onTask)
	})
	switch {
	case askErr == nil:
	case c.ownMonitor && errors.Is(askErr, bubble.ErrRunOver):
		// Otherwise the driver's goroutines would run forever. Version 1 would also spin on a
		// transaction whose context is done.
		runtime.Goexit()
	case ctx.Err() != nil: // the server still runs the command
		return nil, ctx.Err() // like the driver, which does not return the cause
	default: // the run is over
		return nil, askErr
	}
	return result.reply, result.err
}

// exchangeOnTask is the part of exchange that runs on a simulation task.
func (c *client) exchangeOnTask(ctx context.Context, request []byte, cmd command, onTask bool) (reply []byte, err error) {
	// The driver reuses the buffer, and the server may run the command late.
	e := &exchange{client: c, context: ctx, request: slices.Clone(request), command: cmd}
	if e.step, _ = ctx.Value(stepKey{}).(*step); e.step != nil {
		e.step.sent = true
	}
	switch {
	case e.isHousekeeping():
		err = c.connection.Poll("", func() { _, _ = e.answer(func() {}) })
	case cmd.name == "getMore" && e.step != nil && e.step.stream:
		err = c.connection.Poll(PointGetMore, func() { _, _ = e.answer(func() {}) })
		if err == nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
	default:
		if databases := c.used[cmd.collection]; !slices.Contains(databases, cmd.database) {
			c.used[cmd.collection] = append(databases, cmd.database)
		}
		e.op = e.operation()
		message := port.Message{Point: e.point(), Kind: e.kind(), Collection: cmd.collection, Op: e.op, Apply: e.answer}
		if onTask {
			message.Context = ctx
		}
		if err = c.connection.Exchange(message); e.isInjectedConflict(err) && (!e.inTransaction() || e.isCommitted()) {
			err = c.connection.Exchange(message) // the server retries internally
		}
	}
	reply, err = e.result(err)
	switch {
	case e.step != nil:
		// With a timeout the driver retries until its deadline, after it has waited for a server.
		if _, timed := ctx.Deadline(); timed && err != nil && c.world.InBubble() && c.connection.IsCutOff() {
			c.connection.Sleep(ctx, heartbeat)
		}
	case onTask:
		c.backOff(ctx, err != nil || e.transient, minRetryDelay, maxRetryDelay)
	case !e.transient && e.inTransaction() && e.name != "commitTransaction":
		// Keep the retry count: the same conflict may recur.
	default: // drivers retry a transaction at once, or after a random backoff (5 ms, growing by half)
		c.backOff(ctx, e.transient, time.Millisecond, minRetryDelay)
		if e.transient {
			c.connection.Hesitate(e.session, min(10*time.Millisecond<<min(c.retries, 10), time.Second))
		}
	}
	return reply, err
}

// After a lost connection or a transient transaction error, the driver retries at once or waits in
// real time. No virtual time would pass, so the condition would never clear. Such errors are
// therefore delayed, with exponential backoff between these bounds.
const (
	minRetryDelay = 500 * time.Millisecond
	maxRetryDelay = 8 * time.Second
)

func (c *client) backOff(ctx context.Context, retrying bool, initial, limit time.Duration) {
	if !retrying {
		c.retries = 0
		return
	}
	delay := min(initial<<min(c.retries, 10), limit)
	c.retries++
	c.connection.Sleep(ctx, delay)
}

// exchange is one message in flight.
type exchange struct {
	*client
	command
	context context.Context
	step    *step         // of the engine's protocol, or nil
	op      *operation.Op // nil if it is not journaled
	request []byte
	reply   []byte
	failure error // of the connection
	// transient means that the reply has the label TransientTransactionError.
	transient bool
}

func (e *exchange) point() string {
	if e.step != nil {
		return e.step.point
	}
	return PointOf(e.name)
}

func (e *exchange) kind() string {
	switch {
	case e.changeStream:
		return port.KindWatch
	case e.step != nil:
		return e.step.kind
	}
	if e.preference != "" {
		return e.name + " " + summarize(e.request) + " readPreference " + e.preference
	}
	return e.name + " " + summarize(e.request)
}

// isInjectedConflict reports whether a client's command failed with a write conflict before the
// server ran it.
func (e *exchange) isInjectedConflict(err error) bool {
	return e.step == nil && e.reply == nil && store.HasCode(err, codeWriteConflict)
}

// Source: MongoDB's manual, "Error Codes".
const (
	codeWriteConflict  = 112
	codeNotImplemented = 238
)

// inTransaction reports whether the command is part of a transaction.
func (e *exchange) inTransaction() bool {
	_, err := bson.Raw(e.request[bodyAt:]).LookupErr("autocommit")
	return err == nil
}

func (e *exchange) txnNumber() int64 {
	number, _ := bson.Raw(e.request[bodyAt:]).Lookup("txnNumber").AsInt64OK()
	return number
}

// isCommitted reports whether this retries a commit that already succeeded, and so cannot conflict.
func (e *exchange) isCommitted() bool {
	return e.name == "commitTransaction" && e.txnNumber() == e.committed[e.session]
}

// surroundings turn the faults at this command into the server's behaviour.
func (e *exchange) surroundings(between func()) wire.Surroundings {
	c := e.connection
	env := wire.Surroundings{
		Wait: e.wait, Between: between, BetweenUpsert: c.BetweenUpsert(), Secondary: c.Secondary(), Watch: e.watch,
	}
	env.Choices.SharedTime = e.step == nil // an engine's journal must not depend on the driver
	_, env.Choices.ShortBatches = c.Injected(faults.ShortBatches)
	_, env.Choices.StopHalfway = c.Injected(faults.PartialWrite)
	if torn, fired := c.Injected(faults.TornWrite); fired {
		env.Choices.Interleave = true
		env.Between = func() {
			between()
			c.Sleep(context.Background(), torn.Span)
			torn.Span = 0
		}
	}
	return env
}

// answer runs the command on the server.
func (e *exchange) answer(between func()) (number int64, err error) {
	var body bson.D
	e.reply, body, e.failure = e.link().Answer(e.surroundings(between), e.request)
	if e.failure != nil {
		return 0, e.failure
	}
	labels, _ := field(body, "errorLabels").(bson.A)
	e.transient = slices.Contains(labels, any(store.LabelTransientTransaction))
	if field(body, "code") == nil && e.name == "commitTransaction" { // even if not yet majority committed
		if e.committed == nil {
			e.committed = map[string]int64{}
		}
		e.committed[e.session] = e.txnNumber()
	}
	if err = errorIn(body); e.step == nil && e.op != nil && store.HasCode(err, codeNotImplemented) {
		e.op.Does |= operation.Unsupported
	}
	return e.documentCount(body), err
}

// wait blocks in virtual time. An engine's change stream waits without a timeout: empty batches and
// repeated getMores would add steps that a run without the driver does not have.
func (e *exchange) wait(timeout time.Duration, stream wire.Events) error {
	feed, _ := stream.(port.Feed)
	if feed != nil && e.step != nil {
		return feed.Wait(e.context)
	}
	return e.connection.Wait(e.context, timeout)
}

// watch subjects a change stream to faults. An engine's feed opens when the engine gets the stream,
// as it does without the driver. A feed for the driver's resume opens at once.
func (e *exchange) watch(stream *mongosim.Stream) wire.Events {
	feed := e.connection.NewFeed(stream, wire.ErrHangUp)
	if e.step == nil || e.step.stream {
		feed.Open()
	}
	if e.step != nil {
		e.step.feed = feed
	}
	return feed
}

// result is what the driver sees of the exchange.
func (e *exchange) result(err error) ([]byte, error) {
	refused, isRefused := errors.AsType[*store.Error](err)
	switch {
	case errors.Is(err, store.ErrUnknownOutcome), err != nil && e.context.Err() != nil && e.reply == nil:
		return nil, err
	case e.failure != nil:
		return nil, e.failure
	case e.isInjectedConflict(err) && isRefused:
		labelled := *refused
		labelled.Labels = []string{store.LabelTransientTransaction}
		e.transient = true
		return e.link().Refuse(e.request, &labelled)
	case e.reply == nil && isRefused:
		return e.link().Refuse(e.request, refused)
	}
	return e.reply, nil
}
