package simtest

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// slowNotes writes three notes, and reports what complain says about the time that each takes.
func slowNotes(complain func(note int, took time.Duration) string) func(*World) {
	return func(w *World) {
		wrong := w.Never("a complaint")
		w.Go("a", func(ctx context.Context, p *Process) error {
			for note := 1; note <= 3; note++ {
				began := time.Now()
				if err := insertNote(ctx, p); err != nil {
					return err
				}
				if complaint := complain(note, time.Since(began)); complaint != "" {
					wrong.Saw(p, complaint)
				}
			}
			return nil
		})
	}
}

func TestShrinkingShortensSpansAndKeepsTheBug(t *testing.T) {
	const stall = "fault stall process=a point=driver.insert position=unanswered "
	for name, c := range map[string]struct {
		plan, want string
		complain   func(note int, took time.Duration) string
	}{
		"the fault stays at its call": {
			stall + "occurrence=3 span=37m", stall + "occurrence=3 span=2.5s",
			func(_ int, took time.Duration) string {
				return map[bool]string{true: "a call of " + took.String()}[took > 2200*time.Millisecond]
			},
		},
		"a shorter span shows another bug": {
			stall + "span=37m", stall + "occurrence=1 span=12s",
			func(_ int, took time.Duration) string {
				return []string{"", "a slow call", "a hang"}[min(took/time.Second, 1)+min(took/(11*time.Second), 1)]
			},
		},
		"the other fault alone shows another bug": {
			stall + "span=1s\n" + stall + "occurrence=2 span=1s", stall + "occurrence=1 span=1s",
			func(note int, took time.Duration) string {
				return map[bool]string{true: []string{1: "this bug", "that bug", "a third"}[note]}[took >= time.Second]
			},
		},
	} {
		report := mustExplore(t, Options{Plan: c.plan, Limit: time.Hour}, slowNotes(c.complain))
		if len(report.Failures) == 0 {
			t.Fatalf("%s: no failure", name)
		}
		if got := strings.TrimSpace(report.Failures[0].Shrink().Outcome.Plan.String()); got != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, c.want)
		}
	}
}

func TestAFailureIsAnnouncedBeforeItIsShrunk(t *testing.T) {
	var happened []string
	searched := false
	var ran atomic.Bool // the shrinker's runs are concurrent
	build := func(w *World) {
		if searched && !ran.Swap(true) {
			happened = append(happened, "a run")
		}
		slowNotes(func(_ int, took time.Duration) string { return strings.Repeat("delay", int(min(took/time.Second, 1))) })(w)
	}
	options := Options{Budget: time.Hour, testEnds: time.Now().Add(time.Minute), log: func(line string) { happened = append(happened, line) }}
	s := &worldSearch{t: t, report: mustExplore(t, options, build)}
	searched, happened = true, nil
	r := s.runner()
	r.Search, r.SkipKept, r.Fresh = alreadyFound{s}, true, nil
	if _, err := r.Run(); err != nil {
		t.Fatal(err)
	}
	if len(happened) < 3 || !strings.HasPrefix(happened[0], "shrinking a failure: a complaint") || !strings.Contains(happened[1], `Plan: "`) || !strings.Contains(happened[1], "fault ") ||
		happened[2] != "a run" {
		t.Errorf("%q", happened)
	}
}

// alreadyFound is a search whose report is there.
type alreadyFound struct{ *worldSearch }

func (s alreadyFound) Find() ([]finding.Failure, error) { return perInvariant(s.report.failures), nil }

func TestOnlyAFaultThatManyAcceptGetsANote(t *testing.T) {
	accepted := []faults.Kind{
		faults.LoseHistory, faults.Rollback, faults.PowerLoss, faults.DiskFull, faults.IOError,
		faults.ReadError, faults.CloseError,
	}
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		fault := faults.Fault{Kind: entry.Kind}
		note := acceptedNote(faults.Plan{Faults: []faults.Fault{fault, {Kind: faults.Crash}, fault}})
		want := 0
		if slices.Contains(accepted, entry.Kind) {
			want = 1
		}
		if strings.Count(note, `{{Kinds: []faults.Kind{"`+string(entry.Kind)+`"}}}}`) != want {
			t.Errorf("%s: %q", entry.Kind, note)
		}
	}
}
