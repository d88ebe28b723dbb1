//go:build fencepost_integration

package queuetest_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
)

// openRedialing adds a server to the list queue. Workers stay connected to it, and dial again
// after a pause.
func openRedialing(w *simtest.World, pause time.Duration) queuetest.Queue {
	w.Go("monitor", func(ctx context.Context, _ *simtest.Process) error {
		listener, err := net.Listen("tcp", ":7000")
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { listener.Close() })
		for err == nil {
			_, err = listener.Accept()
		}
		return nil
	})
	queue := list{}.open(w)
	work := queue.Work
	queue.Work = func(ctx context.Context, p *simtest.Process, handle queuetest.Handler) error {
		go redial(ctx, pause)
		return work(ctx, p, handle)
	}
	return queue
}

func redial(ctx context.Context, pause time.Duration) {
	time.Sleep(time.Second)
	for ; ctx.Err() == nil; time.Sleep(pause) {
		if conn, err := net.Dial("tcp", "monitor:7000"); err == nil {
			_, _ = conn.Read(make([]byte, 1)) // it returns when the server is gone
			conn.Close()
		}
	}
}

func TestLoopThatSpinsDuringAFaultIsNamed(t *testing.T) {
	costly := func(pause time.Duration) string {
		report := explore(t, only(faults.Crash), listClaims, func(w *simtest.World) queuetest.Queue { return openRedialing(w, pause) })
		if spins := len(report.Failures) > 0; spins != (pause == 0) {
			t.Errorf("with a pause of %v: %s", pause, report.CrashTable)
		}
		return report.Costly
	}
	mustContain(t, costly(0), "worker-", "at net.dial.monitor", "crash process=monitor")
	if text := costly(5 * time.Millisecond); text != "" {
		t.Error("a loop that waits is named:", text)
	}
}
