package main

// The queue: how a job is published, claimed and ended.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

const (
	timeout     = 15 * time.Second
	backoff     = 10 * time.Second
	maxAttempts = 4
)

var upsert = options.UpdateOne().SetUpsert(true)

var errLostJob = errors.New("another worker has the job")

type worker struct {
	draw
	db          *mongo.Database
	jobs, locks *mongo.Collection
	// running ends at SIGTERM.
	running context.Context
}

func newWorker(d draw, db *mongo.Database) *worker {
	return &worker{draw: d, db: db, jobs: db.Collection("jobs"), locks: db.Collection("locks")}
}

type job struct {
	ID       any    `bson:"_id"`
	Kind     string `bson:"kind"`
	Order    int    `bson:"order"`
	Holder   string `bson:"holder,omitempty"`
	Attempts int    `bson:"attempts,omitempty"`
	Failures int    `bson:"failures,omitempty"`
	Error    string `bson:"error,omitempty"`

	// token identifies the attempt.
	token string
}

func (w *worker) publish(ctx context.Context) error {
	count, err := strconv.Atoi(os.Getenv("FENCEPOST_EVENTS"))
	if err != nil {
		return err
	}
	if w.is("write", "guarded-total") {
		if _, err := w.db.Collection("stats").UpdateByID(ctx, "revenue", bson.M{"$set": bson.M{"cents": 0}}, upsert); err != nil {
			return err
		}
	}
	for order := 1; order <= count; order++ {
		published := bson.M{"kind": "order", "order": order, "state": "open", "due": time.Now()}
		if w.is("ids", "numbers") {
			published["_id"] = order
		}
		if _, err := w.jobs.InsertOne(ctx, published); err != nil {
			return err
		}
	}
	return nil
}

func (w *worker) work() error {
	ctx := context.Background()
	w.running = ctx
	if w.is("shutdown", "drain") {
		running, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
		defer stop()
		w.running = running
	}
	leave, err := w.startNeighbours(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if w.is("takeover", "sweeper") && !w.has("lease-never-ends") {
		go every(w.running, 20*time.Second, func() error { return w.sweep(ctx) })
	}
	for w.running.Err() == nil {
		j, err := w.claim(ctx)
		if err == nil {
			report(w.attempt(ctx, j))
			continue
		}
		pause := w.span("poll")
		if !errors.Is(err, mongo.ErrNoDocuments) && !errors.Is(err, errLostJob) {
			report(err)
			if w.has("stops-polling") {
				<-w.running.Done()
			}
		}
		select {
		case <-w.running.Done():
		case <-time.After(pause):
		}
	}
	return nil
}

func report(err error) {
	if err != nil {
		log.Print(err)
	}
}

func every(ctx context.Context, period time.Duration, do func() error) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(period):
			report(do())
		}
	}
}

func expired() bson.M { return bson.M{"until": bson.M{"$lte": time.Now()}} }

// sweep frees the jobs whose lease has expired.
func (w *worker) sweep(ctx context.Context) (err error) {
	if w.is("lock", "apart") {
		_, err = w.locks.DeleteMany(ctx, expired())
	} else {
		_, err = w.jobs.UpdateMany(ctx, expired(), bson.M{"$unset": bson.M{"holder": 1, "until": 1}})
	}
	return err
}

// free matches a lock that a claim may take.
func (w *worker) free() bson.A {
	free := bson.A{bson.M{"until": bson.M{"$exists": false}}}
	if w.is("takeover", "claim") && !w.has("lease-never-ends") {
		free = append(free, expired())
	}
	return free
}

func (w *worker) claim(ctx context.Context) (*job, error) {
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
func (w *worker) claimLock(ctx context.Context, j *job, due, lease bson.M) error {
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

func (w *worker) unlock(ctx context.Context, j *job) error {
	held := bson.M{"_id": j.ID, "holder": j.token}
	if w.has("unfenced-end") {
		delete(held, "holder")
	}
	_, err := w.locks.DeleteOne(ctx, held)
	return err
}

// countsApart reports whether a write after the claim counts the attempt.
func (w *worker) countsApart() bool {
	return w.is("count", "after-claim") || (w.is("count", "in-claim") && w.is("lock", "apart"))
}

// held matches a job unless another worker has marked it as its own.
func (w *worker) held(j *job) bson.M {
	held := bson.M{"_id": j.ID, "state": "open"}
	if j.Holder != "" && !w.has("unfenced-end") {
		held["holder"] = j.token
	}
	return held
}

func (w *worker) count(ctx context.Context, j *job) error {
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

// renew keeps a lease until stop is called.
func (w *worker) renew(ctx context.Context, j *job) (stop func()) {
	renewing := ctx
	if w.has("stops-renewing") {
		renewing = w.running
	}
	renewing, stop = context.WithCancel(renewing)
	leases := w.jobs
	if w.is("lock", "apart") {
		leases = w.locks
	}
	go every(renewing, w.span("lease")/3, func() error {
		_, err := leases.UpdateOne(ctx, bson.M{"_id": j.ID, "holder": j.token, "until": bson.M{"$exists": true}},
			bson.M{"$set": bson.M{"until": time.Now().Add(w.span("lease"))}})
		return err
	})
	return stop
}

func (w *worker) attempt(ctx context.Context, j *job) error {
	if err := w.count(ctx, j); err != nil {
		return err
	}
	if w.is("renewal", "yes") {
		defer w.renew(ctx, j)()
	}
	err := w.conclude(ctx, j)
	if err != nil && !errors.Is(err, errLostJob) && w.is("error", "backoff") {
		report(err)
		err = w.fail(ctx, j, err)
	}
	if err == nil && w.is("lock", "apart") {
		return w.unlock(ctx, j)
	}
	return err
}

// conclude handles a job, and ends it.
func (w *worker) conclude(ctx context.Context, j *job) error {
	switch {
	case j.Kind == recurringKind:
		return w.runRecurring(ctx, j)
	case w.is("limit", "yes") && j.Attempts > maxAttempts, w.has("limits-only-errors") && j.Failures >= maxAttempts:
		return errors.Join(w.compensate(j), w.release(ctx, j, bson.M{"state": "dead"}))
	case w.has("ends-first"):
		return errors.Join(w.end(ctx, j), w.handle(ctx, j))
	}
	if err := w.handle(ctx, j); err != nil {
		return err
	}
	if w.is("write", "transaction") {
		return w.endInTransaction(ctx, j)
	}
	return w.end(ctx, j)
}

// release sets fields of a job, and takes its lease away.
func (w *worker) release(ctx context.Context, j *job, fields bson.M) error {
	result, err := w.jobs.UpdateOne(ctx, w.held(j), bson.M{"$set": fields, "$unset": bson.M{"until": 1, "holder": 1}})
	if err == nil && result.MatchedCount == 0 {
		return errLostJob
	}
	return err
}

func (w *worker) fail(ctx context.Context, j *job, cause error) error {
	fields := bson.M{"error": cause.Error(), "due": time.Now().Add(backoff)}
	if w.is("count", "at-failure") || w.has("key-after-failure") {
		maps.Copy(fields, bson.M{"failures": j.Failures + 1})
	}
	return w.release(ctx, j, fields)
}

func (w *worker) end(ctx context.Context, j *job) error {
	if w.is("end", "mark") {
		return w.release(ctx, j, bson.M{"state": "done", "endedAt": time.Now()})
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

func (w *worker) endInTransaction(ctx context.Context, j *job) error {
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
