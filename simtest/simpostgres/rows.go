package simpostgres

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/backend/sqlscan"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Rows returns committed rows as structs, with columns matched to fields by name. It is for checks:
// no fault affects it, and it panics on an error. If a process has locked the table, a check of
// Always or Until is postponed to the next step.
func Rows[T any](db *Database, sql string, args ...any) []T {
	return collect(db, rowToStruct[T], sql, args)
}

// Values is Rows for a query of one column.
func Values[T any](db *Database, sql string, args ...any) []T {
	return collect(db, pgx.RowTo[T], sql, args)
}

// Exec runs SQL without faults, to seed one world. It panics on an error.
func (db *Database) Exec(sql string, args ...any) {
	if db.isSeeded() {
		return
	}
	db.use(sql, func(ctx context.Context) error {
		_, err := db.conn.Exec(ctx, sql, args...)
		return err
	})
}

func collect[T any](db *Database, scan pgx.RowToFunc[T], sql string, args []any) (all []T) {
	db.use(sql, func(ctx context.Context) error {
		rows, err := db.conn.Query(ctx, sql, args...)
		if err == nil {
			all, err = pgx.CollectRows(rows, scan)
		}
		return err
	})
	return all
}

func (db *Database) try(run func(context.Context) error) (err error) {
	simos.Detached(func() {
		ctx := context.Background()
		if db.conn == nil || db.conn.IsClosed() {
			config := db.server.checks.Copy()
			config.Database = db.name
			config.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
			config.DialFunc = func(context.Context, string, string) (net.Conn, error) { return db.attached.Dial(), nil }
			db.conn, err = pgx.ConnectConfig(ctx, config)
		}
		if err == nil {
			err = run(ctx)
		}
		if db.isNamed && db.conn != nil {
			_ = db.conn.Close(ctx) // the result is complete
		}
	})
	return err
}

func (db *Database) use(sql string, run func(context.Context) error) {
	err := db.try(run)
	if errors.Is(err, backend.ErrWouldBlock) && simos.Current() == nil {
		panic(hooks.SimWouldBlock)
	} else if err != nil {
		panic(fmt.Errorf("simpostgres: %s: %w", sql, err))
	}
}

// rowToStruct scans a row like pgx.RowToStructByNameLax, which older versions of pgx lack.
func rowToStruct[T any](row pgx.CollectableRow) (value T, err error) {
	var columns []string
	for _, column := range row.FieldDescriptions() {
		columns = append(columns, column.Name)
	}
	pointers, err := sqlscan.Pointers(&value, columns)
	if err == nil {
		err = row.Scan(pointers...)
	}
	return value, err
}
