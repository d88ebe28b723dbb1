// Command probe prints what mattn/go-sqlite3 does. The real driver and its stand-in must agree.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/mattn/go-sqlite3"
)

type product struct{ value float64 }

func (p *product) Step(n int64)  { p.value *= float64(n) }
func (p *product) Done() float64 { return p.value }

var latest *sqlite3.SQLiteConn

func connect(c *sqlite3.SQLiteConn) error {
	latest = c
	return errors.Join(
		c.RegisterFunc("kinds", func(values ...any) string { return fmt.Sprintf("%#v", values) }, true),
		c.RegisterFunc("twice", func(data []byte) []byte { return append(data, data...) }, true),
		c.RegisterFunc("fails", func() (int, error) { return 0, errors.New("on purpose") }, false),
		c.RegisterFunc("nested", func() bool { _, err := c.Exec("select 1", nil); return err == nil }, false),
		c.RegisterAggregator("product", func() *product { return &product{1} }, true),
		c.RegisterCollation("backwards", func(a, b string) int { return strings.Compare(b, a) }),
	)
}

func open(name string) *sql.DB {
	db, err := sql.Open("probe", filepath.Join(os.Args[1], name))
	if err != nil {
		log.Fatal(err)
	}
	showError("open "+name, db.Ping())
	return db
}

func showError(what string, err error) {
	var own sqlite3.Error
	isOwn := errors.As(err, &own)
	fmt.Printf("%s: %v %t %d %d\n", what, err, isOwn, own.Code, own.ExtendedCode)
}

func exec(db *sql.DB, text string, args ...any) {
	result, err := db.Exec(text, args...)
	showError(text, err)
	if err == nil {
		fmt.Println(result.LastInsertId())
		fmt.Println(result.RowsAffected())
	}
}

func query(db *sql.DB, text string, args ...any) {
	rows, err := db.Query(text, args...)
	if err != nil {
		showError(text, err)
		return
	}
	columns, _ := rows.ColumnTypes()
	for rows.Next() {
		var row []any
		for range columns {
			row = append(row, new(any))
		}
		err = rows.Scan(row...)
		for i, c := range columns {
			fmt.Printf("%s %s %v %#v\n", c.Name(), c.DatabaseTypeName(), c.ScanType(), *row[i].(*any))
		}
	}
	showError(text, errors.Join(err, rows.Err()))
}

func main() {
	sql.Register("probe", &sqlite3.SQLiteDriver{ConnectHook: connect})
	if len(os.Args) > 2 {
		exec(open("lacking.db"), "create virtual table old using fts4 (text)")
		fmt.Println(latest.LoadExtension("absent", "init"))
		return
	}
	options()
	db := open("app.db?_fk=1&_journal=WAL&_busy_timeout=20&_txlock=immediate&_loc=UTC")
	fmt.Printf("%T %T\n", db.Driver(), latest)
	conn := latest
	values(db)
	functions(db)
	hooks(db, conn)
	copies(conn)
	failures(db)
}

func options() {
	for i, options := range []string{"", "_journal=WAL", "_sync=EXTRA&_fk=on&_timeout=7&_vacuum=full&_rt=1&_cslike=1", "_txlock=never"} {
		db := open(fmt.Sprint(i, ".db?", options))
		const pragmas = "journal_mode synchronous foreign_keys busy_timeout auto_vacuum recursive_triggers page_size cache_size secure_delete"
		for _, name := range strings.Fields(pragmas) {
			query(db, "pragma "+name)
		}
		query(db, `select 'a' like 'A', "no column"`)
	}
	open("no folder/a.db")
}

func values(db *sql.DB) {
	at := time.Date(2026, 3, 4, 5, 6, 7, 8000, time.FixedZone("", 3600))
	exec(db, "create table t (id integer primary key, at datetime, ok boolean, v); create table child (id not null references t)")
	for _, value := range []any{nil, "", "a\x00é", []byte{}, []byte("blob"), -1 << 62, 0.1, true, at} {
		exec(db, "insert into t (at, ok, v) values (?, ?, ?)", at, true, value)
	}
	exec(db, "insert into t (at) values (:seconds), (@day)", sql.Named("day", "2026-01-02"), sql.Named("seconds", 1800000000))
	query(db, "select *, typeof(v), cast(at as text) from t")
	query(db, "select v like 'B%', v glob 'b*', v like 'b!_' escape '!' from t")
	exec(db, "create virtual table search using fts5 (text); insert into search values ('a lost update'), ('a crash')")
	query(db, "select highlight(search, 0, '<', '>'), '{\"a\": 1}' ->> 'a' from search(?)", "los*")
}

func functions(db *sql.DB) {
	query(db, "select kinds(1, 1.5, 'a', x'01', null), twice('ab'), nested(), product(id) from t")
	query(db, "select text from search order by text collate backwards")
	query(db, "select fails()")
	query(db, "select twice(1)")
}

func hooks(db *sql.DB, c *sqlite3.SQLiteConn) {
	c.RegisterUpdateHook(func(op int, schema, table string, row int64) { fmt.Println(op, schema, table, row, c.AutoCommit()) })
	c.RegisterCommitHook(func() int { return 1 })
	c.RegisterRollbackHook(func() { fmt.Println("rolled back") })
	exec(db, "update t set v = 1 where id = 2")
	c.RegisterCommitHook(nil)
	c.RegisterAuthorizer(func(op int, table, _, _ string) int {
		if op == sqlite3.SQLITE_DELETE && table == "t" {
			return sqlite3.SQLITE_DENY
		}
		return sqlite3.SQLITE_OK
	})
	exec(db, "delete from t")
	fmt.Println(c.GetLimit(sqlite3.SQLITE_LIMIT_VARIABLE_NUMBER), filepath.Base(c.GetFilename("")))
	fmt.Println(c.SetFileControlInt("", sqlite3.SQLITE_FCNTL_PERSIST_WAL, 1))
}

func copies(source *sqlite3.SQLiteConn) {
	db := open("copy.db")
	backup, err := latest.Backup("main", source, "main")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(backup.Step(-1))
	fmt.Println(backup.Finish())
	exec(db, "pragma journal_mode = delete")
	image, err := latest.Serialize("")
	db = open("image.db")
	fmt.Println(err, latest.Deserialize(image, ""))
	query(db, "select count(*) from t")
}

func failures(db *sql.DB) {
	for _, text := range []string{"insert into t (id) values (1)", "insert into child values (99)", "insert into child values (null)", "selec", "select ?"} {
		exec(db, text)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	_, err := db.ExecContext(ctx, "with recursive c(n) as (select 1 union all select n from c) select count(*) from c")
	showError("a timeout", err)
	for i := 0; i < 2; i++ {
		_, err := db.Begin()
		showError("begin", err)
	}
}
