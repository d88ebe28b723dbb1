package durable

// pgx has no timeout of its own, and the context of an engine's handler has no deadline. But a
// limit alone would harm a slow COMMIT: pgx cancels a statement that it gives up, which rolls back
// deferred triggers, or ends the wait for a synchronous standby. So the server is asked first.

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/calltimeout"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

// probeTimeout bounds the question whether a statement still runs.
const probeTimeout = 30 * time.Second

// ownStatements are those of the guard. A function's statements are left to its context.
var ownStatements = []*pgport.Statement{
	pgport.MigrationLock, pgport.CreateTable, pgport.CreateIndex, pgport.Shape,
	pgport.LockTimeout, pgport.Claim, pgport.ClaimAndRestore, pgport.FindClaim, pgport.Sweep,
}

// begin goes on waiting for a pool whose connections are all in use, which is no hung call.
func (d pgxDB) begin(ctx context.Context, options pgx.TxOptions) (tx pgx.Tx, err error) {
	if _, ok := ctx.Deadline(); ok {
		return d.pool.BeginTx(ctx, options)
	}
	for {
		before := d.pool.Stat()
		err = calltimeout.Run(ctx, calltimeout.Default, func(ctx context.Context) (err error) {
			tx, err = d.pool.BeginTx(ctx, options)
			return err
		})
		if !errors.Is(err, calltimeout.ErrNoAnswer) {
			return tx, err
		}
		after := d.pool.Stat()
		wasQueued := after.CanceledAcquireCount() > before.CanceledAcquireCount() && after.AcquiredConns() > 0
		if !wasQueued {
			return nil, err
		}
	}
}

func (t *pgxTx) runStatement(ctx context.Context, statement *pgport.Statement, call func(context.Context) error) error {
	if !slices.Contains(ownStatements, statement) {
		return call(ctx)
	}
	return t.runBounded(ctx, call)
}

// runBounded gives up a call that the server does not work on, unless the caller has a deadline.
func (t *pgxTx) runBounded(ctx context.Context, call func(context.Context) error) error {
	if _, ok := ctx.Deadline(); ok {
		return call(ctx)
	}
	conn := t.Conn()
	isWorking := func(ctx context.Context) bool { return isActive(ctx, conn) }
	return calltimeout.RunWhile(ctx, calltimeout.Default, isWorking, call)
}

// isActive reports whether the server runs a statement of the connection. It asks on a new
// connection, since the pool may be exhausted. A pooler hides the backend's pid, so any slow COMMIT
// counts too.
func isActive(ctx context.Context, conn *pgx.Conn) (active bool) {
	const query = `SELECT EXISTS (SELECT FROM pg_stat_activity
		WHERE state = 'active' AND wait_event_type IS DISTINCT FROM 'Client' AND datname = current_database()
		AND (pid = $1::bigint OR (query = 'commit' AND query_start < now() - interval '1 minute')))`
	err := calltimeout.Run(ctx, probeTimeout, func(ctx context.Context) error {
		probe, err := pgx.ConnectConfig(ctx, conn.Config())
		if err != nil {
			return err
		}
		defer probe.Close(ctx)
		return probe.QueryRow(ctx, query, int64(conn.PgConn().PID())).Scan(&active)
	})
	return err == nil && active
}
