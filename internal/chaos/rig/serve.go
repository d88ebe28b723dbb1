package rig

import (
	"bufio"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"

	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
)

// Serve starts a MongoDB server as a child process. Like "simrun serve", the command must print a
// connection string on its first line and exit when its standard input closes. end stops it.
func Serve(launch localmongo.Launcher, command ...string) (uri string, end func() error, err error) {
	server := exec.Command(command[0], command[1:]...)
	var stderr tail
	server.Stderr = &stderr
	out, err := server.StdoutPipe()
	if err != nil {
		return "", nil, err
	}
	if _, err := server.StdinPipe(); err != nil { // see builtin.EndWithParent
		return "", nil, err
	}
	setProcessGroup(server)
	if err := launch.Start(server, server.Start); err != nil {
		return "", nil, fmt.Errorf("%w: %w", ErrDatabase, err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	at := strings.Index(line, "mongodb://")
	if err != nil || at < 0 {
		return "", nil, fmt.Errorf("%w: the model did not start: %w%s", ErrDatabase,
			errors.Join(err, server.Process.Kill(), server.Wait()), stderr.quoted(""))
	}
	return strings.TrimSpace(line[at:]), func() error {
		return errors.Join(server.Process.Signal(syscall.SIGTERM), server.Wait())
	}, nil
}
