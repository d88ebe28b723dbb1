//go:build fencepost_integration

package programs

import (
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/simtest"
)

// program runs a main function under a plan, for at most five virtual seconds.
func program(t *testing.T, plan string, main func()) *simtest.Report {
	t.Helper()
	return once(t, simtest.Options{Plan: plan, Limit: 5 * time.Second}, func(w *simtest.World) {
		w.Exec("a", simtest.Program{Main: main})
	})
}

func errorsOf(j *journal.Journal) (text string) {
	for _, event := range j.Events {
		if event.Kind == journal.ErrorReported {
			text += event.Data.(*journal.Problem).Error + "\n"
		}
	}
	return text
}

func TestDyingOfSIGTERMAfterCleanupIsAnOrderlyExit(t *testing.T) {
	for name, pid := range map[string]func() int{"os": os.Getpid, "syscall": syscall.Getpid} {
		cleaned, survived := false, false
		report := program(t, "", func() {
			stop := make(chan os.Signal, 1)
			signal.Notify(stop, syscall.SIGTERM)
			<-stop
			signal.Stop(stop)
			cleaned = true
			_ = syscall.Kill(pid(), syscall.SIGTERM)
			survived = true
		})
		if failed := errorsOf(report.Journal); !cleaned || survived || failed != "" || report.NotSimulated != nil {
			t.Errorf("%s: cleaned %t, survived %t, errors %q, %q", name, cleaned, survived, failed, report.NotSimulated)
		}
	}
}

func TestAnUnhandledSignalEndsOnlyItsProcess(t *testing.T) {
	j := program(t, "", func() { _ = must(os.FindProcess(os.Getpid())).Kill() }).Journal
	if failed := errorsOf(j); !strings.HasPrefix(failed, "signal: killed\n") || count(j, journal.ProcessStarted) < 2 {
		t.Errorf("%d starts, errors %q", count(j, journal.ProcessStarted), failed)
	}
}

// As in etcd, the handler keeps a lock so that main cannot exit before the signal is sent again.
func TestWaitingForTheGoroutineThatEndsTheProcessIsNoDeadlock(t *testing.T) {
	report := program(t, "", func() {
		var exiting sync.Mutex
		stop, stopped := make(chan os.Signal, 1), make(chan bool)
		signal.Notify(stop, syscall.SIGTERM)
		go func() {
			<-stop
			exiting.Lock()
			close(stopped)
			time.Sleep(time.Second)
			signal.Stop(stop)
			_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
		}()
		<-stopped
		exiting.Lock()
	})
	if report.Failures != nil {
		t.Error(report.Failures)
	}
}
