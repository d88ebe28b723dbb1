package main

// The queue and the data on PostgreSQL. A claim moves its job's due date to the end of the lease.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

const schema = `
create table jobs (id bigserial primary key, number int not null, state text not null default 'open', due timestamptz not null default now(),
	holder text, attempts int not null default 0, failures int not null default 0, error text, ended_at timestamptz, worker text);
create table ledger (id bigint generated always as identity primary key, job bigint unique, number int, cents int, at timestamptz default now());
create table attempts (job bigint, holder text, at timestamptz default now());
create table stats (name text primary key, cents int not null, numbers int[] not null);
create table stock (name text primary key, reserved int not null);
create table meters (attempts int, at timestamptz default now());
insert into stats values ('revenue', 0, '{}');
insert into stock values ('widget', 0)`

func setUpPostgres(ctx context.Context) error {
	conn, err := pgx.Connect(ctx, os.Getenv("DATABASE_URL"))
	if err == nil {
		_, err = conn.Exec(ctx, schema)
	}
	return err
}

type postgresStore struct {
	draw
	db interface {
		Begin(context.Context) (pgx.Tx, error)
		Exec(context.Context, string, ...any) (pgconn.CommandTag, error)
		QueryRow(context.Context, string, ...any) pgx.Row
	}
}

func openPostgres(ctx context.Context, d draw) (*postgresStore, error) {
	pool, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	return &postgresStore{draw: d, db: pool}, err
}

func (s *postgresStore) exec(ctx context.Context, statement string, arguments ...any) error {
	_, err := s.db.Exec(ctx, statement, arguments...)
	return err
}

func (s *postgresStore) publish(ctx context.Context, order int) error {
	if s.is("stock", "published") {
		if err := s.exec(ctx, "update stock set reserved = 100 where reserved = 0"); err != nil {
			return err
		}
	}
	return s.exec(ctx, "insert into jobs (number) values ($1)", order)
}

func (s *postgresStore) claim(ctx context.Context) (*job, error) {
	j := &job{token: rand.Text()}
	free := "state = 'open' and due <= now()"
	if s.has("lease-never-ends") {
		free += " and holder is null"
	}
	counted := 0
	if s.is("count", "in-claim") {
		counted = 1
	}
	arguments := []any{j.token, time.Now().Add(s.span("lease")), counted}
	chosen := "id = (select id from jobs where " + free + " order by id limit 1 for update skip locked)"
	var id int64
	var err error
	if s.is("claim", "read-first") {
		err = s.db.QueryRow(ctx, "select id from jobs where "+free+" order by id limit 1").Scan(&id)
		arguments = append(arguments, id)
		chosen = "id = $4"
		if !s.has("racy-claim") {
			chosen += " and " + free
		}
	}
	statement := "with claimed as (update jobs set holder = $1, due = $2, attempts = attempts + $3 where " + chosen + " returning *)"
	if s.is("count", "log") {
		statement += ", logged as (insert into attempts select id, holder from claimed)"
	}
	if s.has("counts-in-claim") {
		statement += fmt.Sprintf(", taken as (update stock set reserved = reserved + %d from claimed)", s.reservation())
	}
	if err == nil {
		err = s.db.QueryRow(ctx, statement+" select id, number, attempts, failures from claimed", arguments...).
			Scan(&id, &j.Order, &j.Attempts, &j.Failures)
	}
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, errNoJob
	}
	j.ID = id
	return j, err
}

// change runs a statement on a job that the worker holds. Its own arguments begin with $4.
func (s *postgresStore) change(ctx context.Context, j *job, statement string, arguments ...any) error {
	result, err := s.db.Exec(ctx, statement+" where id = $1 and state = 'open' and (holder = $2 or $3)",
		append([]any{j.ID, j.token, s.has("unfenced-end")}, arguments...)...)
	if err == nil && result.RowsAffected() == 0 {
		return errLostJob
	}
	return err
}

func (s *postgresStore) renew(ctx context.Context, j *job) error {
	return s.exec(ctx, "update jobs set due = $3 where id = $1 and holder = $2", j.ID, j.token, time.Now().Add(s.span("lease")))
}

func (s *postgresStore) retry(ctx context.Context, j *job, cause error) error {
	failures := j.Failures
	if s.countsFailures() {
		failures++
	}
	return s.change(ctx, j, "update jobs set holder = null, due = $4, error = $5, failures = $6", time.Now().Add(backoff), cause.Error(), failures)
}

func (s *postgresStore) giveUp(ctx context.Context, j *job) error {
	return s.change(ctx, j, "update jobs set holder = null, state = 'dead'")
}

func (s *postgresStore) end(ctx context.Context, j *job) error {
	const mark = "update jobs set holder = null, state = 'done', due = now(), ended_at = now()"
	if s.is("end", "mark") && s.is("signs", "yes") {
		return s.change(ctx, j, mark+", worker = $4", signature)
	}
	if s.is("end", "mark") {
		return s.change(ctx, j, mark)
	}
	return s.change(ctx, j, "delete from jobs")
}

func (s *postgresStore) endInTransaction(ctx context.Context, j *job) error {
	return pgx.BeginFunc(ctx, s.db, func(tx pgx.Tx) error {
		within := &postgresStore{draw: s.draw, db: tx}
		if err := within.addLine(ctx, j); err != nil {
			return err
		}
		err := within.end(ctx, j)
		if errors.Is(err, errLostJob) && s.has("commits-unchecked") {
			return nil
		}
		return err
	})
}

func (s *postgresStore) addLine(ctx context.Context, j *job) error {
	return s.exec(ctx, "insert into ledger (number, cents) values ($1, $2)", j.Order, cents)
}

func (s *postgresStore) reserve(ctx context.Context) error {
	return s.exec(ctx, "update stock set reserved = reserved + $1", s.reservation())
}

func (s *postgresStore) meter(ctx context.Context, attempts int64) error {
	return s.exec(ctx, "insert into meters (attempts) values ($1)", attempts)
}

func (s *postgresStore) write(ctx context.Context, j *job) error {
	switch {
	case s.has("inserts", "checks-first"):
		return s.addLine(ctx, j)
	case s.has("adds-to-total"):
		return s.exec(ctx, "update stats set cents = cents + $1", cents)
	case s.is("write", "upsert"):
		return s.exec(ctx, "insert into ledger (job, number, cents) values ($1, $2, $3) on conflict (job) do nothing", j.ID, j.Order, cents)
	case s.is("write", "guarded-total"):
		return s.exec(ctx, "update stats set cents = cents + $1, numbers = array(select unnest(numbers || $2::int) order by 1) "+
			"where $2 <> all (numbers)", cents, j.Order)
	}
	return nil
}

func (s *postgresStore) isDone(ctx context.Context, j *job) (isDone bool, err error) {
	const query = "select exists (select from ledger where number = $1) or exists (select from stats where $1 = any (numbers))"
	err = s.db.QueryRow(ctx, query, j.Order).Scan(&isDone)
	return isDone, err
}
