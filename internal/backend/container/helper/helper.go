// Package helper starts MongoDB in a container through the program in ../serve, which it builds
// when it is needed. Linking Docker's client would add dozens of modules to every build.
package helper

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

const program = "github.com/fencepost-sim/fencepost/internal/backend/container/serve"

// NoDockerError says why Docker is unavailable.
type NoDockerError string

func (e NoDockerError) Error() string { return string(e) }

// Start is container.Start in another process. An empty image is the default one. The container is
// removed also if this process dies.
func Start(ctx context.Context, image string) (uri string, remove func() error, err error) {
	command := exec.Command("go", "run", program, image)
	command.Dir = sourceFolder()
	command.Env = append(os.Environ(), "GOWORK=off")
	var stderr bytes.Buffer
	command.Stderr = &stderr
	input, errInput := command.StdinPipe()
	output, errOutput := command.StdoutPipe()
	if err := errors.Join(errInput, errOutput); err != nil {
		return "", nil, err
	}
	if err := command.Start(); err != nil {
		return "", nil, err
	}
	remove = func() error {
		_ = input.Close() // the context may have closed it
		if err := command.Wait(); err != nil {
			return fmt.Errorf("%w: %s", err, bytes.TrimSpace(stderr.Bytes()))
		}
		return nil
	}
	stop := context.AfterFunc(ctx, func() { _ = input.Close() })
	defer stop()
	line, err := bufio.NewReader(output).ReadString('\n')
	if err != nil {
		return "", nil, fmt.Errorf("the container did not start: %w", errors.Join(ctx.Err(), remove()))
	}
	line = strings.TrimSpace(line)
	if !strings.HasPrefix(line, "mongodb://") {
		return "", nil, errors.Join(NoDockerError(line), remove())
	}
	return line, remove, nil
}

// sourceFolder returns where this package was compiled: in a checkout, or in the module cache. If
// that is unknown or gone, the result is empty, and the current folder's module must have it.
func sourceFolder() string {
	_, file, _, _ := runtime.Caller(0)
	if _, err := os.Stat(file); err != nil || !filepath.IsAbs(file) {
		return ""
	}
	return filepath.Dir(file)
}
