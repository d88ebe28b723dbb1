package properties_test

import (
	"os"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/properties"
)

func TestTheManualStatesEveryInvariant(t *testing.T) {
	page, err := os.ReadFile("../docs/invariants.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range properties.Everything() {
		if !strings.Contains(string(page), "| "+p.Statement+" |") {
			t.Errorf("docs/invariants.md has no row for %s %s: %s", p.ID, p.Name, p.Statement)
		}
	}
}
