package simtest

import (
	"context"
	"regexp"
	"testing"
	"time"
)

// said is a test that notes the last line of its log.
type said struct {
	testing.TB
	last string
}

func (s *said) Helper()               {}
func (s *said) Error(...any)          {}
func (s *said) Log(text ...any)       { s.last = text[0].(string) }
func (s *said) Logf(string, ...any)   {}
func (s *said) Errorf(string, ...any) {}

func TestTheLastLineSaysHowFarTheSearchWent(t *testing.T) {
	folder := *reportTo
	*reportTo = ""
	defer func() { *reportTo = folder }()
	const crash = "fault crash process=a point=driver.insert position=before occurrence=1 span=5s"
	for want, row := range map[string]struct {
		plan  string
		lives int // that are allowed
	}{
		`^no failure in \d+ runs: (\d+) of \d+ single faults, 2 of 2 faults in recoveries, 2 of 2 random schedules, 2 of 2 pairs of faults tried$`: {"", 9},
		`^stopped at the first failure, after \d+ runs \(\d+ of \d+ single faults tried\)$`:                                                        {"", 1},
		`^stopped at the first failure, after 2 runs$`:                                                                                             {"", 0},
		`^only the given plan was run$`: {crash, 1},
	} {
		test := &said{TB: t}
		Check(test, Options{Runs: 2, Plan: row.plan, Budget: time.Minute}, func(w *World) {
			lives := w.Never("a life too many")
			w.Go("a", func(ctx context.Context, p *Process) error {
				if p.Life() > row.lives {
					lives.Saw(p, "another life")
				}
				_, err := p.Database().Collection("notes").InsertOne(ctx, map[string]any{"x": 1})
				return err
			})
		})
		if !regexp.MustCompile(want).MatchString(test.last) {
			t.Errorf("want %s; got %s", want, test.last)
		}
	}
}
