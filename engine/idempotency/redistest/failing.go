package redistest

import (
	"context"
	"net"
	"os"
	"reflect"
	"strings"
	"sync"
	"syscall"

	"github.com/redis/go-redis/v9"
)

// Failure is a way for a command to fail.
type Failure uint8

// The failures. LoseRequest and LoseReply return the same timeout error, immediately, so that tests
// need not wait.
const (
	None        Failure = iota
	Refuse              // the connection is refused; the command is not applied
	LoseRequest         // the command times out without being applied
	LoseReply           // the command is applied, and then times out
)

// Failing is a go-redis hook that injects failures:
//
//	failing := &redistest.Failing{}
//	client.AddHook(failing)
//	failing.Next("set", redistest.LoseReply)
//
// Command names are case-insensitive, and the empty name matches every command. A pipeline or
// transaction matches by its first command, and fails as a whole. The zero value injects nothing.
// It is safe for concurrent use.
type Failing struct {
	mu     sync.Mutex
	always map[string]Failure
	next   map[string][]Failure
	calls  map[string]int
}

var _ redis.Hook = (*Failing)(nil)

// Next makes the next calls of a command fail, in order. It takes precedence over Always.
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

// Recover clears all configured failures.
func (f *Failing) Recover() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.next, f.always = nil, nil
}

// Calls returns how often a command was called, including failed calls.
func (f *Failing) Calls(command string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.calls[strings.ToLower(command)]
}

// nextFailure counts a round trip and returns its failure. A rule for the command takes precedence
// over one for all commands.
func (f *Failing) nextFailure(command string) Failure {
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

// err returns the error that go-redis would return for the failure.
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
		failure := f.nextFailure(command.Name())
		switch failure {
		case None:
			return next(ctx, command)
		case LoseReply:
			_ = next(ctx, clone(command)) // run a copy, to discard the reply
		}
		return failure.err()
	}
}

// clone copies a command that has not run. Older versions of go-redis have no Cmder.Clone.
func clone(command redis.Cmder) redis.Cmder {
	original := reflect.ValueOf(command).Elem()
	copied := reflect.New(original.Type())
	copied.Elem().Set(original)
	return copied.Interface().(redis.Cmder)
}

// ProcessPipelineHook implements redis.Hook.
func (f *Failing) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		failure := f.nextFailure(firstCommand(commands))
		if failure == None {
			return next(ctx, commands)
		}
		if failure == LoseReply {
			copies := make([]redis.Cmder, len(commands))
			for i, command := range commands {
				copies[i] = clone(command)
			}
			_ = next(ctx, copies)
		}
		for _, command := range commands {
			command.SetErr(failure.err())
		}
		return failure.err()
	}
}

// firstCommand returns the name of the first command other than MULTI.
func firstCommand(commands []redis.Cmder) string {
	for _, command := range commands {
		if name := command.Name(); name != "multi" {
			return name
		}
	}
	return ""
}
