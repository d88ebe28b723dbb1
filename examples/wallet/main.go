// Wallet is the service that README.md explains. It loses deposits, unless -transaction applies
// the fix.
package main

import (
	"context"
	"flag"
	"log"
	"net/http"
	"os"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

const schema = `
	create table deposits (id text primary key);
	create table account (balance int);
	insert into account values (0)`

type database interface {
	Begin(context.Context) (pgx.Tx, error)
	Exec(context.Context, string, ...any) (pgconn.CommandTag, error)
}

// deposit adds 10 to the balance, unless it has seen the ID before.
func deposit(ctx context.Context, db database, id string) error {
	tag, err := db.Exec(ctx, "insert into deposits values ($1) on conflict do nothing", id)
	if err != nil || tag.RowsAffected() == 0 {
		return err
	}
	_, err = db.Exec(ctx, "update account set balance = balance + 10")
	return err
}

func main() {
	fixed := flag.Bool("transaction", false, "store a deposit and its balance together")
	flag.Parse()
	deposit := deposit
	if *fixed {
		deposit = depositAtomically
	}
	db, err := pgxpool.New(context.Background(), os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("PUT /deposits/{id}", func(w http.ResponseWriter, r *http.Request) {
		if err := deposit(r.Context(), db, r.PathValue("id")); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	log.Fatal(http.ListenAndServe(":8080", nil))
}

func depositAtomically(ctx context.Context, db database, id string) error {
	return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error { return deposit(ctx, tx, id) })
}
