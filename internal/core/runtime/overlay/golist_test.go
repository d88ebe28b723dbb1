//go:build fencepost_integration

package overlay

import (
	"slices"
	"strings"
	"testing"
)

func TestPackagesOfACommandLine(t *testing.T) {
	for line, want := range map[string]string{
		"-v -run TestA ./a ./b -count 1": "./a ./b",
		"--timeout=1m ./... -seeds 3":    "./...",
		"-test.run -v -args ./a":         "",
	} {
		if got := packagesOf(strings.Fields(line)); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: %q", line, got)
		}
	}
}

func TestAUsersModfileDoesNotReplaceItsEditedCopy(t *testing.T) {
	b := &build{flags: []string{"-modfile=copy.mod"}}
	got := b.command(t.Context(), "test", strings.Fields("-modfile own.mod . -args -modfile")).Args[2:]
	if !slices.Equal(got, strings.Fields("-modfile=copy.mod . -args -modfile")) {
		t.Error(got)
	}
}
