package properties_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/properties"
)

func TestInvariantTablesAreUpToDate(t *testing.T) {
	tables := map[string][]properties.Property{"## Idempotency guards": properties.Guarded}
	for _, p := range properties.All {
		heading := "## The engine"
		if p.Conformance {
			heading = "## Conformance checks"
		}
		tables[heading] = append(tables[heading], p)
	}
	for heading, invariants := range tables {
		invariants = slices.Clone(invariants)
		slices.SortStableFunc(invariants, func(a, b properties.Property) int { return properties.CompareIDs(a.ID, b.ID) })
		rows := [][]string{{"invariant", "statement"}}
		for _, p := range invariants {
			link := fmt.Sprintf("[%s](%s)", properties.Plain(p.ID+" "+p.Name), definingFile(t, p))
			rows = append(rows, []string{link, p.Statement})
		}
		golden.Table(t, "README.md", heading, rows)
	}
}

func definingFile(t *testing.T, p properties.Property) string {
	t.Helper()
	files, _ := filepath.Glob("[a-z][0-9]*_*.go")
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(file, "_test.go") && strings.Contains(string(source), fmt.Sprintf("%q", p.ID)) {
			return file
		}
	}
	t.Fatalf("no file defines %s", p.ID)
	return ""
}
