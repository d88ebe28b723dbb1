package gotest

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
	"time"
)

func TestForwardedInterruptIsNoSecondOne(t *testing.T) {
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	defer stop()
	child := exec.CommandContext(ctx, "sleep", "60")
	defer endGracefully(child)()
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- child.Wait() }()
	endsAfterInterrupt := func(within time.Duration) bool {
		if err := syscall.Kill(os.Getpid(), syscall.SIGINT); err != nil {
			t.Fatal(err)
		}
		select {
		case <-ended:
			return true
		case <-time.After(within):
			return false
		}
	}
	if endsAfterInterrupt(10*time.Millisecond) || endsAfterInterrupt(2*echoPeriod) {
		t.Fatal("one Ctrl-C has ended the tests")
	}
	if !endsAfterInterrupt(gracePeriod / 2) {
		t.Error("the second Ctrl-C has not ended the tests")
	}
}
