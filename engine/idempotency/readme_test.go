package idempotency_test

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

func TestReadmeListsEveryGuardScenario(t *testing.T) {
	names := func(file string) []string {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		found := regexp.MustCompile(`\b(idem|pg)(-[a-z]+)+`).FindAllString(string(text), -1)
		slices.Sort(found)
		return slices.Compact(found)
	}
	listed, defined := names("README.md"), names("../../scenarios/guarded.go")
	if len(listed) == 0 || !slices.Equal(listed, defined) {
		t.Errorf("listed %q\ndefined %q", listed, defined)
	}
}
