//go:build fencepost_integration

package properties_test

import (
	"os"
	"os/exec"
	"regexp"
	"testing"
)

// The rows run as real processes, which simrun starts and kills. FENCEPOST_MONGODB chooses the
// server: local=1, local=3 or container.
func TestTheCrashTableHoldsOnARealReplicaSet(t *testing.T) {
	if os.Getenv("FENCEPOST_MONGODB") == "" {
		t.Skip("SKIP: needs a real MongoDB; set FENCEPOST_MONGODB=local=1, or container")
	}
	table := exec.CommandContext(t.Context(), "go", "run", "../cmd/simrun", "table", "--mongodb", os.Getenv("FENCEPOST_MONGODB"))
	out, err := table.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		if !regexp.MustCompile(`(?m)^` + row + ` .* success +\d+ +ok +ok `).Match(out) {
			t.Errorf("the row %s has not converged under its fence", row)
		}
	}
}
