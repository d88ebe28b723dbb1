//go:build fencepost_integration

package replay

// Release 0.10 wrote the files of these tests. Never regenerate them.

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// The release added the approve lines with FENCEPOST_APPROVE=1, to a file that had the ignore line.
// However outcomes are worded today, a user's file must keep its test passing.
func TestApprovedShop(t *testing.T) {
	servicetest.Check(t, tableOnly, openShop)
	wantReleasedFile(t, "83d4bdfc")
}

func wantReleasedFile(t *testing.T, checksum string) {
	t.Helper()
	text, err := os.ReadFile("testdata/simtest/" + strings.ReplaceAll(t.Name(), "/", "-") + "/approved")
	if err != nil {
		t.Fatal(err)
	}
	if sum := fmt.Sprintf("%.4x", sha256.Sum256(text)); sum != checksum {
		t.Errorf("the file is no longer the release's: its checksum is %s", sum)
	}
}

// With only the ignore line, the same shop fails.
func TestUnapprovedShop(t *testing.T) {
	check := &recorder{TB: t}
	servicetest.Check(check, tableOnly, openShop)
	check.wantKeptPlans(servicetest.OutcomesAreApproved)
}
