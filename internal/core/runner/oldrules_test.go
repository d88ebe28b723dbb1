package runner

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

func TestAKeptFileGetsItsRulesWhenItIsRead(t *testing.T) {
	const (
		saved   = "# a lock: two holders\n# test: TestToy\n"
		missing = "# each job: j: 0 times\n# test: TestToy\n"
	)
	for text, want := range map[string]string{
		"seed 1\n":                          "wait-for-jobs checkup store-timers",
		"# each job: j: 0 times\nseed 1\n":  "checkup store-timers",
		saved + "seed 1\n":                  "wait-for-jobs",
		missing + "seed 1\n":                "none",
		missing + "seed 1\nrules checkup\n": "checkup",

		missing + "# the run waits for missing jobs\nseed 1\n":          "wait-for-jobs",
		saved + "# the run ends with a checkup\nseed 1\n":               "wait-for-jobs checkup",
		saved + "# TCP's timers run on connections to stores\nseed 1\n": "wait-for-jobs store-timers",
	} {
		folder := Folder{Test: "TestToy", StatesRules: true, roots: []string{t.TempDir()}}
		if err := folder.WriteBeside("old.txt", text); err != nil {
			t.Fatal(err)
		}
		plans, err := folder.Read()
		if err != nil || len(plans) != 1 {
			t.Fatal(plans, err)
		}
		if got := plans[0].Plan.String(); got != "rules "+want+"\n" {
			t.Errorf("%q is read as %q, want the rules %s", text, got, want)
		}
	}
}

func TestAShrunkPlanIsKeptWithItsRules(t *testing.T) {
	for _, rules := range []*faults.Rules{nil, {Checkup: true}} {
		root := t.TempDir()
		subject := &toy{ways: [][]string{{"b"}}, tries: crashes("a", "b", "c")}
		subject.tries.Rules = rules
		r := &Runner{
			Search:       subject,
			Plans:        Folder{Test: "TestToy", StatesRules: true, roots: []string{root}},
			ShrinkBudget: func() time.Duration { return time.Hour },
		}
		r.Keep = r.Plans
		result, err := r.Run()
		if err != nil || len(result.Records) != 1 {
			t.Fatal(result, err)
		}
		want := crashes("b")
		want.Rules = new(rules.OrCurrent())
		text, err := os.ReadFile(filepath.Join(root, result.Records[0].Kept))
		if err != nil || !strings.HasSuffix(string(text), "seed 1\n"+want.String()) {
			t.Errorf("kept as %q, want the plan %q: %v", text, want, err)
		}
	}
}
