package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// serverCommand is a command that a database member runs for a simulatedStore, with its reply. Both
// are large, so the struct is reused.
type serverCommand struct {
	mongosim.Request
	reply      store.Reply
	context    context.Context
	connection *connection
	apply      func(between func()) (int64, error) // execute, cached
}

func (w *World) newServerCommand() *serverCommand {
	if last := len(w.freeCommands) - 1; last >= 0 {
		s := w.freeCommands[last]
		w.freeCommands = w.freeCommands[:last]
		s.Request, s.reply = mongosim.Request{}, store.Reply{}
		return s
	}
	s := &serverCommand{}
	s.apply = s.execute
	return s
}

// execute runs the command on the connection's member and waits for its write concern. Other tasks
// may run between the parts of a batch.
func (s *serverCommand) execute(between func()) (documents int64, err error) {
	ctx, c := s.context, s.connection
	server := c.server()
	role := server.StateChanges()
	if w := c.process.world; w.config.Arriving != nil {
		w.config.Arriving(&s.Command, func(query store.Command) (store.Reply, error) {
			return server.Run(w.ServerNow(), Database, query)
		})
	}
	if s.Kind == store.Update { // commands are large, so avoid the copy otherwise
		s.Command = interleaved(s.Command)
	}
	// Most commands have one part, which need not be copied.
	if torn, fired := c.Injected(faults.TornFind); fired && s.Kind == store.Find {
		s.reply, err = s.executeTornFind(server, torn.Span)
	} else if len(s.Documents) < 2 && len(s.Statements) == 0 {
		s.reply, err = run(ctx, c, server, &s.Request)
	} else {
		s.reply, err = s.executeBatch(server, between)
	}
	if c.process.world.set != nil && s.needsMajority(err) {
		if lost := c.awaitMajority(ctx, server, role); lost != nil {
			s.reply, err = store.Reply{}, lost
		}
	}
	return s.documentCount(), err
}

// executeBatch runs a batch one document at a time.
func (s *serverCommand) executeBatch(server *mongosim.Server, between func()) (store.Reply, error) {
	first, left := true, -1
	if partial, fired := s.connection.process.world.core.Current().Take(faults.PartialBatch); fired {
		left = max(1, partial.Count)
	}
	return s.Gather(func(part store.Command) (store.Reply, error) {
		if !first {
			between()
		}
		if left == 0 {
			return store.Reply{}, errBatchInterrupted
		}
		first, left = false, left-1
		return run(s.context, s.connection, server, &mongosim.Request{Command: part})
	})
}

var errBatchInterrupted = fmt.Errorf("sim: the batch was interrupted: %w", store.ErrUnknownOutcome)

// executeTornFind reads half of the documents, pauses, and reads the rest. Source: manual, "Read
// Isolation, Consistency, and Recency", "Cursor Snapshot".
func (s *serverCommand) executeTornFind(server *mongosim.Server, pause time.Duration) (store.Reply, error) {
	first, err := run(s.context, s.connection, server, &s.Request)
	if err != nil || len(first.Documents) < 2 {
		return first, err
	}
	w := s.connection.process.world
	w.core.Stall(w.core.Current(), pause)
	rest, err := run(s.context, s.connection, server, &s.Request)
	if err != nil {
		return rest, err
	}
	half := first.Documents[:len(first.Documents)/2]
	last := half[len(half)-1]
	for _, found := range rest.Documents {
		unseen := mongosim.CompareBy(s.Sort, found, last) > 0
		if len(s.Sort) == 0 { // unspecified order: take what was not returned yet
			unseen = !slices.ContainsFunc(half, func(d bson.D) bool { return mongosim.CompareBy(nil, d, found) == 0 })
		}
		if unseen && (s.Limit == 0 || len(half) < int(s.Limit)) {
			half = append(half[:len(half):len(half)], found)
		}
	}
	rest.Documents = half
	return rest, nil
}

// run executes a command or one part of a batch, and waits while a transaction blocks it.
func run(ctx context.Context, c *connection, server *mongosim.Server, request *mongosim.Request) (store.Reply, error) {
	w := c.process.world
	part, pause := mongosim.Whole, c.BetweenUpsert()
	if pause != nil && request.Upsert {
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
			pause()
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

// needsMajority reports whether the reply waits for the write concern. Reads and command-level
// errors do not. Per-document errors and no-op writes do, since they reveal other clients' writes
// (MongoDB's src/mongo/db/repl/repl_client_info.h, setLastOpToSystemLastOpTime).
func (s *serverCommand) needsMajority(err error) bool {
	switch {
	case !s.Kind.Writes() || errors.Is(err, store.ErrUnknownOutcome):
		return false
	case err == nil:
		return true
	}
	return s.Kind == store.Insert || s.Kind == store.Update || s.Kind == store.Delete
}

// awaitMajority waits until the server's current oplog is majority-committed. An error means that
// the outcome is unknown. role is the server's StateChanges when the command began.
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

// documentCount returns how many documents the command inserted, matched or returned.
func (s *serverCommand) documentCount() int64 {
	n := s.reply.Inserted + s.reply.Matched + int64(len(s.reply.Documents))
	if s.reply.Document != nil || s.reply.Upserted != nil {
		n++
	}
	return n
}
