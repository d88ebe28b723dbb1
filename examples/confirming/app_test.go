//go:build fencepost_integration && unix

// Package confirming_test runs the recipes of docs/guide/confirming.md, on the stock Go runtime and
// a real PostgreSQL server. This file has the application, with its two bugs and their fixes.
package confirming_test

import (
	"database/sql"
	"errors"
	"flag"
	"net/http"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
)

var bugs = flag.Bool("bugs", false, "run the application without its fixes")

const schema = `
	drop schema public cascade;
	create schema public;
	create table coupons (id text primary key, redeemed bool);
	insert into coupons values ('book', false);
	create table payments (id text primary key);
	create table account (balance int);
	insert into account values (0)`

var errRedeemed = errors.New("the coupon is used up")

func checkThenRedeem(db *sql.DB, id string) error {
	var redeemed bool
	if err := db.QueryRow("select redeemed from coupons where id = $1", id).Scan(&redeemed); err != nil {
		return err
	}
	if redeemed {
		return errRedeemed
	}
	_, err := db.Exec("update coupons set redeemed = true where id = $1", id)
	return err
}

func redeemIfUnused(db *sql.DB, id string) error {
	err := db.QueryRow("update coupons set redeemed = true where id = $1 and not redeemed returning id", id).Scan(&id)
	if errors.Is(err, sql.ErrNoRows) {
		return errRedeemed
	}
	return err
}

func payInTwoWrites(db *sql.DB, id string) error {
	err := db.QueryRow("insert into payments values ($1) on conflict do nothing returning id", id).Scan(&id)
	if errors.Is(err, sql.ErrNoRows) {
		return nil // the request is a repeat
	}
	if err != nil {
		return err
	}
	_, err = db.Exec("update account set balance = balance + 100")
	return err
}

func payInOneStatement(db *sql.DB, id string) error {
	_, err := db.Exec(`
		with added as (insert into payments values ($1) on conflict do nothing returning id)
		update account set balance = balance + 100 from added`, id)
	return err
}

func handler(db *sql.DB, operation func(db *sql.DB, id string) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		err := operation(db, r.PathValue("id"))
		switch {
		case errors.Is(err, errRedeemed):
			http.Error(w, err.Error(), http.StatusConflict)
		case err != nil:
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}
}

// startApp returns the application's handler, and its database with fresh data.
func startApp(t *testing.T) (http.Handler, *sql.DB) {
	t.Helper()
	db, err := sql.Open("pgx", postgres(t))
	must(t, err)
	t.Cleanup(func() { db.Close() })
	_, err = db.Exec(schema)
	must(t, err)

	redeem := redeemIfUnused
	pay := payInOneStatement
	if *bugs {
		redeem = checkThenRedeem
		pay = payInTwoWrites
	}
	app := http.NewServeMux()
	app.Handle("POST /coupons/{id}", handler(db, redeem))
	app.Handle("POST /payments/{id}", handler(db, pay))
	return app, db
}
