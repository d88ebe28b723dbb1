package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/sim/mongosim"
)

// served is a command that a member of the database runs for a simulatedStore, and its reply. Both
// are large, so the next command uses their memory.
type served struct {
	mongosim.Request
	reply      store.Reply
	context    context.Context
	connection *connection
	apply      func(between func()) (int64, error) // by
}

func (w *World) takeServed() *served {
	if last := len(w.spare) - 1; last >= 0 {
		s := w.spare[last]
		w.spare = w.spare[:last]
		s.Request, s.reply = mongosim.Request{}, store.Reply{}
		return s
	}
	s := &served{}
	s.apply = s.by
	return s
}

// by lets the member run the command that the connection leads to, and waits until the whole is
// acknowledged. Others come between the parts of a batch.
func (s *served) by(between func()) (documents int64, err error) {
	ctx, c := s.context, s.connection
	server := c.server()
	role := server.StateChanges()
	if s.Kind == store.Update { // a command is large to copy
		s.Command = interleaved(s.Command)
	}
	// most are one part, which need not be copied
	if torn := c.process.world.torn(); torn != 0 && s.Kind == store.Find {
		s.reply, err = s.inTwo(server, torn)
	} else if len(s.Documents) < 2 && len(s.Statements) == 0 {
		s.reply, err = run(ctx, c, server, &s.Request)
	} else {
		s.reply, err = s.parts(server, between)
	}
	if c.process.world.set != nil && s.waits(err) {
		if lost := c.awaitMajority(ctx, server, role); lost != nil {
			s.reply, err = store.Reply{}, lost
		}
	}
	return s.concerned(), err
}

// parts lets the server run a batch, document by document.
func (s *served) parts(server *mongosim.Server, between func()) (store.Reply, error) {
	first, left := true, -1
	if t := s.connection.process.world.current; t != nil && t.cut > 0 {
		left, t.cut = t.cut, 0
	}
	return s.Gather(func(part store.Command) (store.Reply, error) {
		if !first {
			between()
		}
		if left == 0 {
			return store.Reply{}, errCut
		}
		first, left = false, left-1
		return run(s.context, s.connection, server, &mongosim.Request{Command: part})
	})
}

var errCut = fmt.Errorf("sim: the batch was interrupted: %w", store.ErrUnknownOutcome)

// torn is for how long the find of the running task stops half-way.
func (w *World) torn() time.Duration {
	if w.current == nil {
		return 0
	}
	return w.current.torn
}

// inTwo lets the server find half of the documents, and the others after a while. Source: manual,
// "Read Isolation, Consistency, and Recency", "Cursor Snapshot".
func (s *served) inTwo(server *mongosim.Server, pause time.Duration) (store.Reply, error) {
	first, err := run(s.context, s.connection, server, &s.Request)
	if err != nil || len(first.Documents) < 2 {
		return first, err
	}
	w := s.connection.process.world
	w.stall(w.current, pause)
	rest, err := run(s.context, s.connection, server, &s.Request)
	if err != nil {
		return rest, err
	}
	half := first.Documents[:len(first.Documents)/2]
	last := half[len(half)-1]
	for _, found := range rest.Documents {
		behind := mongosim.CompareBy(s.Sort, found, last) > 0
		if len(s.Sort) == 0 { // in an order that nobody knows: whatever was not found yet
			behind = !slices.ContainsFunc(half, func(d bson.D) bool { return mongosim.CompareBy(nil, d, found) == 0 })
		}
		if behind && (s.Limit == 0 || len(half) < int(s.Limit)) {
			half = append(half[:len(half):len(half)], found)
		}
	}
	rest.Documents = half
	return rest, nil
}

// run lets the server run a command or one part of a batch, and waits as long as somebody's
// transaction is in its way.
func run(ctx context.Context, c *connection, server *mongosim.Server, request *mongosim.Request) (store.Reply, error) {
	w := c.process.world
	part, others := mongosim.Whole, c.BetweenUpsert()
	if others != nil && request.Upsert {
		part = mongosim.Search
	}
	for {
		if !server.IsPrimary() {
			return store.Reply{}, errSteppedDown
		}
		before, caller := server.OplogLen(), w.caller(request.Kind)
		caller.Part = part
		outcome, err := server.Execute(caller, Database, request)
		if errors.Is(err, mongosim.ErrNothingFound) {
			others()
			part = mongosim.Insertion
			continue
		}
		if !errors.Is(err, mongosim.ErrBlocked) {
			if outcome.Time = server.OperationTime(); request.Kind.Writes() && server.OplogLen() > before {
				outcome.Time = server.LastWrite()
			}
			return outcome.Reply, err
		}
		if err := c.Wait(ctx, mongosim.TransactionLifetime); err != nil {
			return store.Reply{}, err
		}
		server.ExpireTransactions(w.ServerNow())
	}
}

// waits reports whether an answer waits for the write concern. That of a read does not, nor does an
// error that the command as a whole failed with. Those of single documents wait, as do writes that
// changed nothing, since they tell of what others wrote (MongoDB's
// src/mongo/db/repl/repl_client_info.h, setLastOpToSystemLastOpTime).
func (s *served) waits(err error) bool {
	switch {
	case !s.Kind.Writes() || errors.Is(err, store.ErrUnknownOutcome):
		return false
	case err == nil:
		return true
	}
	return s.Kind == store.Insert || s.Kind == store.Update || s.Kind == store.Delete
}

// awaitMajority waits until a majority of the members has all that the server has now. The error
// says that this can no longer be known; role is what the server's StateChanges were when the
// command began.
func (c *connection) awaitMajority(ctx context.Context, server *mongosim.Server, role int64) error {
	c.process.world.replicate()
	length := server.OplogLen()
	for {
		if !server.IsPrimary() || server.StateChanges() != role {
			return errSteppedDown
		}
		if server.MajorityCommitted(length) {
			return nil
		}
		if err := c.Wait(ctx, -1); err != nil {
			return fmt.Errorf("sim: waiting for replication: %w: %w", store.ErrUnknownOutcome, err)
		}
	}
}

// concerned is how many documents the reply is about.
func (s *served) concerned() int64 {
	n := s.reply.Inserted + s.reply.Matched + int64(len(s.reply.Documents))
	if s.reply.Document != nil || s.reply.Upserted != nil {
		n++
	}
	return n
}
