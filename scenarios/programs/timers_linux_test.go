package programs

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/simtest"
)

// The expected times follow from tcp(7). They count from the fault, at 2 s.
func TestTCPTimersFollowTheirSettings(t *testing.T) {
	const silence, partition = "fault silent-crash process=server point=time.2s", "fault partition process=server point=time.2s span="
	const deadline = 20 * time.Minute
	quick := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: time.Second, Count: 3}}
	impatient := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(socket uintptr) {
			must(0, unix.SetsockoptInt(int(socket), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 20_000))
		})
	}}
	for name, c := range map[string]struct {
		dialer net.Dialer
		plan   string
		sends  bool // at 3 s
		after  time.Duration
		err    error
	}{
		"configured probes":       {quick, silence, false, 5 * time.Second, syscall.ETIMEDOUT},
		"idle in a partition":     {net.Dialer{}, partition + "10m", false, 150 * time.Second, syscall.ETIMEDOUT},
		"a short partition":       {net.Dialer{}, partition + "2m", false, deadline, os.ErrDeadlineExceeded},
		"no probes":               {net.Dialer{KeepAlive: -1}, partition + "10m", false, deadline, os.ErrDeadlineExceeded},
		"user timeout, idle":      {impatient, silence, false, 30 * time.Second, syscall.ETIMEDOUT},
		"user timeout, silence":   {impatient, silence, true, 21 * time.Second, syscall.ETIMEDOUT},
		"user timeout, partition": {impatient, partition + "1m", true, 21 * time.Second, syscall.ETIMEDOUT},
	} {
		var after time.Duration
		var err error
		once(t, simtest.Options{Plan: c.plan, Limit: time.Hour}, func(w *simtest.World) {
			w.Until(func() bool { return err != nil })
			w.Go("server", func(ctx context.Context, _ *simtest.Process) error {
				conn := must(must(net.Listen("tcp", ":7000")).Accept())
				<-ctx.Done()
				return conn.Close()
			})
			w.Go("client", func(context.Context, *simtest.Process) error {
				fault := time.Now().Add(2 * time.Second)
				time.Sleep(time.Second)
				conn := must(c.dialer.Dial("tcp", "server:7000"))
				if time.Sleep(2 * time.Second); c.sends {
					must(conn.Write([]byte("ping")))
				}
				must(0, conn.SetReadDeadline(fault.Add(deadline)))
				_, err = conn.Read(make([]byte, 1))
				after = time.Since(fault).Round(time.Second)
				return nil
			})
		})
		if after != c.after || !errors.Is(err, c.err) {
			t.Errorf("%s: %v after %v, want %v after %v", name, err, after, c.err, c.after)
		}
	}
}
