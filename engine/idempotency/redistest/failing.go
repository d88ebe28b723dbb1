package redistest

import (
	"context"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"

	"github.com/redis/go-redis/v9"
)

// Failure says how a command fails.
type Failure uint8

// The failures. The client cannot tell the two timeouts apart. They come at once: no test has to
// wait for them.
const (
	None        Failure = iota
	Refuse              // the server cannot be reached: nothing happened
	LoseRequest         // the request was lost: nothing happened
	LoseReply           // the reply was lost: it happened
)

// Failing is a hook that makes a go-redis client fail:
//
//	failing := &redistest.Failing{}
//	client.AddHook(failing)
//	failing.Next("set", redistest.LoseReply)
//
// Commands go by their names, "set" for example, in any case; the empty name means all. A pipeline,
// or a transaction, goes by the name of its first command, and fails as a whole. The zero value
// lets everything pass. It is safe for concurrent use.
type Failing struct {
	mu     sync.Mutex
	always map[string]Failure
	next   map[string][]Failure
	calls  map[string]int
}

var _ redis.Hook = (*Failing)(nil)

// Next makes the next calls of a command fail, in this order. They come before those of Always.
func (f *Failing) Next(command string, failures ...Failure) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.next == nil {
		f.next = map[string][]Failure{}
	}
	command = strings.ToLower(command)
	f.next[command] = append(f.next[command], failures...)
}

// Always makes every call of a command fail, until Recover.
func (f *Failing) Always(command string, failure Failure) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.always == nil {
		f.always = map[string]Failure{}
	}
	f.always[strings.ToLower(command)] = failure
}

// Recover ends all failures.
func (f *Failing) Recover() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.next, f.always = nil, nil
}

// Calls tells how often a command was sent, or would have been.
func (f *Failing) Calls(command string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.calls[strings.ToLower(command)]
}

// strike counts a round trip and decides how it fails. What is said of a command comes before what
// is said of all.
func (f *Failing) strike(command string) Failure {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.calls == nil {
		f.calls = map[string]int{}
	}
	f.calls[command]++
	f.calls[""]++
	for _, name := range []string{command, ""} {
		if next := f.next[name]; len(next) > 0 {
			f.next[name] = next[1:]
			return next[0]
		}
	}
	if always := f.always[command]; always != None {
		return always
	}
	return f.always[""]
}

// err is what go-redis says of the failure.
func (f Failure) err() error {
	if f == Refuse {
		return &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	return &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded}
}

// DialHook implements redis.Hook.
func (f *Failing) DialHook(next redis.DialHook) redis.DialHook { return next }

// ProcessHook implements redis.Hook.
func (f *Failing) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		failure := f.strike(command.Name())
		switch failure {
		case None:
			return next(ctx, command)
		case LoseReply:
			_ = next(ctx, command.Clone()) // the reply is lost with the copy
		}
		return failure.err()
	}
}

// ProcessPipelineHook implements redis.Hook.
func (f *Failing) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		failure := f.strike(first(commands))
		if failure == None {
			return next(ctx, commands)
		}
		if failure == LoseReply {
			copies := make([]redis.Cmder, len(commands))
			for i, command := range commands {
				copies[i] = command.Clone()
			}
			_ = next(ctx, copies)
		}
		for _, command := range commands {
			command.SetErr(failure.err())
		}
		return failure.err()
	}
}

// first is the name of the first command that is not go-redis's own frame of a transaction.
func first(commands []redis.Cmder) string {
	for _, command := range commands {
		if name := command.Name(); name != "multi" {
			return name
		}
	}
	return ""
}
