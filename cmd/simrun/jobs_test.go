package main

// A queue that does not follow the protocol, for the test service: a job is one document, which a
// worker leases. The flag -flaw plants a bug that only one hazard or one guarantee shows.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
)

const jobLease = time.Second

func (s testService) publishJobs(ctx context.Context, db *mongo.Database) error {
	count, err := strconv.Atoi(os.Getenv(player.EventsVariable))
	if err != nil {
		return err
	}
	var jobs []bson.M
	for number := range count {
		for topic := range strings.SplitSeq(s.topics, ",") {
			jobs = append(jobs, bson.M{"_id": fmt.Sprint(topic, "-", number), "paidCents": 0, "topic": topic, "status": "open", "due": time.Now(), "createdAt": time.Now()})
		}
	}
	_, err = db.Collection("jobs").InsertMany(ctx, jobs)
	return err
}

// workOnJobs returns at SIGTERM, once its jobs have ended.
func (s testService) workOnJobs(ctx context.Context, db *mongo.Database) error {
	var workers sync.WaitGroup
	polling, stop := context.WithCancel(ctx)
	defer stop()
	if s.watches {
		stream, err := db.Collection("jobs").Watch(ctx, mongo.Pipeline{{{Key: "$match", Value: bson.M{"operationType": "insert"}}}})
		if err != nil {
			return err
		}
		notified := s
		notified.flaw = ""
		workers.Go(func() {
			for stream.Err() == nil && ctx.Err() == nil {
				if stream.TryNext(ctx) {
					_ = notified.runJob(db) // another worker may be faster
				}
			}
		})
	}
	for range 4 {
		workers.Go(func() {
			for polling.Err() == nil {
				err := s.runJob(db)
				if _, ok := errors.AsType[mongo.CommandError](err); ok && s.flaw == "stops-polling" {
					stop()
				}
				if err != nil { // there is none, or a fault has hit it
					time.Sleep(200 * time.Millisecond)
				}
			}
		})
	}
	<-ctx.Done()
	if !s.abrupt {
		workers.Wait()
	}
	return nil
}

type testJob struct {
	ID      string `bson:"_id"`
	Topic   string
	Attempt int
}

// maxJobAttempts is the limit of the flaws "limited" and "limits-only-errors".
const maxJobAttempts = 3

func (s testService) claimJob(ctx context.Context, jobs *mongo.Collection) (job testJob, err error) {
	filter, order := bson.M{"status": "open", "due": bson.M{"$lte": time.Now()}}, "due"
	switch s.flaw {
	case "trusts-clocks": // it looks only at recent jobs
		filter["createdAt"] = bson.M{"$gt": time.Now().Add(-20 * time.Second)}
	case "unfair":
		order = "topic"
	case "trusts-notifications": // it polls only for jobs whose lease has expired
		filter["attempt"] = bson.M{"$exists": true}
	case "limited": // no flaw: the twin of the next
		filter["attempt"] = bson.M{"$not": bson.M{"$gte": maxJobAttempts}}
	case "racy-takeover": // it takes a job over without checking that it is still free
		filter["attempt"] = bson.M{"$exists": true}
		if jobs.FindOne(ctx, filter).Decode(&job) == nil {
			job.Attempt++
			_, err = jobs.UpdateByID(ctx, job.ID, bson.M{"$set": bson.M{"due": time.Now().Add(jobLease), "attempt": job.Attempt}})
			return job, err
		}
		filter["attempt"] = bson.M{"$exists": false}
	}
	claim := bson.M{"$set": bson.M{"due": time.Now().Add(jobLease)}, "$inc": bson.M{"attempt": 1}}
	settings := options.FindOneAndUpdate().SetSort(bson.M{order: 1}).SetReturnDocument(options.After)
	err = jobs.FindOneAndUpdate(ctx, filter, claim, settings).Decode(&job)
	return job, err
}

func (s testService) runJob(db *mongo.Database) error {
	ctx, jobs := context.Background(), db.Collection("jobs")
	job, err := s.claimJob(ctx, jobs)
	if err != nil {
		return err
	}
	held := bson.M{"_id": job.ID, "attempt": job.Attempt}
	if s.flaw == "unfenced" {
		delete(held, "attempt")
	}
	ending := bson.M{"$set": bson.M{"status": "done"}}
	if err := s.handleJob(ctx, db, job); err != nil {
		ending = bson.M{"$set": bson.M{"due": time.Now(), "lastError": "failed"}}
		if s.flaw == "limits-only-errors" && job.Attempt >= maxJobAttempts {
			ending = bson.M{"$set": bson.M{"status": "failed"}}
		}
	}
	_, err = jobs.UpdateOne(ctx, held, ending)
	return err
}

func (s testService) handleJob(ctx context.Context, db *mongo.Database, job testJob) error {
	err := s.post(ctx, engine.Event[bson.M]{ID: job.ID, Topic: job.Topic})
	if err == nil {
		err = s.chargeCard(ctx, job.ID)
	}
	if err == nil {
		err = s.writeLine(ctx, db, job.ID, job.Attempt)
	}
	if err == nil && s.pays {
		_, err = db.Collection("jobs").UpdateByID(ctx, job.ID, bson.M{"$inc": bson.M{"paidCents": 100}})
	}
	return err
}
