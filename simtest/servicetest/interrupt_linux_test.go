//go:build fencepost_integration

package servicetest_test

import (
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// interruptedAt presses Ctrl-C once the launcher would have shown a text.
func interruptedAt(t *testing.T, cue string) (logged, live string) {
	setFlag(t, "test.failfast", "false")
	shown := followed(t)
	heeded := make(chan os.Signal, 1)
	signal.Notify(heeded, os.Interrupt) // a job in the background would ignore it
	defer signal.Stop(heeded)
	own, _ := os.FindProcess(os.Getpid()) // it does not fail on Unix
	starts := make(chan struct{})
	defer close(starts)
	var isSent atomic.Bool
	go func() { // outside the simulation, while the next run waits
		for range starts {
			if strings.Contains(shown(), cue) && !isSent.Swap(true) {
				own.Signal(os.Interrupt)
				time.Sleep(200 * time.Millisecond)
			}
		}
	}()
	text := untilFatal(t, changed(paying(payInTwoWrites), func(*servicetest.Service) { starts <- struct{}{} }))
	return text, shown()
}

func TestInterruptEndsTheRunsWithoutFaults(t *testing.T) {
	text, _ := interruptedAt(t, "run 2 without faults")
	mustContain(t, text, "interrupted before any fault was injected")
}

func TestInterruptReportsWhatWasFound(t *testing.T) {
	text, shown := interruptedAt(t, "found: "+halfPaid+", at ")
	mustContain(t, text, "the table was interrupted", " planned runs")
	mustContain(t, shown, "finding 1: "+halfPaid, "if api stops between")
}
