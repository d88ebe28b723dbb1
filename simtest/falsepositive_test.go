package simtest_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// Each case is correct code with a plan that is prone to a false positive.
func TestCorrectCodeHasNoFalsePositives(t *testing.T) {
	for name, row := range map[string]struct {
		plan  string
		build func(*simtest.World)
	}{
		"a transaction whose commit is sent again": {`
			fault lose-reply process=a point=driver.commitTransaction position=unanswered occurrence=1
			fault write-conflict process=a point=driver.commitTransaction position=before occurrence=2`, addInTransaction},
		"a job that stores what expires long after": {`
			fault partition process=a point=driver.find position=before occurrence=1 span=37m30s`, storeSession},
		"a snapshot before a rollback": {`
			fault failover-rollback process=a point=driver.insert position=before occurrence=1 span=5s`, readSnapshots},
	} {
		t.Run(name, func(t *testing.T) { simtest.Check(t, simtest.Options{Plan: row.plan}, row.build) })
	}
}

func addInTransaction(w *simtest.World) {
	type account struct {
		ID  string `bson:"_id"`
		Sum int64
	}
	simmongo.Insert(w, "accounts", account{"x", 0})
	sum := w.NoLostUpdate("the sum is right", func() int64 { return simmongo.Documents[account](w, "accounts")[0].Sum })
	w.Go("a", func(ctx context.Context, p *simtest.Process) error {
		return sum.Add(p, 1, func() error {
			return simmongo.Client(p).UseSession(ctx, func(ctx context.Context) error {
				_, err := mongo.SessionFromContext(ctx).WithTransaction(ctx, func(ctx context.Context) (any, error) {
					return simmongo.Database(p).Collection("accounts").UpdateByID(ctx, "x", bson.M{"$inc": bson.M{"sum": 1}})
				})
				return err
			})
		})
	})
}

func storeSession(w *simtest.World) {
	simmongo.Insert(w, "jobs", bson.M{"_id": 1})
	done := w.AtLeastOnce("the job is done", "job")
	w.Go("a", func(ctx context.Context, p *simtest.Process) error {
		if err := simmongo.Database(p).Collection("jobs").FindOne(ctx, bson.M{}).Err(); err != nil {
			return err
		}
		_, err := simmongo.Database(p).Collection("sessions").InsertOne(ctx, bson.M{"expiresAt": time.Now().Add(30 * time.Minute)})
		if err == nil {
			done.Did(p, "job")
		}
		return err
	})
}

func readSnapshots(w *simtest.World) {
	simmongo.Insert(w, "other", bson.M{"_id": 1})
	seen := w.AtMostOnce("a document is seen")
	saw := false
	w.Finally("what was read is there", func() error {
		if saw && len(simmongo.Documents[bson.M](w, "c")) == 0 {
			return errors.New("it is gone")
		}
		return nil
	})
	w.Go("a", func(ctx context.Context, p *simtest.Process) error {
		if p.Life() > 1 {
			return nil
		}
		return simmongo.Client(p).UseSession(ctx, func(ctx context.Context) error {
			session := mongo.SessionFromContext(ctx)
			if err := session.StartTransaction(); err != nil {
				return err
			}
			_, _ = simmongo.Database(p).Collection("c").InsertOne(ctx, bson.M{"_id": 1})
			_ = session.CommitTransaction(ctx)
			return nil
		})
	})
	w.Go("b", func(ctx context.Context, p *simtest.Process) error {
		for range 5 {
			err := simmongo.Client(p).UseSessionWithOptions(ctx, options.Session().SetSnapshot(true), func(ctx context.Context) error {
				return simmongo.Database(p).Collection("c").FindOne(ctx, bson.M{}).Err()
			})
			if err == nil && !saw {
				saw = true
				seen.Did(p, "it")
			}
			if err != nil && !errors.Is(err, mongo.ErrNoDocuments) {
				return err
			}
			time.Sleep(time.Microsecond)
		}
		return nil
	})
}

// The holder gets the reply to its insert only after the lock has expired.
func TestLockExpiredByTTLIndexViolatesExclusion(t *testing.T) {
	report, err := simtest.Explore(simtest.Options{}, func(w *simtest.World) {
		holders := w.AtMostOne("one holder")
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				locks := simmongo.Database(p).Collection("locks")
				index := mongo.IndexModel{Keys: bson.M{"at": 1}, Options: options.Index().SetExpireAfterSeconds(30)}
				if _, err := locks.Indexes().CreateOne(ctx, index); err != nil {
					return err
				}
				lock := func() error {
					_, err := locks.InsertOne(ctx, bson.M{"_id": "lock", "at": time.Now(), "by": p.Name()})
					return err
				}
				err := lock()
				for ; mongo.IsDuplicateKeyError(err); err = lock() {
					time.Sleep(time.Second)
				}
				if err != nil {
					return err
				}
				holders.Enter(p)
				time.Sleep(5 * time.Second)
				holders.Leave(p)
				_, err = locks.DeleteOne(ctx, bson.M{"_id": "lock", "by": p.Name()})
				return err
			})
		}
	})
	if err != nil || len(report.Failures) == 0 {
		t.Errorf("%+v, %v", report, err)
	}
}

// This is for the race detector: the server reports without waiting for the scheduler.
func TestServerMayReportAfterSleeping(t *testing.T) {
	simtest.Check(t, simtest.Options{Runs: simtest.NoRuns}, func(w *simtest.World) {
		charged := w.AtMostOnce("charged once")
		w.Serve("pay.example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			time.Sleep(200 * time.Millisecond)
			charged.Did(nil, time.Now().String())
		}))
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			response, err := p.HTTPClient().Get("http://pay.example/")
			if err == nil {
				err = response.Body.Close()
			}
			return err
		})
	})
}

// A real server supports this aggregation, but the model does not.
func TestUnmodelledCommandIsNotAViolation(t *testing.T) {
	_, err := simtest.Explore(simtest.Options{}, func(w *simtest.World) {
		w.Finally("there are totals", func() error {
			if len(simmongo.Documents[bson.M](w, "totals")) == 0 {
				return errors.New("none")
			}
			return nil
		})
		w.Go("rollup", func(ctx context.Context, p *simtest.Process) error {
			_, err := simmongo.Database(p).Collection("sales").Aggregate(ctx, mongo.Pipeline{{{Key: "$merge", Value: bson.M{
				"into": "totals", "whenMatched": bson.A{bson.M{"$set": bson.M{"sum": "$$new.sum"}}},
			}}}})
			return err
		})
	})
	if !errors.Is(err, simtest.ErrNothingHappens) || !strings.Contains(err.Error(), "does not model $merge with a pipeline") {
		t.Error(err)
	}
}
