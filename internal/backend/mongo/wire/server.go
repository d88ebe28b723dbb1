// Package wire serves internal/backend/mongo/mongosim over MongoDB's wire protocol, so that a real
// driver in any language can talk to the model. It is the harness's own; users want [simtest].
//
// It has two uses. It validates the model and the adapter: the engine must behave the same through
// engine/store/mongostore, the official driver and this server as on the model directly. And it
// lets clients in any language be tested under faults.
//
// It is not a database: data is in memory, with no authentication, encryption or compression.
// MongoDB features that it lacks, such as mapReduce, fail with code 238 (NotImplemented) and are
// never ignored. Input that MongoDB rejects gets MongoDB's own error. (logout succeeds, as it does
// without authentication.)
//
// MongoDB's published specification tests run against it: see SPECIFICATIONS.md.
package wire

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// Options configures a Server.
type Options struct {
	// Model holds the data. The server serialises all access to it; other code must use Server.Do.
	// If Model is a replica set member, the server serves all members of the set.
	Model *mongosim.Server
	// Hosts are the advertised addresses of a multi-member set. Serve fills in missing ones.
	Hosts []string
	// ManualReplication leaves replication to the caller, through Do. By default secondaries
	// replicate after every write.
	ManualReplication bool
	// Now is the server's clock; nil means time.Now. Only the model's data sees it: waiting uses
	// real time.
	Now func() time.Time
	// Router, if set, returns the clock offset of the mongos that routes the command, in a sharded
	// cluster.
	Router func() time.Duration
	// Faults are injected into clients' commands. Their times are measured by Now, from NewServer.
	Faults []Fault
	// Struck, if set, is called when a fault fires. command is empty if no command triggered it. It
	// must not call the server.
	Struck func(fault Fault, command string)
	// Changed, if set, is called when waiting commands should recheck their condition. It must not
	// call the server.
	Changed func()
	// Report receives errors that end a connection abnormally; nil discards them. It may be called
	// concurrently.
	Report func(error)
}

// Server serves the model to any number of connections. It is safe for concurrent use.
type Server struct {
	now       func() time.Time
	router    func() time.Duration
	onChange  func()
	onFault   func(Fault, string)
	startedAt time.Time
	report    func(error)

	ctx    context.Context // cancelled by Close
	cancel context.CancelFunc

	process bson.ObjectID // the processId of topologyVersion

	connections sync.WaitGroup
	lastID      atomic.Int32 // of connections and replies

	mu           sync.Mutex
	closed       bool
	open         map[net.Conn]struct{}
	nodes        []*node
	replicate    bool
	changed      chan struct{} // closed to wake waiting commands
	stateChanges int64         // total role changes of all members
	elected      chan struct{} // closed on a role change, which every client's hello awaits
	cursors      map[int64]*cursor
	lastCursor   int64
	failPoints   []*failPoint
	faults       faultspec.Matcher[Fault]
	timers       []*time.Timer
	ttlInterval  time.Duration // between passes of the TTL monitor
	ttlTicker    *time.Ticker  // nil until Serve
}

// node is one member of the replica set, or the only server.
type node struct {
	model   *mongosim.Server
	address string // advertised address; "" until known
}

// ErrClosed is returned when a closed server is asked to serve.
var ErrClosed = errors.New("wire: server closed")

// NewServer returns a server without connections. Close releases it.
func NewServer(options Options) *Server {
	s := &Server{
		now: options.Now, router: options.Router, onChange: options.Changed, onFault: options.Struck,
		report: options.Report, replicate: !options.ManualReplication, process: bson.NewObjectID(),
		open: map[net.Conn]struct{}{}, changed: make(chan struct{}), elected: make(chan struct{}), cursors: map[int64]*cursor{},
		ttlInterval: time.Minute, // source: manual, "TTL Indexes"
	}
	models := []*mongosim.Server{options.Model}
	if set := options.Model.Set(); set != nil {
		models = set.Members()
	}
	for i, model := range models {
		n := &node{model: model}
		if i < len(options.Hosts) {
			n.address = options.Hosts[i]
		}
		s.nodes = append(s.nodes, n)
	}
	if s.now == nil {
		s.now = time.Now
	}
	if s.onFault == nil {
		s.onFault = func(Fault, string) {}
	}
	if s.onChange == nil {
		s.onChange = func() {}
	}
	if s.report == nil {
		s.report = func(error) {}
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.mu.Lock() // a step-down may be due at once
	defer s.mu.Unlock()
	s.scheduleFaults(options.Faults)
	return s
}

// Serve accepts connections until ctx is done or the server is closed, and then returns nil. It
// takes one listener per member, in order, and closes them; accepted connections stay open until
// Close. All addresses are set before the first reply, because drivers drop members that the
// primary's hello does not list.
func (s *Server) Serve(ctx context.Context, listeners ...net.Listener) error {
	if len(listeners) != len(s.nodes) {
		return fmt.Errorf("wire: %d listeners for %d members; each member needs one", len(listeners), len(s.nodes))
	}
	s.mu.Lock()
	for i, n := range s.nodes {
		if n.address == "" && len(s.nodes) > 1 {
			n.address = listeners[i].Addr().String()
		}
	}
	s.mu.Unlock()
	members, ctx := errgroup.WithContext(ctx)
	for i, listener := range listeners {
		members.Go(func() error { return s.accept(ctx, listener, s.nodes[i]) })
	}
	members.Go(func() error { return s.expire(ctx) })
	return members.Wait()
}

// expire runs the TTL monitor until ctx is done or the server is closed.
func (s *Server) expire(ctx context.Context) error {
	s.mu.Lock()
	ticker := time.NewTicker(s.ttlInterval)
	s.ttlTicker = ticker
	s.mu.Unlock()
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			s.expireDue()
		case <-ctx.Done():
			return nil
		case <-s.ctx.Done():
			return nil
		}
	}
}

// expireBatchSize limits the documents deleted per lock acquisition. MongoDB also deletes in
// batches.
const expireBatchSize = 100

// expireDue is one pass of the TTL monitor of whichever member is the primary.
func (s *Server) expireDue() {
	for more := true; more; {
		s.mu.Lock()
		more = false
		for _, n := range s.nodes {
			more = n.model.ExpireSome(s.now(), expireBatchSize) == expireBatchSize || more
		}
		s.replicateAndWake()
		s.mu.Unlock()
	}
}

// accept is Serve for one member.
func (s *Server) accept(ctx context.Context, listener net.Listener, n *node) error {
	stop := func() { _ = listener.Close() }
	defer stop()
	defer context.AfterFunc(ctx, stop)()
	defer context.AfterFunc(s.ctx, stop)()
	for {
		conn, err := listener.Accept()
		switch {
		case ctx.Err() != nil || s.ctx.Err() != nil:
			if err == nil {
				_ = conn.Close()
			}
			return nil
		case err != nil:
			return fmt.Errorf("wire: accept: %w", err)
		}
		if err := s.start(conn, n, conn.LocalAddr().String(), true); err != nil {
			return nil // closed meanwhile
		}
	}
}

// Dialer connects a driver to the server in-process (options.Client().SetDialer). With one member
// it accepts any address and advertises it back; with several, the address selects the member.
func (s *Server) Dialer() *Dialer { return &Dialer{server: s} }

// Dialer makes connections to a Server by net.Pipe.
type Dialer struct {
	// Streaming enables streaming topology monitoring, as over TCP. By default clients poll,
	// because a streaming client can miss a network error or its own shutdown in its first
	// milliseconds until the wait ends (10 s with mongo-driver v2.10.0). In-process clients are
	// fast enough to hit that window.
	Streaming bool

	server *Server
}

// DialContext returns the client's end of a new connection, or ErrClosed.
func (d *Dialer) DialContext(_ context.Context, _, address string) (net.Conn, error) {
	n := d.server.nodes[0]
	if len(d.server.nodes) > 1 {
		i := slices.IndexFunc(d.server.nodes, func(n *node) bool { return n.address == address })
		if i < 0 {
			return nil, fmt.Errorf("wire: no member of the set is called %q", address)
		}
		n = d.server.nodes[i]
	}
	client, server := net.Pipe()
	if err := d.server.start(server, n, address, d.Streaming); err != nil {
		return nil, errors.Join(err, client.Close())
	}
	return client, nil
}

// Do calls fn with the first member's model while no command runs, and then wakes waiting commands.
// Tests and faults use it to inspect or modify the model.
func (s *Server) Do(fn func(model *mongosim.Server)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn(s.nodes[0].model)
	s.wake()
}

// Close closes all connections and waits for their goroutines. It may be called more than once.
func (s *Server) Close() {
	s.mu.Lock()
	s.closed = true
	for conn := range s.open {
		_ = conn.Close()
	}
	for _, timer := range s.timers {
		timer.Stop()
	}
	s.mu.Unlock()
	s.cancel()
	s.connections.Wait()
}

// start serves one connection on its own goroutine. address is the one that the client dialed.
func (s *Server) start(conn net.Conn, n *node, address string, streaming bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = conn.Close()
		return ErrClosed
	}
	s.open[conn] = struct{}{}
	if n.address != "" {
		address = n.address
	}
	c := &connection{server: s, conn: conn, node: n, address: address, streaming: streaming, id: s.lastID.Add(1)}
	s.connections.Go(func() {
		err := c.serve()
		_ = conn.Close()
		s.mu.Lock()
		delete(s.open, conn)
		s.mu.Unlock()
		if err != nil && s.ctx.Err() == nil {
			s.report(fmt.Errorf("wire: connection %d: %w", c.id, err))
		}
	})
	return nil
}

// connection is one client connection. Its requests are handled sequentially.
type connection struct {
	server  *Server
	conn    net.Conn
	node    *node
	address string
	id      int32
	// streaming allows streaming topology monitoring.
	streaming bool
	appName   string        // from the client's handshake
	env       *Surroundings // nil unless this is a Link
}

// remote is the client's address.
func (c *connection) remote() string {
	if c.conn == nil {
		return "simulated"
	}
	return c.conn.RemoteAddr().String()
}

// serve handles requests until the client disconnects (nil) or sends a malformed message.
func (c *connection) serve() error {
	for {
		request, err := readMessage(c.conn)
		if isDisconnect(err) {
			return nil
		}
		if err != nil {
			return err
		}
		for streaming := true; streaming; {
			var body bson.D
			var end bool
			if body, streaming, end = c.answer(&request); end {
				return nil
			}
			if request.oneWay {
				break
			}
			id := c.server.lastID.Add(1)
			reply, err := encodeReply(request, id, body, streaming)
			if err != nil {
				return err
			}
			request.id = id // each streamed reply responds to the previous one
			if _, err := c.conn.Write(reply); err != nil {
				return nil // the client did not wait for it
			}
		}
	}
}

// isDisconnect reports whether err only means that the client disconnected. An abrupt exit shows as
// a connection reset.
func isDisconnect(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe) || errors.Is(err, syscall.ECONNRESET)
}

// wake makes waiting commands recheck their condition. The caller holds the lock.
func (s *Server) wake() {
	close(s.changed)
	s.changed = make(chan struct{})
	total := int64(0)
	for _, n := range s.nodes {
		total += n.model.StateChanges()
	}
	if total != s.stateChanges {
		close(s.elected)
		s.stateChanges, s.elected = total, make(chan struct{})
	}
	s.onChange()
}

// afterFunc calls run under the lock after the delay, unless the server has closed. The caller
// holds the lock.
func (s *Server) afterFunc(delay time.Duration, run func()) {
	s.timers = append(s.timers, time.AfterFunc(delay, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.closed {
			run()
			s.wake()
		}
	}))
}

func has(document bson.D, key string) bool {
	_, found := find(document, key)
	return found
}

func find(document bson.D, key string) (any, bool) {
	for _, field := range document {
		if field.Key == key {
			return field.Value, true
		}
	}
	return nil, false
}
