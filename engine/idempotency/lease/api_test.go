//go:build fencepost_integration

package lease_test

import (
	"bytes"
	"os/exec"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
)

func TestExportedAPIIsPinned(t *testing.T) {
	text, err := exec.Command("go", "doc", "-all", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	var got []byte // declarations without their comments
	for line := range bytes.Lines(text[bytes.Index(text, []byte("VARIABLES")):]) {
		if trimmed := bytes.TrimSpace(line); len(trimmed) > 0 && !bytes.HasPrefix(trimmed, []byte("//")) &&
			!bytes.HasPrefix(line, []byte("    ")) {
			got = append(got, line...)
		}
	}
	golden.Compare(t, "testdata/surface.txt", string(got))
}
