package simtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
)

// queue is a typical job queue: a worker claims a job for a minute, does it, and marks it as done.
func queue(w *World) {
	done := w.AtMostOnce("each job is done once")
	for _, id := range []string{"job-1", "job-2", "job-3", "job-4", "job-5", "job-6", "job-7", "job-8"} {
		Mongo.Insert(w, "jobs", bson.D{{Key: "_id", Value: id}, {Key: "state", Value: "new"}, {Key: "until", Value: time.Time{}}})
	}
	left := func() (n int) {
		for _, job := range Mongo.Documents(w, "jobs") {
			if !slices.Contains(job, bson.E{Key: "state", Value: "done"}) {
				n++
			}
		}
		return n
	}
	w.Until(func() bool { return left() == 0 })
	for _, name := range []string{"worker-1", "worker-2"} {
		w.Go(name, func(ctx context.Context, p *Process) error {
			jobs := Mongo.Database(p).Collection("jobs")
			for ctx.Err() == nil {
				free := bson.M{"state": bson.M{"$ne": "done"}, "until": bson.M{"$lt": time.Now()}}
				claim := bson.M{"$set": bson.M{"owner": name, "until": time.Now().Add(time.Minute)}}
				var job struct {
					ID string `bson:"_id"`
				}
				err := jobs.FindOneAndUpdate(ctx, free, claim).Decode(&job)
				if errors.Is(err, mongo.ErrNoDocuments) {
					time.Sleep(time.Second)
					continue
				}
				if err != nil {
					return err
				}
				done.Did(p, job.ID)
				if _, err := jobs.UpdateOne(ctx, bson.M{"_id": job.ID}, bson.M{"$set": bson.M{"state": "done"}}); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

// The report must show both executions and both claims of the job.
func TestAQueueThatDoesAJobTwiceIsExplained(t *testing.T) {
	folder := *reportDir
	*reportDir = t.TempDir()
	defer func() { *reportDir = folder }()
	test := &errorRecorder{TB: t}
	Check(test, Options{Budget: time.Minute, Runs: NoRuns}, queue)
	if !strings.Contains(test.output, "\nfault crash ") {
		t.Errorf("want a plan with a crash, got %s", test.output)
	}
	pages, err := filepath.Glob(filepath.Join(*reportDir, "*.html"))
	if err != nil || len(pages) != 1 {
		t.Fatal(pages, err)
	}
	page, err := os.ReadFile(pages[0])
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(test.output, "(")
	job := regexp.MustCompile(`job-\d`).FindString(rest)
	_, section, _ := strings.Cut(string(page), "Path to the violation")
	section, lanes, _ := strings.Cut(section, "</section>")
	for _, want := range []string{"▶ did " + job + "<", "● jobs " + job + " is now {state: &#34;new&#34;, until: 00:0"} {
		if n := strings.Count(section, want); n != 2 {
			t.Errorf("the path to the violation has %q %d times: %s", want, n, section)
		}
	}
	if n := strings.Count(lanes, `<a class="note told`); n != 2 {
		t.Errorf("%d reports have a row of their own", n)
	}
}

func TestEvidenceIsNeverFolded(t *testing.T) {
	report, err := Explore(Options{}, func(w *World) {
		done := w.AtMostOnce("no job twice")
		w.Go("a", func(_ context.Context, p *Process) error {
			for _, n := range []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 4} {
				done.Did(p, fmt.Sprint("job ", n))
			}
			return nil
		})
	})
	if err != nil || len(report.Failures) == 0 {
		t.Fatalf("%+v, %v", report, err)
	}
	if text := Describe(&report.Failures[0]); strings.Count(text, "▶ did job 4\n") != 2 {
		t.Error(text)
	}
}
