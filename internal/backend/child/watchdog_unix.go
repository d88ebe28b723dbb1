//go:build unix

package child

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
)

const pauseSignal, resumeSignal = syscall.SIGSTOP, syscall.SIGCONT

type watchdog struct {
	shell *exec.Cmd
	pipe  io.WriteCloser
}

// watch runs a script whose standard input ends with this process.
func watch(script string, args ...string) (*watchdog, error) {
	args = append([]string{"-c", "trap '' HUP INT TERM; " + script, "fencepost-watchdog"}, args...)
	shell := exec.Command("/bin/sh", args...)
	isolate(shell) // A signal to our group must not kill the watchdog.
	pipe, err := shell.StdinPipe()
	if err == nil {
		err = shell.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("start a watchdog: %w", err)
	}
	return &watchdog{shell, pipe}, nil
}

func (w *watchdog) send(line string) error {
	_, err := fmt.Fprintln(w.pipe, line)
	return err
}

// release makes the watchdog clean up now. Its script usually fails because nothing is left, so the
// error is ignored.
func (w *watchdog) release() {
	_ = w.pipe.Close()
	_ = w.shell.Wait()
}

func isolate(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Setpgid = true
}

func signalGroup(leader *os.Process, signal os.Signal) error {
	number, ok := signal.(syscall.Signal)
	if !ok {
		return fmt.Errorf("signal %v: %w", signal, errors.ErrUnsupported)
	}
	if err := syscall.Kill(-leader.Pid, number); !errors.Is(err, syscall.ESRCH) {
		return err
	}
	return nil
}
