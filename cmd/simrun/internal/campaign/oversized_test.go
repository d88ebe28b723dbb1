package campaign

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

func TestAnOversizedRunIsReplayedFromItsInputs(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run.txt")
	if err := os.WriteFile(path, []byte("fencepost-replay 3\nworkload {}\nseed 7\nhash 00\njournal\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, int64(textfile.Recording)+1); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	holds, err := new(Replay).Run(path, &out)
	if err != nil || !holds || !strings.Contains(out.String(), "seed 7: the file's journal is too large") {
		t.Errorf("got %t, %v:\n%s", holds, err, &out)
	}
}
