package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

func (job) Kind() string { return "job" }

// riverQueue is River with its shortest fetch cooldown. The default of 100 ms would throttle it.
type riverQueue struct {
	pool      *pgxpool.Pool
	schema    string
	publisher *river.Client[pgx.Tx]
}

func openRiver(ctx context.Context, schema string) (queue, error) {
	url := os.Getenv("BENCH_POSTGRES_URL")
	if url == "" {
		return nil, errors.New("BENCH_POSTGRES_URL is not set")
	}
	pool, err := pgxpool.New(ctx, url)
	return &riverQueue{pool: pool, schema: schema}, err
}

func (q *riverQueue) client(config river.Config) (*river.Client[pgx.Tx], error) {
	config.Schema, config.Logger, config.FetchCooldown = q.schema, warnings, time.Millisecond
	return river.NewClient(riverpgxv5.New(q.pool), &config)
}

func (q *riverQueue) create(ctx context.Context) error {
	if _, err := q.pool.Exec(ctx, "create schema "+q.schema); err != nil {
		return err
	}
	migrator, err := rivermigrate.New(riverpgxv5.New(q.pool), &rivermigrate.Config{Schema: q.schema, Logger: warnings})
	if err == nil {
		_, err = migrator.Migrate(ctx, rivermigrate.DirectionUp, nil)
	}
	if err == nil {
		q.publisher, err = q.client(river.Config{})
	}
	return err
}

func (q *riverQueue) publish(ctx context.Context, jobs []job) error {
	inserts := make([]river.InsertManyParams, len(jobs))
	for i := range jobs {
		inserts[i].Args = jobs[i]
	}
	_, err := q.publisher.InsertMany(ctx, inserts)
	if err == nil && len(jobs) > 1 { // a new table has no statistics
		_, err = q.pool.Exec(ctx, "analyze "+q.schema+".river_job")
	}
	return err
}

func (q *riverQueue) consumer(ctx context.Context, workers int, handle func(job)) (func() error, error) {
	handlers := river.NewWorkers()
	river.AddWorker(handlers, river.WorkFunc(func(_ context.Context, j *river.Job[job]) error {
		handle(j.Args)
		return nil
	}))
	client, err := q.client(river.Config{
		Workers: handlers, Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: cmp.Or(workers, defaultWorkers)}},
	})
	return func() error { return client.Start(ctx) }, errors.Join(err, q.pool.Ping(ctx))
}

func (q *riverQueue) drop(ctx context.Context) error {
	defer q.pool.Close()
	_, err := q.pool.Exec(ctx, "drop schema "+q.schema+" cascade")
	return err
}
