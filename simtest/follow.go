package simtest

// While the table of an application runs, it says where its time goes, and heeds Ctrl-C.

import (
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/text/live"
)

const (
	// firstHint is when a slow test first says where its time goes. The intervals then double.
	firstHint = 30 * time.Second
	// reportAfterInterrupt is the time that a test gets to report. It may be stuck where no run can
	// be abandoned, or replay a finding whose runs are slow.
	reportAfterInterrupt = 8 * time.Second
)

func newWatcher(t testing.TB, log func(line string)) *watcher {
	return &watcher{t: t, test: t.Name(), log: log, logged: time.Now(), began: time.Now(), nextHint: firstHint}
}

// follow catches one Ctrl-C, so a second one ends the process as usual. spent says where the time
// has gone so far, or returns "".
func (w *watcher) follow(spent func() string) (stop func()) {
	interrupts := make(chan os.Signal, 1)
	if !signal.Ignored(os.Interrupt) {
		signal.Notify(interrupts, os.Interrupt)
	}
	stopped := make(chan struct{})
	var following sync.WaitGroup
	following.Go(func() {
		for {
			select {
			case <-time.After(w.nextHint - time.Since(w.began)):
				w.hint(spent())
			case <-interrupts:
				w.isInterrupted.Store(true)
				over := make(chan struct{})
				if w.test != "" { // an example has no real test
					w.t.Cleanup(func() { close(over) })
				}
				go w.exitIfStuck(interrupts, over)
				return
			case <-stopped:
				signal.Stop(interrupts)
				return
			}
		}
	})
	return func() {
		close(stopped)
		following.Wait()
	}
}

func (w *watcher) hint(spent string) {
	w.nextHint = 2 * time.Since(w.began)
	if spent == "" {
		return
	}
	text := fmt.Sprintf("still running after %v. %s", time.Since(w.began).Round(time.Second), spent)
	if testing.Testing() && testing.Verbose() {
		w.log(text)
	} else {
		live.Rescue(w.test + ": " + text) // the log would show it only in the end
	}
}

func (w *watcher) exitIfStuck(interrupts chan os.Signal, over <-chan struct{}) {
	time.Sleep(time.Second) // the processes that have started this one forward the signal too
	signal.Stop(interrupts)
	select {
	case <-over:
		return
	case <-time.After(reportAfterInterrupt - time.Second):
	}
	text := strings.Join(append([]string{w.test + ": interrupted"}, w.unprinted.Load().list()...), "\n")
	if !live.Rescue(text) {
		fmt.Fprintln(os.Stderr, text)
	}
	os.Exit(1)
}
