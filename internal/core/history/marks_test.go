package history

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

// A run marks its history when a fault fires, and a written history only at its end.
func TestMarksDoNotDependOnWhenTheDoubtArrives(t *testing.T) {
	rules := Rules{Recovery: 10 * time.Second}
	freeze := Injection{
		Fault: faults.Fault{Kind: faults.Freeze, Span: 5 * time.Second},
		Actor: Actor{"a", 1}, At: Moment{1, time.Second},
	}
	doubt := DoubtOf([]Injection{freeze}, rules)
	entries := written(t, rules, "2 a enqueue j; 3 a begin j; 40 a enqueue k; 41 a begin k").Entries
	for markAt := range len(entries) + 1 {
		h := &History{}
		for _, e := range entries[:markAt] {
			h.Add(e)
		}
		h.Mark(doubt)
		for _, e := range entries[markAt:] {
			h.Add(e)
		}
		for name, want := range map[string]bool{"j": true, "k": false} {
			job := h.Key(name)
			hold := job.Holds[0]
			got := []bool{job.MayBeDuplicated(), job.Ops[0].mayBeDisturbed, hold.isInDoubt(time.Minute), hold.beganLate}
			if slices.Contains(got, !want) {
				t.Errorf("marked after %d entries, %s has the marks %v; want all %t", markAt, name, got, want)
			}
		}
	}
}

func TestCheckersSeeNoFault(t *testing.T) {
	forbidden := []string{"faults", "injection", "Doubt", "Interval", "Faults", "Stops", "Latent", "Has", "Is", "cause"}
	files, err := filepath.Glob("check_*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no checker: %v", err)
	}
	positions := token.NewFileSet()
	for _, name := range files {
		file, err := parser.ParseFile(positions, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if id, ok := node.(*ast.Ident); ok && slices.Contains(forbidden, id.Name) {
				t.Errorf("%s: a checker uses %s; read a mark of marks.go instead", positions.Position(id.Pos()), id.Name)
			}
		}
	}
}
