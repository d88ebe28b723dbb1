//go:build fencepost_integration

package programs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// lines sends numbered lines over TCP. The faulty receiver makes a new buffer for each.
func lines(keepsBuffer bool) func(*simtest.World) {
	return func(w *simtest.World) {
		skipped := w.Never("a line is skipped")
		w.Go("receiver", func(_ context.Context, p *simtest.Process) error {
			l, err := net.Listen("tcp", ":7")
			if err != nil {
				return err
			}
			_ = l.(*net.TCPListener).SetDeadline(time.Now().Add(5 * time.Second))
			c, err := l.Accept()
			if err != nil {
				return nil
			}
			for reader, want := bufio.NewReader(c), 0; ; want++ {
				if !keepsBuffer {
					reader = bufio.NewReader(c)
				}
				line, err := reader.ReadString('\n')
				if err != nil {
					return nil
				} else if line != fmt.Sprintln(want) {
					skipped.Saw(p, line)
				}
			}
		})
		w.Go("sender", func(context.Context, *simtest.Process) error {
			time.Sleep(time.Second)
			c, err := net.Dial("tcp", "receiver:7")
			for i := 0; i < 3 && err == nil; i++ {
				_, err = fmt.Fprintln(c, i)
				time.Sleep(600 * time.Millisecond)
			}
			return nil
		})
	}
}

func TestWritesCanArriveInOneRead(t *testing.T) {
	twins.Check(t, "a line is skipped", lines(false), lines(true))
}

// counter sends increasing numbers over UDP. accepts decides by the last one whether to apply one.
func counter(accepts func(last, next byte) bool) func(*simtest.World) {
	return func(w *simtest.World) {
		backwards := w.Never("a number is applied twice or late")
		w.Go("receiver", func(_ context.Context, p *simtest.Process) error {
			c, err := net.ListenPacket("udp", ":7")
			if err != nil {
				return err
			}
			_ = c.SetDeadline(time.Now().Add(10 * time.Second))
			for last, data := byte(0), make([]byte, 1); ; {
				if _, _, err := c.ReadFrom(data); err != nil {
					return nil
				}
				if accepts(last, data[0]) {
					if data[0] <= last {
						backwards.Saw(p, fmt.Sprint(data[0], " after ", last))
					}
					last = data[0]
				}
			}
		})
		sent := byte(0)
		w.Go("sender", func(context.Context, *simtest.Process) error {
			c, err := net.Dial("udp", "receiver:7")
			for sent < 3 && err == nil {
				time.Sleep(100 * time.Millisecond)
				sent++
				_, _ = c.Write([]byte{sent})
			}
			return err
		})
	}
}

// Connecting sends nothing, so a program can learn its own address from any public one.
func TestAUDPSocketConnectsToAnAddressOutsideTheWorld(t *testing.T) {
	twins.NeedRuntime(t)
	var local, remote net.Addr
	report, err := simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		w.Go("api", func(context.Context, *simtest.Process) error {
			c, err := net.Dial("udp", "192.0.2.1:80")
			if err != nil {
				return err
			}
			local, remote = c.LocalAddr(), c.RemoteAddr()
			return c.Close()
		})
		w.Finally("it has connected", func() error {
			if local == nil {
				return errors.New("it has not")
			}
			return nil
		})
	})
	if err != nil || len(report.Failures) > 0 || report.Warning != "" {
		t.Fatal(err, report)
	}
	if ip := local.(*net.UDPAddr).IP; !strings.HasPrefix(ip.String(), "198.18.") || remote.String() != "192.0.2.1:80" {
		t.Errorf("got the addresses %v and %v, want the host's own and the dialled one", local, remote)
	}
}

func TestDatagramsRepeatAndOvertake(t *testing.T) {
	const invariant = "a number is applied twice or late"
	for fault, accepts := range map[string]func(last, next byte) bool{
		"duplicate-packet": func(last, next byte) bool { return next >= last },
		"latency":          func(last, next byte) bool { return next != last },
	} {
		t.Run(fault, func(t *testing.T) {
			// A stall reorders datagrams too.
			if description := twins.Fails(t, invariant, counter(accepts), faults.Stall); !strings.Contains(description, "fault "+fault) {
				t.Error(description)
			}
		})
	}
	t.Run("fixed", func(t *testing.T) { twins.Passes(t, counter(func(last, next byte) bool { return next > last })) })
}

func TestDatagramsAreLostSilently(t *testing.T) {
	for plan, want := range map[string]string{
		"": "123",
		"fault lose-request process=sender point=net.datagram.receiver occurrence=2":      "13",
		"fault partition process=sender point=net.datagram.receiver occurrence=2 span=1s": "1",
		"fault stall process=sender point=net.datagram.receiver occurrence=1 span=150ms":  "213",
		"fault duplicate-packet process=sender point=net.datagram.receiver occurrence=3":  "1233",
	} {
		got := ""
		once(t, simtest.Options{Plan: plan}, counter(func(_, next byte) bool {
			got += fmt.Sprint(next)
			return false
		}))
		if got != want {
			t.Errorf("%s: got %s, want %s", plan, got, want)
		}
	}
}

func TestAHostSeesItsOwnInterfaces(t *testing.T) {
	var got string
	once(t, simtest.Options{}, func(w *simtest.World) {
		w.Go("a", func(context.Context, *simtest.Process) error {
			ethernet, err := net.InterfaceByName("eth0")
			if err != nil {
				return err
			}
			addresses, _ := ethernet.Addrs()
			names, _ := net.LookupHost("a")
			got = fmt.Sprint(addresses, names)
			return nil
		})
	})
	if got != "[198.18.0.1/16] [198.18.0.1]" {
		t.Errorf("got %s", got)
	}
}
