//go:build fencepost_integration

package external

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestFailedStartSaysWhatToInstallAndCleansUp(t *testing.T) {
	if err := Installed(); err != nil && os.Getenv("CI") != "true" {
		t.Skip(err)
	}
	dir, err := os.MkdirTemp("", "") // t.TempDir is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", dir)
	for _, c := range [][2]string{{"CC", "apt-get install gcc"}, {"FENCEPOST_REDIS_SERVER", "apt-get install redis-server"}} {
		t.Setenv(c[0], "no-such-program")
		if _, err := NewPool(); !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("want %q, got %v", c[1], err)
		}
	}
	if err := os.Remove(dir); err != nil {
		t.Error(err)
	}
}
