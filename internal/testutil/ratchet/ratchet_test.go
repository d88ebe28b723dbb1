package ratchet

import (
	"os"
	"strings"
	"testing"
)

// .ci/run runs this after all other tests. RATCHET_SEEN names the file of their notes.
func TestTheFailuresOfReleasesRemain(t *testing.T) {
	if os.Getenv("RATCHET_SEEN") == "" {
		t.Skip("needs the notes of the other tests")
	}
	notes, err := os.ReadFile(os.Getenv("RATCHET_SEEN"))
	if err != nil {
		t.Fatal(err)
	}
	Require(t, strings.Split(string(notes), "\n"), Twin, Plan, Mutant)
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
