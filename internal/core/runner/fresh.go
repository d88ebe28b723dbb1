package runner

// Replaying runs in a fresh OS process, as the user will. Within a search a run may repeat only
// because of what earlier runs have left behind, or of where its objects happen to lie.

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Replayable is a subject whose runs a fresh process can repeat.
type Replayable interface {
	// Rerunning returns the subject for repeating a run that ends at a violation, which may be nil.
	// It returns nil if such a run cannot be repeated.
	Rerunning(stopAt *finding.Violation) finding.Subject
}

// Fresh replays the runs of one search.
type Fresh struct {
	// Test and Callers identify the search. Callers is the stack of its call, which holds in a
	// process that makes the test's calls in another order.
	Test, Callers string
	// Alone says that a fresh process cannot disturb another test, and so may start at once.
	Alone bool
	// Limit returns the real time for replaying some runs. It is called after the search.
	Limit func(runs int) time.Duration
	// OutOfTime, if set, can call the replays off. It is called after the search.
	OutOfTime func() bool
	// Preparation, if set, returns the real time that a fresh process needs before its first
	// replay. It is called after the search.
	Preparation func() time.Duration
	// Passing returns the subject and the passing runs of the search. It returns no samples if they
	// are not worth checking.
	Passing func() (Replayable, *Samples)
}

// recordedRun is a run of this process that another is to repeat.
type recordedRun struct {
	Seed     uint64
	Plan     string
	StopAt   *finding.Violation // its failure, if it has one
	Checksum uint64
	// Tests is that of a subject with SeveralTests.
	Tests []string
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

// Samples are the first passing run of a search, and its last few.
type Samples struct {
	mutex sync.Mutex
	runs  []recordedRun
}

// Add offers a passing run.
func (s *Samples) Add(outcome *finding.Outcome) {
	const most = 3
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if len(s.runs) == most {
		s.runs = slices.Delete(s.runs, 1, 2)
	}
	s.runs = append(s.runs, recordRun(outcome))
}

func recordRun(outcome *finding.Outcome) recordedRun {
	return recordedRun{Seed: outcome.Seed, Plan: outcome.Plan.String(), Checksum: outcome.Journal.Goroutines.Checksum}
}

func (run recordedRun) replay(replayable Replayable) (r replayedRun) {
	plan, _ := faults.Parse(run.Plan) // this binary has printed it
	subject := replayable.Rerunning(run.StopAt)
	if several, ok := subject.(SeveralTests); ok && len(run.Tests) > 0 {
		subject = several.WithTests(run.Tests)
	}
	outcome, err := subject.Run(plan, run.Seed, world.Hooks{Turns: func(turns []simos.Turn) { r.Turns = turns }})
	if err == nil {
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

// Answer is all that a search does in a fresh process. A loop may call Check with its worlds in
// another order here, so each call from the right lines replies. Answer reports whether this reply
// has repeated all the runs, so that the test may end.
func (f *Fresh) Answer(prepare func() (Replayable, error)) (done bool, err error) {
	q, err := worker.Question[freshQuestion]()
	if err != nil || q.Test != f.Test || q.Callers != f.Callers {
		return false, err
	}
	subject, err := prepare()
	if err != nil {
		return false, err
	}
	var replays []replayedRun
	for _, run := range q.Runs {
		r := run.replay(subject)
		if r.Checksum == run.Checksum {
			r.Turns = nil
		}
		replays = append(replays, r)
	}
	return q.isRepeatedBy(replays), worker.Reply(replays)
}

// Replay is the verdict of a fresh process on one run. It is zero if the run was the same, or was
// not checked.
type Replay struct {
	// Lost says that the failure did not recur.
	Lost bool `json:",omitempty"`
	// Difference says where the two runs part.
	Difference string `json:",omitempty"`
}

// freshRequest has all that a replay needs, so that it can follow the end of the test.
type freshRequest struct {
	freshQuestion
	turns [][]simos.Turn // of each run, in this process
	limit time.Duration
}

func (f *Fresh) request(subject Replayable, runs []recordedRun) *freshRequest {
	request := &freshRequest{freshQuestion: freshQuestion{Test: f.Test, Callers: f.Callers, Runs: slices.Clone(runs)}}
	for _, run := range request.Runs {
		request.turns = append(request.turns, run.replay(subject).Turns)
	}
	request.limit = f.Limit(len(runs))
	return request
}

// send returns a verdict for each run. An error says why they could not be checked.
func (r *freshRequest) send() (verdicts []Replay, err error) {
	replies, err := worker.Ask[freshQuestion, []replayedRun](r.Test, r.freshQuestion, r.limit)
	if err != nil && !slices.ContainsFunc(replies, r.isRepeatedBy) {
		return nil, fmt.Errorf("no run was replayed in a fresh process: %w", err)
	}
	for i, run := range r.Runs {
		closest := slices.MaxFunc(replies, func(a, b []replayedRun) int {
			return cmp.Compare(r.agreement(i, a[i]), r.agreement(i, b[i]))
		})[i]
		verdict := Replay{Lost: run.StopAt != nil && !closest.Fails}
		if closest.Checksum != run.Checksum {
			verdict.Difference = firstDifferentTurn(r.turns[i], closest.Turns)
		} else if verdict.Lost {
			verdict.Difference = "its goroutines run in the same order, so a value differs"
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

// affordable returns the first records, as far as their replays add only a tenth to the time of a
// search whose subject needs preparation.
func (f *Fresh) affordable(records []*Explained, searching time.Duration) []*Explained {
	const unnoticed = 3 * time.Second
	if f.Preparation == nil || f.Preparation() == 0 {
		return records
	}
	left := max(unnoticed, searching/10) - f.Preparation()
	for i, r := range records {
		left -= 2 * r.Failure.Outcome.Took // once in each process
		if left < 0 {
			return records[:i]
		}
	}
	return records
}

// checkFailures gives each record its verdict if the test runs alone. Otherwise it prints the
// verdicts after all tests, since the fresh process runs the setup and the teardown of TestMain.
func (f *Fresh) checkFailures(records []*Explained) error {
	records = slices.DeleteFunc(records, func(r *Explained) bool {
		subject, ok := r.Failure.Subject.(Replayable)
		return !ok || subject.Rerunning(&r.Violation) == nil
	})
	if len(records) == 0 || !worker.ReplaysFailures() || !simos.Available() {
		return nil
	}
	var runs []recordedRun
	for _, r := range records {
		run := recordRun(r.Failure.Outcome)
		run.StopAt = &r.Violation
		run.Tests = TestsOf(r.Failure.Subject)
		runs = append(runs, run)
	}
	request := f.request(records[0].Failure.Subject.(Replayable), runs)
	if !f.Alone {
		worker.AfterTests(request.printVerdicts)
		return nil
	}
	verdicts, err := request.send()
	for i, verdict := range verdicts {
		records[i].Replay = verdict
	}
	return err
}

func (r *freshRequest) printVerdicts() {
	verdicts, err := r.send()
	if err != nil {
		fmt.Printf("%s: %v\n", r.Test, err)
	}
	for i, verdict := range verdicts {
		if note := verdict.Note(); note != "" {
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

// Note returns what the report of a failure says of its replay.
func (r Replay) Note() string {
	switch {
	case r.Difference == "":
		return ""
	case r.Lost:
		return "\nreplay    This failure does not recur in a fresh process: " + r.Difference + "\n"
	}
	return "\nreplay    This failure recurs in a fresh process, but " + r.Difference + "\n"
}

// Difference is a passing run that differs in a fresh process.
type Difference struct {
	Seed uint64
	Plan string
	// Where says where the two runs part.
	Where string
}

func (d *Difference) String() string {
	return fmt.Sprintf("nondeterminism: a run differs in a fresh process, so a failure may not repeat: %s\n  Options{Seed: %d, Plan: %q}",
		d.Where, d.Seed, cmp.Or(d.Plan, "\n"))
}

// checkSamples returns a passing run of the search that does not replay, or nil. It checks that
// only on request, since the fresh process runs TestMain beside the other tests.
func (f *Fresh) checkSamples() (*Difference, error) {
	if !worker.ReplaysPasses() || !simos.Available() {
		return nil, nil
	}
	subject, samples := f.Passing()
	if samples == nil || len(samples.runs) == 0 {
		return nil, nil
	}
	request := f.request(subject, samples.runs)
	verdicts, err := request.send()
	for i, verdict := range verdicts {
		if verdict.Difference != "" {
			return &Difference{Seed: request.Runs[i].Seed, Plan: request.Runs[i].Plan, Where: verdict.Difference}, nil
		}
	}
	return nil, err
}
