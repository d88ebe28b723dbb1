//go:build fencepost_integration

package programs

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

func useUnixSockets() (log string) {
	note := func(values ...any) { log += fmt.Sprintln(values...) }
	note(errorOf(net.Dial("unix", "admin.sock")))
	l := must(net.Listen("unix", "admin.sock")).(*net.UnixListener)
	note(l.Addr(), must(os.Stat("admin.sock")).Mode().Type(), errorOf(net.Listen("unix", "admin.sock")))
	must(0, os.Rename("admin.sock", "moved.sock"))
	client := must(net.DialUnix("unix", nil, &net.UnixAddr{Net: "unix", Name: "moved.sock"}))
	server := must(l.Accept()).(*net.UnixConn)
	note(client.RemoteAddr(), server.LocalAddr(), server.LocalAddr().Network())
	note(client.Write([]byte("status")))
	note(client.CloseWrite(), string(must(io.ReadAll(server))), server.Close(), errorOf(client.Read(make([]byte, 1))), client.Close())
	for _, end := range []func(*net.UnixConn) error{(*net.UnixConn).Close, (*net.UnixConn).CloseRead} {
		writer, reader := must(net.Dial("unix", "moved.sock")), must(l.Accept()).(*net.UnixConn)
		note(end(reader), errors.Is(errorOf(writer.Write([]byte("x"))), syscall.EPIPE), writer.Close(), reader.Close() == nil)
	}
	note(l.Close(), errorOf(l.Accept()), errorOf(net.Dial("unix", "moved.sock")))
	note(must(net.Listen("unix", "other.sock")).Close(), errorOf(os.Stat("other.sock")))
	note(errorOf(net.Listen("unix", "missing/admin.sock")), errorOf(net.Listen("unix", strings.Repeat("x", 120))))
	return log
}

func TestUnixSocketsBehaveAsOnLinux(t *testing.T) {
	t.Chdir(t.TempDir())
	want, got := useUnixSockets(), ""
	t.Chdir(t.TempDir())
	if report := program(t, "", func() { got = useUnixSockets() }); got != want || len(report.NotSimulated) > 0 {
		t.Errorf("got\n%swant\n%s%q", got, want, report.NotSimulated)
	}
}

func TestACrashLeavesASocketFileBehind(t *testing.T) {
	var errs []error
	once(t, simtest.Options{Plan: "fault crash process=a point=time.1s span=1s"}, func(w *simtest.World) {
		w.Exec("a", simtest.Program{Main: func() {
			errs = append(errs, errorOf(net.Listen("unix", "admin.sock")), errorOf(net.Listen("unix", "@admin")))
			time.Sleep(5 * time.Second)
		}})
	})
	if got := fmt.Sprint(errs); got != "[<nil> <nil> listen unix admin.sock: bind: address already in use <nil>]" {
		t.Error(got)
	}
}
