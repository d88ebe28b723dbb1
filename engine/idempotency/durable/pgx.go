package durable

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable/pgconsumer"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

// Execer executes SQL. A pgx pool, connection or transaction implements it.
type Execer interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
}

// Executor consumes events with pgx. It is safe for concurrent use.
type Executor struct{ *Consumer }

// NewPgxExecutor returns an Executor that uses pool. The caller must still close the pool. Each
// Consume holds one connection, so a function that takes a second one from the same pool can
// exhaust it.
//
// Behind PgBouncer in transaction mode, add default_query_exec_mode=exec to the pool's connection
// string, unless PgBouncer's max_prepared_statements is above 0. Otherwise a statement can fail
// with SQLSTATE 42P05 or 26000: pgx prepares it on one connection, and runs it on another.
//
// If the context has no deadline, the executor gives up a statement of its own after two minutes,
// unless pg_stat_activity shows that the server still runs it. Behind a pooler, it can tell that
// only of COMMIT. The function's own statements are bounded by its context alone.
//
// The server ends the transaction of a dead host after a minute, by TCP keepalives. It ends that of
// a frozen process, or of one behind a proxy, once it has been idle for a minute longer than the
// function may run: the context's deadline, else the engine's Timeout, else 30 minutes. An
// idle_in_transaction_session_timeout of your own replaces that limit.
func NewPgxExecutor(pool *pgxpool.Pool, options Options) (*Executor, error) {
	if pool == nil {
		return nil, &idempotency.ConfigurationError{Field: "pool", Value: nil, Allowed: "a pgx pool"}
	}
	consumer, err := pgconsumer.New(pgxDB{pool}, options)
	if err != nil {
		return nil, err
	}
	return &Executor{consumer}, nil
}

// NewDurablePgxExecutor is an alias of [NewPgxExecutor], under the name that compatible libraries
// use.
var NewDurablePgxExecutor = NewPgxExecutor

// Consume is like [pgconsumer.Consumer.Consume], but passes a pgx transaction.
func (x *Executor) Consume(ctx context.Context, e Event, function func(ctx context.Context, tx pgx.Tx) error) (Outcome, error) {
	if function == nil {
		return 0, nilFunctionError()
	}
	return x.Consumer.Consume(ctx, e, func(ctx context.Context, tx pgport.Tx) error {
		return serverError(function(ctx, tx.(*pgxTx).Tx))
	})
}

// Worker is like [pgconsumer.Consumer.Worker], but passes a pgx transaction.
func (x *Executor) Worker(
	topic string, function func(ctx context.Context, tx pgx.Tx, e Event) error,
) (func(ctx context.Context, e Event) (Outcome, error), error) {
	if function == nil {
		return nil, nilFunctionError()
	}
	return x.Consumer.Worker(topic, func(ctx context.Context, tx pgport.Tx, e Event) error {
		return serverError(function(ctx, tx.(*pgxTx).Tx, e))
	})
}

func nilFunctionError() error {
	return &idempotency.ConfigurationError{Field: "function", Value: nil, Allowed: "a function"}
}

// Migrate runs [pgconsumer.Consumer.Migrate] on a pool.
func Migrate(ctx context.Context, pool *pgxpool.Pool) error {
	x, err := NewPgxExecutor(pool, Options{})
	if err != nil {
		return err
	}
	return x.Migrate(ctx)
}

// ClaimEvent claims the event in the caller's transaction, so the claim holds if and only if that
// transaction commits. It returns false if the event was already consumed.
//
// It returns idempotency.ErrInFlight if another transaction holds the event for longer than
// lock_timeout, and [ErrRetry] if that transaction committed after this one's snapshot.
//
// On a pool or connection with no open transaction the claim commits immediately, with the risks of
// [pgconsumer.Consumer.ConsumeAtMostOnce].
func ClaimEvent(ctx context.Context, tx Execer, e Event) (claimed bool, err error) {
	return pgconsumer.Claim(ctx, pgxExecutor{tx}, e)
}

// Sweep deletes up to batch claims older than olderThan, and returns how many it deleted.
func Sweep(ctx context.Context, db Execer, olderThan time.Duration, batch int) (int64, error) {
	return pgconsumer.Sweep(ctx, pgxExecutor{db}, olderThan, batch)
}

// pgxDB adapts a pgx pool to pgport.DB.
type pgxDB struct{ pool *pgxpool.Pool }

// Address is the same for pools whose settings lead to one table of claims.
func (d pgxDB) Address() string {
	c := d.pool.Config().ConnConfig
	return fmt.Sprintf("%q:%d %q", c.Host, c.Port, []string{c.Database, c.User, c.RuntimeParams["search_path"], c.RuntimeParams["options"]})
}

func (d pgxDB) Begin(ctx context.Context, isolation pgport.Isolation) (pgport.Tx, error) {
	tx, err := d.begin(ctx, pgx.TxOptions{BeginQuery: beginQuery(ctx, isolation)})
	if err != nil {
		return nil, serverError(err)
	}
	return &pgxTx{pgxExecutor{tx}, tx}, nil
}

type pgxExecutor struct{ db Execer }

func (x pgxExecutor) Exec(ctx context.Context, statement *pgport.Statement, args ...any) (int64, error) {
	tag, err := x.db.Exec(ctx, statement.SQL, args...)
	return tag.RowsAffected(), serverError(err)
}

type pgxTx struct {
	pgxExecutor
	pgx.Tx
}

// WithPgx calls function with the driver's transaction. It converts a server error, so that the
// consumer recognizes a serialization failure. Package enginepg calls it.
func (t *pgxTx) WithPgx(function func(pgx.Tx) error) error { return serverError(function(t.Tx)) }

func (t *pgxTx) Exec(ctx context.Context, statement *pgport.Statement, args ...any) (rows int64, err error) {
	err = t.runStatement(ctx, statement, func(ctx context.Context) (err error) {
		rows, err = t.pgxExecutor.Exec(ctx, statement, args...)
		return err
	})
	return rows, err
}

func (t *pgxTx) Text(ctx context.Context, statement *pgport.Statement, args ...any) (text string, err error) {
	err = t.runStatement(ctx, statement, func(ctx context.Context) error {
		return t.Tx.QueryRow(ctx, statement.SQL, args...).Scan(&text)
	})
	return text, serverError(err)
}

// Commit distinguishes a rejected COMMIT from one with an unknown outcome. The outcome is unknown
// after a lost connection, and if the function ended the transaction itself, in which case COMMIT
// would succeed with only a warning.
func (t *pgxTx) Commit(ctx context.Context) error {
	const idle = 'I' // PostgreSQL's manual, 55.7, ReadyForQuery
	if t.Tx.Conn().PgConn().TxStatus() == idle {
		return fmt.Errorf("%w: the function has ended the transaction itself", pgport.ErrUnknownOutcome)
	}
	err := t.runBounded(ctx, t.Tx.Commit)
	if err == nil {
		return nil
	}
	pgErr, answered := errors.AsType[*pgconn.PgError](err)
	// SQLSTATE classes 08 (connection exception) and 57 (operator intervention).
	broken := answered && (strings.HasPrefix(pgErr.Code, "08") || strings.HasPrefix(pgErr.Code, "57"))
	if (answered && !broken) || errors.Is(err, pgx.ErrTxCommitRollback) || errors.Is(err, pgx.ErrTxClosed) {
		return serverError(err)
	}
	return fmt.Errorf("%w: %w", pgport.ErrUnknownOutcome, err)
}

// rollbackTimeout keeps a hung server from blocking the caller forever. On timeout pgx closes the
// connection, which also ends the transaction.
const rollbackTimeout = 5 * time.Second

func (t *pgxTx) Rollback(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, rollbackTimeout)
	defer cancel()
	if err := t.Tx.Rollback(ctx); !errors.Is(err, pgx.ErrTxClosed) {
		return serverError(err)
	}
	return nil
}

// serverError converts a *pgconn.PgError to a *pgport.Error.
func serverError(err error) error {
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok && !pgport.HasCode(err, pgErr.Code) {
		return &pgport.Error{Code: pgErr.Code, Message: pgErr.Message, Cause: err}
	}
	return err
}
