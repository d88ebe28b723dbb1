package simtest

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
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// callsAt describes each call of a run at the injection point of a fault, in order. Numbers and
// arguments are left out: they change with the data, and may be secret.
func callsAt(j *journal.Journal, fault faults.Fault) (all []string) {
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

// followCalls is for a kept plan that has passed. If it has missed its calls, followCalls runs it
// where they are now, and says what has moved.
func followCalls(path string, o Options, build func(*World), report *Report) (_ *Report, moved string) {
	text, _ := textfile.Read(path, textfile.Plan) // it has just been read, and parsed
	plan, _ := faults.Parse(o.Plan)
	recorded := callLine.FindAllStringSubmatch(text, -1)
	if recorded == nil {
		return tryNeighbours(text, plan, o, build, report)
	}
	for _, line := range recorded {
		number, _ := strconv.Atoi(line[1])
		want, err := strconv.Unquote(line[2])
		if err != nil || number < 1 || number > len(plan.Faults) {
			continue // the user has edited the plan
		}
		fault := &plan.Faults[number-1]
		if calls := report.callsAt(*fault); fault.Occurrence <= len(calls) && calls[fault.Occurrence-1] == want {
			continue
		}
		without := plan // the fault itself changes the calls after it
		without.Faults = slices.Delete(slices.Clone(plan.Faults), number-1, number)
		unharmed, err := runAs(without, o, build)
		if err != nil {
			continue
		}
		calls, was := unharmed.callsAt(*fault), fault.Occurrence
		at := nearest(calls, want, was-1)
		if at < 0 && was <= len(calls) {
			return report, fmt.Sprintf("its fault was kept for %q, but now hits %q; delete the plan, or edit its line: %s", want, calls[was-1], fault)
		} else if at < 0 { // logIfStale says so
			continue
		}
		fault.Occurrence = at + 1
		if again, err := runAs(plan, o, build); err == nil {
			if report = again; len(again.failures) > 0 {
				return report, fmt.Sprintf("%q has moved from occurrence %d to %d", want, was, at+1)
			}
		}
	}
	return report, ""
}

func (r *Report) callsAt(fault faults.Fault) []string {
	return callsAt((*journal.Journal)(r.Journal), fault)
}

func runAs(plan faults.Plan, o Options, build func(*World)) (*Report, error) {
	o.Plan = "\n" + plan.String()
	return runKept(o, build)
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

// tryNeighbours is for a plan that does not record its calls. It only knows its invariant.
func tryNeighbours(text string, plan faults.Plan, o Options, build func(*World), report *Report) (*Report, string) {
	for i, fault := range plan.Faults[:min(len(plan.Faults), search.FewFaults)] {
		calls := report.callsAt(fault)
		for _, shift := range []int{1, -1, 2} {
			if plan.Faults[i].Occurrence = fault.Occurrence + shift; len(calls) == 0 || plan.Faults[i].Occurrence < 1 {
				continue
			}
			again, err := runAs(plan, o, build)
			if err == nil && len(again.failures) > 0 && strings.HasPrefix(text, "# "+again.failures[0].Violation.Property+",") {
				return again, fmt.Sprintf("occurrence %d now hits another call; its bug is at occurrence %d", fault.Occurrence, fault.Occurrence+shift)
			}
		}
		plan.Faults[i] = fault
	}
	return report, ""
}
