package main

// What a worker does beside its jobs: a recurring job, a timer and metrics.

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

const recurringKind = "report"

// startNeighbours returns what the worker does at a graceful exit.
func (w *worker) startNeighbours(ctx context.Context) (leave func(), err error) {
	if w.is("recurring", "yes") {
		first := bson.M{"kind": recurringKind, "order": 0, "state": "open", "due": time.Now()}
		if _, err := w.mongo.jobs.UpdateByID(ctx, 0, bson.M{"$setOnInsert": first}, upsert); err != nil {
			return nil, err
		}
	}
	if document, ok := map[string]string{"other-document": "workers", "same-document": "revenue"}[w.draw["timer"]]; ok {
		go every(w.running, 30*time.Second, func() error {
			_, err := w.mongo.db.Collection("stats").UpdateByID(ctx, document, bson.M{"$set": bson.M{"seenAt": time.Now()}, "$inc": bson.M{"ticks": 1}}, upsert)
			return err
		})
	}
	if w.is("metrics", "calls") {
		go every(w.running, 15*time.Second, func() error {
			open, err := w.mongo.jobs.CountDocuments(ctx, bson.M{"state": "open"})
			if err == nil {
				_, err = post("https://metrics.example/push", "", bson.M{"open": open})
			}
			return err
		})
	}
	if w.is("metrics", "flushed") || w.has("writes-behind") {
		go every(w.running, 10*time.Second, func() error { return w.flush(ctx) })
	}
	if !w.is("metrics", "registry") {
		return func() {}, nil
	}
	name := rand.Text()
	register := func(state string) error {
		_, err := w.mongo.db.Collection("workers").UpdateByID(ctx, name, bson.M{"$set": bson.M{"state": state, "seenAt": time.Now()}}, upsert)
		return err
	}
	go every(w.running, 10*time.Second, func() error { return register("up") })
	return func() { report(register("stopped")) }, register("up")
}

// flush writes what the worker has kept in memory.
func (w *worker) flush(ctx context.Context) (err error) {
	if attempts := w.attempts.Swap(0); attempts > 0 && w.is("metrics", "flushed") {
		err = w.meter(ctx, attempts)
	}
	for len(w.behind) > 0 {
		err = errors.Join(err, w.write(ctx, <-w.behind))
	}
	return err
}

// runRecurring writes a report, and schedules the next.
func (w *mongoStore) runRecurring(ctx context.Context, j *job) error {
	if _, err := w.db.Collection("reports").InsertOne(ctx, bson.M{"kind": "sales", "at": time.Now()}); err != nil {
		return err
	}
	return w.release(ctx, j, bson.M{"attempts": 0, "due": time.Now().Add(time.Minute)})
}
