package main

// A queue that does not follow the protocol, for the test service: a job is one document, which a
// worker leases. The flag -flaw plants a bug that only one hazard or one guarantee shows.

import (
	"cmp"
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
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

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
	if s.flaw == "credits" {
		if _, err := db.Collection("accounts").InsertOne(ctx, bson.M{"_id": jobs[0]["_id"], "balance": 0}); err != nil {
			return err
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
	if strings.HasPrefix(s.flaw, "consumer") {
		return s.consumeJobs(ctx, db)
	}
	if s.flaw == "recurring" {
		workers.Go(func() {
			for hours := time.Tick(time.Hour); ; {
				select {
				case <-ctx.Done():
					return
				case <-hours:
					_, _ = db.Collection("reports").InsertOne(ctx, bson.M{"kind": "hourly"})
				}
			}
		})
	}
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
	for i := range 4 {
		if i > 0 && (s.flaw == "relay" || s.flaw == "ends-batch" || strings.HasPrefix(s.flaw, "lock")) {
			break
		}
		workers.Go(func() {
			for polling.Err() == nil {
				err := s.runJob(db)
				if errors.Is(err, errPoll) {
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

// errPoll ends the polling of a worker with the flaw "stops-polling".
var errPoll = errors.New("the poll has failed")

// runBatch reads all open jobs. A relay claims none, and ends each after its handler. A worker with
// the flaw "ends-batch" claims all, and ends all after the first.
func (s testService) runBatch(ctx context.Context, db *mongo.Database) error {
	jobs, open := db.Collection("jobs"), bson.M{"status": "open", "due": bson.M{"$lte": time.Now()}}
	var batch []testJob
	cursor, err := jobs.Find(ctx, open)
	if err == nil {
		err = cursor.All(ctx, &batch)
	}
	if err != nil || len(batch) == 0 {
		return cmp.Or(err, mongo.ErrNoDocuments)
	}
	if s.flaw == "ends-batch" {
		claimed, err := jobs.UpdateMany(ctx, open, bson.M{"$set": bson.M{"due": time.Now().Add(jobLease)}})
		if err != nil || claimed.ModifiedCount == 0 {
			return err
		}
	}
	for _, job := range batch {
		time.Sleep(300 * time.Millisecond) // longer than between two polls
		if err := s.handleJob(ctx, db, job); err != nil {
			return err
		}
		ended := bson.M{"_id": job.ID}
		if s.flaw == "ends-batch" {
			ended = bson.M{}
		}
		if _, err := jobs.UpdateMany(ctx, ended, bson.M{"$set": bson.M{"status": "done"}}); err != nil {
			return err
		}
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
			_, err = jobs.UpdateByID(ctx, job.ID, bson.M{"$set": bson.M{"due": time.Now().Add(cmp.Or(s.lease, jobLease)), "attempt": job.Attempt}})
			return job, err
		}
		filter["attempt"] = bson.M{"$exists": false}
	}
	claim := bson.M{"$set": bson.M{"due": time.Now().Add(cmp.Or(s.lease, jobLease))}, "$inc": bson.M{"attempt": 1}}
	settings := options.FindOneAndUpdate().SetSort(bson.M{order: 1}).SetReturnDocument(options.After)
	err = jobs.FindOneAndUpdate(ctx, filter, claim, settings).Decode(&job)
	return job, err
}

func (s testService) runJob(db *mongo.Database) error {
	ctx, jobs := context.Background(), db.Collection("jobs")
	switch s.flaw {
	case "relay", "ends-batch":
		return s.runBatch(ctx, db)
	case "lock", "lock-unfenced":
		return s.runLocked(ctx, db)
	case "stops-polling": // a poll need not be a find
		if err := jobs.Distinct(ctx, "topic", bson.M{}).Err(); err != nil {
			return fmt.Errorf("%w: %w", errPoll, err)
		}
	}
	job, err := s.claimJob(ctx, jobs)
	if err != nil {
		return err
	}
	held := bson.M{"_id": job.ID, "attempt": job.Attempt}
	if s.flaw == "unfenced" { // it does not wait for the result either
		delete(held, "attempt")
		jobs = jobs.Clone(options.Collection().SetWriteConcern(writeconcern.Unacknowledged()))
	}
	if s.flaw == "follows-up" { // each attempt schedules a reminder, and the queue counts it apart from its claim
		number, _ := jobs.CountDocuments(ctx, bson.M{}) // an error shows in the next command
		if _, err := jobs.UpdateOne(ctx, held, bson.M{"$inc": bson.M{"starts": 1}}); err != nil {
			return err
		}
		if _, err := jobs.InsertOne(ctx, bson.M{"status": "scheduled", "number": number}); err != nil {
			return err
		}
	}
	ending := bson.M{"$set": bson.M{"status": "done"}}
	if strings.HasPrefix(s.flaw, "transaction") {
		return s.runTransaction(ctx, db, job, held)
	}
	if err := s.handleJob(ctx, db, job); err != nil {
		ending = bson.M{"$set": bson.M{"due": time.Now(), "lastError": "failed"}}
		if s.flaw == "limits-only-errors" && job.Attempt >= maxJobAttempts {
			ending = bson.M{"$set": bson.M{"status": "failed"}}
		}
	}
	_, err = jobs.UpdateOne(ctx, held, ending)
	return err
}

// runTransaction writes a job's line and its end together. With the flaw "transaction-unchecked" it
// commits even if it no longer holds the job.
func (s testService) runTransaction(ctx context.Context, db *mongo.Database, job testJob, held bson.M) error {
	return db.Client().UseSession(ctx, func(ctx context.Context) error {
		_, err := mongo.SessionFromContext(ctx).WithTransaction(ctx, func(ctx context.Context) (any, error) {
			if err := s.writeLine(ctx, db, job.ID, job.Attempt); err != nil {
				return nil, err
			}
			ended, err := db.Collection("jobs").UpdateOne(ctx, held, bson.M{"$set": bson.M{"status": "done"}})
			if err == nil && ended.MatchedCount == 0 && s.flaw != "transaction-unchecked" {
				err = mongo.ErrNoDocuments
			}
			return nil, err
		})
		return err
	})
}

// runLocked keeps a job's lock in a collection of its own. With the flaw "lock-unfenced" it deletes
// that lock whoever has it.
func (s testService) runLocked(ctx context.Context, db *mongo.Database) error {
	jobs, locks := db.Collection("jobs"), db.Collection("locks")
	var job testJob
	if err := jobs.FindOne(ctx, bson.M{"status": "open"}).Decode(&job); err != nil {
		return err
	}
	held := bson.M{"_id": job.ID, "holder": bson.NewObjectID()}
	lease := bson.M{"$set": bson.M{"holder": held["holder"], "until": time.Now().Add(cmp.Or(s.lease, jobLease))}}
	expired := bson.M{"_id": job.ID, "until": bson.M{"$lt": time.Now()}}
	if _, err := locks.UpdateOne(ctx, expired, lease, options.UpdateOne().SetUpsert(true)); err != nil {
		return err
	}
	err := jobs.FindOne(ctx, bson.M{"_id": job.ID, "status": "open"}).Err() // another worker may have ended it
	if err == nil {
		err = s.handleJob(ctx, db, job)
	}
	if err == nil {
		_, err = jobs.UpdateByID(ctx, job.ID, bson.M{"$set": bson.M{"status": "done"}})
	}
	if s.flaw == "lock-unfenced" {
		delete(held, "holder")
	}
	_, unlockErr := locks.DeleteOne(ctx, held)
	return errors.Join(err, unlockErr)
}

// consumeJobs only follows a change stream, and stores its position after each job. With the flaw
// "consumer-forgets" it never resumes there.
func (s testService) consumeJobs(ctx context.Context, db *mongo.Database) error {
	positions, settings := db.Collection("positions"), options.ChangeStream()
	var stored struct{ Token bson.Raw }
	if positions.FindOne(ctx, bson.M{}).Decode(&stored) == nil && s.flaw != "consumer-forgets" {
		settings.SetResumeAfter(stored.Token)
	}
	stream, err := db.Collection("jobs").Watch(ctx, mongo.Pipeline{}, settings)
	if err != nil {
		return err
	}
	for {
		position := bson.M{"$set": bson.M{"token": stream.ResumeToken()}}
		if _, err := positions.UpdateByID(ctx, "jobs", position, options.UpdateOne().SetUpsert(true)); err != nil {
			return err
		}
		var change struct{ FullDocument testJob }
		for !stream.TryNext(ctx) { // Next would end at the client's timeout
			if stream.Err() != nil || ctx.Err() != nil {
				return nil
			}
		}
		if err := stream.Decode(&change); err != nil {
			return err
		}
		if err := s.handleJob(ctx, db, change.FullDocument); err != nil {
			return err
		}
	}
}

// handledJobs has the IDs that a worker with the shape "remembers" skips.
var handledJobs sync.Map

func (s testService) handleJob(ctx context.Context, db *mongo.Database, job testJob) error {
	if _, ok := handledJobs.LoadOrStore(job.ID, true); ok && s.flaw == "remembers" {
		return nil
	}
	err := s.post(ctx, engine.Event[bson.M]{ID: job.ID, Topic: job.Topic})
	if err == nil && s.flaw == "credits" { // it reads the account as often as a poll would
		accounts := db.Collection("accounts")
		for range 3 {
			_ = accounts.FindOne(ctx, bson.M{})
		}
		_, err = accounts.UpdateByID(ctx, job.ID, bson.M{"$inc": bson.M{"balance": 100}})
	}
	if err == nil {
		err = s.chargeCard(ctx, job.ID)
	}
	if errors.Is(err, errDeclined) {
		return nil
	}
	if err == nil && s.flaw == "checkpoints" { // no flaw: that write looks like the job's end, and more follows
		_, err = db.Collection("jobs").UpdateByID(ctx, job.ID, bson.M{"$set": bson.M{"charged": true}})
		time.Sleep(5 * time.Second)
		err = cmp.Or(err, s.chargeCard(ctx, job.ID))
	}
	if err == nil {
		err = s.writeLine(ctx, db, job.ID, job.Attempt)
	}
	if err == nil && s.pays {
		_, err = db.Collection("jobs").UpdateByID(ctx, job.ID, bson.M{"$inc": bson.M{"paidCents": 100}})
	}
	return err
}
