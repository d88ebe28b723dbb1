package main

// A queue that does not follow the protocol, for the test service: a job is one document, which a
// worker leases. The flag -flaw plants a bug that only one of the hazards shows.

import (
	"context"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/enginetest/chaos/player"
)

const jobLease = 700 * time.Millisecond

func (s testService) publishJobs(ctx context.Context, db *mongo.Database) error {
	count, err := strconv.Atoi(os.Getenv(player.EventsVariable))
	if err != nil {
		return err
	}
	var jobs []bson.M
	for range count {
		for topic := range strings.SplitSeq(s.topics, ",") {
			jobs = append(jobs, bson.M{"topic": topic, "status": "open", "due": time.Now(), "createdAt": time.Now()})
		}
	}
	_, err = db.Collection("jobs").InsertMany(ctx, jobs)
	return err
}

// workOnJobs returns at SIGTERM, once its jobs have ended.
func (s testService) workOnJobs(ctx context.Context, db *mongo.Database) error {
	var workers sync.WaitGroup
	for range 4 {
		workers.Go(func() {
			for ctx.Err() == nil {
				if s.runJob(db) != nil { // there is none, or a fault has hit it
					time.Sleep(200 * time.Millisecond)
				}
			}
		})
	}
	workers.Wait()
	return nil
}

func (s testService) runJob(db *mongo.Database) error {
	ctx, jobs := context.Background(), db.Collection("jobs")
	filter, order := bson.M{"status": "open", "due": bson.M{"$lte": time.Now()}}, "due"
	switch s.flaw {
	case "trusts-clocks": // it looks only at recent jobs
		filter["createdAt"] = bson.M{"$gt": time.Now().Add(-20 * time.Second)}
	case "unfair":
		order = "topic"
	}
	var job struct {
		ID      bson.ObjectID `bson:"_id"`
		Topic   string
		Attempt int
	}
	claim := bson.M{"$set": bson.M{"due": time.Now().Add(jobLease)}, "$inc": bson.M{"attempt": 1}}
	settings := options.FindOneAndUpdate().SetSort(bson.M{order: 1}).SetReturnDocument(options.After)
	if err := jobs.FindOneAndUpdate(ctx, filter, claim, settings).Decode(&job); err != nil {
		return err
	}
	err := s.post(ctx, engine.Event[bson.M]{ID: job.ID.Hex(), Topic: job.Topic})
	if err == nil {
		err = s.writeLine(ctx, db, job.ID.Hex(), job.Attempt)
	}
	if err != nil {
		_, err = jobs.UpdateByID(ctx, job.ID, bson.M{"$set": bson.M{"due": time.Now()}})
		return err
	}
	_, err = jobs.UpdateByID(ctx, job.ID, bson.M{"$set": bson.M{"status": "done"}})
	return err
}
