// Package backend is the interface between a simulated world and a store that clients reach by its
// wire protocol. The world owns connections, time and faults. A store parses and runs requests.
//
// Calls never overlap, and none may wait in virtual time.
package backend

import (
	"errors"
	"net"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Register adds a kind of store, whose injection points begin with its name and a dot, and the
// catalogue entries of its own faults. Their definitions follow, by injection.Define. Call it while
// the program initializes.
func Register(store faultspec.Store, entries ...faults.Entry) {
	faultspec.AddStore(store)
	faults.UserCode = append(faults.UserCode, entries...)
}

// Store is one server during one run.
type Store interface {
	Open(Client) Session
	// Settle resumes the blocked requests that can proceed. It returns the next timeout, or zero.
	Settle() (next time.Time)
	// Failover loses the data that the fault names. Every session has been aborted.
	Failover(faults.Fault)
	// Close ends the run. Every session has been aborted.
	Close()
}

// Session is the server's end of a connection. It runs one request at a time.
type Session interface {
	// Parse returns the first request in data and its length, or 0 if it is incomplete. An error
	// ends the test, so it is for what is not simulated. Malformed data is a request that drops the
	// connection.
	Parse(data []byte) (Request, int, error)
	// Hangup reports that the client has disconnected. A blocked request may still finish.
	Hangup()
	// Abort ends the session now. It may be called repeatedly.
	Abort()
}

// Notifier is a Session whose server pushes notifications, which a fault may drop.
type Notifier interface {
	// IsNotification reports whether pushed data is one whole notification.
	IsNotification(data []byte) bool
}

// Demoter is a Session whose server can become a read replica, and keep the connection.
type Demoter interface {
	// Demote makes the session refuse the writes of its further requests, with the server's error.
	Demote()
}

// Request is one command or statement.
type Request struct {
	// Point is the injection point. Protocol overhead has none.
	Point string
	Text  string
	// Op is what it does, if the point does not say all. The store may complete it until the reply.
	Op *operation.Op
	// OneWay says that the client expects no reply.
	OneWay bool
	// Run leads to one Client.Reply, now or later. A refused request gets an error.
	Run func(refused bool)
}

// Client is the world's end of a connection.
type Client interface {
	// Injected returns the running request's fault of a kind that the store has to apply.
	Injected(faults.Kind) (fault faults.Fault, found bool)
	Reply(Reply)
	// ReplyLater is Reply for a server with goroutines of its own. serve runs on a new goroutine,
	// as by World.Go, and may wait in virtual time.
	ReplyLater(serve func() Reply)
	// Push sends data that completes no request.
	Push(data []byte)
	// Note adds a deterministic line to the timeline of the client's process.
	Note(text string)
	// IsIdle reports whether a live process has the connection open, with no request in flight. It
	// is false for the test's own connections.
	IsIdle() bool
	// Drop closes the connection.
	Drop()
}

// Reply is the result of a request. Text and Error go into the journal, so they must be
// deterministic.
type Reply struct {
	Data        []byte
	Rows        int64
	Text, Error string
	// Values is the start of a query's first row. It may differ between replays, as a transaction
	// ID does, so it stays out of the journal's hash.
	Values string
	// Last closes the connection after the reply of Client.ReplyLater.
	Last bool
}

// Config describes how a store is attached to a world.
type Config struct {
	// Address is the host and port that processes dial. It may be empty.
	Address string
	// Failover is the fault that calls Store.Failover. The search tries it if Search is set.
	Failover faults.Kind
	Search   bool
	// KeepDeadSessions leaves it to the server's TCP timers to notice a client that is gone without
	// a word. Otherwise the server notices as soon as no partition is in the way.
	KeepDeadSessions bool
	// Server names a real server and its version, for the result.
	Server string
	// Refuser may be nil.
	Refuser Refuser
}

// Refuser is a store that refuses or changes some requests, where a production server would not. A
// program may survive that, so it only explains a run that fails without faults.
type Refuser interface {
	// Refusals returns those so far. It may be called after the run.
	Refusals() []string
}

// World is a run, as a store sees it.
type World interface {
	// Attach adds a store. dial connects the caller's process to it. Code outside the processes
	// gets a connection without faults.
	Attach(Store, Config) (dial func() net.Conn)
	// Fail ends the test with an error that is not a finding.
	Fail(error)
	// NotSimulated names a limit of the simulation in the result. One text is shown for each key.
	NotSimulated(key, text string)
	// Refusals says what the simulation has refused or changed in this run so far.
	Refusals() []string
	// IsSeeded is true while a world is built whose stores have been saved with its seeds in them.
	IsSeeded() bool
	// Servers counts the attached stores whose failover of this kind is searched.
	Servers(failover faults.Kind) int
	// Lists makes the data of a store part of an outcome. It returns the names of those before it.
	Lists(state.Store) (earlier []string)
	// AddHost adds an outside host, and Hosts lists those.
	AddHost(*Host)
	Hosts() []*Host
	// Go starts a goroutine that belongs to no process, and ends with the run.
	Go(func())
	Seed() uint64
	Faults() []faults.Fault
}

// ErrWouldBlock is returned for a check's request that would block: checks run on the scheduler.
var ErrWouldBlock = errors.New("a check cannot wait for a lock or for data")
