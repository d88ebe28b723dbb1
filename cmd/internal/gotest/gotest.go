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
	"strings"
	"syscall"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
)

// Run returns the exit status of go test, or else an error. It lists the notes of passing tests at
// the end, since go test hides their output.
func Run(ctx context.Context, arguments []string, stdout, stderr io.Writer) (status int, err error) {
	arguments, err = changeFolder(arguments)
	if err != nil {
		return 0, err
	}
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
	child.Env = append(child.Environ(), "FENCEPOST_NOTES="+notes.Name())
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGTERM) }
	child.Stdin, child.Stdout, child.Stderr = os.Stdin, stdout, stderr
	err = child.Run()
	_, notesErr := io.Copy(stderr, notes) // stdout may be JSON
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return exit.ExitCode(), nil
	}
	return 0, cmp.Or(err, notesErr)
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
