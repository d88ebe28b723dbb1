package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// forms are the statements of a script. Each ? becomes a small number, so most texts are new to the
// backend, and some are not.
var forms = []string{
	"select changes()", "select changes(), total_changes(), last_insert_rowid()", "pragma defer_foreign_keys",
	"insert into parent (id, n) values (?, ?)", "insert into parent (n) values (?), (?)", "insert into child values (?)",
	"insert into log values (changes() + ?)", "insert into log values (last_insert_rowid())", "replace into parent values (?, ?)",
	"update parent set n = n + 1 where id > ?", "update parent set id = id + 10 where id = ?", "update parent set n = ? returning id",
	"delete from parent where id = ?", "delete from child", "with old as (select ? as id) delete from parent where id in old",
	"insert or rollback into parent values (?, 0)", "update nowhere set n = ?", "update log set n = ?; select changes()",
	"select * from parent, child where id > ?", "select * from log", "select count(*) from sqlite_master",
	"begin", "begin", "begin immediate", "commit", "commit", "rollback", "savepoint s", "release s", "rollback to s",
	"pragma defer_foreign_keys = on", "pragma defer_foreign_keys = on",
	"create index if not exists by_n on parent (n)", "drop index if exists by_n",
	"create trigger if not exists logged after update on parent begin insert into log values (new.n); end",
}

const scriptSchema = `drop table if exists child; drop table if exists parent; drop table if exists log;
	create table parent (id integer primary key, n int); create table log (n int);
	create table child (parent int references parent on delete restrict);
	insert into parent values (1, 0), (2, 0), (3, 0); insert into child values (1)`

// playScripts returns the answers to generated scripts, in which two connections take turns.
func playScripts(db *sql.DB, count int) (transcript []string, err error) {
	var conns [2]*sql.Conn
	for i := range conns {
		if conns[i], err = db.Conn(context.Background()); err != nil {
			return nil, err
		}
		defer conns[i].Close()
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range count {
		if _, err := conns[0].ExecContext(context.Background(), scriptSchema); err != nil {
			return nil, err
		}
		for range 25 {
			text := forms[random.IntN(len(forms))]
			for strings.Contains(text, "?") {
				text = strings.Replace(text, "?", fmt.Sprint(random.IntN(5)), 1)
			}
			i := random.IntN(4) / 3
			transcript = append(transcript, fmt.Sprintf("%d: %s → %s", i, text, answerOf(conns[i], text)))
		}
		for _, conn := range conns {
			answerOf(conn, "rollback")
			answerOf(conn, "pragma defer_foreign_keys = off")
		}
	}
	return transcript, nil
}

func answerOf(conn *sql.Conn, text string) (answer string) {
	hasRows := strings.HasPrefix(text, "select") || strings.HasSuffix(text, "returning id") || strings.HasSuffix(text, "keys")
	if !hasRows {
		result, err := conn.ExecContext(context.Background(), text)
		if err != nil {
			return err.Error()
		}
		return fmt.Sprint(result.RowsAffected())
	}
	rows, err := conn.QueryContext(context.Background(), text)
	if err != nil {
		return err.Error()
	}
	defer rows.Close()
	columns, _ := rows.Columns() // Err has any error
	for rows.Next() {
		values := make([]sql.NullString, len(columns))
		var pointers []any
		for i := range values {
			pointers = append(pointers, &values[i])
		}
		err := rows.Scan(pointers...)
		answer += fmt.Sprint(values, err)
	}
	return fmt.Sprint(answer, rows.Err())
}

func TestScriptsGetTheSameAnswersWithoutTheBackend(t *testing.T) {
	const scripts = 120
	const pragmas = "_pragma=busy_timeout(0)&_pragma=journal_mode(wal)&_pragma=foreign_keys(on)&_pragma=synchronous(off)"
	withEachDriver(t, func(t *testing.T, driver string) {
		plain, err := sql.Open(driver, "file:"+t.TempDir()+"/app.db?"+pragmas)
		if err != nil {
			t.Fatal(err)
		}
		defer plain.Close()
		want, err := playScripts(plain, scripts)
		if err != nil {
			t.Fatal("without the backend:", err)
		}
		var got []string
		var failure error
		a := application{driver: driver, schema: "select 1", pragmas: pragmas, paths: []string{"/a"}}
		a.serve = func(*sql.DB, int) error { return nil }
		a.start = func(db *sql.DB) error {
			if got == nil && failure == nil { // the other runs would only repeat it
				got, failure = playScripts(db, scripts)
			}
			return nil
		}
		_, err = servicetest.Explore(simtest.Options{Plan: "\n", Isolate: true}, a.service)
		if err := errors.Join(err, failure); err != nil || len(got) != len(want) {
			t.Fatalf("%d answers with the backend, and %d without: %v", len(got), len(want), err)
		}
		for i := range want {
			if got[i] != want[i] {
				t.Fatalf("with the backend: %s\nwithout:\n%s", got[i], strings.Join(want[i-i%25:i+1], "\n"))
			}
		}
		for _, part := range []string{"FOREIGN KEY", "locked", "changes() → [{3", "defer_foreign_keys → [{1"} {
			if !slices.ContainsFunc(want, func(line string) bool { return strings.Contains(line, part) }) {
				t.Errorf("no answer has %q", part)
			}
		}
	})
}
