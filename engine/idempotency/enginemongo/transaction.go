package enginemongo

// The guard retries transactions itself. The driver's WithTransaction takes the client's timeout as
// its budget for all retries, and a few seconds do not outlast a dead worker's transaction.

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/calltimeout"
	"github.com/fencepost-sim/fencepost/internal/mongosession"
)

const (
	// conflictBudget is how long an attempt reruns after write conflicts. By default the server
	// aborts a dead worker's transaction after 60 to 90 s. A handler can also conflict with itself.
	conflictBudget = 5 * time.Minute
	// abortBudget is how long it reruns after other transient errors in a row. The server labels a
	// transaction that took too long as transient, although every rerun will end the same way.
	abortBudget = time.Minute
	// firstReport is when reruns are first reported to OnError. The interval then doubles.
	firstReport = 10 * time.Second

	minBackoff = 5 * time.Millisecond
	maxBackoff = 500 * time.Millisecond

	codeWriteConflict = 112
	labelTransient    = "TransientTransactionError"
	labelUnknown      = "UnknownTransactionCommitResult"
)

// errBlocked replaces an error after which only the marker can tell whether the handler must run.
// Handler retries it without a time limit.
var errBlocked = errors.New("another transaction holds the event, or MongoDB is unavailable")

// errGivenUp is the errBlocked of a command that has outlasted its limit.
var errGivenUp = fmt.Errorf("%w: a command got no answer in time", errBlocked)

// consume runs transactions until one commits, fails permanently, or a budget is spent. The limit
// is that of each commit, and of each write of a marker.
func (g *Guard) consume(ctx context.Context, key attempt.Key, markers []bson.D, limit time.Duration,
	handle func(context.Context) error) error {
	event := key.Event
	session, err := g.markers.Database().Client().StartSession()
	if err != nil {
		return fmt.Errorf("enginemongo: starting a session: %w", err)
	}
	transaction := g.transactions.Begin(ctx, key, guardSession{session})
	committed := false
	defer func() {
		g.abort(ctx, session) // after a panic
		session.EndSession(ctx)
		if !committed {
			g.transactions.Fail(key, transaction)
		}
	}()
	run := func(inside context.Context) error { return transaction.Run(inside, handle) }
	start := g.monotonic()
	lastConflict, nextReport := start, firstReport
	for try := 0; ; try++ {
		err := g.transact(ctx, session, event, markers, limit, run)
		if !isTransient(err) {
			committed = err == nil
			return err
		}
		now := g.monotonic()
		if transaction.IsConflict(err) {
			lastConflict = now
		}
		switch {
		case now-lastConflict >= abortBudget && hasLabel(err, store.LabelOverloaded):
			return fmt.Errorf("enginemongo: no commit within %v: the server keeps refusing a command "+
				"of the handler to shed load: %w", abortBudget, err)
		case now-lastConflict >= abortBudget:
			return fmt.Errorf("enginemongo: no commit within %v: the handler exceeds "+
				"transactionLifetimeLimitSeconds or ignores a database error: %w", abortBudget, err)
		case now-start >= conflictBudget:
			return fmt.Errorf("enginemongo: no commit within %v: the handler keeps conflicting: %w", conflictBudget, err)
		case now-start >= nextReport:
			nextReport *= 2
			g.options.OnError(fmt.Errorf("enginemongo: event %s is waiting: %w", event, err))
		}
		if err := g.sleep(ctx, backoff(event, try)); err != nil {
			return err
		}
	}
}

// transact runs one transaction.
func (g *Guard) transact(ctx context.Context, session *mongo.Session, event string, markers []bson.D,
	limit time.Duration, handle func(context.Context) error) error {
	err := session.StartTransaction(options.Transaction().SetReadPreference(readpref.Primary()).
		SetReadConcern(readconcern.Snapshot()).SetWriteConcern(writeconcern.Majority()))
	if err != nil {
		return fmt.Errorf("enginemongo: starting a transaction: %w", err)
	}
	inside := mongo.NewSessionContext(ctx, session)
	first := true
	for _, marker := range markers {
		if err == nil && first {
			first, err = g.mark(inside, marker, limit)
		}
	}
	if err == nil && first {
		err = handle(inside)
	}
	switch {
	case err == nil && !mongosession.InTransaction(session):
		return errors.New("enginemongo: the handler must not commit or abort the transaction")
	case err == nil && ctx.Err() == nil:
		attempt.NoteRecord(ctx) // even a commit that fails may have been applied
		return g.commit(ctx, session, event, limit)
	case err == nil:
		err = context.Cause(ctx)
	}
	g.abort(ctx, session)
	return err
}

// abort ends the transaction if it is open. If that fails, the server aborts it later.
func (g *Guard) abort(ctx context.Context, session *mongo.Session) {
	if mongosession.InTransaction(session) {
		_ = calltimeout.Run(context.WithoutCancel(ctx), g.callLimit, session.AbortTransaction)
	}
}

// commit repeats a commit whose outcome is unknown, or that an overloaded server has refused. To
// start over at once could leave the transaction open, and its documents locked.
//
// Older drivers apply the client's timeout to neither a commit nor an abort. A commit that is given
// up may still arrive, but then its marker makes the next transaction conflict or skip the event.
func (g *Guard) commit(ctx context.Context, session *mongo.Session, event string, limit time.Duration) error {
	deadline := g.monotonic() + abortBudget
	for try := 0; ; try++ {
		err := calltimeout.Run(context.WithoutCancel(ctx), limit, session.CommitTransaction)
		if errors.Is(err, calltimeout.ErrNoAnswer) {
			return errGivenUp
		}
		if !hasLabel(err, labelUnknown) && !hasLabel(err, store.LabelOverloaded) && !mongo.IsTimeout(err) {
			return err
		}
		if g.monotonic() >= deadline {
			return fmt.Errorf("%w: %v", errBlocked, err)
		}
		if err := g.sleep(ctx, backoff(event, try)); err != nil {
			return err
		}
	}
}

// mark writes the marker and reports whether it is new. A duplicate writes and commits too: the
// marker that it finds may not have reached a majority, and a failover could still roll it back.
func (g *Guard) mark(ctx context.Context, id bson.D, limit time.Duration) (first bool, err error) {
	update := bson.A{bson.M{"$set": bson.D{
		{Key: "deliveries", Value: bson.M{"$add": bson.A{bson.M{"$ifNull": bson.A{"$deliveries", 0}}, 1}}},
		{Key: "expiresAt", Value: bson.M{"$add": bson.A{"$$NOW", g.options.Retention.Milliseconds()}}},
	}}}
	var result *mongo.UpdateResult
	err = calltimeout.Run(ctx, limit, func(ctx context.Context) (err error) {
		result, err = g.markers.UpdateByID(ctx, id, update, options.UpdateOne().SetUpsert(true))
		return err
	})
	if err == nil {
		return result.UpsertedCount == 1, nil
	}
	if errors.Is(err, calltimeout.ErrNoAnswer) {
		return false, errGivenUp
	}
	if isTransient(err) || mongo.IsTimeout(err) {
		return false, fmt.Errorf("%w: %v", errBlocked, err)
	}
	return false, fmt.Errorf("enginemongo: writing the event's marker: %w", err)
}

// isTransient reports whether a new transaction may succeed. A server that sheds load need not add
// the transient label to its refusal.
func isTransient(err error) bool {
	return hasLabel(err, labelTransient) || hasLabel(err, store.LabelOverloaded)
}

func hasLabel(err error, label string) bool {
	labeled, ok := errors.AsType[mongo.LabeledError](err)
	return ok && labeled.HasErrorLabel(label)
}

// backoff is exponential. Its jitter is a hash, which staggers competing attempts and keeps
// simulated runs deterministic.
func backoff(event string, try int) time.Duration {
	limit := min(minBackoff<<min(try, 10), maxBackoff)
	return limit/2 + time.Duration(crc32.ChecksumIEEE(fmt.Append(nil, event, try)))%(limit/2)
}

func (g *Guard) sleep(ctx context.Context, duration time.Duration) error {
	g.options.Host.Enter(func() { _ = g.options.Host.Sleep(ctx, duration) })
	return context.Cause(ctx)
}

func (g *Guard) monotonic() (now time.Duration) {
	g.options.Host.Enter(func() { now = g.options.Host.Monotonic() })
	return now
}
