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
	"github.com/fencepost-sim/fencepost/internal/runtime/bubble"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/internal/port"
	"github.com/fencepost-sim/fencepost/sim/mongosim"
	"github.com/fencepost-sim/fencepost/sim/wire"
)

// client is what stands behind the deployment of one driver client.
type client struct {
	world      *sim.World
	connection port.Connection
	server     *wire.Server
	links      map[int]*wire.Link // by member
	troubles   int                // exchanges in a row after which the driver tries again
	committed  map[string]int64   // the number of each session's last transaction that was committed; looked up only
	dialed     *atomic.Bool       // somebody came by the URI, if it is that of one
	byItself   bool               // the driver has connected, with its own monitor
}

// link returns the connection to the member that the process takes for the primary.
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

// command is what the way of a message depends on.
type command struct {
	name, collection string
	changeStream     bool   // it opens one
	session          string // the driver draws its id
	preference       string // which members may answer it; empty if the primary does
}

var errMalformed = errors.New("mongodriver: the driver sent something other than a command")

func parse(request []byte) (c command, err error) {
	if len(request) <= bodyAt {
		return c, errMalformed
	}
	if !isMessage(request) { // the first words of a driver are in the form of older servers
		return command{name: "hello"}, nil
	}
	body := bson.Raw(request[bodyAt:])
	first, err := body.IndexErr(0)
	if err != nil {
		return c, errMalformed
	}
	c.name = first.Key()
	c.collection, _ = first.Value().StringValueOK()
	if _, id, ok := body.Lookup("lsid", "id").BinaryOK(); ok {
		c.session = string(id)
	}
	c.preference, _ = body.Lookup("$readPreference", "mode").StringValueOK()
	if c.preference == "primaryPreferred" { // so a driver that is connected directly asks a primary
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

// opMsg is the code of the messages of all servers that are in use. Source: MongoDB's manual,
// "MongoDB Wire Protocol".
const opMsg = 2013

func isMessage(request []byte) bool { return binary.LittleEndian.Uint32(request[12:]) == opMsg }

// isHousekeeping tells whether the driver sends a command for itself, and nobody waits for it: it
// gives no way, and leaves no trace. An engine says hello, too.
func (e *exchange) isHousekeeping() bool {
	return e.name == "killCursors" || e.name == "endSessions" ||
		e.step == nil && slices.Contains([]string{"hello", "isMaster", "ismaster"}, e.name)
}

// exchange sends a request and returns the reply. An error is a network error to the driver.
func (c *client) exchange(ctx context.Context, request []byte) (reply []byte, err error) {
	what, err := parse(request)
	if err != nil {
		return nil, err
	}
	waits := c.connection.IsTurn() // others wait in SelectServer
	var came struct {
		reply []byte
		err   error
	}
	late := c.connection.Ask(ctx, what.session, PointOf(what.name), func() string { return alike(request) }, func() {
		came.reply, came.err = c.inTurn(ctx, request, what, waits)
	})
	switch {
	case late == nil:
	case c.byItself && errors.Is(late, bubble.ErrRunOver):
		// The driver's own goroutines would go on for ever; and in version 1, so does a transaction
		// whose context is done, without a pause.
		runtime.Goexit()
	case ctx.Err() != nil: // the server goes on with it
		return nil, ctx.Err() // as of the driver, which does not tell the cause
	default: // the run is over
		return nil, late
	}
	return came.reply, came.err
}

// inTurn is exchange for a task of the world.
func (c *client) inTurn(ctx context.Context, request []byte, what command, waits bool) (reply []byte, err error) {
	// The driver uses the request's memory again, and the server may run the command late.
	e := &exchange{client: c, context: ctx, request: slices.Clone(request), command: what}
	e.step, _ = ctx.Value(stepKey{}).(*step)
	switch {
	case e.isHousekeeping():
		err = c.connection.Poll("", func() { _, _ = e.answer(func() {}) })
	case what.name == "getMore" && e.step != nil && e.step.stream:
		err = c.connection.Poll(PointGetMore, func() { _, _ = e.answer(func() {}) })
		if err == nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
	default:
		message := port.Message{Point: e.point(), Kind: e.kind(), Collection: what.collection, Apply: e.answer}
		if waits {
			message.Context = ctx
		}
		if err = c.connection.Exchange(message); e.givesWay(err) && (!e.inTransaction() || e.isCommitted()) {
			err = c.connection.Exchange(message) // the server tries again by itself
		}
	}
	reply, err = e.result(err)
	switch {
	case e.step != nil:
	case waits:
		c.slowDown(ctx, err != nil || e.transient, leastDelay, mostDelay)
	case !e.transient && e.inTransaction() && e.name != "commitTransaction":
		// it may come to the same conflict as the last time
	default: // drivers run a transaction again without a pause, or after a random one, which grows by half each time, from 5 ms on
		c.slowDown(ctx, e.transient, time.Millisecond, leastDelay)
		if e.transient {
			c.connection.Hesitate(e.session, min(10*time.Millisecond<<min(c.troubles, 10), time.Second))
		}
	}
	return reply, err
}

// A driver that lost its connection, or is to run its transaction again, tries again at once, or
// waits by the machine's clock; no virtual time passes, and what it waits for would never come to
// be. So it hears of such trouble late: after leastDelay the first time, and later each time in a
// row, up to mostDelay.
const (
	leastDelay = 500 * time.Millisecond
	mostDelay  = 8 * time.Second
)

func (c *client) slowDown(ctx context.Context, trouble bool, least, most time.Duration) {
	if !trouble {
		c.troubles = 0
		return
	}
	delay := min(least<<min(c.troubles, 10), most)
	c.troubles++
	c.connection.Sleep(ctx, delay)
}

// exchange is one message under way.
type exchange struct {
	*client
	command
	context context.Context
	step    *step // of the engine's protocol, or nil
	request []byte
	reply   []byte
	failure error // of the connection
	// transient: the reply tells the driver to run its transaction again.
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
		return e.name + " " + said(e.request) + " readPreference " + e.preference
	}
	return e.name + " " + said(e.request)
}

// givesWay tells whether a command of a client was given up because of another's write.
func (e *exchange) givesWay(err error) bool {
	return e.step == nil && e.reply == nil && store.HasCode(err, codeWriteConflict)
}

// codeWriteConflict is the code of WriteConflict. Source: MongoDB's manual, "Error Codes".
const codeWriteConflict = 112

// inTransaction tells whether the command belongs to a transaction of the client.
func (e *exchange) inTransaction() bool {
	_, err := bson.Raw(e.request[bodyAt:]).LookupErr("autocommit")
	return err == nil
}

// transaction is the number of the transaction among those of its session.
func (e *exchange) transaction() int64 {
	number, _ := bson.Raw(e.request[bodyAt:]).Lookup("txnNumber").AsInt64OK()
	return number
}

// isCommitted tells whether a commit is sent again that the server has carried out: nothing can be
// in its way any more.
func (e *exchange) isCommitted() bool {
	return e.name == "commitTransaction" && e.transaction() == e.committed[e.session]
}

// surroundings turn the faults at this command into the server's behaviour.
func (e *exchange) surroundings(between func()) wire.Surroundings {
	c := e.connection
	around := wire.Surroundings{
		Wait: e.wait, Between: between, BetweenUpsert: c.BetweenUpsert(), Secondary: c.Secondary(), Watch: e.watch,
	}
	around.Choices.SharedTime = e.step == nil // an engine's journal must equal that of the direct way
	_, around.Choices.ShortBatches = c.Injected(faults.ShortBatches)
	_, around.Choices.StopHalfway = c.Injected(faults.PartialWrite)
	if torn, fired := c.Injected(faults.TornWrite); fired {
		around.Choices.Interleave = true
		around.Between = func() {
			between()
			c.Sleep(context.Background(), torn.Span)
			torn.Span = 0
		}
	}
	return around
}

// answer lets the server run the command.
func (e *exchange) answer(between func()) (number int64, err error) {
	var body bson.D
	e.reply, body, e.failure = e.link().Answer(e.surroundings(between), e.request)
	if e.failure != nil {
		return 0, e.failure
	}
	labels, _ := field(body, "errorLabels").(bson.A)
	e.transient = slices.Contains(labels, any(store.LabelTransientTransaction))
	if field(body, "code") == nil && e.name == "commitTransaction" { // also if a majority does not have it yet
		if e.committed == nil {
			e.committed = map[string]int64{}
		}
		e.committed[e.session] = e.transaction()
	}
	return e.concerned(body), errorIn(body)
}

// wait lets virtual time pass. An engine's change stream waits for events without an end: that a
// server answers with an empty batch now and then, and the driver asks again, changes nothing but
// the number of steps, and those are to be the ones of the shortest way.
func (e *exchange) wait(patience time.Duration, stream wire.Events) error {
	feed, _ := stream.(port.Feed)
	if feed != nil && e.step != nil {
		return feed.Wait(e.context)
	}
	return e.connection.Wait(e.context, patience)
}

// watch puts the faults between a change stream and the driver. A feed of an engine begins when the
// engine has its stream, as on the shortest way; one that the driver opens to resume it, at once.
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
	var refused *store.Error
	switch {
	case errors.Is(err, store.ErrUnknownOutcome), err != nil && e.context.Err() != nil && e.reply == nil:
		return nil, err
	case e.failure != nil:
		return nil, e.failure
	case e.givesWay(err) && errors.As(err, &refused):
		whole := *refused
		whole.Labels = []string{store.LabelTransientTransaction}
		e.transient = true
		return e.link().Refuse(e.request, &whole)
	case e.reply == nil && errors.As(err, &refused):
		return e.link().Refuse(e.request, refused)
	}
	return e.reply, nil
}
