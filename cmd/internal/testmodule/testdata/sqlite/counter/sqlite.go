// Command counter loses an update, unless it gets an argument.
package main

import (
	"database/sql"
	"log"
	"net/http"
	"os"

	"github.com/mattn/go-sqlite3"
)

func main() {
	sql.Register("counter", &sqlite3.SQLiteDriver{ConnectHook: func(c *sqlite3.SQLiteConn) error {
		return c.RegisterFunc("bit", func(path string) int { return 1 << len(path) }, true)
	}})
	db, err := sql.Open("counter", "app.db?_journal_mode=WAL")
	if err == nil {
		_, err = db.Exec("create table if not exists flags as select 0 as n")
	}
	if err != nil {
		log.Fatal(err)
	}
	update := "update flags set n = ? | bit(?)"
	if len(os.Args) > 1 {
		update += " | n"
	}
	log.Fatal(http.ListenAndServe(":80", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var flags int
		err := db.QueryRowContext(r.Context(), "select n from flags").Scan(&flags)
		if err == nil {
			_, err = db.ExecContext(r.Context(), update, flags, r.URL.Path)
		}
		if err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})))
}
