package simtest

// A table stops in time for its report, but can only estimate how long that takes. If it is wrong,
// the panic of -timeout would lose the findings, and without -v also all that the test has logged.

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// lastMoment is how long before the timeout the findings are printed as they are.
const lastMoment = time.Second

// unprinted has the findings of an application that have not reached the test's output.
type unprinted struct {
	// timer is nil in a test without a -timeout.
	timer *time.Timer
	mutex sync.Mutex
	texts []string
}

func printBeforeTimeout(test string, timeout time.Time) *unprinted {
	u := &unprinted{}
	if timeout.IsZero() {
		return u
	}
	u.timer = time.AfterFunc(time.Until(timeout)-lastMoment, func() {
		u.mutex.Lock()
		defer u.mutex.Unlock()
		if len(u.texts) > 0 {
			fmt.Fprintf(os.Stderr, "%s: -timeout is about to end the test, so here is what it has found:\n%s\n", test, strings.Join(u.texts, "\n"))
		}
	})
	return u
}

// list returns none if u is nil.
func (u *unprinted) list() []string {
	if u == nil {
		return nil
	}
	u.mutex.Lock()
	defer u.mutex.Unlock()
	return u.texts
}

func (u *unprinted) add(texts ...string) {
	u.mutex.Lock()
	defer u.mutex.Unlock()
	u.texts = append(u.texts, texts...)
}

func (u *unprinted) replace(texts []string) {
	u.mutex.Lock()
	defer u.mutex.Unlock()
	u.texts = texts
}

// noteUnprinted replaces the lines of single runs by the findings, before those are traced.
func (s *worldSearch) noteUnprinted() {
	options := s.report.searched.options
	u, table := options.watcher.unprinted.Load(), s.report.CrashTable
	if u == nil || table == nil {
		return
	}
	var texts []string
	for i := range table.Findings {
		if found := &table.Findings[i]; !found.IsKnown {
			command := s.check.focusCommand(crashtable.FocusOn(found), options.Seed)
			texts = append(texts, fmt.Sprintf("finding %d: %sreproduce %s", len(texts)+1, found.Story(), command))
		}
	}
	u.replace(texts)
}

// notePrinted is called once the findings are logged. Without -v the timer keeps running, since the
// log waits for the test's cleanups and its parents, and nothing tells us when those have ended.
func (s *worldSearch) notePrinted() {
	u := s.report.searched.options.watcher.unprinted.Load()
	if u != nil && u.timer != nil && testing.Testing() && testing.Verbose() {
		u.timer.Stop()
	}
}
