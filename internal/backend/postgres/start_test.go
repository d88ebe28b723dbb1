//go:build fencepost_integration

package postgres

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestFailedStartReportsCauseAndCleansUp(t *testing.T) {
	if err := Installed(); err != nil && os.Getenv("CI") != "true" {
		t.Skip(err)
	}
	dir, err := os.MkdirTemp("", "") // t.TempDir is too long, and unreadable by other users
	if err != nil || os.Chmod(dir, 0o755) != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", dir)
	fails := func(want string) {
		if _, err := NewCluster(Config{Schema: "create tabel t ()"}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	fails(`Options.Schema: ERROR: syntax error at or near "tabel"`)
	t.Setenv("CC", "no-such-compiler")
	fails("needs a C compiler")
	t.Setenv("FENCEPOST_POSTGRES_BIN", dir)
	fails("apt-get install postgresql")
	if err := os.Remove(dir); err != nil {
		t.Error(err)
	}
}
