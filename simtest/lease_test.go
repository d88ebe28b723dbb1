package simtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// The leases last 10 minutes, and the pause 4.
func TestFaultsOutlastLeasesInEveryEncoding(t *testing.T) {
	insert := func(field string, value any) func(context.Context, *mongo.Collection) error {
		return func(ctx context.Context, c *mongo.Collection) error {
			_, err := c.InsertOne(ctx, bson.D{{Key: field, Value: value}})
			return err
		}
	}
	find := func(field string, value func() any) func(context.Context, *mongo.Collection) error {
		return func(ctx context.Context, c *mongo.Collection) error {
			_, err := c.Find(ctx, bson.D{{Key: field, Value: value()}})
			return err
		}
	}
	ahead := func(unit func(time.Time) int64) func(context.Context, *mongo.Collection) error {
		return func(ctx context.Context, c *mongo.Collection) error {
			return insert("expiresAt", unit(time.Now().Add(10*time.Minute)))(ctx, c)
		}
	}
	older := func(than bson.M) func() any { return func() any { return bson.M{"$lt": bson.A{"$takenAt", than}} } }
	for name, row := range map[string]struct {
		call       func(context.Context, *mongo.Collection) error
		configured time.Duration
		want       []time.Duration
	}{
		"nothing":          {insert("n", 600), 0, []time.Duration{injection.ShortSpan, 45 * time.Second}},
		"an option":        {insert("n", 600), 10 * time.Minute, nil},
		"a short option":   {insert("n", 600), time.Second, []time.Duration{injection.ShortSpan, 1250 * time.Millisecond}},
		"a similar option": {insert("ttl", 44), 32 * time.Second, []time.Duration{injection.ShortSpan, 40 * time.Second, 55 * time.Second}},
		"a time ahead": {func(ctx context.Context, c *mongo.Collection) error {
			return insert("lock", bson.M{"until": time.Now().Add(10 * time.Minute)})(ctx, c)
		}, 0, nil},
		"a time ahead in seconds":      {ahead(time.Time.Unix), 0, nil},
		"a time ahead in milliseconds": {ahead(time.Time.UnixMilli), 0, nil},
		"a time ahead in microseconds": {ahead(time.Time.UnixMicro), 0, nil},
		"a time ahead in nanoseconds":  {ahead(time.Time.UnixNano), 0, nil},
		"a time to compare with":       {find("takenAt", func() any { return bson.M{"$lt": time.Now().Add(-10 * time.Minute)} }), 0, nil},
		"a number to compare with": {find("takenAt", func() any {
			return bson.M{"$lt": time.Now().Add(-10 * time.Minute).UnixMilli()}
		}), 0, nil},
		"the server's clock": {find("$expr", older(bson.M{"$subtract": bson.A{"$$NOW", 600_000}})), 0, nil},
		"the server's calendar": {find("$expr", older(bson.M{"$dateSubtract": bson.M{
			"startDate": "$$NOW", "unit": "minute", "amount": 10,
		}})), 0, nil},
		"a duration":   {insert("lease", 10*time.Minute), 0, nil},
		"seconds":      {insert("ttl", 600), 0, nil},
		"milliseconds": {insert("timeoutMs", 600_000), 0, nil},
		"words":        {insert("visibility", "10m"), 0, nil},
		"an index": {func(ctx context.Context, c *mongo.Collection) error {
			index := mongo.IndexModel{Keys: bson.M{"at": 1}, Options: options.Index().SetExpireAfterSeconds(600)}
			_, err := c.Indexes().CreateOne(ctx, index)
			return err
		}, 0, []time.Duration{injection.ShortSpan, 12*time.Minute + 30*time.Second, 11*time.Minute + 2*time.Second}},
		"a pause": {func(ctx context.Context, c *mongo.Collection) error {
			time.Sleep(4 * time.Minute)
			return insert("n", 600)(ctx, c)
		}, 0, []time.Duration{injection.ShortSpan, 5 * time.Minute, 45 * time.Second}},
	} {
		report, err := Explore(Options{Plan: "schedule listed"}, func(w *World) {
			w.Go("a", func(ctx context.Context, p *Process) error {
				return row.call(ctx, Mongo.Database(p).Collection("c"))
			})
		})
		if err != nil {
			t.Fatal(err)
		}
		if row.want == nil {
			row.want = []time.Duration{injection.ShortSpan, 12*time.Minute + 30*time.Second}
		}
		if got := faultSpans(report.Journal, row.configured); !slices.Equal(got, row.want) {
			t.Errorf("%s: got %v, want %v", name, got, row.want)
		}
	}
}

// A worker crashes after claiming a job, which cannot be claimed again until the lease expires.
func TestARunWaitsForLongLeases(t *testing.T) {
	for _, row := range []struct {
		lease, limit time.Duration
		want         string
	}{
		{15 * time.Minute, 0, ""},
		{15 * time.Minute, 10 * time.Minute,
			"a job: 0 times. The run was over after 10m0s (Options.Limit), and jobs a shows a time of 15m0s"},
		{2 * time.Hour, 0, "a job: 0 times. The run was over after 5m0s (Options.Limit), and jobs a shows a time of 2h0m0s"},
	} {
		const crash = "fault crash process=a point=driver.findAndModify position=after occurrence=1 span=5s"
		report, err := Explore(Options{Plan: crash, Limit: row.limit}, func(w *World) {
			Mongo.Insert(w, "jobs", bson.M{"_id": "a", "until": time.Time{}})
			done := w.AtLeastOnce("the job is done", "a job")
			w.Go("a", func(ctx context.Context, p *Process) error {
				for ctx.Err() == nil {
					free, take := bson.M{"until": bson.M{"$lt": time.Now()}}, bson.M{"$set": bson.M{"until": time.Now().Add(row.lease)}}
					err := Mongo.Database(p).Collection("jobs").FindOneAndUpdate(ctx, free, take).Err()
					if err == nil {
						done.Did(p, "a job")
						return nil
					}
					if !errors.Is(err, mongo.ErrNoDocuments) {
						return err
					}
					time.Sleep(10 * time.Second)
				}
				return nil
			})
		})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(report.Failures); (len(report.Failures) > 0) != (row.want != "") || !strings.Contains(got, row.want) {
			t.Errorf("lease %v, limit %v: %s", row.lease, row.limit, got)
		}
	}
}
