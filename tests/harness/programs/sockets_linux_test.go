//go:build fencepost_integration

package programs

// Each script runs on the kernel's loopback sockets and in a simulated process, with equal results.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// transcript records what a script sees.
type transcript struct{ strings.Builder }

func (s *transcript) note(what string, err error) {
	fmt.Fprintf(s, "\n  %s:", what)
	for _, known := range []error{io.EOF, net.ErrClosed, os.ErrDeadlineExceeded, net.ErrWriteToConnected} {
		if errors.Is(err, known) {
			fmt.Fprint(s, " ", known)
		}
	}
	if errno, is := errors.AsType[syscall.Errno](err); is {
		fmt.Fprint(s, " ", errno)
	}
	if outer, is := errors.AsType[*net.OpError](err); is {
		_, nested := outer.Err.(*net.OpError)
		fmt.Fprint(s, " in ", outer.Op, " ", outer.Timeout(), nested)
	}
}

// settle lets a real kernel deliver what was sent. Loopback does that at once, but not under load.
func settle() { time.Sleep(20 * time.Millisecond) }

func soon() time.Time { return time.Now().Add(50 * time.Millisecond) }

func (s *transcript) write(c net.Conn, text string) {
	_, err := io.WriteString(c, text)
	s.note("write", err)
	settle()
}

func (s *transcript) read(c net.Conn, size int) {
	data := make([]byte, size)
	n, err := c.Read(data)
	s.note(fmt.Sprintf("read %q", data[:n]), err)
}

func (s *transcript) close(c io.Closer) {
	s.note("close", c.Close())
	settle()
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func listenTCP() *net.TCPListener {
	return must(net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}))
}

func listenUDP() *net.UDPConn { return must(net.ListenPacket("udp", "127.0.0.1:0")).(*net.UDPConn) }

func overTCP(script func(s *transcript, a, b *net.TCPConn)) func(*transcript) {
	return func(s *transcript) {
		l := must(net.Listen("tcp", "127.0.0.1:0")).(*net.TCPListener)
		defer l.Close()
		a, b := must(net.Dial("tcp", l.Addr().String())).(*net.TCPConn), must(l.AcceptTCP())
		defer a.Close()
		defer b.Close()
		script(s, a, b)
	}
}

func overUDP(script func(s *transcript, client, server *net.UDPConn)) func(*transcript) {
	return func(s *transcript) {
		server := listenUDP()
		client := must(net.DialUDP("udp", nil, server.LocalAddr().(*net.UDPAddr)))
		defer server.Close()
		defer client.Close()
		script(s, client, server)
	}
}

func (s *transcript) peek(c *net.TCPConn) {
	s.note("raw read", must(c.SyscallConn()).Read(func(descriptor uintptr) bool {
		var data [4]byte
		n, _, err := syscall.Recvfrom(int(descriptor), data[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		s.note(fmt.Sprintf("peek %d %q", n, data), err)
		return true
	}))
}

var socketScripts = map[string]func(*transcript){
	"writes merge": overTCP(func(s *transcript, a, b *net.TCPConn) {
		s.write(a, "12")
		s.write(a, "34")
		s.read(b, 0)
		s.read(b, 3)
		s.close(a)
		s.read(b, 3)
		s.read(b, 3)
	}),
	"deadlines": overTCP(func(s *transcript, a, b *net.TCPConn) {
		s.note("set", a.SetDeadline(soon()))
		s.read(a, 1)
		s.write(a, "x")
		s.note("clear", a.SetDeadline(time.Time{}))
		s.write(b, "y")
		s.read(a, 1)
	}),
	"a close interrupts": overTCP(func(s *transcript, a, _ *net.TCPConn) {
		time.AfterFunc(20*time.Millisecond, func() { a.Close() })
		s.read(a, 1)
		s.write(a, "x")
		s.close(a)
		s.note("set", a.SetReadDeadline(soon()))
		s.note("shut down", a.CloseWrite())
	}),
	"half a close": overTCP(func(s *transcript, a, b *net.TCPConn) {
		s.write(a, "q")
		s.note("shut down", errors.Join(a.CloseWrite(), b.CloseRead()))
		s.read(b, 9)
		s.read(b, 9)
		s.write(b, "r")
		s.read(a, 9)
		s.write(a, "x")
	}),
	"a write to a closed peer": overTCP(func(s *transcript, a, b *net.TCPConn) {
		s.close(b)
		s.write(a, "1")
		s.write(a, "2")
		s.read(a, 1)
	}),
	"a close with unread data resets a read": overTCP(func(s *transcript, a, b *net.TCPConn) {
		s.write(a, "unread")
		s.write(b, "last")
		s.close(b)
		s.read(a, 9)
		s.read(a, 9)
		s.read(a, 9)
		s.write(a, "x")
	}),
	"a close without lingering resets a write": overTCP(func(s *transcript, a, b *net.TCPConn) {
		s.note("linger", b.SetLinger(0))
		s.close(b)
		s.write(a, "1")
		s.write(a, "2")
		s.read(a, 1)
	}),
	"a peer that does not read blocks the writer": overTCP(func(s *transcript, a, _ *net.TCPConn) {
		_ = a.SetWriteDeadline(soon())
		n, err := a.Write(make([]byte, 64<<20))
		s.note(fmt.Sprint("write in part ", n < 64<<20), err)
	}),
	"large writes do not interleave": overTCP(func(s *transcript, a, b *net.TCPConn) {
		var writers sync.WaitGroup
		for _, letter := range []string{"x", "y"} {
			writers.Go(func() { _, _ = io.WriteString(a, strings.Repeat(letter, 3<<20)) })
		}
		all, err := io.ReadAll(io.LimitReader(b, 6<<20))
		writers.Wait()
		s.note(fmt.Sprint("changes ", strings.Count(string(all), "xy")+strings.Count(string(all), "yx")), err)
	}),
	"options and copies": overTCP(func(s *transcript, a, b *net.TCPConn) {
		s.note("options", errors.Join(a.SetNoDelay(false), a.SetKeepAlive(true), a.SetKeepAlivePeriod(time.Minute),
			a.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true}), a.SetReadBuffer(1<<16), a.SetWriteBuffer(1<<16)))
		_, first := (&net.Buffers{[]byte("a"), []byte("b")}).WriteTo(a)
		_, second := a.ReadFrom(strings.NewReader("c"))
		s.close(a)
		_, third := b.WriteTo(s)
		s.note(fmt.Sprint("addresses ", a.LocalAddr().String() == b.RemoteAddr().String()), errors.Join(first, second, third))
	}),
	"a raw connection": overTCP(func(s *transcript, a, b *net.TCPConn) {
		s.note("control", must(a.SyscallConn()).Control(func(descriptor uintptr) {
			s.note("option", syscall.SetsockoptInt(int(descriptor), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE, 1))
		}))
		s.peek(a)
		s.write(b, "x")
		s.peek(a)
		s.read(a, 9)
		s.close(b)
		s.peek(a)
	}),
	"a listener": func(s *transcript) {
		l := listenTCP()
		address := l.Addr().(*net.TCPAddr)
		_, err := net.ListenTCP("tcp", address)
		s.note("listen again", err)
		_ = l.SetDeadline(soon())
		_, err = l.Accept()
		s.note("accept", err)
		waiting := must(net.DialTCP("tcp", nil, address))
		defer waiting.Close()
		s.close(l)
		s.read(waiting, 1)
		_, err = l.Accept()
		s.note("accept", err)
		_, err = net.DialTCP("tcp", nil, address)
		s.note("dial", err)
	},
	"datagrams keep their bounds": overUDP(func(s *transcript, client, server *net.UDPConn) {
		for _, text := range []string{"12", "", "3456", "7", strings.Repeat("x", 70_000)} {
			s.write(client, text)
		}
		for range 3 {
			s.read(server, 3)
		}
		_, from, err := server.ReadFromUDP(make([]byte, 9))
		s.note(fmt.Sprint("from the client ", from.String() == client.LocalAddr().String()), err)
		_, err = server.WriteTo([]byte("reply"), from)
		s.note("reply", err)
		s.read(client, 9)
	}),
	"a connected socket has one peer": overUDP(func(s *transcript, client, server *net.UDPConn) {
		stranger := listenUDP()
		defer stranger.Close()
		_, err := stranger.WriteTo([]byte("x"), client.LocalAddr())
		s.note("stranger", err)
		_ = client.SetReadDeadline(soon())
		s.read(client, 1)
		_, err = client.WriteTo([]byte("x"), server.LocalAddr())
		s.note("address", err)
		s.write(server, "x")
		_, err = net.ListenUDP("udp", server.LocalAddr().(*net.UDPAddr))
		s.note("listen again", err)
	}),
	"a closed port refuses": overUDP(func(s *transcript, client, server *net.UDPConn) {
		s.close(server)
		s.read(server, 1)
		s.write(client, "x")
		s.read(client, 1)
		s.write(client, "x")
		s.write(client, "x")
	}),
}

func TestSocketsBehaveAsOnLinux(t *testing.T) {
	for name, script := range socketScripts {
		var real, simulated transcript
		script(&real)
		report := once(t, simtest.Options{}, func(w *simtest.World) {
			w.Go("a", func(context.Context, *simtest.Process) error {
				script(&simulated)
				return nil
			})
		})
		if simulated.String() != real.String() || len(report.Failures)+len(report.NotSimulated) > 0 {
			t.Errorf("%s\nLinux:%s\nsimulated:%s\n%v %q", name, &real, &simulated, report.Failures, report.NotSimulated)
		}
	}
}
