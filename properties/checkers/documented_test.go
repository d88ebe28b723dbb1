package checkers_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/properties/internal/invariant"
)

func TestInvariantTablesAreUpToDate(t *testing.T) {
	tables := map[string][]properties.Property{"## Idempotency guards": invariant.Guarded}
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
		golden.Table(t, "../README.md", heading, rows)
	}
}

func definingFile(t *testing.T, p properties.Property) string {
	t.Helper()
	for _, file := range sources("*.go") {
		source, err := os.ReadFile(filepath.Join("..", file))
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(source), fmt.Sprintf("ID: %q", p.ID)) {
			return file
		}
	}
	t.Fatalf("no file defines %s", p.ID)
	return ""
}

// sources lists the files of the invariants that match a pattern, relative to package properties.
func sources(pattern string) []string {
	engine, _ := fs.Glob(os.DirFS(".."), "internal/invariant/"+pattern)
	guards, _ := fs.Glob(os.DirFS(".."), "guards/"+pattern)
	return slices.DeleteFunc(append(engine, guards...), func(file string) bool { return strings.HasSuffix(file, "_test.go") })
}
