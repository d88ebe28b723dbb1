package simmysql

import (
	"errors"
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/backend/mysql"
	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
	"github.com/fencepost-sim/fencepost/internal/backend/sqlscan"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Rows returns committed rows as structs, with columns matched to fields by name. It is for checks:
// no fault affects it, and it panics on an error. If a process has locked the table, a check of
// Always or Until is postponed to the next step. A column that may be NULL needs a pointer or an
// sql.Scanner.
func Rows[T any](db *Database, sql string, args ...any) []T {
	return collect(db, sqlscan.Pointers[T], sql, args)
}

// Values is Rows for a query of one column.
func Values[T any](db *Database, sql string, args ...any) []T {
	return collect(db, func(value *T, columns []string) ([]any, error) {
		if len(columns) != 1 {
			return nil, fmt.Errorf("it has %d columns: use Rows", len(columns))
		}
		return []any{value}, nil
	}, sql, args)
}

// Exec runs SQL without faults, to seed one world. It panics on an error.
func (db *Database) Exec(sql string, args ...any) {
	if !db.isSeeded() {
		db.query(sql, args)
	}
}

func collect[T any](db *Database, pointersOf func(*T, []string) ([]any, error), sql string, args []any) []T {
	result := db.query(sql, args)
	var columns []string
	for _, column := range result.Columns {
		columns = append(columns, column.Name)
	}
	all := make([]T, result.Len())
	for i := range all {
		pointers, err := pointersOf(&all[i], columns)
		check(sql, err)
		for at, value := range result.Row(i) {
			if err := value.Scan(pointers[at]); err != nil {
				check(sql, fmt.Errorf("the column %s: %w", columns[at], err))
			}
		}
	}
	return all
}

func (db *Database) query(sql string, args []any) wire.Result {
	var values []wire.Value
	for _, arg := range args {
		value, err := wire.ValueOf(arg)
		check(sql, err)
		values = append(values, value)
	}
	script, err := mysql.Interpolate(sql, values)
	check(sql, err)
	var results []wire.Result
	simos.Detached(func() { results, err = db.run(script) })
	check(sql, err)
	return results[0]
}

func (db *Database) run(script string) (results []wire.Result, err error) {
	if db.conn == nil {
		db.conn = db.dial()
		err = wire.LogIn(db.conn, db.Name())
	}
	if err == nil {
		results, err = wire.Run(db.conn, script)
	}
	if err != nil {
		db.conn.Close()
		db.conn = nil
	}
	return results, err
}

func check(sql string, err error) {
	if errors.Is(err, backend.ErrWouldBlock) && simos.Current() == nil {
		panic(hooks.SimWouldBlock)
	}
	if err != nil {
		panic(fmt.Errorf("simmysql: %s: %w", sql, err))
	}
}
