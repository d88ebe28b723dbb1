package simos

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// Process is one life of a simulated process.
type Process struct {
	Link
	kernel   *Kernel
	host     int
	state    hooks.SimProcess
	began    time.Time
	inMain   bool
	conns    []*conn
	stale    int      // see StaleWrites
	vanished *silence // see Vanish
	passedOn string   // recorded output that is on its way to the real stream
	signals
	family

	terminated int64 // when it first got SIGTERM
	unhandled  bool  // see DiedOfSIGTERM
	population int   // of goroutines, at that time
	mayIdle    bool

	diskFailed       bool // it has seen EIO or ENOSPC
	program, booting bool
	loopbackFails    bool // see TestSetting
	realWork         int  // see TestSetting.Work
	testPanic        testPanic
	// measured names a function with which a test has measured memory, and measurements counts the
	// calls. onMeasuring is TestSetting.Measuring.
	measured      string
	measurements  int
	readings      []Reading
	endsAtReading bool
	endsAt        func(Reading) bool
	onMeasuring   func(function string)
	// paused is TestSetting.Paused.
	paused      time.Duration
	files       *simdisk.Process // nil for the services
	reusesPorts bool             // it has set SO_REUSEPORT
	pollers     []*poller
	udpSockets  []*udpSocket
	written     []string // shared variables that were reported
	onKill      []*func()
}

// Current returns the process of the calling goroutine, or nil.
func Current() *Process {
	if Available() {
		if state := hooks.Runtime.Current(); state != nil {
			return state.System.(*Process)
		}
	}
	return nil
}

// CurrentKernel returns the kernel of the calling goroutine's process, or nil.
func CurrentKernel() *Kernel {
	if p := Current(); p != nil {
		return p.kernel
	}
	return nil
}

// Host returns the name of the process.
func (p *Process) Host() string { return p.state.Host }

// Run runs a function, and the goroutines that it starts, in the process. p may be nil.
func (p *Process) Run(run func()) {
	if p != nil {
		defer hooks.Runtime.Enter(hooks.Runtime.Current())
		hooks.Runtime.Enter(&p.state)
	}
	run()
}

// Set updates the offset of the wall clock, and whether the process is frozen. p may be nil.
func (p *Process) Set(clockOffset time.Duration, frozen bool) {
	if p != nil {
		p.state.ClockOffset, p.state.Frozen = int64(clockOffset), frozen
		for _, child := range p.descendants {
			child.Set(clockOffset, frozen)
		}
	}
}

// Kill is SIGKILL: no more code runs, and its files and sockets close. p may be nil.
func (p *Process) Kill() {
	if p == nil || p.state.Dead {
		return
	}
	hooks.Runtime.Kill(&p.state)
	for _, child := range p.descendants {
		child.vanished = p.vanished
		child.Kill()
	}
	for _, l := range slices.Clone(p.kernel.listeners) {
		if l.owner == p {
			l.close()
		}
	}
	p.files.Exit()
	p.closePipes()
	p.kernel.piped.signal()
	for len(p.udpSockets) > 0 {
		p.udpSockets[0].close()
	}
	for len(p.conns) > 0 {
		p.conns[0].close()
	}
	for _, call := range slices.Clone(p.onKill) {
		(*call)()
	}
}

// OnKill calls a function when the calling process ends, unless stop is called first. It stands for
// the closing of a connection that the kernel does not have.
func OnKill(call func()) (stop func()) {
	p := Current()
	if p == nil {
		return func() {}
	}
	p.onKill = append(p.onKill, &call)
	return func() { p.onKill = without(p.onKill, &call) }
}

// Main runs the main function, whose panic is like that of any other goroutine. p may be nil.
func (p *Process) Main(main func()) {
	if p != nil {
		p.inMain = true
		defer func() {
			p.inMain = false
			if value := recover(); value != nil {
				p.died(hooks.SimDeath{Panic: value})
				p.halt()
			}
		}()
	}
	main()
}

// halt stops the calling process, which has reported its exit, until it is killed. Whoever waits
// for the caller is not deadlocked: the process is over.
func (p *Process) halt() {
	p.state.Halted, p.mayIdle = true, true
	select {}
}

func (p *Process) died(death hooks.SimDeath) {
	frames, test := callers(), hooks.Runtime.Switches.Self().Test
	forTest := false
	if p.state.Test {
		frames = p.testPanic.origin(death.Panic, frames)
		forTest = death.Panic != nil && panicsForTest(frames, p.kernel.Expired())
	}
	k, stack, text := p.kernel, formatStack(frames), p.kernel.WithoutFolders(fmt.Sprint(death.Panic))
	if strings.Contains(text, "synctest") { // a fatal error of package sync
		death.Misuse = "a WaitGroup that was made in another run"
	}
	if p.status = exitStatus(death.Code); death.Panic != nil || death.Misuse != "" {
		p.status = exitStatus(2)
	}
	switch {
	case death.Misuse != "":
		k.Misuse(fmt.Sprintf("process %s uses %s, at%s", p.state.Host, death.Misuse, stack))
		p.Exit(errors.New("cannot be simulated"), func() {})
	case death.Panic != nil:
		headline, _, _ := strings.Cut(text, "\n")
		p.Exit(errors.New("panic: "+headline), func() {
			if !p.stopsOnPurpose(death.Panic) {
				k.Culprit = p.culprit(frames)
				k.Culprit.Test = test
				if _, accident := death.Panic.(runtime.Error); !accident {
					k.Culprit.Caller = callerInCode(frames)
					k.Culprit.Explicit = true
					k.Culprit.ForTest = forTest
				}
				k.Panic(fmt.Sprintf("%s panics: %s%s", p.state.Host, text, stack))
			}
		})
	case p == k.services:
		p.report(k.Panic, frames, fmt.Sprintf("a server of the test calls os.Exit(%d)%s", death.Code, stack))
	case death.Code != 0:
		p.Exit(fmt.Errorf("exit status %d", death.Code), p.CheckDeadlock)
	default:
		p.Exit(nil, p.CheckDeadlock)
	}
}

// Panicked reports the panic of an HTTP handler. The process survives it, so an ordinary test may
// provoke one.
func (p *Process) Panicked(value any) {
	if _, accident := value.(runtime.Error); p.stopsOnPurpose(value) || p.state.Test && !accident {
		return
	}
	p.report(p.kernel.Panic, callers(), fmt.Sprintf("an HTTP handler of %s panics: %v%s", p.state.Host, value, formatStack(callers())))
}

// Capture is asked before each write to standard output or error. It reports whether the write is
// taken care of. A test's own log never is.
func (p *Process) Capture(text string) bool {
	taken := p.capture(text)
	if !taken {
		p.passedOn = text
	}
	return taken
}

// Capture is asked by the system call, which follows if package os has let the write pass.
func (h diskHost) Capture(text string) bool {
	if h.passedOn == text {
		h.passedOn = ""
		return false
	}
	return h.capture(text)
}

func (p *Process) capture(text string) bool {
	if !p.state.Test && inTestLog() { // an ordinary test logs through hooks.SimHooks.OnTest
		return false
	}
	p.Print(text)
	return p.kernel.Quiet || p.program
}

// inTestLog reports whether package testing is among the callers.
func inTestLog() bool {
	return slices.ContainsFunc(callers(), func(pc uintptr) bool {
		return strings.HasPrefix(runtime.FuncForPC(pc).Name(), "testing.")
	})
}

// PreemptAtomics adds atomic functions to the process's preemption points. p may be nil.
func (p *Process) PreemptAtomics() {
	if p != nil {
		p.state.PreemptAtomics = true
	}
}

// VaryMapOrder gives each range over a map its own order. p may be nil.
func (p *Process) VaryMapOrder() {
	if p != nil {
		p.state.VaryMapOrder = true
	}
}

// PID returns the PID that the process sees. p may be nil.
func (p *Process) PID() int {
	if p == nil {
		return 0
	}
	return cmp.Or(p.state.ReusedPID, p.state.PID)
}

// ReusePID gives the process the PID of an earlier life, unless that is 0. p may be nil.
func (p *Process) ReusePID(pid int) {
	if p != nil {
		p.state.ReusedPID = pid
	}
}

// Served is asked by every http.Transport.
func (p *Process) Served(host string) http.RoundTripper { return p.kernel.Served(p, host) }

func without[T comparable](list []T, item T) []T {
	return slices.DeleteFunc(list, func(other T) bool { return other == item })
}
