package simtest

// The search of an ordinary test: its kept plans, its accepted findings, and its result.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/page"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// searchTest returns an error only for bad input.
func searchTest(t *testing.T, body func(*testing.T), request stress.Request) (stress.Result, error) {
	defer gcpolicy.Borrow()()
	test, err := newOrdinaryTest(t, body, request.Args)
	if err != nil {
		return stress.Result{}, err
	}
	accepted, err := readAccepted(t.Name())
	if err != nil {
		return stress.Result{}, err
	}
	trials, err := firstTrials(t.Name(), request)
	if err != nil {
		return stress.Result{}, err
	}
	options := Options{Seed: request.Seed, Budget: request.Budget, Limit: testLimit}
	s := subject{options: options, build: test.build, seen: &observations{}, reports: newReportTracker(), rerun: true, start: testStart}
	s.seen.deadline.Store(new(time.Now().Add(request.Budget)))
	search := &stress.Search{Request: request, Subject: s, Accepts: accepted.accepts}
	verdict, err := search.Run(trials)

	result := stress.Result{Class: verdict.Class, Runs: verdict.Runs, Margin: verdict.Margin}
	result.Incomplete, result.Accepted = s.seen.limits.list(), accepted.notes()
	unknown, failure := s.seen.unknownHosts.list(), verdict.Failure
	switch {
	case err != nil:
		result.Reason = refusalOf(err)
	case verdict.Class == stress.AlwaysFails && len(unknown) > 0:
		result.Class, result.Reason = stress.NotSimulated, "it needs a real server at "+strings.Join(unknown, ", ")
	case failure != nil && verdict.Class == stress.Fails && !request.Replay && countReplays(failure) < replays:
		result.Class, result.Reason = stress.NotSimulated, stress.DoesNotReplay+headline(failure.Violation)
	case failure != nil:
		result.Reproduce = stressReplayLine(t, failure, request.Command)
		err := explain(&result, t.Name(), failure, request)
		return result, err
	case test.skipped.Load() != nil:
		result.Class, result.Reason = stress.Skipped, cmp.Or(*test.skipped.Load(), "it calls SkipNow")
	}
	return result, nil
}

// refusalOf returns the cause in the error of a run, without the advice for simtest's users.
func refusalOf(err error) string {
	text := strings.TrimPrefix(strings.TrimPrefix(err.Error(), ErrInvalid.Error()+": "), "not simulated: ")
	text, _, _ = strings.Cut(text, ". The run cannot be judged")
	text, _, _ = strings.Cut(text, "; write less")
	lines := strings.Split(strings.TrimSuffix(text, "\n"+misuseAdvice), "\n")
	return strings.Join(strings.Fields(strings.Join(lines[:min(2, len(lines))], " ")), " ")
}

// firstTrials returns the plan to replay, or else the kept ones.
func firstTrials(test string, request stress.Request) (trials []stress.Trial, err error) {
	if request.Replay {
		plan, err := faults.Parse(request.Plan)
		return []stress.Trial{{Plan: plan, Seed: request.Seed}}, err
	}
	paths, err := keptPlans(test)
	for _, path := range paths {
		var kept Options
		if err := kept.readPlan(path); err != nil {
			return nil, err
		}
		plan, err := faults.Parse(kept.Plan)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		trials = append(trials, stress.Trial{Plan: plan, Seed: kept.Seed})
	}
	return trials, err
}

// headline is one line about a violation, with its source line.
func headline(v finding.Violation) string {
	first, _, _ := strings.Cut(v.What, "\n")
	if site, is := strings.CutPrefix(v.Property, "the assertion at "); is {
		return site + ": " + first
	} else if place := stress.Place(v); place != "" && !strings.Contains(first, place) {
		return place + ": " + first
	}
	return first
}

// explain describes a failure, and writes the files that the request asks for.
func explain(result *stress.Result, test string, failure *finding.Failure, request stress.Request) (err error) {
	outcome := failure.Outcome
	result.Reason, result.Seed, result.Plan = headline(failure.Violation), outcome.Seed, outcome.Plan.String()
	_, rest, _ := strings.Cut(failure.Violation.What, "\n")
	var story strings.Builder
	fmt.Fprintf(&story, "%s\n\n%s\n\n", strings.TrimSpace(result.Reason+"\n"+rest), switchesOf(failure))
	if err := writeFailureTimeline(&story, failure); err != nil {
		return err
	}
	if result.Story = story.String(); result.Class == stress.Timing && result.Margin < request.Margin {
		result.Class = stress.Fails
		result.Reason += fmt.Sprintf(" (its margin of %v is below %v)", result.Margin, request.Margin)
	}
	if result.Class != stress.Fails {
		return nil
	}
	if request.Report != "" {
		tests := strings.TrimSuffix(filepath.Base(os.Args[0]), ".test")
		result.Page = filepath.Join(request.Report, fileName(tests+"-"+test)+".html")
		err = writeStressPage(result, test, failure)
	}
	if request.Keep && !request.Replay {
		result.Kept = filepath.Join(keptFolderOf(test), outcome.Journal.Hash()[:8]+".txt")
		text := fmt.Sprintf("# %s\n# test: %s\nseed %d\n%s", strings.ReplaceAll(result.Reason, "\x00", ""), test, result.Seed, result.Plan)
		err = errors.Join(err, os.MkdirAll(keptFolderOf(test), 0o777), os.WriteFile(result.Kept, []byte(text), 0o666))
	}
	return err
}

// stressReplayLine adds a failure's run to the command of simrun stress, if there is one.
func stressReplayLine(t *testing.T, failure *finding.Failure, command string) string {
	if command == "" {
		return strings.TrimPrefix(strings.TrimSpace(nextCheck(t).replayLine(failure)), "reproduce ")
	}
	words := []string{"--replay", fmt.Sprint(failure.Outcome.Seed)}
	for line := range strings.Lines(failure.Outcome.Plan.String()) {
		words = append(words, "--plan", strings.TrimSpace(line))
	}
	return command + " " + shell.Join(words...)
}

func writeStressPage(result *stress.Result, test string, failure *finding.Failure) error {
	p := page.OfFailure(test, failure)
	p.Reproduce, p.Sentences = result.Reproduce, timeline.User(failure.Outcome.Journal, nil, nil)
	var html bytes.Buffer
	return errors.Join(renderPage(&html, p), os.MkdirAll(filepath.Dir(result.Page), 0o777), os.WriteFile(result.Page, html.Bytes(), 0o666))
}

// switchesOf lists what the plan has done to the run. The journal would lack a pause that makes
// the test fail in the same step, so this watches a replay.
func switchesOf(failure *finding.Failure) string {
	var lines []string
	outcome, visits := failure.Outcome, map[string]int{}
	watch := func(_ string, _ time.Duration, at simos.Operation) {
		visits[at.Point]++
		for _, f := range outcome.Plan.Faults {
			if f.Point != at.Point || f.Occurrence != visits[at.Point] {
				continue
			}
			what := "switch   "
			if f.Span > stress.Switch {
				what = fmt.Sprint("pause     of ", f.Span)
			}
			lines = append(lines, fmt.Sprintf("%s at %s:%d, in %s", what, at.File, at.Line, at.Function))
		}
	}
	if slices.ContainsFunc(outcome.Plan.Faults, func(f faults.Fault) bool { return f.Kind == faults.Pause }) {
		_, _ = failure.Subject.Run(outcome.Plan, outcome.Seed, world.Hooks{Synchronizing: watch}) // it has run before
	}
	for _, f := range outcome.Plan.Faults {
		if stress.InjectsErrors(faults.Plan{Faults: []faults.Fault{f}}) {
			lines = append(lines, fmt.Sprintf("error     %s at %s", f.Kind, f.Point))
		}
	}
	if stress.Preempts(outcome.Plan) {
		lines = append(lines, "schedule  random switches, which the seed selects")
	}
	return cmp.Or(strings.Join(lines, "\n"), "schedule  no goroutine is interrupted: only the seed matters")
}

// acceptedFile lists a test's known findings, beside its kept plans. Each line has a part of the
// failure's message, such as a source line, and then the reason.
const acceptedFile = "accepted"

type acceptedMessages struct {
	reasons map[string]string // by message
	met     sync.Map
}

func readAccepted(test string) (*acceptedMessages, error) {
	a, path := &acceptedMessages{reasons: map[string]string{}}, filepath.Join(keptFolderOf(test), acceptedFile)
	text, err := textfile.Read(path, textfile.Plan)
	if errors.Is(err, fs.ErrNotExist) {
		return a, nil
	}
	for number, line := range textfile.Lines(text) {
		words, err := textfile.Words(line)
		if err != nil || len(words) < 2 || words[0] == "" {
			return nil, fmt.Errorf(`%s: line %d must have a part of the message, and then a reason: "pool.go:88" fixed upstream`, path, number)
		}
		a.reasons[words[0]] = strings.Join(words[1:], " ")
	}
	return a, err
}

func (a *acceptedMessages) accepts(v finding.Violation) (accepted bool) {
	for message := range a.reasons {
		if mentions(headline(v)+"\n"+v.What, message) {
			a.met.Store(message, true)
			accepted = true
		}
	}
	return accepted
}

func (a *acceptedMessages) notes() (notes []string) {
	for _, message := range slices.Sorted(maps.Keys(a.reasons)) {
		note := "accepted finding"
		if _, met := a.met.Load(message); !met {
			note += ", not met in this search"
		}
		notes = append(notes, fmt.Sprintf("%s: %q: %s", note, message, a.reasons[message]))
	}
	return notes
}
