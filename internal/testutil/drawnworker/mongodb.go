package main

// The queue and the data on MongoDB.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

var upsert = options.UpdateOne().SetUpsert(true)

type mongoStore struct {
	draw
	db          *mongo.Database
	jobs, locks *mongo.Collection
}

func openMongoDB(d draw) (*mongoStore, error) {
	settings := options.Client().ApplyURI(os.Getenv("MONGODB_URI"))
	if d.is("timeouts", "yes") {
		settings.SetTimeout(timeout)
	}
	client, err := mongo.Connect(settings)
	if err != nil {
		return nil, err
	}
	db := client.Database("shop")
	return &mongoStore{draw: d, db: db, jobs: db.Collection("jobs"), locks: db.Collection("locks")}, nil
}

func (w *mongoStore) publish(ctx context.Context, order int) error {
	if order == 1 && w.is("write", "guarded-total") {
		if _, err := w.db.Collection("stats").UpdateByID(ctx, "revenue", bson.M{"$set": bson.M{"cents": 0}}, upsert); err != nil {
			return err
		}
	}
	published := bson.M{"kind": "order", "order": order, "state": "open", "due": time.Now()}
	if w.is("ids", "numbers") {
		published["_id"] = order
	}
	_, err := w.jobs.InsertOne(ctx, published)
	return err
}

func (w *mongoStore) renew(ctx context.Context, j *job) error {
	leases := w.jobs
	if w.is("lock", "apart") {
		leases = w.locks
	}
	_, err := leases.UpdateOne(ctx, bson.M{"_id": j.ID, "holder": j.token, "until": bson.M{"$exists": true}},
		bson.M{"$set": bson.M{"until": time.Now().Add(w.span("lease"))}})
	return err
}

func (w *mongoStore) retry(ctx context.Context, j *job, cause error) error {
	fields := bson.M{"error": cause.Error(), "due": time.Now().Add(backoff)}
	if w.countsFailures() {
		fields["failures"] = j.Failures + 1
	}
	return w.release(ctx, j, fields)
}

func (w *mongoStore) giveUp(ctx context.Context, j *job) error {
	return w.release(ctx, j, bson.M{"state": "dead"})
}

func (w *mongoStore) reserve(ctx context.Context) error {
	_, err := w.db.Collection("stock").UpdateByID(ctx, "widget", bson.M{"$inc": bson.M{"reserved": 1}}, upsert)
	return err
}

func (w *mongoStore) meter(ctx context.Context, attempts int64) error {
	_, err := w.db.Collection("meters").UpdateByID(ctx, "attempts", bson.M{"$inc": bson.M{"count": attempts}}, upsert)
	return err
}

func expired() bson.M { return bson.M{"until": bson.M{"$lte": time.Now()}} }

// sweep frees the jobs whose lease has expired.
func (w *mongoStore) sweep(ctx context.Context) (err error) {
	if w.is("lock", "apart") {
		_, err = w.locks.DeleteMany(ctx, expired())
	} else {
		_, err = w.jobs.UpdateMany(ctx, expired(), bson.M{"$unset": bson.M{"holder": 1, "until": 1}})
	}
	return err
}

// free matches a lock that a claim may take.
func (w *mongoStore) free() bson.A {
	free := bson.A{bson.M{"until": bson.M{"$exists": false}}}
	if w.is("takeover", "claim") && !w.has("lease-never-ends") {
		free = append(free, expired())
	}
	return free
}

func (w *mongoStore) claim(ctx context.Context) (*job, error) {
	j := &job{token: rand.Text()}
	due := bson.M{"state": "open", "due": bson.M{"$lte": time.Now()}}
	lease := bson.M{"$set": bson.M{"holder": j.token, "until": time.Now().Add(w.span("lease"))}}
	if w.is("lock", "apart") {
		return j, w.claimLock(ctx, j, due, lease)
	}
	due["$or"] = w.free()
	if w.is("claim", "read-first") {
		var next job
		if err := w.jobs.FindOne(ctx, due).Decode(&next); err != nil {
			return nil, err
		}
		if w.has("racy-claim") {
			clear(due)
		}
		due["_id"] = next.ID
	}
	if w.is("count", "in-claim") {
		lease["$inc"] = bson.M{"attempts": 1}
	}
	return j, w.jobs.FindOneAndUpdate(ctx, due, lease, options.FindOneAndUpdate().SetReturnDocument(options.After)).Decode(j)
}

// claimLock takes a lock that is kept apart from its job.
func (w *mongoStore) claimLock(ctx context.Context, j *job, due, lease bson.M) error {
	var candidates []job
	cursor, err := w.jobs.Find(ctx, due)
	if err == nil {
		err = cursor.All(ctx, &candidates)
	}
	if err != nil {
		return err
	}
	for _, candidate := range candidates {
		_, err := w.locks.UpdateOne(ctx, bson.M{"_id": candidate.ID, "$or": w.free()}, lease, upsert)
		if mongo.IsDuplicateKeyError(err) {
			continue
		}
		if err != nil {
			return err
		}
		due["_id"] = candidate.ID
		if err = w.jobs.FindOne(ctx, due).Decode(j); err != nil { // another worker may have ended it
			j.ID = candidate.ID
			report(w.unlock(ctx, j))
		}
		return err
	}
	return mongo.ErrNoDocuments
}

func (w *mongoStore) unlock(ctx context.Context, j *job) error {
	held := bson.M{"_id": j.ID, "holder": j.token}
	if w.has("unfenced-end") {
		delete(held, "holder")
	}
	_, err := w.locks.DeleteOne(ctx, held)
	return err
}

// countsApart reports whether a write after the claim counts the attempt.
func (w *mongoStore) countsApart() bool {
	return w.is("count", "after-claim") || (w.is("count", "in-claim") && w.is("lock", "apart"))
}

// held matches a job unless another worker has marked it as its own.
func (w *mongoStore) held(j *job) bson.M {
	held := bson.M{"_id": j.ID, "state": "open"}
	if j.Holder != "" && !w.has("unfenced-end") {
		held["holder"] = j.token
	}
	return held
}

func (w *mongoStore) count(ctx context.Context, j *job) error {
	if w.is("count", "log") {
		_, err := w.db.Collection("attempts").InsertOne(ctx, bson.M{"kind": j.Kind, "order": j.Order, "at": time.Now()})
		return err
	}
	if !w.countsApart() {
		return nil
	}
	unchanged := bson.M{"_id": j.ID, "state": "open", "holder": j.Holder}
	if j.Holder == "" {
		unchanged["holder"] = nil
	}
	counted := bson.M{"$inc": bson.M{"attempts": 1}, "$set": bson.M{"holder": j.token}}
	return w.jobs.FindOneAndUpdate(ctx, unchanged, counted, options.FindOneAndUpdate().SetReturnDocument(options.After)).Decode(j)
}

// release sets fields of a job, and takes its lease away.
func (w *mongoStore) release(ctx context.Context, j *job, fields bson.M) error {
	result, err := w.jobs.UpdateOne(ctx, w.held(j), bson.M{"$set": fields, "$unset": bson.M{"until": 1, "holder": 1}})
	if err == nil && result.MatchedCount == 0 {
		return errLostJob
	}
	return err
}

func (w *mongoStore) end(ctx context.Context, j *job) error {
	if w.is("end", "mark") {
		ended := bson.M{"state": "done", "endedAt": time.Now()}
		if w.is("signs", "yes") {
			ended["worker"] = signature
		}
		return w.release(ctx, j, ended)
	}
	if w.is("end", "archive") {
		if _, err := w.db.Collection("archive").UpdateByID(ctx, j.ID, bson.M{"$setOnInsert": j}, upsert); err != nil {
			return err
		}
	}
	result, err := w.jobs.DeleteOne(ctx, w.held(j))
	if err == nil && result.DeletedCount == 0 {
		return errLostJob
	}
	return err
}

func (w *mongoStore) endInTransaction(ctx context.Context, j *job) error {
	return w.db.Client().UseSession(ctx, func(ctx context.Context) error {
		_, err := mongo.SessionFromContext(ctx).WithTransaction(ctx, func(ctx context.Context) (any, error) {
			if _, err := w.db.Collection("ledger").InsertOne(ctx, lineOf(j)); err != nil {
				return nil, fmt.Errorf("write the line: %w", err)
			}
			err := w.end(ctx, j)
			if errors.Is(err, errLostJob) && w.has("commits-unchecked") {
				return nil, nil
			}
			return nil, err
		})
		return err
	})
}

func lineOf(j *job) bson.M { return bson.M{"order": j.Order, "cents": cents, "at": time.Now()} }

// isDone looks for the handler's last write.
func (w *mongoStore) isDone(ctx context.Context, j *job) (bool, error) {
	found := w.db.Collection("ledger").FindOne(ctx, bson.M{"order": j.Order})
	if w.is("write", "guarded-total") {
		found = w.db.Collection("stats").FindOne(ctx, bson.M{"orders": j.Order})
	}
	if errors.Is(found.Err(), mongo.ErrNoDocuments) {
		return false, nil
	}
	return found.Err() == nil, found.Err()
}

func (w *mongoStore) write(ctx context.Context, j *job) (err error) {
	ledger, stats := w.db.Collection("ledger"), w.db.Collection("stats")
	switch {
	case w.has("inserts", "checks-first"):
		_, err = ledger.InsertOne(ctx, lineOf(j))
	case w.has("adds-to-total"):
		_, err = stats.UpdateByID(ctx, "revenue", bson.M{"$inc": bson.M{"cents": cents}})
	case w.is("write", "upsert"):
		_, err = ledger.UpdateByID(ctx, j.ID, bson.M{"$setOnInsert": lineOf(j)}, upsert)
	case w.is("write", "guarded-total"):
		_, err = stats.UpdateOne(ctx, bson.M{"_id": "revenue", "orders": bson.M{"$ne": j.Order}},
			bson.M{"$inc": bson.M{"cents": cents}, "$push": bson.M{"orders": j.Order}})
	}
	return err
}
