//go:build fencepost_integration

package servicetest_test

// Transactions that PostgreSQL aborts, and the code that retries them.

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// retireUnits queues a cleanup for each unit. The faulty twin keeps the names of an aborted try.
func retireUnits(ctx context.Context, url string, level pgx.TxIsoLevel, fixed bool) error {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	var names []string
	for {
		err := pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{IsoLevel: level}, func(tx pgx.Tx) error {
			if fixed {
				names = nil
			}
			rows, _ := tx.Query(ctx, "update units set alive = false where alive returning name")
			retired, err := pgx.CollectRows(rows, pgx.RowTo[string])
			if err != nil {
				return err
			}
			names = append(names, retired...)
			_, err = tx.Exec(ctx, "insert into cleanups select unnest($1::text[])", names)
			return err
		})
		if failure, ok := errors.AsType[*pgconn.PgError](err); !ok || failure.Code != "40001" {
			return err
		}
	}
}

func TestRetriedTransactionKeepsTheStateOfItsFirstTry(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{
		Schema: "create table units as select 'front' as name, true as alive; create table cleanups (unit text)",
	})
	open := func(level pgx.TxIsoLevel, fixed bool) opener {
		return func(w *simtest.World) servicetest.Service {
			url := server.In(w).URL()
			return api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
				return retireUnits(r.Context(), url, level, fixed)
			}, "/retire")
		}
	}
	options := only(faults.SerializationFailure)
	faulty := wantOutcomes(t, options, open(pgx.Serializable, false), `cleanups repeats its row with unit "front"`)
	mustContain(t, faulty.CrashTable.Endings[0].Cause, "failed call")

	options.Quick = true // which leaves out no abort
	for level, places := range map[pgx.TxIsoLevel]int{pgx.Serializable: 3, pgx.RepeatableRead: 1, pgx.ReadCommitted: 0} {
		// At the lower levels, nothing can fail once the list is filled.
		table := wantOutcomes(t, options, open(level, level == pgx.Serializable)).CrashTable
		if runs := table.Cell("in api", "abort").Runs; runs != places {
			t.Errorf("%s has %d aborts, want %d, in the %s", level, runs, places, table)
		}
	}
}
