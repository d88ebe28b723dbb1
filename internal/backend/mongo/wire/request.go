package wire

import (
	"errors"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// request is the state of one running command.
type request struct {
	*Server
	arguments
	connection *connection
	model      *mongosim.Server
	name       string
	command    *command
	database   string
	point      store.Point // the command's comment field
	exhaust    bool        // the client accepts several replies

	session      string // session id, or empty
	txnNumber    int64
	hasTxnNumber bool
	transaction  bool // the command is part of a transaction
	txn          *mongosim.Transaction
	inserts      *mongosim.Progress // of an insert command
	write        writeConcern
	read         readConcern

	opTime              bson.Timestamp // of the last write when the command ended
	wrote               bool
	observed            bool      // the command has accessed the model, and initialStateChanges is set
	initialStateChanges int64     // the member's role changes at the first access
	oplogLen            int       // at the last access; the write concern waits for this many entries
	deadline            time.Time // from maxTimeMS, or zero
	stream              bool      // the command opens or reads a change stream
}

// ErrHangUp ends the connection without a reply.
var ErrHangUp = errors.New("wire: the server hangs up")

// answer runs the message's command and returns the reply. more means that another reply to the
// same request follows; end, that the connection must close without a reply.
func (c *connection) answer(m *message) (body bson.D, more, end bool) {
	r := &request{
		Server: c.server, arguments: arguments{document: m.body}, connection: c, model: c.node.model,
		name: m.body[0].Key,
	}
	r.exhaust = m.exhaust && slices.Contains(exhaustCommands, r.name)
	if m.opcode == opQuery && !slices.Contains(queryCommands, r.name) {
		return errorReply(refuse(codeUnsupportedOpQuery, "OP_QUERY is no longer supported, but for the handshake")), false, false
	}
	reply, err := r.perform()
	if errors.Is(err, ErrHangUp) {
		return nil, false, true
	}
	m.body = r.document
	return reply, r.exhaust && r.ctx.Err() == nil && !isLastBatch(reply), false
}

// queryCommands may come as OP_QUERY, in which older drivers send their whole handshake.
var queryCommands = []string{"hello", "isMaster", "ismaster", "buildInfo", "buildinfo"}

// exhaustCommands may get several replies if the client sets exhaustAllowed. Other commands must
// not, or a write would run repeatedly. Source: driver specification "OP_MSG";
// src/mongo/rpc/op_msg.h.
var exhaustCommands = []string{"hello", "isMaster", "ismaster", "getMore"}

// isLastBatch reports whether the reply closes its cursor.
func isLastBatch(reply bson.D) bool {
	for _, field := range reply {
		if cursor, ok := field.Value.(bson.D); ok && field.Key == "cursor" {
			return slices.ContainsFunc(cursor, func(e bson.E) bool { return e.Key == "id" && e.Value == int64(0) })
		}
	}
	return false
}

// perform runs the command, applying planned faults and fail points, and completes the reply.
func (r *request) perform() (bson.D, error) {
	if err := r.prepare(); err != nil {
		r.exhaust = false
		return r.complete(nil, err, nil), nil
	}
	if fault := r.dueFault(); fault != nil {
		return r.inject(*fault)
	}
	fired := r.commandFailPoint()
	if fired != nil {
		if err := r.block(fired); err != nil {
			return r.complete(nil, err, fired), nil
		}
		if fired.close {
			return nil, ErrHangUp
		}
		if fired.code != 0 {
			r.exhaust = false
			return r.complete(nil, fired.error(), fired), nil
		}
	}
	reply, err := r.run()
	if errors.Is(err, ErrHangUp) {
		return nil, err
	}
	if err != nil {
		r.exhaust = false
	}
	return r.complete(reply, err, fired), nil
}

// prepare parses and validates the fields common to all commands.
func (r *request) prepare() error {
	command, served := commands[r.name]
	switch {
	case !served && isCommand(r.name):
		return notImplemented("the command %q", r.name)
	case !served || r.isTooNew(r.name):
		return refuse(codeCommandNotFound, "no such command: '%s'", r.name)
	}
	r.command = &command
	if err := r.readDatabase(); err != nil {
		return err
	}
	if comment, ok := r.value("comment").(string); ok {
		r.point = store.Point(comment)
	}
	if err := r.checkFields(r.name, command.fieldSet(r.name)); err != nil && !r.parsesLate() {
		return err
	}
	if err := r.checkFieldVersions(); err != nil {
		return err
	}
	if has(r.document, "maxTimeMS") {
		milliseconds := r.number64("maxTimeMS")
		if milliseconds < 0 {
			return refuse(codeBadValue, "BSON field 'maxTimeMS' value must be >= 0, actual value '%d'", milliseconds)
		}
		if milliseconds > 0 && r.name != "getMore" {
			r.deadline = r.clock().Add(time.Duration(milliseconds) * time.Millisecond)
		}
	}
	if err := r.checkReadPreference(); err != nil {
		return err
	}
	r.readSession()
	r.readConcerns()
	r.stream = r.usesChangeStream()
	if r.err == nil && command.admin && r.database != "admin" {
		r.err = refuse(codeUnauthorized, "%s may only be run against the admin database.", r.name)
	}
	if r.err == nil {
		r.err = r.checkVersionedAPI()
	}
	return r.err
}

// readDatabase validates $db. A dollar sign is allowed, as in $external, although such a database
// cannot hold collections. Source: src/mongo/rpc/op_msg.h; manual, "MongoDB Limits and Thresholds".
func (r *request) readDatabase() error {
	if !has(r.document, "$db") {
		return refuse(40571, "OP_MSG requests require a $db argument")
	}
	r.database = r.text("$db")
	if name := r.database; r.err == nil && (name == "" || len(name) > 63 || strings.ContainsAny(name, "/\\. \"\x00")) {
		return refuse(codeInvalidNamespace, "Invalid database name: '%s'", name)
	}
	return r.err
}

// run executes the prepared command.
func (r *request) run() (bson.D, error) {
	if gossiped, ok := find(r.embedded("$clusterTime"), "clusterTime"); ok {
		if t, ok := gossiped.(bson.Timestamp); ok {
			r.mu.Lock()
			r.model.Gossip(t)
			r.mu.Unlock()
		}
	}
	if r.transaction && r.name != "commitTransaction" && r.name != "abortTransaction" {
		if err := r.enterTransaction(); err != nil {
			return nil, err
		}
	}
	if err := r.awaitClusterTime(); err != nil {
		return nil, err
	}
	if r.parsesLate() {
		r.fail(r.checkFields(r.name, r.command.fieldSet(r.name)))
	}
	reply, err := r.command.run(r)
	r.abortOn(err, reply)
	return reply, err
}

// caller describes the request to the model, for a read or a non-retryable write.
func (r *request) caller() mongosim.Caller {
	c := mongosim.Caller{
		Now: r.now(), Transaction: r.txn, SecondaryOK: r.secondaryOK(),
		Majority: r.read.level == "majority" || r.read.level == "linearizable",
	}
	c.BypassValidation = r.flag("bypassDocumentValidation")
	if r.router != nil {
		c.Router = r.router()
	}
	if r.transaction {
		c.Statement = &mongosim.Statement{Session: r.session, Number: r.txnNumber, InTransaction: true, Point: r.point}
	}
	if r.readsLaggingSecondary() {
		behind := *r.connection.env.Secondary
		behind.After = r.read.after
		c.Behind = &behind
	}
	if r.read.snapshot {
		c.At = &mongosim.ReadAt{Time: r.read.at}
	}
	return c
}

// locked calls run under the lock, and retries while a transaction blocks it.
func (r *request) locked(run func() error) error {
	if r.err != nil {
		return r.err
	}
	for {
		r.mu.Lock()
		before := r.model.OplogLen()
		if !r.observed {
			r.initialStateChanges, r.observed = r.model.StateChanges(), true
		}
		err := run()
		if r.model.OplogLen() != before {
			r.wrote = true
			r.replicateAndWake()
		}
		r.opTime, r.oplogLen = r.model.LastWrite(), r.model.OplogLen()
		changed := r.changed
		r.mu.Unlock()
		if !errors.Is(err, mongosim.ErrBlocked) {
			return err
		}
		if err := r.wait(changed); err != nil {
			return err
		}
	}
}

// maxOplogEntries is how many writes a member retains for resuming change streams.
const maxOplogEntries = 1 << 17

// replicateAndWake replicates new writes to the secondaries and wakes waiting commands. The caller
// holds the lock.
func (s *Server) replicateAndWake() {
	if set := s.nodes[0].model.Set(); set != nil && s.replicate {
		set.ReplicateAll(s.now())
		for _, n := range s.nodes {
			n.model.Trim(maxOplogEntries)
		}
	}
	s.wake()
}

// wait blocks until any change, or until the command's deadline.
func (r *request) wait(changed <-chan struct{}) error {
	r.mu.Lock()
	timeout := r.model.UntilExpiry(r.now()) // the blocking transaction may be abandoned
	r.mu.Unlock()
	if !r.deadline.IsZero() {
		timeout = min(timeout, max(0, r.deadline.Sub(r.clock())))
	}
	timedOut, err := r.await(changed, timeout, nil)
	switch {
	case err != nil || !timedOut:
		return err
	case !r.deadline.IsZero() && !r.clock().Before(r.deadline):
		return refuse(codeMaxTimeMSExpired, "operation exceeded time limit")
	}
	// Abort transactions that have exceeded their lifetime.
	r.mu.Lock()
	defer r.mu.Unlock()
	r.model.ExpireTransactions(r.now())
	return nil
}

// usesChangeStream reports whether the command opens or reads a change stream, which decides the
// labels of its errors.
func (r *request) usesChangeStream() bool {
	switch r.name {
	case "aggregate":
		pipeline := r.documents("pipeline")
		return len(pipeline) > 0 && len(pipeline[0]) > 0 && pipeline[0][0].Key == "$changeStream"
	case "getMore":
		r.mu.Lock()
		defer r.mu.Unlock()
		c := r.cursor(r.number64(r.name))
		return c != nil && c.stream != nil && !c.tail
	}
	return false
}

// collection is the name that the command's first field carries.
func (r *request) collection() string {
	name, ok := r.value(r.name).(string)
	if !ok && r.err == nil {
		r.err = refuse(codeInvalidNamespace, "collection name has invalid type %s", typeName(r.value(r.name)))
	}
	return name
}
