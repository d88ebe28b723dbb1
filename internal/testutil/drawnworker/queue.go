package main

// The worker: how a job is claimed, attempted and ended, on any store.

import (
	"context"
	"crypto/rand"
	"errors"
	"log"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
)

const (
	timeout     = 15 * time.Second
	backoff     = 10 * time.Second
	maxAttempts = 4
)

// signature is the name of this process.
var signature = rand.Text()

var errNoJob = errors.New("no job is due")

var errLostJob = errors.New("another worker has the job")

// store has the queue and the data. Each write to a claimed job returns errLostJob if it is fenced.
type store interface {
	publish(ctx context.Context, order int) error
	claim(context.Context) (*job, error)
	renew(context.Context, *job) error
	retry(ctx context.Context, j *job, cause error) error
	giveUp(context.Context, *job) error
	end(context.Context, *job) error
	// endInTransaction also adds the job's line to the ledger.
	endInTransaction(context.Context, *job) error

	// reserve adds one to a counter, and write is the handler's last write, which isDone looks for.
	reserve(context.Context) error
	write(context.Context, *job) error
	isDone(context.Context, *job) (bool, error)
	// meter adds to the statistics of attempts.
	meter(ctx context.Context, attempts int64) error
}

type worker struct {
	draw
	store
	// mongo is the store, if that is MongoDB. The dimensions of onlyOnMongoDB need it.
	mongo *mongoStore
	// running ends at SIGTERM.
	running context.Context
	// attempts and behind have what the timer of flush has yet to write.
	attempts atomic.Int64
	behind   chan *job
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
		go every(w.running, w.span("sweep"), func() error { return w.mongo.sweep(ctx) })
	}
	for w.running.Err() == nil {
		j, err := w.claim(ctx)
		if err == nil {
			report(w.attempt(ctx, j))
			if j.Kind != recurringKind {
				w.attempts.Add(1)
			}
			continue
		}
		pause := w.span("poll")
		if !errors.Is(err, mongo.ErrNoDocuments) && !errors.Is(err, errNoJob) && !errors.Is(err, errLostJob) {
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

// keepLease renews a lease until stop is called.
func (w *worker) keepLease(ctx context.Context, j *job) (stop func()) {
	renewing := ctx
	if w.has("stops-renewing") {
		renewing = w.running
	}
	renewing, stop = context.WithCancel(renewing)
	go every(renewing, w.span("lease")/3, func() error { return w.renew(ctx, j) })
	return stop
}

func (w *worker) attempt(ctx context.Context, j *job) error {
	if w.mongo != nil {
		if err := w.mongo.count(ctx, j); err != nil {
			return err
		}
	}
	if w.is("renewal", "yes") {
		defer w.keepLease(ctx, j)()
	}
	err := w.conclude(ctx, j)
	if err != nil && !errors.Is(err, errLostJob) && w.is("error", "backoff") {
		report(err)
		err = w.retry(ctx, j, err)
	}
	if err == nil && w.is("lock", "apart") {
		return w.mongo.unlock(ctx, j)
	}
	return err
}

// conclude handles a job, and ends it.
func (w *worker) conclude(ctx context.Context, j *job) error {
	switch {
	case j.Kind == recurringKind:
		return w.mongo.runRecurring(ctx, j)
	case w.is("limit", "yes") && j.Attempts > maxAttempts, w.has("limits-only-errors") && j.Failures >= maxAttempts:
		return errors.Join(w.compensate(j), w.giveUp(ctx, j))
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
