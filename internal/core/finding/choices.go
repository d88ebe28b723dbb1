package finding

// A failure that needs no switch depends on what the seed has chosen, such as the order of a map.

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

const (
	// maxChoices keeps a story readable.
	maxChoices = 3
	// saltsPerChoice is how often a choice is made anew. It may well come out the same.
	saltsPerChoice = 24
	// choicesBudget is the real time for all those runs.
	choicesBudget = 2 * time.Second
)

// neededChoices returns the lines at which another choice, and nothing else, lets the test pass.
func neededChoices(f *Failure) []simos.Choice {
	deadline := time.Now().Add(choicesBudget)
	candidates := choicesOf(f)
	var needed []simos.Choice
	for salt := uint64(1); salt <= saltsPerChoice; salt++ {
		for _, choice := range slices.Backward(candidates) { // the last are nearest to the failure
			if len(needed) == maxChoices || time.Now().After(deadline) {
				return needed
			}
			if !slices.Contains(needed, choice) && passesWith(f, choice, salt) {
				needed = append(needed, choice)
			}
		}
	}
	return needed
}

// LosesToOwnTimeout reports whether a select of a test has taken the timer that it has set itself,
// although a case was ready with which the test passes.
func LosesToOwnTimeout(f *Failure) bool {
	const maxSelects = 2 // the last ones, which are nearest to the failure
	timer := f.Violation.Expired
	if !isInCaseAt(timer.Source, slices.Concat(f.Violation.Lines(), f.Violation.Callers())) {
		return false
	}
	selects := slices.DeleteFunc(choicesOf(f), func(c simos.Choice) bool { return c.Kind != hooks.SimSelectCase || c.Path != timer.Path })
	for salt := uint64(1); salt <= saltsPerChoice; salt++ {
		for _, choice := range selects[max(0, len(selects)-maxSelects):] {
			if passesWith(f, choice, salt) {
				return true
			}
		}
	}
	return false
}

// isInCaseAt reports whether a line begins a case of a select, and a stack has a line of that case.
func isInCaseAt(head Source, stack []Source) bool {
	beginsCase := func(number int) bool {
		text := sourceText(Source{Path: head.Path, Line: number})
		return strings.HasPrefix(text, "case ") || strings.HasPrefix(text, "default:")
	}
	i := slices.IndexFunc(stack, func(line Source) bool { return line.Function == head.Function && line.Line >= head.Line })
	if i < 0 || !beginsCase(head.Line) {
		return false
	}
	for number := head.Line + 1; number <= stack[i].Line; number++ {
		if beginsCase(number) {
			return false
		}
	}
	return true
}

// choicesOf lists the choices of a failure's run. The exact time counts only if it may have seeded
// a generator.
func choicesOf(f *Failure) []simos.Choice {
	var choices []simos.Choice
	seeded := false
	note := func(choice simos.Choice) uint64 {
		if choice.Kind == hooks.SimGeneratorSeed {
			seeded = true
		} else if !slices.Contains(choices, choice) {
			choices = append(choices, choice)
		}
		return 0
	}
	_, _ = f.Subject.Run(f.Outcome.Plan, f.Outcome.Seed, world.Hooks{Choosing: note}) // it has run before
	return slices.DeleteFunc(choices, func(c simos.Choice) bool { return c.Kind == hooks.SimClockReading && !seeded })
}

func passesWith(f *Failure, changed simos.Choice, salt uint64) bool {
	change := func(choice simos.Choice) uint64 {
		if choice == changed {
			return salt
		}
		return 0
	}
	outcome, err := f.Subject.Run(f.Outcome.Plan, f.Outcome.Seed, world.Hooks{Choosing: change})
	return err == nil && outcome.Abandoned == "" && !slices.ContainsFunc(outcome.Violations, f.Violation.SameFinding)
}
