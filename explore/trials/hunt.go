package trials

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/explore"
)

// Hunter hunts mistakes with trials.
type Hunter struct {
	// Command starts a program that serves trials, and that has the mutation.
	Command func(mutation string) *exec.Cmd
	// Watch is the mutation that marks what runs.
	Watch string

	known  []known
	always map[int]bool // statements that run before any trial
}

// known is a trial of the program without mistakes.
type known struct {
	Answer
	marks map[int]bool
	shows set // of marks and signs, by their numbers
}

// stuck is how long a trial may take. Without a mistake, none takes a tenth of it.
const stuck = 10 * time.Second

// Survey runs all trials without a mistake, so that it is known which statements each one reaches.
// Those that fail are left out: it returns what they violate.
func (h *Hunter) Survey(ctx context.Context, all []Trial) (failing []Answer, err error) {
	h.always = map[int]bool{}
	found := make([]known, len(all))
	var mutex sync.Mutex
	var next atomic.Int64
	err = explore.Each(runtime.GOMAXPROCS(0), func(int) error {
		plain, err := start(h.Command(""), stuck)
		if err != nil {
			return err
		}
		defer plain.end()
		watched, err := start(h.Command(h.Watch), stuck)
		if err != nil {
			return err
		}
		defer watched.end()
		mutex.Lock()
		for _, mark := range watched.before {
			h.always[mark] = true
		}
		mutex.Unlock()
		for ctx.Err() == nil {
			i := int(next.Add(1)) - 1
			if i >= len(all) {
				return nil
			}
			if found[i], err = survey(plain, watched, all[i]); err != nil {
				return fmt.Errorf("without a mutant: %s: %w", all[i], err)
			}
		}
		return context.Cause(ctx)
	})
	numbers := map[any]int{} // of marks and signs
	for _, one := range found {
		show := func(what any) {
			if _, known := numbers[what]; !known {
				numbers[what] = len(numbers)
			}
			one.shows = one.shows.with(numbers[what])
		}
		for _, mark := range one.Marks {
			show(mark)
		}
		for _, sign := range one.Signs {
			show(sign)
		}
		if one.Violation != "" {
			failing = append(failing, one.Answer)
		} else {
			h.known = append(h.known, one)
		}
	}
	return failing, err
}

// survey runs a trial as it is, and once more to see what it reaches. The journal of the second run
// may differ: what a handler's panic leaves behind names the functions through which it went, and
// those that are watched are others.
func survey(plain, watched *process, trial Trial) (known, error) {
	answer, err := plain.ask(Question{trial, true}, stuck)
	if err != nil {
		return known{}, err
	}
	reached, err := watched.ask(Question{Trial: answer.Trial}, stuck)
	answer.Marks = reached.Marks
	one := known{answer, map[int]bool{}, nil}
	for _, mark := range answer.Marks {
		one.marks[mark] = true
	}
	return one, err
}

// Result is what became of a mistake.
type Result struct {
	Found   string  `json:"found,omitempty"` // the violation
	By      string  `json:"by,omitempty"`    // the trial
	Seconds float64 `json:"seconds"`         // until then
	Trials  int     `json:"trials"`          // that were run
	Reached int     `json:"reached"`         // trials that reach the statement
	// a trial that went another way, and violated nothing
	Changed string `json:"changed,omitempty"`
	Cut     bool   `json:"cut,omitempty"` // the budget was over before all had run
}

// A budget is spent in steps, so that the result does not depend on what else the machine does.
// Only runs that a mistake makes longer are cut off by the clock.
const (
	stepsPerSecond = 250_000 // of one core that does nothing else
	atMost         = 20      // times the budget
)

// Hunt runs the trials that reach the statement in which the mistake lies, until one finds it.
func (h *Hunter) Hunt(ctx context.Context, mutation string, statement int, budget time.Duration) (result Result, err error) {
	began := time.Now()
	defer func() { result.Seconds = time.Since(began).Seconds() }()
	reaching := slices.DeleteFunc(slices.Clone(h.known), func(k known) bool { return !k.marks[statement] && !h.always[statement] })
	result.Reached = len(reaching)
	if len(reaching) == 0 {
		return result, nil
	}
	p, err := start(h.Command(mutation), stuck)
	if err != nil {
		result.Found, result.By = err.Error(), "the start of the program"
		return result, nil
	}
	defer p.end()
	steps := 0
	for _, trial := range inOrder(reaching) {
		if result.Cut = steps > int(budget.Seconds()*stepsPerSecond) || time.Since(began) > atMost*budget; result.Cut {
			break
		}
		steps += trial.Steps
		answer, err := p.ask(Question{trial.Trial, result.Changed == ""}, stuck)
		if ctx.Err() != nil {
			return result, context.Cause(ctx)
		}
		result.Trials++
		switch {
		case errors.Is(err, errStuck), err != nil:
			result.Found, result.By = err.Error(), trial.Trial.String()
			return result, nil
		case answer.Violation != "":
			result.Found, result.By = answer.Violation, trial.Trial.String()
			return result, nil
		case result.Changed == "" && answer.Hash != trial.Hash:
			result.Changed = trial.Trial.String()
		}
	}
	return result, nil
}
