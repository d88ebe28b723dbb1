package player

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unicode"

	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// process is a supervised program: it restarts whenever it exits, until it is stopped permanently.
type process struct {
	run         *run
	index       int // in the journal, from 1
	name        string
	launch      func(l *incarnation) *exec.Cmd
	opaque      bool // it sends no reports
	neverKilled bool // exempt from crashes and restarts
	runsOnce    bool // its failure ends the run
	stderr      tail // of all incarnations

	mu               sync.Mutex // guards the fields below, and the incarnations' state
	partitionedUntil time.Duration
	stopping         bool // it must not restart
	done             bool // it has exited permanently
	incarnations     int
	replaced         int // number of version upgrades
	running          *incarnation
}

// incarnation is one operating-system process of a supervised program.
type incarnation struct {
	*process
	number   int // from 1
	command  *exec.Cmd
	proxy    net.Listener
	endpoint *provider.Endpoint // nil for the reference worker
	exited   chan struct{}      // closed after it exits

	startedAt  time.Time   // in real time
	isGuarded  atomic.Bool // the guard has seen a connection of it
	killGroup  func()
	goroutines atomic.Int64 // as last reported
	watches    atomic.Bool  // it has opened a change stream

	conns          []*proxyConn
	dead           bool   // its further requests and reports are ignored
	killed         string // the signal, if a fault killed it
	restart        time.Duration
	sentCommand    bool            // it has sent a command other than hello
	namesSteps     bool            // a command of it has named its step in the comment
	subscribeIndex int             // record entry reserved after its last subscription reply
	setupEvents    []journal.Event // EngineOpened and Subscribed, repeated in each round
	polls          map[poll]repetition
	closed         bool // it has reported that its engine closed
}

// restartDelay applies to a process that exited on its own.
const restartDelay = 100 * time.Millisecond

// maxStartFailures limits consecutive exits before the first database command or, during startup,
// before the first subscription.
const maxStartFailures = 5

// ErrWorker is wrapped by errors about a process that fails to run.
var ErrWorker = errors.New("chaos: worker")

// ErrPublisher is wrapped by the error of a trial whose publisher has failed.
var ErrPublisher = fmt.Errorf("%w: the publisher has failed", ErrWorker)

// supervise runs the process and restarts it when it exits.
func (p *process) supervise(ctx context.Context) error {
	for failures := 0; ctx.Err() == nil; {
		p.incarnations++
		done := p.run.clock.Busy()
		l, err := p.spawn(ctx, p.incarnations)
		done()
		if err != nil {
			return fmt.Errorf("%w: %s: %w", ErrWorker, p.name, err)
		}
		exitErr := l.command.Wait()
		restart, pause := l.handleExit(exitErr)
		if !restart {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.done = true
			return nil
		}
		if p.runsOnce { // another run of it would publish some events twice
			return fmt.Errorf("%w: %v%s", ErrPublisher, exitErr, p.stderr.quoted(p.run.options.URI))
		}
		if failures++; l.hasWorked() {
			failures = 0
		}
		if failures == maxStartFailures {
			return fmt.Errorf("%w: %s exited %d times without subscribing: %v%s", ErrWorker,
				p.name, failures, exitErr, p.stderr.quoted(p.run.options.URI))
		}
		p.run.holdFault(pause, func() {})
	}
	return nil
}

func (l *incarnation) hasWorked() bool {
	l.mu.Lock()
	sentCommand := l.sentCommand
	l.mu.Unlock()
	return sentCommand && (!l.run.starting.Load() || l.run.record.isReady(l, 1))
}

// spawn starts an incarnation with its own proxy.
func (p *process) spawn(ctx context.Context, number int) (*incarnation, error) {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	l := &incarnation{process: p, number: number, proxy: p.run.clock.Watch(listener), exited: make(chan struct{}), startedAt: time.Now()}
	l.command = p.launch(l)
	l.command.Stdout = l.output()
	l.command.Stderr = io.MultiWriter(&l.stderr, l.output())
	l.command.WaitDelay = closeLimit // a child that outlives its shell may still print
	p.run.record.emit(journal.ProcessStarted, p.index, &journal.Life{Number: number})
	if p.name != publisher {
		l.remark("starts")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.opaque {
		err = l.startProgram()
	} else {
		err = l.startGroup(nil)
	}
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	p.running = l
	if p.stopping {
		_ = l.signal(syscall.SIGTERM)
	}
	p.run.tasks.Go(l.acceptConnections)
	return l, nil
}

// handleExit records the exit, and reports whether to restart and after what delay.
func (l *incarnation) handleExit(exitErr error) (restart bool, pause time.Duration) {
	l.reapChildren()
	l.releasePorts()
	_ = l.proxy.Close()
	if l.endpoint != nil {
		l.endpoint.Close()
	}
	l.mu.Lock()
	l.dead, l.running = true, nil
	killed, stopping := l.killed, l.stopping
	l.mu.Unlock()
	l.closeConnections()
	defer close(l.exited)
	switch {
	case killed != "":
		restart, pause = l.restart > 0, l.restart
	case exitErr == nil && (stopping || l.name == publisher):
		return false, 0
	case stopping:
		killed = "it was told to end: " + exitErr.Error()
	default:
		restart, pause, killed = true, restartDelay, "it ended by itself"
		if exitErr != nil {
			killed += ": " + exitErr.Error()
		}
	}
	l.remark("exits: " + killed)
	l.run.record.emit(journal.ProcessDied, l.index, &journal.End{Reason: killed})
	return restart, pause
}

// reapChildren waits for the children of a process that was not killed, since a shell may exit
// before its program. Then it kills the process group.
func (l *incarnation) reapChildren() {
	l.mu.Lock()
	killed := l.killed
	l.mu.Unlock()
	for began := l.run.clock.Now(); killed == "" && l.run.since(began) < closeLimit && l.signal(0) == nil && l.run.context.Err() == nil; {
		sleep(l.run.context, pollInterval)
	}
	l.killGroup()
}

// pollInterval is how often conditions without a notification are checked.
const pollInterval = 10 * time.Millisecond

// kill sends SIGKILL and waits for the exit. Requests that the proxy has not forwarded yet are
// dropped.
func (l *incarnation) kill(restart time.Duration) {
	l.mu.Lock()
	if !l.dead {
		l.dead, l.killed, l.restart = true, "SIGKILL", restart
	}
	l.mu.Unlock()
	_ = l.signal(syscall.SIGKILL)
	<-l.exited
}

// freeze suspends the process for the span.
func (l *incarnation) freeze(span time.Duration) (thawed <-chan struct{}) {
	done := make(chan struct{})
	l.run.record.emit(journal.ProcessFrozen, l.index, &journal.Pause{Span: span})
	l.run.clock.Freeze(l.command.Process.Pid, true)
	_ = l.signal(sigStop)
	l.run.tasks.Go(func() {
		l.run.holdFault(span, func() {
			l.run.clock.Freeze(l.command.Process.Pid, false)
			if !l.isDead() {
				_ = l.signal(sigCont)
				l.run.record.emit(journal.ProcessThawed, l.index, nil)
			}
			close(done)
		})
	})
	return done
}

func (l *incarnation) isDead() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dead
}

// terminate sends SIGTERM. Unless permanently is set the process restarts, as in a deployment.
func (p *process) terminate(permanently bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopping = permanently
	if p.running != nil && !p.running.dead {
		p.run.record.emit(journal.ProcessClosing, p.index, nil)
		_ = p.running.signal(syscall.SIGTERM)
	}
}

func (p *process) isDone() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.done
}

// restart starts a process that has exited permanently, or has never run.
func (r *run) restart(p *process) {
	p.mu.Lock()
	p.stopping = false
	p.done = false
	p.mu.Unlock()
	r.begin(p)
}

// tail keeps the end of a process's standard error.
type tail struct {
	mu   sync.Mutex
	text []byte
}

const maxTailBytes = 2000

func (t *tail) Write(text []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, text...)
	t.text = t.text[max(0, len(t.text)-maxTailBytes):]
	return len(text), nil
}

// quoted is the text for an error message, without the secrets of the connection string.
func (t *tail) quoted(uri string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := string(t.text)
	if len(text) == maxTailBytes { // The first word may be the end of a secret.
		text = strings.TrimLeftFunc(text, func(r rune) bool { return !unicode.IsSpace(r) })
	}
	if text == "" {
		return ""
	}
	return "\n  " + strings.ReplaceAll(strings.TrimSpace(redact.Log(text, uri)), "\n", "\n  ")
}
