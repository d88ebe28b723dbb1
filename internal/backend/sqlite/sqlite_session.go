package sqlite

// What SQLite says of a connection and its statements. The program must not notice our queries. So
// one that reads the database runs only after a statement, when a transaction already has the
// snapshot that it would otherwise begin.

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// session is one connection.
type session struct {
	backend *Backend
	inst    *world.Instance
	conn    driver.Conn
	number  int

	// running counts the statements that have started and not finished.
	running int
	// transaction is nil while each statement commits by itself.
	transaction  *transaction
	totalChanges int64
	// hasRival says that another session has written one of its files during its life.
	hasRival bool
	// round is the last of the backend that it has acted on.
	round int

	// programs and tables are valid for one generation of the backend. tables has the name for each
	// root page, also for that of an index.
	generation int
	programs   map[string]*program
	tables     map[int64]string
}

// transaction is held only at its two ends, so they get the uses of all its statements.
type transaction struct {
	begin      *operation.Access
	hasChanged bool
	// blocksPool says that the pool's only connection stays reserved after the transaction.
	blocksPool bool
}

// program is what the bytecode of a statement touches, with its views, triggers and cascades.
type program struct {
	cursors            []cursor
	isComplete, writes bool
}

type cursor struct {
	rootPage, database int64
	writes             bool
}

// noteLocks keeps Backend.locking up to date.
func (s *session) noteLocks() {
	b := s.backend
	b.locking = slices.DeleteFunc(b.locking, func(other *session) bool { return other == s })
	if s.running > 0 || s.transaction != nil {
		b.locking = append(b.locking, s)
	}
}

// writes notes a write to a file, and returns hasRival. Two sessions that take turns are open at
// the same time, even if each is the only one of its pool.
func (s *session) writes(file string) bool {
	b := s.backend
	earlier := b.writers[file]
	if i := slices.Index(earlier, s); i >= 0 {
		for _, other := range earlier[i+1:] {
			s.hasRival, other.hasRival = true, true
		}
		earlier = slices.Delete(earlier, i, i+1)
	}
	if b.writers == nil {
		b.writers = map[string][]*session{}
	}
	b.writers[file] = append(earlier, s)
	return s.hasRival
}

// hasOtherWork reports whether the process may hold a lock besides this session's transaction.
func (s *session) hasOtherWork() bool {
	isSibling := func(other *session) bool { return other != s && other.inst == s.inst }
	return s.running > 0 || slices.ContainsFunc(s.backend.locking, isSibling)
}

// query passes each row to read, which may be nil for a statement without rows.
func (s *session) query(text string, args []driver.NamedValue, read func([]driver.Value)) error {
	prepared, err := s.conn.Prepare(text)
	if err != nil {
		return err
	}
	defer prepared.Close()
	queryer, ok := prepared.(driver.StmtQueryContext)
	if !ok {
		return errors.ErrUnsupported
	}
	rows, err := queryer.QueryContext(context.Background(), args)
	if err != nil {
		return err
	}
	defer rows.Close()
	row := make([]driver.Value, len(rows.Columns()))
	for {
		switch err := rows.Next(row); err {
		case nil:
			read(row)
		case io.EOF:
			return nil
		default:
			return err
		}
	}
}

// isInTransaction tries to begin one, since not every driver tells. That takes no lock, and calls
// no hook.
func (s *session) isInTransaction() bool {
	defer s.keepDeferral()()
	return s.query("begin", nil, nil) != nil || s.query("commit", nil, nil) != nil
}

// keepDeferral returns a function that turns defer_foreign_keys on again if it is on now. SQLite
// turns it off at the end of any transaction, also of ours.
func (s *session) keepDeferral() (restore func()) {
	isOn := false
	// A connection that fails these would also fail the program's next statement.
	_ = s.query("pragma defer_foreign_keys", nil, func(row []driver.Value) { isOn = numberOf(row[0]) != 0 })
	return func() {
		if isOn {
			_ = s.query("pragma defer_foreign_keys = on", nil, nil)
		}
	}
}

// HoldsData implements sqlpool.Embedded.
func (s *session) HoldsData() bool {
	path := ""
	// After an error the connection is merely kept.
	_ = s.query("pragma database_list", nil, func(row []driver.Value) {
		if textOf(row[1]) == "main" {
			path = textOf(row[2])
		}
	})
	if !strings.HasPrefix(path, "/") {
		return true
	}
	_, err := os.Stat(path) // a database of the VFS memdb has such a name too
	return err != nil
}

// dropCache makes the next statement read its pages from the disk, as after a shortage of memory.
func (s *session) dropCache() {
	_ = s.query("pragma shrink_memory", nil, nil) // at worst, the fault has no effect
}

// refuseWrites makes SQLite itself fail a write, so that the driver's error and the state of the
// transaction are real.
func (s *session) refuseWrites(on bool) {
	_ = s.query(fmt.Sprint("pragma query_only = ", on), nil, nil) // at worst, the fault has no effect
}

// changedRows is at least 1 if only a trigger of the last statement has changed something.
func (s *session) changedRows() (rows int64) {
	err := s.query("select total_changes(), changes()", nil, func(row []driver.Value) {
		if total := numberOf(row[0]); total != s.totalChanges {
			s.totalChanges = total
			rows = max(1, numberOf(row[1]))
		}
	})
	if err != nil {
		return 1
	}
	return rows
}

// programOfWrite precedes its statement. The EXPLAIN of a write sets changes() to 0, which the
// write itself then overwrites.
func (s *session) programOfWrite(write *statement, query string, args []any) *program {
	if write.readsChanges {
		return &program{writes: true}
	}
	isOutdated := s.expire()
	if known := s.programs[query]; known != nil {
		return known
	}
	defer s.keepDeferral()()
	isAlone := !slices.ContainsFunc(s.backend.locking, func(other *session) bool { return other != s })
	if isOutdated && isAlone {
		// EXPLAIN would use the schema that the connection has last read. An unknown table makes
		// SQLite check that, without beginning a transaction.
		_ = s.query("select 1 from fencepost_unknown_table", nil, nil)
	}
	return s.programOf(query, args)
}

// expire forgets what is known of an earlier generation, and reports whether it had to.
func (s *session) expire() bool {
	if s.programs != nil && s.generation == s.backend.generation {
		return false
	}
	s.generation = s.backend.generation
	s.programs = map[string]*program{}
	s.tables = nil
	return true
}

// programOf must not get a script: EXPLAIN would run all but its first statement.
func (s *session) programOf(query string, args []any) *program {
	s.expire()
	if s.programs[query] == nil {
		s.programs[query] = s.explain(query, args)
	}
	return s.programs[query]
}

func (s *session) explain(query string, args []any) *program {
	p := &program{isComplete: true}
	err := s.query("explain "+query, nullsFor(args), func(row []driver.Value) {
		p1, p2, p3 := numberOf(row[2]), numberOf(row[3]), numberOf(row[4])
		switch textOf(row[1]) {
		case "OpenRead", "ReopenIdx":
			p.cursors = append(p.cursors, cursor{rootPage: p2, database: p3})
		case "OpenWrite":
			p.cursors = append(p.cursors, cursor{rootPage: p2, database: p3, writes: true})
		case "Clear":
			p.cursors = append(p.cursors, cursor{rootPage: p1, database: p2, writes: true})
		case "Transaction":
			p.writes = p.writes || p2 != 0
		case "VOpen", "VUpdate": // the module of a virtual table may touch anything
			p.isComplete = false
		}
	})
	if err != nil {
		return &program{writes: true}
	}
	return p
}

// addTables reports whether the program touches nothing else.
func (s *session) addTables(access *operation.Access, p *program) (isComplete bool) {
	s.expire()
	isComplete = p.isComplete
	for _, c := range p.cursors {
		switch table := s.tableAt(c.database, c.rootPage); {
		case table == "":
			isComplete = false
		case !strings.HasPrefix(table, "sqlite_"):
			access.Add(table, c.writes)
		}
	}
	return isComplete
}

// tableAt returns "" for a temporary or an attached database.
func (s *session) tableAt(database, rootPage int64) string {
	if database != 0 {
		return ""
	}
	if s.tables == nil {
		s.tables = map[int64]string{1: "sqlite_master"}
		// After an error, the tables are unknown.
		_ = s.query("select rootpage, tbl_name from main.sqlite_master", nil, func(row []driver.Value) {
			s.tables[numberOf(row[0])] = textOf(row[1])
		})
	}
	return s.tables[rootPage]
}

// nullsFor is for the drivers that insist on a value for each parameter.
func nullsFor(args []any) (nulls []driver.NamedValue) {
	for i, arg := range args {
		named, _ := arg.(sql.NamedArg)
		nulls = append(nulls, driver.NamedValue{Name: named.Name, Ordinal: i + 1})
	}
	return nulls
}

func numberOf(value driver.Value) int64 {
	number, _ := value.(int64)
	return number
}

func textOf(value driver.Value) string {
	if text, ok := value.(string); ok {
		return text
	}
	return fmt.Sprintf("%s", value)
}
