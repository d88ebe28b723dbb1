// Package golden compares test output with golden files. The -update flag rewrites them.
package golden

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

// Update is the -update flag: rewrite the golden files.
var Update = flag.Bool("update", false, "write the files anew with which tests compare")

// Compare fails the test if got differs from the file, and shows the lines that differ.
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
	lines := linesOnlyIn("now", got, string(want)) + linesOnlyIn("was", string(want), got)
	if lines == "" {
		lines = "the same lines, in another order or number\n"
	}
	t.Errorf("%s:\n%sIf that is meant: go test -run '%s' -update", file, lines, t.Name())
}

// linesOnlyIn lists the lines of text that other lacks, each prefixed with label.
func linesOnlyIn(label, text, other string) (lines string) {
	others := strings.Split(other, "\n")
	for line := range strings.SplitSeq(text, "\n") {
		if !slices.Contains(others, line) {
			lines += label + ": " + line + "\n"
		}
	}
	return lines
}
