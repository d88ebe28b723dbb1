package faults

import (
	"errors"
	"strings"
	"testing"
)

func TestAWorkloadIsReadBackAsItWasWritten(t *testing.T) {
	for _, text := range []string{
		"workload random\n",
		"workload listed\n",
		"workload listed\nsetting pool-size=1\n" +
			"op put process=\"app one\" goroutine=2 idle=2s context=cancelled key=0 offset=-7\n" +
			"op get process=app goroutine=0 context=1ms\n",
	} {
		if plan, err := Parse(text); err != nil || plan.String() != text {
			t.Errorf("wrote\n%sread\n%s%v", text, plan, err)
		}
	}
}

func TestAMalformedWorkloadNamesItsMistake(t *testing.T) {
	for text, want := range map[string]string{
		"workload all":                         "must be workload random",
		"setting size=big":                     "NAME=NUMBER",
		"op put key=1":                         "needs a process",
		"op put process=app idle=5":            "must be a duration",
		"op put process=app context=closed":    "context must be",
		"workload random\nop put process=app":  "line 2: faults: invalid: workload random must not list",
		"op put process=app goroutine=-1 a=12": "negative",
	} {
		if _, err := Parse(text); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: want %q, got %v", text, want, err)
		}
	}
}
