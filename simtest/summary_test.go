package simtest

import (
	"context"
	"regexp"
	"testing"
	"time"
)

// lastLogRecorder is a testing.TB that records the last line of its log.
type lastLogRecorder struct {
	testing.TB
	last string
}

func (s *lastLogRecorder) Helper()               {}
func (s *lastLogRecorder) Error(...any)          {}
func (s *lastLogRecorder) Log(text ...any)       { s.last = text[0].(string) }
func (s *lastLogRecorder) Logf(string, ...any)   {}
func (s *lastLogRecorder) Errorf(string, ...any) {}

func TestLastLogLineSummarizesTheSearch(t *testing.T) {
	folder := *reportDir
	*reportDir = ""
	defer func() { *reportDir = folder }()
	const crash = "fault crash process=a point=driver.insert position=before occurrence=1 span=5s"
	for want, row := range map[string]struct {
		plan  string
		lives int // the most that are allowed
	}{
		`^passed( in part)?: no failure in \d+ runs: (\d+) of \d+ single faults, \d+ follow-ups, ` +
			`4 of 4 random schedules, \d of \d runs with many faults tried$`: {"", 99},
		`^failed: stopped at the first failure, in run \d+ of \d+ \(2 without faults, \d+ of \d+ single faults.* tried\)$`: {"", 1},
		`^failed: stopped at the first failure, after 2 runs$`:                                                             {"", 0},
		`^failed: only the given plan was run$`:                                                                            {crash, 1},
	} {
		test := &lastLogRecorder{TB: t}
		Check(test, Options{Runs: 2, Plan: row.plan, Budget: time.Minute}, func(w *World) {
			lives := w.Never("a life too many")
			w.Go("a", func(ctx context.Context, p *Process) error {
				if p.Life() > row.lives {
					lives.Saw(p, "another life")
				}
				_, err := Mongo.Database(p).Collection("notes").InsertOne(ctx, map[string]any{"x": 1})
				return err
			})
		})
		if !regexp.MustCompile(want).MatchString(test.last) {
			t.Errorf("want %s; got %s", want, test.last)
		}
	}
}
