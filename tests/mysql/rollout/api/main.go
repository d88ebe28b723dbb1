// Command api stores an order in the column $COLUMN. With an argument, it only runs that SQL.
// It is a module of its own, since the packages of the harness are not programs under test.
package main

import (
	"database/sql"
	"log"
	"net/http"
	"os"

	_ "github.com/go-sql-driver/mysql"
)

func main() {
	db, err := sql.Open("mysql", os.Getenv("DSN"))
	if err != nil {
		log.Fatal(err)
	}
	if len(os.Args) > 1 {
		if err := migrate(db, os.Args[1]); err != nil {
			log.Fatal(err)
		}
		return
	}
	log.Fatal(http.ListenAndServe(":80", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if _, err := db.Exec("replace into orders (id, " + os.Getenv("COLUMN") + ") values (1, 'ada')"); err != nil {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})))
}

func migrate(db *sql.DB, statement string) error {
	var isDone bool
	err := db.QueryRow("select count(*) from information_schema.columns where table_name = 'orders' and column_name = 'buyer'").Scan(&isDone)
	if err == nil && !isDone {
		_, err = db.Exec(statement)
	}
	return err
}
