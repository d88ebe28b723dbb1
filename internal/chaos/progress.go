package chaos

// What a table says while it runs.

import (
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
)

// progress shows a status and the first failures. A terminal has one line of status, and a log gets
// one now and then.
type progress struct {
	out        io.Writer
	isTerminal bool

	mu      sync.Mutex
	status  string
	shownAt time.Time
	found   []string
}

// statusInterval is the time between two lines of status in a log.
const statusInterval = 20 * time.Second

func newProgress(out io.Writer) *progress {
	file, ok := out.(*os.File)
	return &progress{out: masked{out}, isTerminal: ok && term.IsTerminal(int(file.Fd())), shownAt: time.Now()}
}

// setStatus replaces the status. An empty one removes it.
func (p *progress) setStatus(status string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status = status
	switch {
	case p.isTerminal:
		fmt.Fprint(p.out, eraseLine, status)
	case status != "" && time.Since(p.shownAt) >= statusInterval:
		fmt.Fprintln(p.out, status)
		p.shownAt = time.Now()
	}
}

const eraseLine = "\r\x1b[K"

// say prints a line that stays.
func (p *progress) say(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isTerminal {
		fmt.Fprint(p.out, eraseLine, inert.Text(line), "\n", p.status)
	} else {
		fmt.Fprintln(p.out, inert.Text(line))
	}
}

// sayNew names each finding of a run that no earlier run has had.
func (p *progress) sayNew(row check.Row) {
	for _, f := range row.Findings {
		if f.Known == "" && !slices.Contains(p.found, f.Name()) {
			p.found = append(p.found, f.Name())
			p.say(fmt.Sprintf("%s: FAIL %s", row.Trial.Name, f.Name()))
		}
	}
}
