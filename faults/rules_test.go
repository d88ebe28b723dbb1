package faults

import (
	"errors"
	"strings"
	"testing"
)

func TestAPlanRunsUnderTheRulesThatItPrints(t *testing.T) {
	all := Rules{WaitForJobs: true, Checkup: true, StoreTimers: true}
	for text, want := range map[string]Rules{
		"":                CurrentRules(),
		"rules none\n":    {},
		"rules checkup\n": {Checkup: true},
		"rules wait-for-jobs checkup store-timers\nscene backlog\n": all,
	} {
		plan, err := Parse(text)
		if err != nil || plan.Rules.OrCurrent() != want || plan.String() != text {
			t.Errorf("%q has the rules %+v, and prints as %q: %v", text, plan.Rules.OrCurrent(), plan, err)
		}
	}
}

func TestInvalidRulesAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		"rules checkup warp":        `line 1: faults: invalid: rule "warp" is unknown, and may need a later release; the rules are wait-for-jobs, checkup`,
		"rules":                     "must be followed by their names",
		"rules none checkup":        "or by none alone",
		"rules none\nrules checkup": "line 2: faults: invalid: a plan has one line of rules",
	} {
		_, err := Parse(text)
		if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
