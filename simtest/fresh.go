package simtest

// Replaying runs in a fresh OS process, as the user will. Within a search a run may repeat only
// because of what earlier runs have left behind, or of where its objects happen to lie.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// errReplaying keeps a fresh process from repeating the searches before the one that it is for.
var errReplaying = errors.New("simtest: this process only replays the runs of a later Check")

// recordedRun is a run of this process that another is to repeat.
type recordedRun struct {
	Seed     uint64
	Plan     string
	StopAt   *finding.Violation // its failure, if it has one
	Checksum uint64
}

type freshQuestion struct {
	Test  string
	Check int
	Runs  []recordedRun
}

// replayedRun is what the fresh process has seen.
type replayedRun struct {
	Checksum uint64
	Fails    bool
	Turns    []simos.Turn // if the checksum differs
}

// samples are the first passing run of a search, and its last few.
type samples struct {
	mutex sync.Mutex
	runs  []recordedRun
}

func (s *samples) add(outcome *finding.Outcome) {
	const most = 3
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if len(s.runs) == most {
		s.runs = slices.Delete(s.runs, 1, 2)
	}
	s.runs = append(s.runs, recordedRun{outcome.Seed, outcome.Plan.String(), nil, outcome.Journal.Goroutines.Checksum})
}

func recordFailure(f *finding.Failure) recordedRun {
	return recordedRun{f.Outcome.Seed, f.Outcome.Plan.String(), &f.Violation, f.Outcome.Journal.Goroutines.Checksum}
}

func (s subject) replay(run recordedRun) (r replayedRun) {
	plan, _ := faults.Parse(run.Plan) // this binary has printed it
	s.rerun, s.stopAt = true, run.StopAt
	if outcome, err := s.Run(plan, run.Seed, world.Hooks{Turns: func(turns []simos.Turn) { r.Turns = turns }}); err == nil {
		r.Checksum = outcome.Journal.Goroutines.Checksum
		r.Fails = run.StopAt != nil && outcome.Violates(run.StopAt.Property)
	}
	return r
}

// answerReplays is all that a Check does in a fresh process. The one that is asked ends the test.
func (c checkID) answerReplays(t testing.TB, prepare func() (subject, error)) {
	answered, err := worker.Answer(func(q freshQuestion) (replies []replayedRun, _ bool) {
		if q.Test != c.test || q.Check != c.number {
			return nil, false
		}
		s, err := prepare()
		if err != nil {
			t.Fatal(err)
		}
		for _, run := range q.Runs {
			r := s.replay(run)
			if r.Checksum == run.Checksum {
				r.Turns = nil
			}
			replies = append(replies, r)
		}
		return replies, true
	})
	if err != nil {
		t.Fatal(err)
	} else if answered {
		t.SkipNow()
	}
}

// freshReplay is the verdict on one run.
type freshReplay struct {
	lost       bool   // the failure did not recur
	difference string // "" if the run was the same
}

// replayFresh returns a verdict for each run. An error says why they could not be checked.
func (c checkID) replayFresh(t testing.TB, s subject, runs []recordedRun) ([]freshReplay, error) {
	verdicts := make([]freshReplay, len(runs))
	if _, real := t.(*testing.T); !real || c.test == "" || len(runs) == 0 || !simos.Available() || !worker.MayAsk() {
		return verdicts, nil
	}
	limit := max(s.options.shrinkBudget(), time.Duration(2*len(runs))*s.seen.pace.longestRun())
	replies, err := worker.Ask[freshQuestion, []replayedRun](c.test, freshQuestion{c.test, c.number, runs}, limit)
	if err != nil {
		return verdicts, fmt.Errorf("no run was replayed in a fresh process: %w", err)
	}
	for i, there := range replies {
		if verdicts[i].lost = runs[i].StopAt != nil && !there.Fails; there.Checksum != runs[i].Checksum {
			verdicts[i].difference = firstDifferentTurn(s.replay(runs[i]).Turns, there.Turns)
		} else if verdicts[i].lost {
			verdicts[i].difference = "its goroutines run in the same order, so a value differs"
		}
	}
	return verdicts, nil
}

func firstDifferentTurn(here, there []simos.Turn) string {
	at := func(turns []simos.Turn, i int) string {
		if i < len(turns) {
			return turns[i].String()
		}
		return "the run is over"
	}
	for i := range max(len(here), len(there)) {
		if at(here, i) != at(there, i) {
			return fmt.Sprintf("scheduling step %d is the first that differs\n  in the search: %s\n  in the replay: %s", i+1, at(here, i), at(there, i))
		}
	}
	return "it differs in this process too, from one time to the next"
}

// note returns what the report of a failure says of its replay.
func (r freshReplay) note() string {
	if r.difference == "" {
		return ""
	} else if r.lost {
		return "\nreplay    This failure does not recur in a fresh process: " + r.difference + "\n"
	}
	return "\nreplay    This failure recurs in a fresh process, but " + r.difference + "\n"
}

// checkSamples returns a warning if a passing run of the search does not replay.
func (c checkID) checkSamples(t testing.TB, s subject) (warning string, err error) {
	runs := s.seen.samples.runs
	verdicts, err := c.replayFresh(t, s, runs)
	for i, v := range verdicts {
		if v.difference != "" {
			return fmt.Sprintf("nondeterminism: a run differs in a fresh process, so a failure may not repeat: %s\n  Options{Seed: %d, Plan: %q}",
				v.difference, runs[i].Seed, cmp.Or(runs[i].Plan, "\n")), nil
		}
	}
	return "", err
}
