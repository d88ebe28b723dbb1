//go:build fencepost_integration && unix

package overlay

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

func TestATimeoutDuringTheBuildIsExplained(t *testing.T) {
	err := compile(func(ctx context.Context) *exec.Cmd {
		must(t, syscall.Kill(os.Getpid(), syscall.SIGQUIT))
		return exec.CommandContext(ctx, "sleep", "60")
	})
	if !errors.Is(err, errTimedOut) {
		t.Errorf("got %v", err)
	}
}
