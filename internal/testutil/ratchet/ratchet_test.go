package ratchet

import (
	_ "embed"
	"os"
	"slices"
	"strings"
	"testing"
)

// noted are the kinds that tests leave notes of. The test of the kind Stress calls Require itself.
var noted = []Kind{Twin, Plan, Mutant}

//go:embed owners.txt
var owners string

// ownerOf returns the step of CI that must see a released failure, or "" if none must.
func ownerOf(line string) string {
	for row := range strings.Lines(owners) {
		step, prefix, ok := strings.Cut(row, " ")
		if ok && step != "#" && strings.HasPrefix(line, strings.TrimSpace(prefix)) {
			return step
		}
	}
	return ""
}

// .ci/common runs this at the end of each step that owners.txt names.
func TestTheFailuresOfReleasesRemain(t *testing.T) {
	if os.Getenv("RATCHET_STEP") == "" {
		t.Skip("needs the notes of a step's tests")
	}
	notes, err := os.ReadFile(os.Getenv("RATCHET_NOTES"))
	if err != nil {
		t.Fatal(err)
	}
	step := os.Getenv("RATCHET_STEP")
	ofOtherStep := func(line string) bool { return ownerOf(line) != step }
	released := slices.DeleteFunc(Released(t, noted...), ofOtherStep)
	if len(released) == 0 {
		t.Fatalf("owners.txt gives the step %s no line", step)
	}
	exceptions := slices.DeleteFunc(read(t, "exceptions.txt", noted), ofOtherStep)
	require(t, released, strings.Split(string(notes), "\n"), exceptions)
}

func TestAStepOfCIOwnsEachLine(t *testing.T) {
	var scripts string
	for _, name := range []string{"run", "long"} {
		text, err := os.ReadFile("../../../.ci/" + name)
		if err != nil {
			t.Fatal(err)
		}
		scripts += string(text)
	}
	for _, line := range Released(t, noted...) {
		if step := ownerOf(line); !strings.Contains(scripts, "\nstep_"+step+"() {") {
			t.Errorf("%s: its owner %q is not a step", line, step)
		}
	}
}

func TestOnlyAnExceptionWithAReasonCoversAMissingFailure(t *testing.T) {
	for _, c := range []struct{ seen, exception, want string }{
		{"mutant a", "", ""},
		{"mutant b", "", "no test has seen it now: mutant a"},
		{"", "mutant a | its code is gone", ""},
		{"", "mutant a |", "has no reason"},
		{"", "mutant a", "has no reason"},
		{"mutant a", "mutant a | its code is gone", "remove its exception"},
		{"mutant a", "mutant b | its code is gone", "no release lists"},
	} {
		var exceptions []string
		if c.exception != "" {
			exceptions = []string{c.exception}
		}
		got := strings.Join(compare([]string{"mutant a"}, []string{c.seen}, exceptions), "\n")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
