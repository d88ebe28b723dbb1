package simos

// The view of a running simulation from outside, in real time.

import (
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// processorTime is what the test binary has used so far. Where that is unknown it is real time.
var processorTime = func() time.Duration { return time.Duration(time.Now().UnixNano()) }

// ProcessorTime measures work in a way that does not depend on the machine's load.
func ProcessorTime() time.Duration { return processorTime() }

// The least real time that a run is given. Only tests of these limits change them.
var (
	// LeastPatience is for computing at one instant of virtual time.
	LeastPatience = 10 * time.Second
	// LeastOverrun is for the whole run, once the budget is spent.
	LeastOverrun = 5 * time.Second
)

// Monitor watches a simulation. Its methods are called outside that simulation.
type Monitor struct {
	kernel *Kernel
	bubble unsafe.Pointer
}

// Monitor is called inside the simulation.
func (k *Kernel) Monitor() Monitor { return Monitor{k, hooks.Runtime.Bubble()} }

// Outside runs a function in real time, while the caller's simulation waits.
func Outside(run func()) { hooks.Runtime.Outside(run) }

// Clock changes whenever virtual time advances.
func (m Monitor) Clock() int64 { return hooks.Runtime.Clock(m.bubble) }

// Turn changes when goroutines switch, if the plan lists its switches. Time passes with work there,
// so goroutines that take turns at one instant are slow, and do not spin.
func (m Monitor) Turn() uint64 { return hooks.Runtime.Turn(m.bubble) }

// Sample is what a simulation was doing at one moment.
type Sample struct {
	// Host is empty unless a goroutine of a process was running.
	Host string
	// HugeAllocation describes the last one of the run, if there was one.
	HugeAllocation string
	stack          []uintptr
}

// Goroutine names the running goroutine.
func (s Sample) Goroutine() string { return goroutineOf(s.stack) }

// Line returns its innermost line of the user's code.
func (s Sample) Line() string { return callSite(s.stack) }

// Stack returns a line for each of its frames.
func (s Sample) Stack() string { return formatStack(s.stack) }

// initializer matches the functions through which a process repeats a package's initialization.
var initializer = regexp.MustCompile(`\._init\d+$`)

// Work names the package that the goroutine initializes, or else its innermost function outside the
// dependencies. It may return "".
func (s Sample) Work() (name string) {
	for frames, more := runtime.CallersFrames(s.stack), len(s.stack) > 0; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if initializer.MatchString(frame.Function) {
			return "the initialization of " + packageOf(frame.Function)
		}
		if name == "" && ofUser(frame) && !ofLibrary(frame.Function) {
			name = path.Base(frame.Function)
		}
	}
	return name
}

// passwordHashes are slow on purpose.
var passwordHashes = []string{
	"golang.org/x/crypto/bcrypt.", "golang.org/x/crypto/scrypt.", "golang.org/x/crypto/argon2.",
	"golang.org/x/crypto/pbkdf2.", "crypto/pbkdf2.",
}

// HashesPassword reports whether the goroutine is in one of them.
func (s Sample) HashesPassword() bool {
	for frames, more := runtime.CallersFrames(s.stack), len(s.stack) > 0; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if hasPrefix(frame.Function, passwordHashes) {
			return true
		}
	}
	return false
}

// Sample stops the test binary for a moment.
func (m Monitor) Sample() (s Sample) {
	hooks.Runtime.Interrupt(m.bubble, func(p *hooks.SimProcess, stack []uintptr) bool {
		s = m.sample(p, stack)
		return false
	})
	return s
}

func (m Monitor) sample(p *hooks.SimProcess, stack []uintptr) Sample {
	s := Sample{HugeAllocation: m.kernel.hugeAllocation, stack: stack}
	if p != nil {
		s.Host = p.Host
	}
	return s
}

// Halt stops all processes for good, and calls end, which must take no lock. It reports whether it
// has also destroyed a running goroutine. If not, one may still keep the run from ending.
func (m Monitor) Halt(end func()) (s Sample, destroyed bool) {
	hooks.Runtime.Interrupt(m.bubble, func(p *hooks.SimProcess, stack []uintptr) bool {
		s, destroyed = m.sample(p, stack), p != nil && mayDestroy(stack)
		for _, p := range m.kernel.processes {
			p.state.Halted = true
		}
		end()
		return destroyed
	})
	return s, destroyed
}

// delicate packages may be in the middle of changing what other runs use too.
var delicate = []string{"runtime.", "sync.", "internal/", "unique.", "reflect.", "syscall.", "time.", "testing.", module}

// mayDestroy reports whether a preempted goroutine can vanish where it is.
func mayDestroy(stack []uintptr) bool {
	preemption := []string{"runtime.asyncPreempt", "runtime.asyncPreempt2", "runtime.mcall", "runtime.goexit"}
	for frames, more := runtime.CallersFrames(stack), len(stack) > 0; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if ofUser(frame) {
			break
		}
		if hasPrefix(frame.Function, delicate) && !slices.Contains(preemption, strings.TrimSuffix(frame.Function, ".abi0")) {
			return false
		}
	}
	return true
}
