package rig

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/proctree"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
)

// Program is a supervised command: it restarts whenever it exits, until it is stopped for good.
type Program struct {
	// Index counts from 1.
	Index int
	Name  string
	// IsGuarded holds for a user's program, whose connections go where Options.Network says.
	IsGuarded bool
	// RunsOnce makes its failure an error of the rig.
	RunsOnce bool

	rig    *Rig
	launch func(*Process) *exec.Cmd
	stderr tail        // of all its processes
	isUp   atomic.Bool // see Rig.MarkUp

	mu               sync.Mutex // guards the fields below, and the state of its processes
	partitionedUntil time.Duration
	stopping         bool // it must not restart
	done             bool // it has exited for good
	started          int
	running          *Process
}

// Process is one start of a program's command, with its descendants.
type Process struct {
	*Program
	// Number counts from 1.
	Number   int
	Cmd      *exec.Cmd
	Observer Observer

	proxy     net.Listener
	relays    []net.Listener     // to Rig.Servers
	endpoint  *provider.Endpoint // nil unless it is guarded
	exited    chan struct{}      // closed after it exits
	startedAt time.Time          // in real time
	tree      *proctree.Tree

	dead        atomic.Bool // its further requests and reports are ignored
	wasRouted   atomic.Bool // the guard has seen a connection of it
	sentCommand atomic.Bool // other than hello

	conns        []*proxyConn
	killed       bool // by Kill
	restartAfter time.Duration
}

// CloseLimit bounds a graceful shutdown.
const CloseLimit = 10 * time.Second

// restartDelay applies to a process that exited on its own.
const restartDelay = 100 * time.Millisecond

// maxStartFailures limits consecutive exits before the first database command or, until the rig is
// up, before the process is ready.
const maxStartFailures = 5

// ErrWorker is wrapped by errors about a process that fails to run.
var ErrWorker = errors.New("chaos: worker")

// ErrPublisher is wrapped by the error of a trial whose publisher has failed.
var ErrPublisher = fmt.Errorf("%w: the publisher has failed", ErrWorker)

// Add adds a program, which does not run yet. launch builds the command of each of its processes.
func (r *Rig) Add(name string, launch func(*Process) *exec.Cmd) *Program {
	g := &Program{rig: r, Index: len(r.Programs) + 1, Name: name, launch: launch}
	r.Programs = append(r.Programs, g)
	return g
}

// IsPublisher is false for a worker.
func (g *Program) IsPublisher() bool { return g.Name == history.Publisher }

// Start starts a program that has never run, or has exited for good.
func (g *Program) Start() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stopping = false
	g.done = false
	g.rig.Go(func() { g.rig.Fail(g.supervise()) })
}

// Running returns the program's process, or nil while it has none.
func (g *Program) Running() *Process {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.running == nil || g.running.IsDead() {
		return nil
	}
	return g.running
}

// IsDone reports whether the program has exited for good.
func (g *Program) IsDone() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.done
}

// Stderr returns the end of the program's standard error, to follow an error message.
func (g *Program) Stderr() string { return g.stderr.quoted(g.rig.options.URI) }

func (g *Program) supervise() error {
	r := g.rig
	for failures := 0; r.Context.Err() == nil; {
		done := r.Clock.Busy()
		p, err := g.spawn()
		done()
		if err != nil {
			return fmt.Errorf("%w: %s: %w", ErrWorker, g.Name, err)
		}
		exitErr := p.tree.Wait().Err()
		restarts, pause := p.handleExit(exitErr)
		if !restarts {
			g.mu.Lock()
			defer g.mu.Unlock()
			g.done = true
			return nil
		}
		if g.RunsOnce { // another run of it would publish some events twice
			return fmt.Errorf("%w: %v%s", ErrPublisher, exitErr, p.whyUnconnected()+g.Stderr())
		}
		failures++
		if p.HasSentCommand() && (g.isUp.Load() || p.Observer.IsReady()) {
			failures = 0
		}
		if failures == maxStartFailures {
			return fmt.Errorf("%w: %s exited %d times before it was ready: %v%s", ErrWorker, g.Name, failures,
				cmp.Or(exitErr, errExitsAtOnce), p.whyUnconnected()+g.Stderr())
		}
		r.Delay(pause)
	}
	return nil
}

// whyUnconnected returns the advice for a process that has never sent a command, to follow an error
// message.
func (p *Process) whyUnconnected() string {
	if p.HasSentCommand() || !p.IsGuarded {
		return ""
	}
	return "; it has sent no command to " + p.rig.StoreNames() + ": " + p.rig.ConnectAdvice()
}

var errExitsAtOnce = errors.New("it ends without an error, but must keep polling until SIGTERM")

// spawn starts a process with its own proxy.
func (g *Program) spawn() (*Process, error) {
	r := g.rig
	listener, err := (&net.ListenConfig{}).Listen(r.Context, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	g.started++ // only its supervisor uses that
	p := &Process{Program: g, Number: g.started, proxy: r.Clock.Watch(listener), exited: make(chan struct{}), startedAt: time.Now()}
	p.Cmd = g.launch(p)
	p.Cmd.Stdout = &lineWriter{process: p}
	p.Cmd.Stderr = io.MultiWriter(&g.stderr, &lineWriter{process: p})
	p.Cmd.WaitDelay = CloseLimit // without Linux, a daemon may outlive the command and keep its output open
	p.Observer = r.driver.Observe(p)
	g.mu.Lock()
	defer g.mu.Unlock()
	switch err = p.openRelays(); {
	case err != nil:
	case g.IsGuarded:
		err = p.startGuarded()
	default:
		err = p.startTree(nil)
	}
	if err != nil {
		p.closeRelays()
		return nil, errors.Join(err, listener.Close())
	}
	g.running = p
	if g.stopping {
		p.tree.Terminate()
	}
	r.Go(p.acceptConnections)
	for i := range p.relays {
		r.Go(func() { p.acceptRelayed(i) })
	}
	return p, nil
}

// URI returns the connection string of the process's proxy.
func (p *Process) URI() string { return p.rig.Database.proxyURI(p.proxy.Addr().String()) }

// ReportURL returns the address at which the process reaches its observer.
func (p *Process) ReportURL() string {
	return fmt.Sprintf("%s/%d/%d", p.rig.reports, p.Index, p.Number)
}

// ID returns that of the command's own process.
func (p *Process) ID() int { return p.tree.ID }

// IsDead reports whether the process has exited, or is being killed.
func (p *Process) IsDead() bool { return p.dead.Load() }

// Done is closed once the process has exited.
func (p *Process) Done() <-chan struct{} { return p.exited }

// HasSentCommand reports whether the process has sent a command other than hello.
func (p *Process) HasSentCommand() bool { return p.sentCommand.Load() }

// handleExit reports the exit, and returns whether to restart and after what delay.
func (p *Process) handleExit(exitErr error) (restarts bool, pause time.Duration) {
	p.releasePorts()
	_ = p.proxy.Close()
	p.closeRelays()
	if p.endpoint != nil {
		p.endpoint.Close()
	}
	p.mu.Lock()
	p.dead.Store(true)
	p.running = nil
	killed, stopping := p.killed, p.stopping
	p.mu.Unlock()
	p.closeConnections(false)
	defer close(p.exited)
	switch {
	case killed:
		p.Observer.Exited("SIGKILL")
		return p.restartAfter > 0, p.restartAfter
	case exitErr == nil && (stopping || p.IsPublisher()):
		return false, 0
	case stopping:
		p.Observer.Exited("it was told to end: " + exitErr.Error())
		return false, 0
	case exitErr != nil:
		p.Observer.Exited("it ended by itself: " + exitErr.Error())
	default:
		p.Observer.Exited("it ended by itself")
	}
	return true, restartDelay
}

// Kill sends SIGKILL and waits for the exit. Requests that the proxy has not forwarded yet are
// dropped. The program restarts after a delay, unless that is zero.
func (p *Process) Kill(restartAfter time.Duration) {
	p.mu.Lock()
	if !p.dead.Swap(true) {
		p.killed = true
		p.restartAfter = restartAfter
	}
	p.mu.Unlock()
	p.tree.Kill()
	<-p.exited
}

// Freeze suspends the process.
func (p *Process) Freeze() {
	p.rig.Clock.Freeze(p.Cmd, true)
	p.tree.Pause()
}

// Thaw lets a frozen process go on. It reports false if the process has died meanwhile.
func (p *Process) Thaw() bool {
	p.rig.Clock.Freeze(p.Cmd, false)
	if p.IsDead() {
		return false
	}
	p.tree.Resume()
	return true
}

// Terminate sends SIGTERM. Unless forGood is set the program restarts, as in a deployment.
func (g *Program) Terminate(forGood bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stopping = forGood
	if g.running != nil && !g.running.IsDead() {
		g.running.Observer.Closing()
		g.running.tree.Terminate()
	}
}

// StopAll shuts all programs down. It reports false if it had to kill one.
func (r *Rig) StopAll() (isGraceful bool) {
	isGraceful = true
	for _, g := range r.Programs {
		g.Terminate(true)
	}
	deadline := r.Now() + CloseLimit + time.Second
	for _, g := range r.Programs {
		for g.Running() != nil && r.Now() < deadline {
			Sleep(r.Context, r.skipToward(deadline))
		}
		if p := g.Running(); p != nil {
			isGraceful = false
			p.Kill(0)
		}
	}
	return isGraceful
}
