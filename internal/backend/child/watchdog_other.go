//go:build !unix

package child

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
)

var pauseSignal, resumeSignal os.Signal

type watchdog struct{}

func watch(string, ...string) (*watchdog, error) { return &watchdog{}, nil }

func (*watchdog) send(string) error { return nil }

func (*watchdog) release() {}

func isolate(*exec.Cmd) {}

func signalGroup(leader *os.Process, signal os.Signal) error {
	if signal == nil {
		return fmt.Errorf("pausing a process needs Linux or macOS: %w", errors.ErrUnsupported)
	}
	return leader.Signal(signal)
}
