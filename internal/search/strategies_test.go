package search

import "testing"

func TestExhaustiveKeepsItsMeaningForEachSubject(t *testing.T) {
	for subject, want := range map[Subject]string{Engine: "crashes", Test: "all-pairs"} {
		if got := subject.Strategy("exhaustive").Name; got != want {
			t.Errorf("subject %d: got %q, want %q", subject, got, want)
		}
	}
}

func TestStrategyOfAnotherSubjectIsUnknown(t *testing.T) {
	for _, named := range []Named{Engine.Strategy("all-pairs"), Test.Strategy("orders"), Test.Strategy("")} {
		if named.Name != "" {
			t.Errorf("found %s", named.Name)
		}
	}
}
