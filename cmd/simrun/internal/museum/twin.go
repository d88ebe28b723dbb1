package museum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// Helpers shared by the twins. To try a protocol of your own, copy this file and one exhibit, and
// pass its build function to simtest.Check.

// job is a document of the collection "jobs". Each twin uses some of the fields.
type job struct {
	ID      string `bson:"_id"`
	State   string
	Attempt int
	Token   string    `bson:",omitempty"` // of the lock's holder
	Owner   string    `bson:",omitempty"`
	Since   time.Time `bson:",omitempty"`
}

// The terminal states, which all twins share.
const (
	completed = "completed"
	failed    = "failed"
	discarded = "discarded"
)

var final = []string{completed, failed, discarded}

// add inserts new jobs.
func add(w *simtest.World, state string, names ...string) {
	for _, name := range names {
		simmongo.Insert(w, "jobs", job{ID: name, State: state})
	}
}

// every calls body after each pause, until it fails or ctx is cancelled.
func every(ctx context.Context, pause time.Duration, body func() error) error {
	for ctx.Err() == nil {
		time.Sleep(pause)
		if err := body(); err != nil {
			return err
		}
	}
	return nil
}

func jobsOf(p *simtest.Process) *mongo.Collection { return simmongo.Database(p).Collection("jobs") }

// find reads jobs, in the order of their names.
func find(ctx context.Context, p *simtest.Process, filter bson.D) (all []job, err error) {
	found, err := jobsOf(p).Find(ctx, filter, options.Find().SetSort(bson.D{elem("_id", 1)}))
	if err != nil {
		return nil, err
	}
	return all, found.All(ctx, &all)
}

// take updates the first job that matches the filter, and returns the updated job, or nil.
func take(ctx context.Context, p *simtest.Process, filter, update bson.D) (*job, error) {
	var taken job
	first := options.FindOneAndUpdate().SetSort(bson.D{elem("_id", 1)}).SetReturnDocument(options.After)
	err := jobsOf(p).FindOneAndUpdate(ctx, filter, update, first).Decode(&taken)
	if errors.Is(err, mongo.ErrNoDocuments) {
		return nil, nil
	}
	return &taken, err
}

// set updates one job that matches the filter, and reports whether there was one.
func set(ctx context.Context, p *simtest.Process, filter bson.D, fields ...bson.E) (bool, error) {
	result, err := jobsOf(p).UpdateOne(ctx, filter, to(fields...))
	return err == nil && result.MatchedCount > 0, err
}

// setAll updates all jobs that match the filter. The update must make them stop matching.
func setAll(ctx context.Context, p *simtest.Process, filter bson.D, fields ...bson.E) error {
	for {
		if matched, err := set(ctx, p, filter, fields...); err != nil || !matched {
			return err
		}
	}
}

func elem(key string, value any) bson.E { return bson.E{Key: key, Value: value} }

func to(fields ...bson.E) bson.D { return bson.D{elem("$set", bson.D(fields))} }

// before matches times that are at least age ago.
func before(age time.Duration) bson.D { return bson.D{elem("$lte", time.Now().Add(-age))} }

// staysDone adds the invariant that a job never leaves a terminal state.
func staysDone(w *simtest.World, invariant string) {
	was := map[string]string{}
	w.Always(invariant, func() error {
		for _, job := range simmongo.Documents[job](w, "jobs") {
			if before := was[job.ID]; before != "" && job.State != before {
				return fmt.Errorf("%s was %s, and becomes %s", job.ID, before, job.State)
			}
			if slices.Contains(final, job.State) {
				was[job.ID] = job.State
			}
		}
		return nil
	})
}

// everyJobEnds adds the invariant that every job reaches a terminal state.
func everyJobEnds(w *simtest.World, invariant string) {
	w.Finally(invariant, func() error { return checkAllEnded(w) })
}

func checkAllEnded(w *simtest.World) error {
	for _, job := range simmongo.Documents[job](w, "jobs") {
		if !slices.Contains(final, job.State) {
			return fmt.Errorf("%s is still %s at the end", job.ID, job.State)
		}
	}
	return nil
}
