package main

import (
	"cmp"
	"context"
	"errors"
	"log"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
)

// bareQueue takes a job with findAndModify and marks it done. It has no leases, retries or history.
type bareQueue struct{ database }

// barePoll is how often one idle worker of a process polls.
const barePoll = 10 * time.Millisecond

// defaultWorkers is the engine's default, for the queues that have none.
const defaultWorkers = 4

const (
	waiting = iota
	running
	done
)

type bareJob struct {
	ID    int `bson:"_id"`
	State int
	Job   job
}

func (q bareQueue) create(ctx context.Context) error {
	keys := bson.D{{Key: "state", Value: 1}, {Key: "_id", Value: 1}}
	_, err := q.Collection("jobs").Indexes().CreateOne(ctx, mongo.IndexModel{Keys: keys})
	return err
}

func (q bareQueue) publish(ctx context.Context, jobs []job) error {
	documents := make([]bareJob, len(jobs))
	for i, j := range jobs {
		documents[i] = bareJob{j.Number, waiting, j}
	}
	_, err := q.Collection("jobs").InsertMany(ctx, documents)
	return err
}

func (q bareQueue) consumer(ctx context.Context, workers int, handle func(job)) (func() error, error) {
	return func() error {
		poll := time.Tick(barePoll)
		for range cmp.Or(workers, defaultWorkers) {
			go func() { log.Fatal(q.work(ctx, poll, handle)) }()
		}
		return nil
	}, q.Client().Ping(ctx, nil)
}

func (q bareQueue) work(ctx context.Context, poll <-chan time.Time, handle func(job)) (err error) {
	jobs := q.Collection("jobs")
	set := func(state int) bson.M { return bson.M{"$set": bson.M{"state": state}} }
	for err == nil {
		var taken bareJob
		switch err = jobs.FindOneAndUpdate(ctx, bson.M{"state": waiting}, set(running)).Decode(&taken); {
		case errors.Is(err, mongo.ErrNoDocuments):
			<-poll
			err = nil
		case err == nil:
			handle(taken.Job)
			_, err = jobs.UpdateByID(ctx, taken.ID, set(done))
		}
	}
	return err
}
