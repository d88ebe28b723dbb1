//go:build fencepost_integration

// Package fixes_test has the code of docs/guide/fixes.md: each usual bug, before and after its fix.
package fixes_test

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5"
)

const schema = `
	create table orders (id text primary key);
	create table parcels (id text);
	create table outbox (id text primary key);
	create table notes (key text unique, body text);
	create table jobs (id text primary key, claimed_at timestamptz);
	create table coupons (id text primary key, redeemed int);
	insert into coupons values ('book', 0)`

func orderInTwoWrites(ctx context.Context, db *pgx.Conn, id string) error {
	added, err := db.Exec(ctx, "insert into orders values ($1) on conflict do nothing", id)
	if err != nil || added.RowsAffected() == 0 {
		return err
	}
	_, err = db.Exec(ctx, "insert into parcels values ($1)", id)
	return err
}

func orderInOneTransaction(ctx context.Context, db *pgx.Conn, id string) error {
	return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
		added, err := tx.Exec(ctx, "insert into orders values ($1) on conflict do nothing", id)
		if err != nil || added.RowsAffected() == 0 {
			return err
		}
		_, err = tx.Exec(ctx, "insert into parcels values ($1)", id)
		return err
	})
}

func orderAndMail(ctx context.Context, db *pgx.Conn, id string) error {
	added, err := db.Exec(ctx, "insert into orders values ($1) on conflict do nothing", id)
	if err != nil || added.RowsAffected() == 0 {
		return err
	}
	return sendMail(ctx, id)
}

func orderWithOutbox(ctx context.Context, db *pgx.Conn, id string) error {
	_, err := db.Exec(ctx, `
		with added as (insert into orders values ($1) on conflict do nothing returning id)
		insert into outbox select id from added`, id)
	return err
}

func relayOutbox(ctx context.Context, db *pgx.Conn) error {
	var id string
	if err := db.QueryRow(ctx, "select id from outbox limit 1").Scan(&id); err != nil {
		return err
	}
	if err := sendMail(ctx, id); err != nil { // id is its Idempotency-Key
		return err
	}
	_, err := db.Exec(ctx, "delete from outbox where id = $1", id)
	return err
}

func addNote(ctx context.Context, db *pgx.Conn, _ string) error {
	_, err := db.Exec(ctx, "insert into notes (body) values ('hello')")
	return err
}

func addNoteOnce(ctx context.Context, db *pgx.Conn, key string) error {
	_, err := db.Exec(ctx, "insert into notes (key, body) values ($1, 'hello') on conflict (key) do nothing", key)
	return err
}

func enqueue(ctx context.Context, db *pgx.Conn, id string) error {
	_, err := db.Exec(ctx, "insert into jobs values ($1) on conflict do nothing", id)
	return err
}

const claimForGood = `
	update jobs set claimed_at = now()
	where claimed_at is null
	returning id`

const claimWithLease = `
	update jobs set claimed_at = now()
	where claimed_at is null or claimed_at < now() - interval '5 seconds'
	returning id`

func runJobWith(claim string) task {
	return func(ctx context.Context, db *pgx.Conn) error {
		var id string
		if err := db.QueryRow(ctx, claim).Scan(&id); err != nil {
			return err
		}
		if err := sendMail(ctx, id); err != nil {
			return err
		}
		_, err := db.Exec(ctx, "delete from jobs where id = $1", id)
		return err
	}
}

func checkThenRedeem(ctx context.Context, db *pgx.Conn, id string) error {
	var redeemed int
	err := db.QueryRow(ctx, "select redeemed from coupons where id = $1", id).Scan(&redeemed)
	if err != nil || redeemed > 0 {
		return err
	}
	_, err = db.Exec(ctx, "update coupons set redeemed = redeemed + 1 where id = $1", id)
	return err
}

func redeemIfUnused(ctx context.Context, db *pgx.Conn, id string) error {
	_, err := db.Exec(ctx, "update coupons set redeemed = redeemed + 1 where id = $1 and redeemed = 0", id)
	return err
}

// release writes a job for a recipient, and reads the recipient of a job.
type release struct {
	write func(to string) job
	read  func(job) string
}

type job struct {
	Email     string `json:"email,omitempty"`
	Recipient string `json:"recipient,omitempty"`
}

var (
	deployed = release{
		write: func(to string) job { return job{Email: to} },
		read:  func(j job) string { return j.Email },
	}
	renames = release{
		write: func(to string) job { return job{Recipient: to} },
		read:  func(j job) string { return j.Recipient },
	}
	readsBoth = release{
		write: func(to string) job { return job{Email: to} },
		read:  func(j job) string { return cmp.Or(j.Recipient, j.Email) },
	}
	writesNew = release{
		write: func(to string) job { return job{Recipient: to} },
		read:  func(j job) string { return cmp.Or(j.Recipient, j.Email) },
	}
)

func (r release) canRead(writer release) bool {
	stored, err := json.Marshal(writer.write("ada"))
	var found job
	return err == nil && json.Unmarshal(stored, &found) == nil && r.read(found) == "ada"
}
