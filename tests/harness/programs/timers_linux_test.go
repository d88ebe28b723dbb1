//go:build fencepost_integration

package programs

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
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
	send := func(c *net.TCPConn) { must(c.Write([]byte("ping"))) }
	flood := func(c *net.TCPConn) {
		must(0, c.SetWriteDeadline(time.Now().Add(time.Minute)))
		_, _ = c.Write(make([]byte, 8<<20))
	}
	probe := func(c *net.TCPConn) { must(0, c.SetKeepAliveConfig(quick.KeepAliveConfig)) }
	for name, c := range map[string]struct {
		dialer net.Dialer
		plan   string
		then   func(*net.TCPConn) // at 3 s, if it is set
		after  time.Duration
		err    error
	}{
		"configured probes":         {quick, silence, nil, 5 * time.Second, syscall.ETIMEDOUT},
		"idle in a partition":       {net.Dialer{}, partition + "10m", nil, 150 * time.Second, syscall.ETIMEDOUT},
		"a short partition":         {net.Dialer{}, partition + "2m", nil, deadline, os.ErrDeadlineExceeded},
		"no probes":                 {net.Dialer{KeepAlive: -1}, partition + "10m", nil, deadline, os.ErrDeadlineExceeded},
		"user timeout, idle":        {impatient, silence, nil, 30 * time.Second, syscall.ETIMEDOUT},
		"user timeout, silence":     {impatient, silence, send, 21 * time.Second, syscall.ETIMEDOUT},
		"user timeout, partition":   {impatient, partition + "1m", send, 21 * time.Second, syscall.ETIMEDOUT},
		"user timeout, no reader":   {impatient, "", flood, 21 * time.Second, syscall.ETIMEDOUT},
		"probes set in a partition": {net.Dialer{KeepAlive: -1}, partition + "10m", probe, 5 * time.Second, syscall.ETIMEDOUT},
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
				if time.Sleep(2 * time.Second); c.then != nil {
					c.then(conn.(*net.TCPConn))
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

func socketOptions() (values []int) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	dialer := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 7 * time.Second, Interval: 3 * time.Second, Count: 2}}
	dialer.Control = func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(socket uintptr) {
			must(0, unix.SetsockoptInt(int(socket), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 1234))
			must(0, unix.SetsockoptInt(int(socket), unix.IPPROTO_TCP, unix.TCP_SYNCNT, 4))
		})
	}
	conn := must(dialer.Dial("tcp", l.Addr().String())).(*net.TCPConn)
	defer conn.Close()
	must(0, must(conn.SyscallConn()).Control(func(socket uintptr) {
		values = append(values, must(unix.GetsockoptInt(int(socket), unix.SOL_SOCKET, unix.SO_KEEPALIVE)))
		for _, name := range []int{unix.TCP_KEEPIDLE, unix.TCP_KEEPINTVL, unix.TCP_KEEPCNT, unix.TCP_USER_TIMEOUT, unix.TCP_SYNCNT} {
			values = append(values, must(unix.GetsockoptInt(int(socket), unix.IPPROTO_TCP, name)))
		}
	}))
	return values
}

func TestSocketOptionsReadBackAsOnLinux(t *testing.T) {
	want, got := socketOptions(), []int(nil)
	if program(t, "", func() { got = socketOptions() }); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
