package faults

import (
	"errors"
	"strings"
	"testing"
)

func TestAMachineLineIsPrintedAsItWasParsed(t *testing.T) {
	for _, line := range []string{
		"machine realistic\n",
		"machine realistic work=650000\n",
		"machine realistic start=2026-02-28T23:59:59.95Z work=1\n",
	} {
		if plan, err := Parse(line); err != nil || plan.String() != line {
			t.Errorf("%q came back as %q, %v", line, plan, err)
		}
	}
}

func TestABadMachineLineNamesItsFault(t *testing.T) {
	for line, want := range map[string]string{
		"machine ideal":                                "followed by realistic",
		"machine realistic work=much":                  "a number of operations",
		"machine realistic work=-1":                    "must not be negative",
		"machine realistic start=noon":                 "must be a time",
		"machine realistic start=1999-01-01T00:00:00Z": "the year must be",
		"machine realistic cores=2":                    "is unknown",
	} {
		if _, err := Parse(line); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", line, err)
		}
	}
}
