package chaos

import (
	"bufio"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
)

// Serve starts a MongoDB in a process of its own: a program that writes a connection string in its
// first line, as "simrun serve" does, and ends with its standard input. end ends it.
func Serve(command ...string) (uri string, end func() error, err error) {
	server := exec.Command(command[0], command[1:]...)
	var said tail
	server.Stderr = &said
	out, err := server.StdoutPipe()
	if err != nil {
		return "", nil, err
	}
	if _, err := server.StdinPipe(); err != nil { // see EndWithParent
		return "", nil, err
	}
	apart(server)
	if err := server.Start(); err != nil {
		return "", nil, fmt.Errorf("%w: %w", ErrDatabase, err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	at := strings.Index(line, "mongodb://")
	if err != nil || at < 0 {
		return "", nil, fmt.Errorf("%w: the model did not start: %w%s", ErrDatabase, errors.Join(err, server.Process.Kill(), server.Wait()), said.quoted(""))
	}
	return strings.TrimSpace(line[at:]), func() error {
		return errors.Join(server.Process.Signal(syscall.SIGTERM), server.Wait())
	}, nil
}
