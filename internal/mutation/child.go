// Package mutation runs mutants in child processes. Package rewrite builds one program that
// contains all mutants, and an environment variable activates one of them in each process.
//
// There is one protocol. The child writes JSON values to its standard output: a first message as
// soon as it has one, then a reply to each JSON request on its standard input. A child with a
// single job sends the result as its first message, and exits.
package mutation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
)

// Command runs a program that package rewrite built, with a mutant active, or none if it is "".
func Command(ctx context.Context, program, mutant string, args ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, program, args...)
	command.Env = append(os.Environ(), rewrite.Switch+"="+mutant)
	return command
}

// Serve is the child's side. It sends the first message, then answers requests until they end.
func Serve[Request, Reply any](in io.Reader, out io.Writer, first Reply, handle func(Request) (Reply, error)) error {
	decoder, encoder := json.NewDecoder(in), json.NewEncoder(out)
	for reply := first; ; {
		if err := encoder.Encode(reply); err != nil {
			return err
		}
		var request Request
		err := decoder.Decode(&request)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			reply, err = handle(request)
		}
		if err != nil {
			return err
		}
	}
}

// ErrTimeout reports a child that did not reply in time.
var ErrTimeout = errors.New("the run does not end")

// ExitError reports a child that exited instead of replying.
type ExitError struct{ Stderr string }

// Error quotes the first line of the child's standard error.
func (e *ExitError) Error() string {
	line, _, _ := strings.Cut(strings.TrimSpace(e.Stderr), "\n")
	return "the program ended: " + line
}

// Child is the parent's side.
type Child[Request, Reply any] struct {
	First Reply // the message that it sent unasked
	// Timeout applies to each message; 0 means none.
	Timeout time.Duration

	command *exec.Cmd
	stdin   io.Writer
	stderr  bytes.Buffer
	replies chan Reply // closed when its output ends
}

// Start starts a child on one core, since callers run one child per core, and waits for its first
// message. Close the child afterwards.
func Start[Request, Reply any](command *exec.Cmd, timeout time.Duration) (_ *Child[Request, Reply], err error) {
	c := &Child[Request, Reply]{command: command, Timeout: timeout, replies: make(chan Reply)}
	command.Env, command.Stderr = append(command.Environ(), "GOMAXPROCS=1"), &c.stderr
	if c.stdin, err = command.StdinPipe(); err != nil {
		return nil, err
	}
	stdout, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(c.replies)
		for decoder := json.NewDecoder(stdout); ; {
			var reply Reply
			if decoder.Decode(&reply) != nil {
				return
			}
			c.replies <- reply
		}
	}()
	if c.First, err = c.receive(); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Call sends a request and returns the reply. After an error the child is unusable.
func (c *Child[Request, Reply]) Call(request Request) (reply Reply, err error) {
	if err := json.NewEncoder(c.stdin).Encode(request); err != nil {
		return reply, fmt.Errorf("the program ended: %w", err)
	}
	return c.receive()
}

func (c *Child[Request, Reply]) receive() (none Reply, err error) {
	var expired <-chan time.Time
	if c.Timeout > 0 {
		expired = time.After(c.Timeout)
	}
	select {
	case reply, ok := <-c.replies:
		if !ok {
			c.Close() // waits for the rest of its standard error
			return none, &ExitError{c.stderr.String()}
		}
		return reply, nil
	case <-expired:
		return none, ErrTimeout
	}
}

// Close kills the child, if it still runs, and waits for it.
func (c *Child[Request, Reply]) Close() {
	_ = c.command.Process.Kill()
	for range c.replies {
	}
	_ = c.command.Wait()
}
