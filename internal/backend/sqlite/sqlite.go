// Package sqlite makes a call of each statement that a program sends to SQLite through
// database/sql. The program's own driver runs it, on the simulated disk. The patched database/sql
// says when a statement begins and ends, and the rest is asked of SQLite, in SQL, so that this
// package links no driver.
package sqlite

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"reflect"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/backend/sqlpool"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// The overlay's database/sql/sim.go declares the same two types.
type (
	watchedSession = interface {
		// Issue returns nil for a statement that is no call. isSole says that the pool can have
		// only this connection, and isReserved that the caller has reserved it.
		Issue(ctx context.Context, query string, args []any, isSole, isReserved bool) watchedCall
		// Boundaries returns the queries that stand for the methods of a transaction.
		Boundaries() (begin, commit, rollback string)
	}
	// watchedCall has its methods in the order of their calls.
	watchedCall = interface {
		// IsHeld reports whether Wait will block.
		IsHeld() bool
		Wait()
		// Start takes the session that runs the statement, which may be another after Wait. It is
		// skipped if there is none.
		Start(session any)
		// Row takes the result of each attempt to fetch one.
		Row(err error)
		// Finish still has the connection, and Return has released it.
		Finish(err error)
		Return()
	}
)

var _ sqlpool.Embedded = (*session)(nil)

func init() {
	type patched interface {
		SimWatch(func(driver.Conn) watchedSession)
	}
	if hook, ok := any(new(sql.DBStats)).(patched); ok {
		hook.SimWatch(open)
	}
}

// Backend is the state of one run, for world.World.Embedded. The zero value is ready.
type Backend struct {
	// locking has the sessions with a transaction or a query open.
	locking []*session
	// generation counts the statements that may have changed a schema.
	generation int
	// round counts the calls of VaryNumbers.
	round  int
	hasGap map[tableID]bool
	// writers has the sessions that have written each file, with the latest last.
	writers map[string][]*session
}

func open(conn driver.Conn) watchedSession {
	inst := world.InstanceOf(simos.Current())
	if inst == nil {
		return nil
	}
	backend, ok := inst.Embedded().(*Backend)
	if !ok {
		return nil
	}
	const maxWrappers = 4
	inner := unwrap(reflect.ValueOf(conn), maxWrappers)
	if inner == nil {
		return nil
	}
	return &session{backend: backend, inst: inst, conn: inner, number: inst.NewSession()}
}

// drivers has the packages whose SQLite is Go code, and so uses the simulated disk.
var drivers = []string{"modernc.org/sqlite", "github.com/glebarez/go-sqlite", "github.com/ncruces/go-sqlite3/driver"}

// standIn is the driver of mattn/go-sqlite3, or a connection, once "simtest module" has replaced
// its C code.
type standIn interface{ FencepostStandIn() }

// Replaced returns a line for the result if the test is built with that stand-in.
func Replaced() []string {
	db, err := sql.Open("sqlite3", "") // which does not connect
	if err != nil {
		return nil
	}
	defer db.Close()
	if _, ok := db.Driver().(standIn); !ok {
		return nil
	}
	return []string{"replaced: the C code of github.com/mattn/go-sqlite3, by the SQLite of modernc.org/sqlite. " +
		"That may be another version, and lacks FTS3, FTS4 and loadable extensions"}
}

// unwrap finds SQLite's connection inside those that trace or log it, which must not see our own
// queries. It returns nil for any other store.
func unwrap(value reflect.Value, depth int) driver.Conn {
	conn, ok := value.Interface().(driver.Conn)
	fields := reflect.Indirect(reflect.ValueOf(conn))
	if !ok || fields.Kind() != reflect.Struct || depth < 0 {
		return nil
	}
	if slices.Contains(drivers, fields.Type().PkgPath()) {
		return conn
	}
	if !fields.CanAddr() {
		addressable := reflect.New(fields.Type()).Elem()
		addressable.Set(fields)
		fields = addressable
	}
	for _, field := range fields.Fields() {
		if field.Kind() != reflect.Interface && !field.Type().Implements(reflect.TypeFor[driver.Conn]()) {
			continue
		}
		exported := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
		if inner := unwrap(exported, depth-1); inner != nil {
			return inner
		}
	}
	if _, ok := conn.(standIn); ok {
		return conn
	}
	return nil
}
