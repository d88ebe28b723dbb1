package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

type job struct {
	Number int
	Sent   int64 // Unix nanoseconds
}

func newJobs(first, count int) []job {
	all := make([]job, count)
	for i := range all {
		all[i] = job{first + i, time.Now().UnixNano()}
	}
	return all
}

// queue is a system under test, in a database or schema of its own.
type queue interface {
	create(ctx context.Context) error
	publish(ctx context.Context, jobs []job) error
	consumer(ctx context.Context, workers int, handle func(job)) (start func() error, err error)
	drop(ctx context.Context) error
}

var warnings = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))

func open(ctx context.Context, kind, namespace string) (queue, error) {
	switch kind {
	case "unordered", "ordered", "by-key":
		db, err := openMongo(namespace)
		return &engineQueue{database: db, unordered: kind == "unordered", byKey: kind == "by-key", topics: newTopics(1)}, err
	case manyTopics:
		db, err := openMongo(namespace)
		return &engineQueue{database: db, unordered: true, topics: newTopics(100)}, err
	case "bare":
		db, err := openMongo(namespace)
		return bareQueue{db}, err
	case "pulse", "agenda":
		db, err := openMongo(namespace)
		return &nodeQueue{database: db, kind: kind}, err
	case "river":
		return openRiver(ctx, namespace)
	}
	return nil, fmt.Errorf("unknown queue %q; must be unordered, ordered, by-key, 100-topics, bare, pulse, agenda or river", kind)
}

type database struct{ *mongo.Database }

func openMongo(name string) (database, error) {
	client, err := mongo.Connect(options.Client().ApplyURI(os.Getenv("BENCH_MONGODB_URI")).SetTimeout(20 * time.Second))
	if err != nil {
		return database{}, fmt.Errorf("BENCH_MONGODB_URI: %w", err)
	}
	return database{client.Database(name)}, nil
}

func (d database) drop(ctx context.Context) error {
	return errors.Join(d.Drop(ctx), d.Client().Disconnect(ctx))
}
