package sqlite

// Other row IDs for a run without faults. They would otherwise be equal in all runs, and pass for
// data. SQLite leaves a gap only in a table with AUTOINCREMENT. That keyword changes no stored
// format, so it can be added to the definition of a table that exists.

import (
	"database/sql/driver"
	"fmt"
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/diskstate"
)

// VaryNumbers implements state.Store.VaryNumbers for the tables that exist. The next statement on
// each database leaves the gaps, since only the program's own connection can write to it.
func (b *Backend) VaryNumbers(int) { b.round++ }

// keyedTable has a column that is its row ID.
type keyedTable struct {
	tableID
	key, definition string
}

type tableID struct{ file, name string }

// keyedTablesSQL tells a row ID from any other primary key, which has an index.
const keyedTablesSQL = `select d.file, t.name, c.name, t.sql
	from pragma_database_list d, main.sqlite_master t, pragma_table_info(t.name) c
	where d.name = 'main' and d.file <> '' and c.pk = 1 and t.type = 'table'
		and t.name in (select name from pragma_table_list where type = 'table')
		and not exists (select 1 from pragma_index_list(t.name) where origin = 'pk')
	order by t.name`

// owesGaps does not hold while any session has a lock, since one of the two would have to wait.
func (s *session) owesGaps() bool { return s.round < s.backend.round && len(s.backend.locking) == 0 }

// leaveGaps may fail, as on a connection that only reads. Another session then tries, and at worst
// the row IDs are compared as numbers.
func (s *session) leaveGaps() {
	b := s.backend
	s.round = b.round
	defer s.keepDeferral()()
	var tables []keyedTable
	err := s.query(keyedTablesSQL, nil, func(row []driver.Value) {
		t := keyedTable{tableID{textOf(row[0]), textOf(row[1])}, textOf(row[2]), textOf(row[3])}
		if !b.hasGap[t.tableID] {
			tables = append(tables, t)
		}
	})
	if err != nil || len(tables) == 0 || s.runAtomically(gapStatements(tables, len(b.hasGap))) != nil {
		return
	}
	if b.hasGap == nil {
		b.hasGap = map[tableID]bool{}
	}
	for _, t := range tables {
		b.hasGap[t.tableID] = true
	}
	b.generation++
	s.changedRows() // they are not those of the next statement
}

func (s *session) runAtomically(statements []string) error {
	if err := s.query("begin immediate", nil, nil); err != nil {
		return err
	}
	defer s.query("pragma writable_schema = reset", nil, nil) // which also reads the schema again
	for _, statement := range append(statements, "commit") {
		if err := s.query(statement, nil, nil); err != nil {
			_ = s.query("rollback", nil, nil) // the error may have done that
			return err
		}
	}
	return nil
}

// gapStatements takes the number of tables that have a gap, since each gets numbers of its own.
func gapStatements(tables []keyedTable, earlier int) []string {
	const stride = 10007
	all := []string{
		// This table creates sqlite_sequence, and makes other connections read the schema again.
		"create table fencepost_gap (id integer primary key autoincrement)",
		"drop table fencepost_gap",
		"pragma writable_schema = on",
	}
	for i, t := range tables {
		name := quoted(t.name, `'`)
		last := fmt.Sprintf("coalesce((select max(%s) from %s), 0)", quoted(t.key, `"`), quoted(t.name, `"`))
		all = append(all,
			fmt.Sprintf("update sqlite_master set sql = %s where type = 'table' and name = %s", quoted(withAutoincrement(t.definition), `'`), name),
			fmt.Sprintf("insert into sqlite_sequence select %[1]s, 0 where %[1]s not in (select name from sqlite_sequence)", name),
			fmt.Sprintf("update sqlite_sequence set seq = max(seq, %s) + %d where name = %s", last, stride*(earlier+i+1), name),
		)
	}
	return all
}

func quoted(text, quote string) string {
	return quote + strings.ReplaceAll(text, quote, quote+quote) + quote
}

var (
	autoincrement = regexp.MustCompile(`(?i)\bautoincrement\b`)
	// primaryKey ends where that keyword belongs, in the constraint of a table or of a column.
	primaryKey = regexp.MustCompile(`(?i)\bprimary\s+key\b(\s*\([^)]*|(\s+asc\b)?(\s+on\s+conflict\s+\w+)?)`)
)

func withAutoincrement(definition string) string {
	blank := func(text string) string { return strings.Repeat(" ", len(text)) }
	bare := dialect.LiteralOrComment.ReplaceAllStringFunc(definition, blank)
	key := primaryKey.FindStringIndex(bare)
	if key == nil || autoincrement.MatchString(bare) {
		return definition
	}
	return definition[:key[1]] + diskstate.AddedKeyword + definition[key[1]:]
}
