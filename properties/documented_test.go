package properties_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/properties"
)

func TestInvariantTablesAreUpToDate(t *testing.T) {
	for heading, invariants := range map[string][]properties.Property{
		"## The engine": properties.All, "## Idempotency guards": properties.Guarded,
	} {
		rows := [][]string{{"invariant", "guarantee"}}
		for _, p := range invariants {
			link := fmt.Sprintf("[%s %s](../properties/%s)", p.ID, p.Name, definingFile(t, p))
			rows = append(rows, []string{link, p.Statement})
		}
		golden.Table(t, "../docs/invariants.md", heading, rows)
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
