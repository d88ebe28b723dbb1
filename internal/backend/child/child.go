// Package child starts processes, and makes temporary directories, that do not outlive this
// process, even if it gets SIGKILL.
//
// Each has a watchdog: a shell that blocks on a pipe from this process, and cleans up when the
// pipe closes. Unlike Linux's parent-death signal, that covers grandchildren and works on macOS.
// Outside Unix there is no watchdog, so only an orderly exit cleans up.
package child

import (
	"errors"
	"os"
	"os/exec"
	"strconv"
)

// Process is a child that leads a process group of its own.
type Process struct {
	cmd  *exec.Cmd
	done chan struct{}
	err  error
}

// Start starts cmd. Its process group is killed when it exits, or when this process does. Do not
// call cmd.Wait.
func Start(cmd *exec.Cmd) (*Process, error) {
	release, err := startGroup(cmd)
	if err != nil {
		return nil, err
	}
	p := &Process{cmd: cmd, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		p.err = cmd.Wait()
		release()
	}()
	return p, nil
}

// startGroup starts a process group that lasts until release is called or this process exits.
func startGroup(cmd *exec.Cmd) (release func(), err error) {
	guard, err := watch(`read group || exit; read _; kill -s KILL -- "-$group"`)
	if err != nil {
		return nil, err
	}
	isolate(cmd)
	if err := cmd.Start(); err != nil {
		guard.release()
		return nil, err
	}
	if err := guard.send(strconv.Itoa(cmd.Process.Pid)); err != nil {
		guard.release()
		return nil, errors.Join(err, signalGroup(cmd.Process, os.Kill), cmd.Wait())
	}
	return guard.release, nil
}

// Done is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Wait waits for the exit, and returns what exec.Cmd.Wait did. It may be called repeatedly.
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// Signal signals the process group. It does nothing once the process has exited.
func (p *Process) Signal(signal os.Signal) error {
	select {
	case <-p.done:
		return nil
	default:
		return signalGroup(p.cmd.Process, signal)
	}
}

// Kill kills the process group and waits for the exit.
func (p *Process) Kill() error {
	if err := p.Signal(os.Kill); err != nil {
		return err
	}
	<-p.done
	return nil
}

// Pause suspends the process group until Resume.
func (p *Process) Pause() error { return p.Signal(pauseSignal) }

// Resume ends a Pause.
func (p *Process) Resume() error { return p.Signal(resumeSignal) }

// TempDir makes a temporary directory that lasts until remove is called or this process exits.
func TempDir(pattern string) (dir string, remove func() error, err error) {
	if dir, err = os.MkdirTemp("", pattern); err != nil {
		return "", nil, err
	}
	// The delay lets children that write there die first.
	guard, err := watch(`read _; [ -d "$1" ] && sleep 1 && rm -rf -- "$1"`, dir)
	if err != nil {
		return "", nil, errors.Join(err, os.Remove(dir))
	}
	return dir, func() error {
		defer guard.release()
		return os.RemoveAll(dir)
	}, nil
}
