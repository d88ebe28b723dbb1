//go:build fencepost_integration

package operators

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/internal/mutation"
	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func sample(t *testing.T) *Source {
	t.Helper()
	source, err := Read("../../../../..", "./cmd/simrun/internal/mutate/operators/testdata/sample")
	if err != nil {
		t.Fatal(err)
	}
	return source
}

// The golden file shows what each operator does.
func TestMutantsOfSample(t *testing.T) {
	source := sample(t)
	text, err := os.ReadFile("testdata/sample/sample.go")
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for _, m := range source.Mutants {
		_, name, _ := strings.Cut(m.Name, " ")
		fmt.Fprintf(&b, "%s\n", name)
		for _, edit := range m.Edits {
			fmt.Fprintf(&b, "\t%d: %s\n\t => %s\n", m.Line,
				short(string(text[edit.Start:edit.End])), strings.Join(strings.Fields(edit.Text), " "))
		}
	}
	golden.Compare(t, "testdata/sample.txt", b.String())
}

func TestBuildDropsMutantsThatDoNotCompile(t *testing.T) {
	source := sample(t)
	all := len(source.Mutants)
	target := rewrite.Target{
		Package: "./cmd/simrun/internal/mutate/operators/testdata/sample", Test: true,
		Output: filepath.Join(t.TempDir(), "tests.exe"),
	}
	if err := source.Build(t.Context(), target); err != nil {
		t.Fatal(err)
	}
	// A few mutants do not compile, such as those that remove the only exit of a loop.
	if left := len(source.Mutants); left == all || left < all*9/10 {
		t.Errorf("%d of %d can be built", left, all)
	}
}

func TestEachMutantLiesInItsStatement(t *testing.T) {
	source := sample(t)
	for _, m := range source.Mutants {
		s := source.Statements[m.Statement]
		outside := m.Edits[0].Start < s.start || m.Edits[0].End > s.end
		if m.inside > 0 { // the mutant encloses the statement
			outside = m.inside != s.start || m.Edits[0].Start > s.start || m.Edits[0].End < s.end
		}
		if outside {
			t.Errorf("%s: line %d, and its statement is in line %d", m.Name, m.Line, s.Line)
		}
	}
}

func TestNamesAreUnique(t *testing.T) {
	seen := map[string]bool{}
	for _, m := range sample(t).Mutants {
		if seen[m.Name] {
			t.Errorf("two mutants are named %s", m.Name)
		}
		seen[m.Name] = true
	}
}

func TestEquivalentMutantsAreExcluded(t *testing.T) {
	list, err := mutation.ParseEquivalents("# nobody\n# listens\nsample q.a: skip **()\nsample q.b: skip x\n\n# old\nsample q.c: gone\n")
	if err != nil {
		t.Fatal(err)
	}
	source := &Source{}
	for _, name := range []string{"sample q.a: skip f()", "sample q.a: skip f(1)", "sample q.b: skip x", "sample q.b: skip xy"} {
		source.Mutants = append(source.Mutants, Mutant{Mutation: rewrite.Mutation{Name: name}})
	}
	left, stale := source.Exclude(list)
	names := []string{}
	for _, m := range source.Mutants {
		names = append(names, m.Name)
	}
	if left != 2 || !slices.Equal(names, []string{"sample q.a: skip f(1)", "sample q.b: skip xy"}) {
		t.Errorf("%d were left out, and there are still %q", left, names)
	}
	if len(stale) != 1 || stale[0] != (mutation.Equivalent{Name: "sample q.c: gone", Reason: "old"}) || list[0].Reason != "nobody listens" {
		t.Errorf("stale: %q; list %q", stale, list)
	}
}

func TestAnEquivalentMutantNeedsAReason(t *testing.T) {
	for text, want := range map[string]string{
		"name\n": "line 1: \"name\" has no reason", "# why\nname\n# why\n": "line 3: a reason stands before",
	} {
		if _, err := mutation.ParseEquivalents(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %s", text, err, want)
		}
	}
}
