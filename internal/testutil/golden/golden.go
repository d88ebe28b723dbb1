// Package golden compares what tests see with files, which the flag -update writes anew.
package golden

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

// Update is set if the files are to be written anew.
var Update = flag.Bool("update", false, "write the files anew with which tests compare")

// Compare fails the test if the file has another text, and shows the lines that differ.
func Compare(t testing.TB, file, got string) {
	t.Helper()
	if *Update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got == string(want) {
		return
	}
	lines := beyond("now", got, string(want)) + beyond("was", string(want), got)
	if lines == "" {
		lines = "the same lines, in another order or number\n"
	}
	t.Errorf("%s:\n%sIf that is meant: go test -run '%s' -update", file, lines, t.Name())
}

// beyond lists the lines that the other text lacks.
func beyond(when, text, other string) (lines string) {
	others := strings.Split(other, "\n")
	for line := range strings.SplitSeq(text, "\n") {
		if !slices.Contains(others, line) {
			lines += when + ": " + line + "\n"
		}
	}
	return lines
}
