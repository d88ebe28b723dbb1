package trials

import (
	"context"
	"fmt"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/mutation"
)

// Hunter tries to kill mutants with trials.
type Hunter struct {
	// Command starts a program that serves trials, with the mutation active.
	Command func(mutation string) *exec.Cmd
	// Watch is the mutation that records statement coverage.
	Watch string

	baselines []baseline
	startup   map[int]bool // statements that run before any trial
}

// baseline is the result of a trial without a mutant.
type baseline struct {
	Answer
	features bitset // its statements and its signature, numbered
}

type child = mutation.Child[Question, Answer]

// trialTimeout is how long a trial may take, besides what Hunt allows for its steps.
const trialTimeout = 10 * time.Second

// baselineTimeout is how long a trial may take without a mutant, when its steps are not known yet.
const baselineTimeout = 5 * time.Minute

func (h *Hunter) start(mutant string, timeout time.Duration) (*child, error) {
	return mutation.Start[Question, Answer](h.Command(mutant), timeout)
}

// Survey runs all trials without a mutant, to learn which statements each one covers. It returns
// the trials that fail, and Hunt leaves those out.
func (h *Hunter) Survey(ctx context.Context, all []Trial) (failing []Answer, err error) {
	h.startup = map[int]bool{}
	answers := make([]Answer, len(all))
	var mutex sync.Mutex
	var next atomic.Int64
	err = search.Each(runtime.GOMAXPROCS(0), func(int) error {
		plain, err := h.start("", baselineTimeout)
		if err != nil {
			return err
		}
		defer plain.Close()
		instrumented, err := h.start(h.Watch, baselineTimeout)
		if err != nil {
			return err
		}
		defer instrumented.Close()
		mutex.Lock()
		for _, mark := range instrumented.First.Marks {
			h.startup[mark] = true
		}
		mutex.Unlock()
		for ctx.Err() == nil {
			i := int(next.Add(1)) - 1
			if i >= len(all) {
				return nil
			}
			if answers[i], err = measure(plain, instrumented, all[i]); err != nil {
				return fmt.Errorf("without a mutant: %s: %w", all[i], err)
			}
		}
		return context.Cause(ctx)
	})
	numbers := map[string]int{}
	for _, answer := range answers {
		if answer.Violation != "" {
			failing = append(failing, answer)
			continue
		}
		b := baseline{Answer: answer}
		add := func(feature string) {
			if _, known := numbers[feature]; !known {
				numbers[feature] = len(numbers)
			}
			b.features = b.features.with(numbers[feature])
		}
		for _, mark := range answer.Marks {
			add(strconv.Itoa(mark))
		}
		for _, sign := range answer.Signs {
			add(sign)
		}
		h.baselines = append(h.baselines, b)
	}
	return failing, err
}

// measure runs a trial for its journal, and again for its coverage. The instrumented journal may
// differ: the stack of a handler's panic names the instrumented functions.
func measure(plain, instrumented *child, trial Trial) (Answer, error) {
	answer, err := plain.Call(Question{trial, true})
	if err != nil {
		return Answer{}, err
	}
	covered, err := instrumented.Call(Question{Trial: answer.Trial})
	answer.Marks = covered.Marks
	return answer, err
}

// Result says whether a mutant was killed, and by what.
type Result struct {
	Found   string  `json:"found,omitempty"` // the violation; "" if the mutant survived
	By      string  `json:"by,omitempty"`    // the trial that killed it
	Seconds float64 `json:"seconds"`
	Trials  int     `json:"trials"`  // that were run
	Reached int     `json:"reached"` // trials that cover the statement
	// Changed is a trial whose journal changed without a violation.
	Changed string `json:"changed,omitempty"`
	Cut     bool   `json:"cut,omitempty"` // the budget ended before all trials had run
}

// The budget is counted in steps, so that the result does not depend on the machine's load. The
// wall clock ends only runs that a mutant makes longer.
const (
	stepsPerSecond  = 250_000 // of one idle core
	wallClockFactor = 20      // times the budget
)

// Hunt runs the trials that cover the mutated statement, until one kills the mutant.
func (h *Hunter) Hunt(ctx context.Context, mutation string, statement int, budget time.Duration) (result Result, err error) {
	began := time.Now()
	defer func() { result.Seconds = time.Since(began).Seconds() }()
	covering := slices.DeleteFunc(slices.Clone(h.baselines), func(b baseline) bool {
		_, covers := slices.BinarySearch(b.Marks, statement)
		return !covers && !h.startup[statement]
	})
	if result.Reached = len(covering); result.Reached == 0 {
		return result, nil
	}
	mutant, err := h.start(mutation, trialTimeout)
	if err != nil {
		result.Found, result.By = err.Error(), "the start of the program"
		return result, nil
	}
	defer mutant.Close()
	steps := 0
	for _, b := range prioritize(covering) {
		result.Cut = steps > int(budget.Seconds()*stepsPerSecond) || time.Since(began) > wallClockFactor*budget
		if result.Cut {
			break
		}
		steps += b.Steps
		// A timeout counts as a kill, so a long trial must not reach it on a busy machine.
		mutant.Timeout = trialTimeout + wallClockFactor*time.Duration(b.Steps)*time.Second/stepsPerSecond
		answer, err := mutant.Call(Question{b.Trial, result.Changed == ""})
		if ctx.Err() != nil {
			return result, context.Cause(ctx)
		}
		result.Trials++
		if err != nil { // a crash or a hang kills it too
			answer.Violation = err.Error()
		}
		if answer.Violation != "" {
			result.Found, result.By = answer.Violation, b.Trial.String()
			break
		}
		if result.Changed == "" && answer.Hash != b.Hash {
			result.Changed = b.Trial.String()
		}
	}
	return result, nil
}
