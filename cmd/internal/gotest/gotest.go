// Package gotest runs go test with the deterministic runtime, for simtest and for simrun test.
package gotest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/text/live"
)

// Run returns the exit status of go test, or else an error. It lists the notes of passing tests at
// the end, since go test hides their output.
func Run(ctx context.Context, arguments []string, stdout, stderr io.Writer) (status int, err error) {
	arguments, err = changeFolder(arguments)
	if err != nil {
		return 0, err
	}
	news, err := os.CreateTemp("", "fencepost-live-")
	if err != nil {
		return 0, err
	}
	defer os.Remove(news.Name())
	defer news.Close()
	screen := live.NewScreen(stderr)
	defer screen.Follow(news)()
	stdout, stderr = screen.Beside(stdout), screen.Beside(stderr)
	child, err := overlay.Test(ctx, arguments, stderr)
	if err != nil {
		return 0, err
	}
	notes, err := os.CreateTemp("", "fencepost-notes-")
	if err != nil {
		return 0, err
	}
	defer os.Remove(notes.Name())
	defer notes.Close()
	child.Env = append(child.Environ(), "FENCEPOST_NOTES="+notes.Name(), live.Variable+"="+news.Name())
	defer endGracefully(child)()
	child.Stdin, child.Stdout, child.Stderr = os.Stdin, stdout, stderr
	err = child.Run()
	_, notesErr := io.Copy(stderr, notes) // stdout may be JSON
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return exit.ExitCode(), nil
	}
	return 0, cmp.Or(err, notesErr)
}

// gracePeriod is the time that tests get to report after Ctrl-C.
const gracePeriod = 30 * time.Second

// echoPeriod is the time in which a further interrupt is the same Ctrl-C. The terminal sends it to
// each process of the job, and go tool also forwards its own copy.
const echoPeriod = time.Second

// endGracefully says how go test ends once its context is cancelled. Ctrl-C reaches it and its
// tests directly. They then report and remove their files, which SIGTERM would prevent.
func endGracefully(child *exec.Cmd) (stop func()) {
	interrupts := make(chan os.Signal, 2)
	signal.Notify(interrupts, os.Interrupt)
	ended := make(chan struct{})
	awaitInterrupt := func(limit time.Duration) bool {
		select {
		case <-interrupts:
			return true
		case <-ended:
		case <-time.After(limit):
		}
		return false
	}
	child.Cancel = func() error {
		go func() {
			if awaitInterrupt(100 * time.Millisecond) { // the context may have heard of it first
				for echoesEnd := time.Now().Add(echoPeriod); awaitInterrupt(time.Until(echoesEnd)); {
				}
				awaitInterrupt(gracePeriod)
			}
			_ = child.Process.Signal(syscall.SIGTERM) // it may have ended already
		}()
		return nil
	}
	return func() {
		signal.Stop(interrupts)
		close(ended)
	}
}

// changeFolder applies a leading -C, as the go command does before it reads any other argument.
func changeFolder(arguments []string) (rest []string, err error) {
	if len(arguments) == 0 {
		return nil, nil
	}
	flag, folder, assigned := strings.Cut(arguments[0], "=")
	if rest = arguments[1:]; flag != "-C" && flag != "--C" || !assigned && len(rest) == 0 {
		return arguments, nil // the go command says that a folder is missing
	} else if !assigned {
		folder, rest = rest[0], rest[1:]
	}
	if err := os.Chdir(folder); err != nil {
		return nil, fmt.Errorf("-C: %w", err)
	}
	return rest, nil
}
