package chaos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unicode"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/internal/text/redact"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// process is one that is started again whenever it ends, as a supervisor would do, until it is told
// to end for good.
type process struct {
	run    *run
	index  int // in the journal, from 1
	name   string
	launch func(l *life) *exec.Cmd
	mute   bool // it tells nothing of what it does
	spared bool // no fault ends it
	said   tail // by all its lives

	mu       sync.Mutex // guards the rest, and what its lives hold
	cutUntil time.Duration
	leaving  bool // it is to end for good
	done     bool // it has
	lives    int
	replaced int // how often by another version
	now      *life
}

// life is one operating-system process.
type life struct {
	*process
	number  int // from 1
	command *exec.Cmd
	gate    net.Listener
	gone    chan struct{} // closed when it has ended

	killGroup  func()
	goroutines atomic.Int64 // as it tells itself

	links   []*link
	over    bool   // nothing that still comes of it counts
	killed  string // the signal that ended it, if that was a fault
	restart time.Duration
	asked   bool            // it has asked its database for something
	place   int             // in the record, where it last learned of a subscription
	lasting []journal.Event // what still holds when the next round begins
	closed  bool            // it has told that its engine is
}

// superviseAfter is when a process is started again that has ended by itself.
const superviseAfter = 100 * time.Millisecond

// mostFailures is how often in a row a process may end before it has asked its database for
// anything; as long as no fault strikes, before it has subscribed to anything.
const mostFailures = 5

// ErrWorker is wrapped by errors about a process that cannot work.
var ErrWorker = errors.New("chaos: worker")

// live starts the process again and again.
func (p *process) live(ctx context.Context) error {
	for failures := 0; ctx.Err() == nil; {
		p.lives++
		l, err := p.begin(ctx, p.lives)
		if err != nil {
			return fmt.Errorf("%w: %s: %w", ErrWorker, p.name, err)
		}
		problem := l.command.Wait()
		again, pause := l.end(problem)
		if !again {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.done = true
			return nil
		}
		if failures++; l.hasWorked() {
			failures = 0
		}
		if failures == mostFailures {
			return fmt.Errorf("%w: %s exited %d times without subscribing: %v%s", ErrWorker, p.name, failures, problem, p.said.quoted(p.run.options.URI))
		}
		p.run.during(pause, func() {})
	}
	return nil
}

func (l *life) hasWorked() bool {
	l.mu.Lock()
	asked := l.asked
	l.mu.Unlock()
	return asked && (!l.run.opening.Load() || l.run.record.standing(l) > 1)
}

// begin starts a life, with a gate of its own.
func (p *process) begin(ctx context.Context, number int) (*life, error) {
	gate, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	l := &life{process: p, number: number, gate: gate, gone: make(chan struct{})}
	l.command = p.launch(l)
	l.command.Stderr = &l.said
	l.command.WaitDelay = time.Second // for children that outlive it
	p.run.record.tell(journal.ProcessStarted, p.index, &journal.Life{Number: number})
	p.mu.Lock()
	defer p.mu.Unlock()
	if l.killGroup, err = child.StartGroup(l.command); err != nil {
		return nil, errors.Join(err, gate.Close())
	}
	p.now = l
	if p.leaving {
		_ = l.signal(syscall.SIGTERM)
	}
	p.run.tasks.Go(l.admit)
	return l, nil
}

// end notes that a life has ended, and tells whether and when there is to be another one.
func (l *life) end(problem error) (again bool, pause time.Duration) {
	l.outlive()
	_ = l.gate.Close()
	l.mu.Lock()
	l.over, l.now = true, nil
	killed, leaving := l.killed, l.leaving
	l.mu.Unlock()
	l.cut()
	defer close(l.gone)
	switch {
	case killed != "":
		again, pause = l.restart > 0, l.restart
	case problem == nil && (leaving || l.name == publisher):
		return false, 0
	case leaving:
		killed = "it was told to end: " + problem.Error()
	default:
		again, pause, killed = true, superviseAfter, "it ended by itself"
		if problem != nil {
			killed += ": " + problem.Error()
		}
	}
	l.run.record.tell(journal.ProcessDied, l.index, &journal.End{Reason: killed})
	return again, pause
}

// outlive waits for the children of a process that has ended in an orderly way: a shell may end
// before the program that it runs. Then it ends what is left.
func (l *life) outlive() {
	l.mu.Lock()
	killed := l.killed
	l.mu.Unlock()
	for waited := time.Duration(0); killed == "" && waited < closeLimit && l.signal(0) == nil; waited += look {
		sleep(l.run.context, look)
	}
	l.killGroup()
}

// look is how often somebody looks whether something has come to be of which there are no news.
const look = 10 * time.Millisecond

// kill ends a life at once. Nothing that it has sent and that is not under way yet counts.
func (l *life) kill(restart time.Duration) {
	l.mu.Lock()
	if !l.over {
		l.over, l.killed, l.restart = true, "SIGKILL", restart
	}
	l.mu.Unlock()
	_ = l.signal(syscall.SIGKILL)
	<-l.gone
}

// freeze stops a life, and lets it go on later.
func (l *life) freeze(span time.Duration) (thawed <-chan struct{}) {
	over := make(chan struct{})
	l.run.record.tell(journal.ProcessFrozen, l.index, &journal.Pause{Span: span})
	_ = l.signal(stop)
	l.run.tasks.Go(func() {
		l.run.during(span, func() {
			if !l.isOver() {
				_ = l.signal(goOn)
				l.run.record.tell(journal.ProcessThawed, l.index, nil)
			}
			close(over)
		})
	})
	return over
}

func (l *life) isOver() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.over
}

// leave asks the process for an orderly end: for good, or as a deployment does.
func (p *process) leave(forGood bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leaving = forGood
	if p.now != nil && !p.now.over {
		p.run.record.tell(journal.ProcessClosing, p.index, nil)
		_ = p.now.signal(syscall.SIGTERM)
	}
}

func (p *process) isDone() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.done
}

// stay takes back that the process is to end.
func (p *process) stay() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leaving = false
}

// tail keeps the end of what a process says about its problems.
type tail struct {
	mu   sync.Mutex
	text []byte
}

const mostSaid = 2000

func (t *tail) Write(text []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, text...)
	t.text = t.text[max(0, len(t.text)-mostSaid):]
	return len(text), nil
}

// quoted is the text for an error message, without the secrets of the connection string.
func (t *tail) quoted(uri string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := string(t.text)
	if len(text) == mostSaid { // The first word may be the end of a secret.
		text = strings.TrimLeftFunc(text, func(r rune) bool { return !unicode.IsSpace(r) })
	}
	if text == "" {
		return ""
	}
	return "\n  " + strings.ReplaceAll(strings.TrimSpace(redact.Log(text, uri)), "\n", "\n  ")
}
