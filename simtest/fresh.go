package simtest

// Replaying runs in a fresh OS process, as the user will. Within a search a run may repeat only
// because of what earlier runs have left behind, or of where its objects happen to lie.

import (
	"cmp"
	"errors"
	"fmt"
	"math"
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

// errReplaying keeps a fresh process from repeating searches.
var errReplaying = errors.New("simtest: this process only replays the runs of a later Check")

// recordedRun is a run of this process that another is to repeat.
type recordedRun struct {
	Seed     uint64
	Plan     string
	StopAt   *finding.Violation // its failure, if it has one
	Checksum uint64
}

type freshQuestion struct {
	Test    string
	Callers string
	Runs    []recordedRun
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

// repeats reports whether the replay is the recorded run, with its failure if it has one.
func (r replayedRun) repeats(run recordedRun) bool {
	return r.Checksum == run.Checksum && r.Fails == (run.StopAt != nil)
}

func (q freshQuestion) isRepeatedBy(replays []replayedRun) bool {
	return slices.EqualFunc(replays, q.Runs, replayedRun.repeats)
}

// answerReplays is all that a Check does in a fresh process. A loop may call Check with its worlds
// in another order here, so each call from the right lines replies, until one repeats all the runs.
func (c checkID) answerReplays(t testing.TB, prepare func() (subject, error)) {
	q, err := worker.Question[freshQuestion]()
	if err != nil {
		t.Fatal(err)
	}
	if q.Test != c.test || q.Callers != c.callers {
		return
	}
	s, err := prepare()
	if err != nil {
		t.Fatal(err)
	}
	var replays []replayedRun
	for _, run := range q.Runs {
		r := s.replay(run)
		if r.Checksum == run.Checksum {
			r.Turns = nil
		}
		replays = append(replays, r)
	}
	if err := worker.Reply(replays); err != nil {
		t.Fatal(err)
	}
	if q.isRepeatedBy(replays) {
		t.SkipNow()
	}
}

// freshReplay is the verdict on one run.
type freshReplay struct {
	lost       bool   // the failure did not recur
	difference string // "" if the run was the same
}

// freshRequest has all that a replay needs, so that it can follow the end of the test.
type freshRequest struct {
	freshQuestion
	turns [][]simos.Turn // of each run, in this process
	limit time.Duration
}

// requestReplay returns nil if there is nothing that a fresh process could replay.
func (c checkID) requestReplay(t testing.TB, s subject, runs []recordedRun) *freshRequest {
	if _, ok := t.(*testing.T); !ok || c.test == "" || len(runs) == 0 || !simos.Available() {
		return nil
	}
	request := &freshRequest{freshQuestion: freshQuestion{c.test, c.callers, slices.Clone(runs)}}
	for _, run := range request.Runs {
		request.turns = append(request.turns, s.replay(run).Turns)
	}
	request.limit = max(s.options.shrinkBudget(), time.Duration(2*len(runs))*s.seen.pace.longestRun())
	return request
}

// send returns a verdict for each run. An error says why they could not be checked.
func (r *freshRequest) send() (verdicts []freshReplay, err error) {
	replies, err := worker.Ask[freshQuestion, []replayedRun](r.Test, r.freshQuestion, r.limit)
	if err != nil && !slices.ContainsFunc(replies, r.isRepeatedBy) {
		return nil, fmt.Errorf("no run was replayed in a fresh process: %w", err)
	}
	for i, run := range r.Runs {
		closest := slices.MaxFunc(replies, func(a, b []replayedRun) int {
			return cmp.Compare(r.agreement(i, a[i]), r.agreement(i, b[i]))
		})[i]
		verdict := freshReplay{lost: run.StopAt != nil && !closest.Fails}
		if closest.Checksum != run.Checksum {
			verdict.difference = firstDifferentTurn(r.turns[i], closest.Turns)
		} else if verdict.lost {
			verdict.difference = "its goroutines run in the same order, so a value differs"
		}
		verdicts = append(verdicts, verdict)
	}
	return verdicts, nil
}

// agreement ranks the replays of the run with that index. The highest is taken to be of its world.
func (r *freshRequest) agreement(index int, replay replayedRun) int {
	run := r.Runs[index]
	switch {
	case replay.repeats(run):
		return math.MaxInt
	case replay.Checksum == run.Checksum:
		return math.MaxInt - 1
	default:
		return commonTurns(r.turns[index], replay.Turns)
	}
}

// replayFailures returns a verdict for each failure if the test runs alone. Otherwise it prints
// them after all tests, since the fresh process runs the setup and the teardown of TestMain.
func (c checkID) replayFailures(t testing.TB, s subject, runs []recordedRun) ([]freshReplay, error) {
	if !worker.ReplaysFailures() {
		return nil, nil
	}
	request := c.requestReplay(t, s, runs)
	if request == nil {
		return nil, nil
	}
	if c.alone {
		return request.send()
	}
	worker.AfterTests(request.printVerdicts)
	return nil, nil
}

func (r *freshRequest) printVerdicts() {
	verdicts, err := r.send()
	if err != nil {
		fmt.Printf("%s: %v\n", r.Test, err)
	}
	for i, verdict := range verdicts {
		if note := verdict.note(); note != "" {
			fmt.Printf("%s violated %q%s", r.Test, r.Runs[i].StopAt.PlainName(), note)
		}
	}
}

// commonTurns returns the length of the common prefix.
func commonTurns(here, there []simos.Turn) (count int) {
	for count < min(len(here), len(there)) && here[count] == there[count] {
		count++
	}
	return count
}

func firstDifferentTurn(here, there []simos.Turn) string {
	if slices.Equal(here, there) {
		return "it differs in this process too, from one time to the next"
	}
	step := commonTurns(here, there)
	at := func(turns []simos.Turn) string {
		if step < len(turns) {
			return turns[step].String()
		}
		return "the run is over"
	}
	return fmt.Sprintf("scheduling step %d is the first that differs\n  in the search: %s\n  in the replay: %s", step+1, at(here), at(there))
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

// checkSamples returns a warning if a passing run of the search does not replay. It checks that
// only on request, since the fresh process runs TestMain beside the other tests.
func (c checkID) checkSamples(t testing.TB, s subject) (warning string, err error) {
	if !worker.ReplaysPasses() {
		return "", nil
	}
	request := c.requestReplay(t, s, s.seen.samples.runs)
	if request == nil {
		return "", nil
	}
	runs := request.Runs
	verdicts, err := request.send()
	for i, v := range verdicts {
		if v.difference != "" {
			return fmt.Sprintf("nondeterminism: a run differs in a fresh process, so a failure may not repeat: %s\n  Options{Seed: %d, Plan: %q}",
				v.difference, runs[i].Seed, cmp.Or(runs[i].Plan, "\n")), nil
		}
	}
	return "", err
}
