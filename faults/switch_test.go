package faults_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
)

func TestSwitchesSurviveTheirText(t *testing.T) {
	for _, text := range []string{
		"goroutines listed\n",
		"goroutines random variant=7\nswitch at=pool.go:188 goroutine=0fa9c1e2 occurrence=2 span=6s until=timer\n",
		"switch at=pool.go process=test occurrence=17 position=after rank=3\n",
		"switch at=net/http/server.go:698 goroutine=0fa9c1e2 occurrence=1 position=after span=100ms\n",
		"switch at=\"a b.go\" process=\"my app\" occurrence=1\n",
	} {
		plan, err := faults.Parse(text)
		if err != nil || plan.String() != text || plan.Validate() != nil {
			t.Errorf("%q became %q: %v", text, plan, err)
		}
	}
}

func TestABadSwitchNamesItsProblem(t *testing.T) {
	for line, want := range map[string]string{
		"goroutines":                                                  "listed or random",
		"goroutines random variant=x":                                 "variant",
		"switch at=a.go:1":                                            "and a goroutine",
		"switch at=a.go":                                              "and a process",
		"switch at=a.go:1 goroutine=main":                             "hexadecimal",
		"switch at=a.go process=p line=3":                             "the fields are",
		"switch at=a.go process=p span=-1s":                           "positive",
		"switch at=a.go process=p until=timer":                        "needs a span",
		"switch at=a.go process=p span=1s position=after until=timer": "position before",
	} {
		if _, err := faults.Parse(line); !errors.Is(err, faults.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}
