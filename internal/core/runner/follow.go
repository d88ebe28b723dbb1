package runner

// A plan addresses a call by its number, so one more call before it makes the plan hit another. A
// kept plan therefore records what each of its calls was, and follows it.

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// callsAt describes each call of a run at the injection point of a fault, in order. Numbers and
// arguments are left out: they change with the data, and may be secret.
func callsAt(j *journal.Journal, fault faults.Fault) (all []string) {
	if j == nil {
		return nil
	}
	for _, s := range search.Calls(j) {
		if s.Point == fault.Point && (s.Process == fault.Process || fault.Process == faults.AnyProcess) {
			command := j.Events[s.Event].Data.(*journal.Command)
			words := strings.Fields(command.Name + " " + command.Collection)
			if !s.Of(faultspec.Files) {
				words = words[:min(2, len(words))]
			}
			call, _, _ := strings.Cut(strings.Join(words, " "), "?")
			all = append(all, finding.Pattern(call))
		}
	}
	return all
}

func callComments(outcome *finding.Outcome) (text string) {
	for i, fault := range outcome.Plan.Faults {
		if calls := callsAt(outcome.Journal, fault); fault.Occurrence <= len(calls) {
			text += fmt.Sprintf("# fault %d hits: %q\n", i+1, calls[fault.Occurrence-1])
		}
	}
	return text
}

var callLine = regexp.MustCompile(`(?m)^# fault (\d+) hits: (".*")$`)

// follower runs a kept plan that has passed again, where its calls are now.
type follower struct {
	search Search
	kept   Plan
}

func (f follower) try(all []faults.Fault) (Attempt, error) {
	trial := f.kept.Trial
	trial.Plan.Faults = all
	return f.search.Try(trial)
}

// follow returns the last attempt that has hit the recorded calls, and says what has moved.
func (f follower) follow(attempt Attempt) (_ Attempt, moved string) {
	recorded := callLine.FindAllStringSubmatch(f.kept.text, -1)
	if recorded == nil {
		return f.tryNeighbours(attempt)
	}
	all := slices.Clone(f.kept.Plan.Faults)
	for _, line := range recorded {
		number, _ := strconv.Atoi(line[1]) // one that is too large is rejected below
		want, err := strconv.Unquote(line[2])
		if err != nil || number < 1 || number > len(all) {
			continue // the user has edited the plan
		}
		fault := &all[number-1]
		was := fault.Occurrence
		if calls := callsAt(attempt.Journal, *fault); was <= len(calls) && calls[was-1] == want {
			continue
		}
		// The fault itself changes the calls after it.
		unharmed, err := f.try(slices.Delete(slices.Clone(all), number-1, number))
		if err != nil {
			continue
		}
		calls := callsAt(unharmed.Journal, *fault)
		at := nearest(calls, want, was-1)
		if at < 0 && was <= len(calls) {
			return attempt, fmt.Sprintf("its fault was kept for %q, but now hits %q; delete the plan, or edit its line: %s",
				want, calls[was-1], fault)
		}
		if at < 0 {
			continue // the attempt says that the fault was not reached
		}
		fault.Occurrence = at + 1
		again, err := f.try(slices.Clone(all))
		if err != nil {
			continue
		}
		attempt = again
		if len(attempt.Failures) > 0 {
			return attempt, fmt.Sprintf("%q has moved from occurrence %d to %d", want, was, at+1)
		}
	}
	return attempt, ""
}

// Shifts lists by how much a small edit moves the number of a call.
var Shifts = []int{1, -1, 2}

// tryNeighbours is for a plan that does not record its calls. It only knows its invariant.
func (f follower) tryNeighbours(attempt Attempt) (_ Attempt, moved string) {
	all := f.kept.Plan.Faults
	for i, fault := range all[:min(len(all), search.FewFaults)] {
		if len(callsAt(attempt.Journal, fault)) == 0 {
			continue
		}
		for _, shift := range Shifts {
			shifted := slices.Clone(all)
			shifted[i].Occurrence += shift
			if shifted[i].Occurrence < 1 {
				continue
			}
			again, err := f.try(shifted)
			if err == nil && len(again.Failures) > 0 && f.kept.IsOf(again.Failures[0].Violation.Property) {
				return again, fmt.Sprintf("occurrence %d now hits another call; its bug is at occurrence %d",
					fault.Occurrence, shifted[i].Occurrence)
			}
		}
	}
	return attempt, ""
}

// nearest returns the index of the wanted call that is closest to an index, or -1.
func nearest(calls []string, want string, to int) int {
	for distance := range len(calls) + to + 1 {
		for _, i := range []int{to + distance, to - distance} {
			if i >= 0 && i < len(calls) && calls[i] == want {
				return i
			}
		}
	}
	return -1
}
