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

func TestInterruptReportsWhatWasFound(t *testing.T) {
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
			if strings.Contains(shown(), "found: "+halfPaid+", at ") && !isSent.Swap(true) {
				own.Signal(os.Interrupt)
				time.Sleep(200 * time.Millisecond)
			}
		}
	}()
	text := untilFatal(t, changed(paying(payInTwoWrites), func(*servicetest.Service) { starts <- struct{}{} }))
	mustContain(t, text, "the table was interrupted", " planned runs")
	mustContain(t, shown(), "finding 1: "+halfPaid, "if api stops between")
}
