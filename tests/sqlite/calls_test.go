package sqlite

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/simtest"
)

const noFault = "scene in-order\n"

// readRaw also checks that the program sees the driver's own types.
func readRaw(db *sql.DB, query string) (int, error) {
	conn, err := db.Conn(context.Background())
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	row := []driver.Value{int64(0)}
	err = conn.Raw(func(raw any) error {
		if types := fmt.Sprintf("%T %T", db.Driver(), raw); types != "*sqlite.Driver *sqlite.conn" && types != "*driver.SQLite *driver.conn" {
			panic(types)
		}
		prepared, err := raw.(driver.Conn).Prepare(query)
		if err != nil {
			return err
		}
		defer prepared.Close()
		rows, err := prepared.(driver.StmtQueryContext).QueryContext(context.Background(), nil)
		if err != nil {
			return err
		}
		defer rows.Close()
		return rows.Next(row[:len(rows.Columns())])
	})
	return int(row[0].(int64)), err
}

// accounts has the tables of each statement, with a "!" after those that it writes.
func accounts(report *simtest.Report) map[string]string {
	j := report.Journal
	all := map[string]string{}
	for at, touch := range window.Touches(j) {
		command, ok := j.Events[at].Data.(*journal.Command)
		if !ok || !command.Operation().IsEmbedded() {
			continue
		}
		var words []string
		for _, use := range touch.Uses {
			if use.Writes {
				use.Object += "!"
			}
			words = append(words, use.Object)
		}
		slices.Sort(words)
		if touch.IsDurable {
			words = append(words, "durable")
		}
		all[command.Name] = strings.Join(words, " ")
	}
	return all
}

func TestSQLiteSaysWhatAStatementTouches(t *testing.T) {
	const tables = schema + `; create table if not exists Items (parent references orders on delete cascade);
		create index if not exists by_parent on items (parent);
		create trigger if not exists save instead of update on current_flags begin update flags set n = new.n; end`
	statements := [][2]string{
		{"select * from current_flags, labels", "flags labels"},
		{"select parent from items where parent = 1", "Items"},
		{"update current_flags set n = 2", "flags! durable"},
		{"with one as (select 1) insert into labels select * from one", "labels! durable"},
		{"delete from orders where id = 5", "Items! orders!"},
		{"delete from labels", "labels! durable"},
		{"savepoint a", "labels!"},
		{"insert into labels values (2)", "labels! durable"},
		{"savepoint b", ""},
		{"insert into labels values (3)", "labels!"},
		{"rollback to b", ""},
		{"release a", "labels!"},
		{"select * from json_each('[1]')", "(any)"},
		{"select 1; delete from labels", "(any)! durable"},
	}
	withEachDriver(t, func(t *testing.T, driver string) {
		a := application{driver: driver, schema: tables, paths: oneStep, serve: func(db *sql.DB, _ int) error {
			conn, err := db.Conn(context.Background())
			if err != nil {
				return err
			}
			defer conn.Close()
			for _, s := range statements {
				if _, err := conn.ExecContext(context.Background(), s[0]); err != nil {
					return err
				}
			}
			return nil
		}}
		all := accounts(a.explore(t, simtest.Options{Plan: noFault}))
		for _, s := range statements {
			if got, ok := all[s[0]]; !ok || got != s[1] {
				t.Errorf("%s: got %q, want %q", s[0], got, s[1])
			}
		}
	})
}

func TestAFailedStatementReplays(t *testing.T) {
	withEachDriver(t, func(t *testing.T, driver string) {
		a := twin{paths: oneStep, serve: orderAnyway}.application(driver, false)
		options := simtest.Options{Plan: noFault + "io-error process=api point=sqlite.insert.labels"}
		first, second := a.explore(t, options), a.explore(t, options)
		if len(first.Failures) == 0 || len(first.Ineffective) > 0 || first.Journal.Hash() != second.Journal.Hash() {
			t.Errorf("want the same failure twice, got %v and %v", first, second)
		}
	})
}
