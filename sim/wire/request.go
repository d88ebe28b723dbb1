package wire

import (
	"errors"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/sim/mongosim"
)

// request is one command on its way.
type request struct {
	*Server
	arguments
	connection *connection
	model      *mongosim.Server
	name       string
	command    *command
	database   string
	point      store.Point // what the client sent as comment
	exhaust    bool        // the client takes several replies

	session     string // the client's id of its session, or empty
	number      int64  // txnNumber
	numbered    bool
	transaction bool // the command belongs to one
	current     *mongosim.Transaction
	inserts     *mongosim.Progress // of an insert command
	write       writeConcern
	read        readConcern

	opTime   bson.Timestamp // of the last write when the command ended
	wrote    bool
	located  bool      // the command has looked at the model, and changes is set
	changes  int64     // of the model's role, when it did so first
	length   int       // of the oplog when it did so last: so much must be acknowledged
	deadline time.Time // of maxTimeMS; zero without
	stream   bool      // the command is about a change stream
}

// ErrHangUp ends the connection without a reply.
var ErrHangUp = errors.New("wire: the server hangs up")

// answer runs the command of a message and makes its reply. more means that the client takes
// another reply to the same request, end that the connection is to be closed instead.
func (c *connection) answer(m *message) (body bson.D, more, end bool) {
	r := &request{
		Server: c.server, arguments: arguments{document: m.body}, connection: c, model: c.node.model,
		name: m.body[0].Key,
	}
	r.exhaust = m.exhaust && slices.Contains(streaming, r.name)
	if m.opcode == opQuery && !slices.Contains([]string{"hello", "isMaster", "ismaster"}, r.name) {
		return errorReply(refuse(codeUnsupportedOpQuery, "OP_QUERY is no longer supported, but for the first hello")), false, false
	}
	reply, err := r.perform()
	if errors.Is(err, ErrHangUp) {
		return nil, false, true
	}
	m.body = r.document
	return reply, r.exhaust && r.life.Err() == nil && !isLastBatch(reply), false
}

// streaming are the commands that are answered more than once if the client allows it. A write
// would be done more than once. Source: the driver specifications, "OP_MSG", exhaustAllowed, and
// MongoDB's src/mongo/rpc/op_msg.h.
var streaming = []string{"hello", "isMaster", "ismaster", "getMore"}

// isLastBatch tells whether the reply says that its cursor is closed.
func isLastBatch(reply bson.D) bool {
	for _, field := range reply {
		if cursor, ok := field.Value.(bson.D); ok && field.Key == "cursor" {
			return slices.ContainsFunc(cursor, func(e bson.E) bool { return e.Key == "id" && e.Value == int64(0) })
		}
	}
	return false
}

// perform runs the command with the fail points that concern it, and completes the reply.
func (r *request) perform() (bson.D, error) {
	if err := r.prepare(); err != nil {
		r.exhaust = false
		return r.complete(nil, err, nil), nil
	}
	if fault := r.planned(); fault != nil {
		return r.inflict(*fault)
	}
	struck := r.strike()
	if struck != nil {
		if err := r.block(struck); err != nil {
			return r.complete(nil, err, struck), nil
		}
		if struck.close {
			return nil, ErrHangUp
		}
		if struck.code != 0 {
			r.exhaust = false
			return r.complete(nil, struck.error(), struck), nil
		}
	}
	reply, err := r.run()
	if errors.Is(err, ErrHangUp) {
		return nil, err
	}
	if err != nil {
		r.exhaust = false
	}
	return r.complete(reply, err, struck), nil
}

// prepare reads what all commands have in common.
func (r *request) prepare() error {
	command, served := commands[r.name]
	switch {
	case !served && isCommand(r.name):
		return notImplemented("the command %q", r.name)
	case !served || r.isYounger(r.name):
		return refuse(codeCommandNotFound, "no such command: '%s'", r.name)
	}
	r.command = &command
	if err := r.readDatabase(); err != nil {
		return err
	}
	if comment, ok := r.value("comment").(string); ok {
		r.point = store.Point(comment)
	}
	if err := r.only(r.name, command.fieldSet(r.name)); err != nil && !r.parsesLate() {
		return err
	}
	if err := r.checkAge(); err != nil {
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
	r.stream = r.isAboutStream()
	if r.err == nil && command.admin && r.database != "admin" {
		r.err = refuse(codeUnauthorized, "%s may only be run against the admin database.", r.name)
	}
	if r.err == nil {
		r.err = r.checkVersionedAPI()
	}
	return r.err
}

// readDatabase reads the database that the command is on. Source: src/mongo/rpc/op_msg.h; manual,
// "MongoDB Limits and Thresholds", on names of databases. (A command may be on one with a dollar
// sign in its name, like $external; there can be no collection in it.)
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

// run runs the command once all is known about it.
func (r *request) run() (bson.D, error) {
	if heard, ok := find(r.embedded("$clusterTime"), "clusterTime"); ok {
		if t, ok := heard.(bson.Timestamp); ok {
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
		r.fail(r.only(r.name, r.command.fieldSet(r.name)))
	}
	reply, err := r.command.run(r)
	r.abortOn(err, reply)
	return reply, err
}

// caller is on whose behalf the model runs a read, or a write that is not numbered.
func (r *request) caller() mongosim.Caller {
	c := mongosim.Caller{
		Now: r.now(), Transaction: r.current, SecondaryOK: r.secondaryOK(),
		Majority: r.read.level == "majority" || r.read.level == "linearizable",
	}
	c.BypassValidation = r.flag("bypassDocumentValidation")
	if r.router != nil {
		c.Router = r.router()
	}
	if r.transaction {
		c.Statement = &mongosim.Statement{Session: r.session, Number: r.number, InTransaction: true}
	}
	if r.isBehind() {
		behind := *r.connection.around.Secondary
		behind.After = r.read.after
		c.Behind = &behind
	}
	if r.read.snapshot {
		c.At = &mongosim.ReadAt{Time: r.read.at}
	}
	return c
}

// locked runs a function with the model, again and again as long as a transaction is in its way.
func (r *request) locked(run func() error) error {
	if r.err != nil {
		return r.err
	}
	for {
		r.mu.Lock()
		before := r.model.OplogLen()
		if !r.located {
			r.changes, r.located = r.model.StateChanges(), true
		}
		err := run()
		if r.model.OplogLen() != before {
			r.wrote = true
			r.spread()
		}
		r.opTime, r.length = r.model.LastWrite(), r.model.OplogLen()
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

// oplogKept is how many writes a member remembers, for change streams that resume.
const oplogKept = 1 << 17

// spread lets the secondaries have what was written, and wakes those who wait for it. The caller
// holds the lock.
func (s *Server) spread() {
	if set := s.nodes[0].model.Set(); set != nil && s.replicate {
		set.ReplicateAll(s.now())
		for _, n := range s.nodes {
			n.model.Trim(oplogKept)
		}
	}
	s.wake()
}

// wait waits for a change of whatever kind, or for the command's time limit.
func (r *request) wait(changed <-chan struct{}) error {
	r.mu.Lock()
	patience := r.model.UntilExpiry(r.now()) // it may be abandoned
	r.mu.Unlock()
	if !r.deadline.IsZero() {
		patience = min(patience, max(0, r.deadline.Sub(r.clock())))
	}
	timedOut, err := r.await(changed, patience, nil)
	switch {
	case err != nil || !timedOut:
		return err
	case !r.deadline.IsZero() && !r.clock().Before(r.deadline):
		return refuse(codeMaxTimeMSExpired, "operation exceeded time limit")
	}
	// A transaction that nobody ends is aborted when its time is over.
	r.mu.Lock()
	defer r.mu.Unlock()
	r.model.ExpireTransactions(r.now())
	return nil
}

// isAboutStream reports whether the command opens or reads a change stream, which decides the
// labels of its errors.
func (r *request) isAboutStream() bool {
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
