package clock

import (
	"bytes"
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/internal/testutil/loopback"
)

const span = 10 * time.Minute

// sleeps has each way in which the test binary, as a child, waits for the span.
var sleeps = map[string]func(){
	"timer":     func() { time.Sleep(span) },
	"nanosleep": func() { retry(func() error { return unix.Nanosleep(new(unix.NsecToTimespec(int64(span))), nil) }) },
	"absolute": func() {
		until := unix.NsecToTimespec(time.Now().Add(span).UnixNano())
		retry(func() error { return unix.ClockNanosleep(unix.CLOCK_REALTIME, unix.TIMER_ABSTIME, &until, nil) })
	},
	// Many threads are due at once, so that one's interruption overtakes the answer to another.
	"crowd": func() {
		var threads sync.WaitGroup
		for range 40 {
			threads.Go(func() {
				var word uint32
				for end := time.Now().Add(span); time.Now().Before(end); {
					until := unix.NsecToTimespec(min(end.UnixNano(), time.Now().Add(time.Second).UnixNano()))
					_, _, _ = unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(&word)), futexWaitBitset|futexRealtime, 0,
						uintptr(unsafe.Pointer(&until)), 0, math.MaxUint32)
				}
			})
		}
		threads.Wait()
	},
	"alarm": func() {
		rings := make(chan os.Signal, 1)
		signal.Notify(rings, unix.SIGALRM)
		_, _ = unix.Alarm(uint(2 * span.Seconds()))
		if left, _ := unix.Alarm(uint(span.Seconds())); left > uint(span.Seconds()) {
			<-rings
		}
	},
	"interval timer": func() {
		rings := make(chan os.Signal, 1)
		signal.Notify(rings, unix.SIGALRM)
		_, _ = unix.Setitimer(unix.ItimerReal, unix.MakeItimerval(span/2, span/2))
		<-rings
		if now, _ := unix.Getitimer(unix.ItimerReal); now.Interval.Nano() == int64(span/2) {
			<-rings
		}
	},
	// Another thread's timers must not end the read.
	"socket": func() {
		go func() {
			for range time.Tick(span / 10) {
			}
		}()
		pair, _ := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
		_ = unix.SetsockoptTimeval(pair[0], unix.SOL_SOCKET, unix.SO_RCVTIMEO, new(unix.NsecToTimeval(int64(span/2))))
		for range 2 {
			if _, err := unix.Read(pair[0], make([]byte, 1)); err != unix.EAGAIN {
				panic(err)
			}
		}
	},
	"select": func() {
		left := unix.NsecToTimeval(int64(span))
		retry(func() error {
			_, err := unix.Select(0, nil, nil, nil, &left)
			return err
		})
	},
	"poll": func() {
		for _, _, errno := unix.Syscall(unix.SYS_POLL, 0, 0, uintptr(span.Milliseconds())); errno != 0; {
			_, _, errno = unix.Syscall(unix.SYS_POLL, 0, 0, uintptr(span.Milliseconds()))
		}
	},
}

func retry(call func() error) {
	for call() != nil {
	}
}

func TestMain(m *testing.M) {
	if os.Args[len(os.Args)-1] == "poll stdin" {
		input := unix.PollFd{Events: unix.POLLIN}
		ready, _, _ := unix.Syscall(unix.SYS_POLL, uintptr(unsafe.Pointer(&input)), 1, uintptr(span.Milliseconds()))
		fmt.Print(ready)
		return
	}
	if sleep := sleeps[os.Args[len(os.Args)-1]]; sleep != nil {
		began := time.Now()
		sleep()
		fmt.Println(int(time.Since(began).Seconds()))
		return
	}
	os.Exit(m.Run())
}

func start(t *testing.T, c *Clock, command *exec.Cmd) (exited chan error) {
	t.Helper()
	if err := Available(); err != nil {
		t.Skip(err)
	}
	if err := c.Start(command, command.Start); err != nil {
		t.Fatal(err)
	}
	exited = make(chan error, 1)
	go func() { exited <- command.Wait() }()
	return exited
}

// wantSleep runs a program that prints how many seconds it has slept by its own clock.
func wantSleep(t *testing.T, args ...string) {
	t.Helper()
	const step = 10 * time.Second
	var c Clock
	var out bytes.Buffer
	command := exec.CommandContext(t.Context(), args[0], args[1:]...)
	command.Stdout = &out
	exited := start(t, &c, command)
	for ; len(exited) == 0 && c.Skipped() < 2*span; time.Sleep(time.Millisecond) {
		c.Skip(step)
	}
	if len(exited) == 0 {
		t.Fatalf("it still sleeps after %v", c.Skipped())
	}
	seconds, _ := strconv.Atoi(strings.TrimSpace(out.String()))
	if slept := time.Duration(seconds) * time.Second; <-exited != nil || slept < span || slept > span+span/4 {
		t.Errorf("want a sleep of %v, got %q", span, &out)
	}
}

func TestEachKindOfWaitEndsByTheClock(t *testing.T) {
	for name := range sleeps {
		t.Run(name, func(t *testing.T) { wantSleep(t, "sh", "-c", `"$0" "$1"; exit`, os.Args[0], name) })
	}
}

func TestTheClockNeedsNoPrivilege(t *testing.T) {
	if loopback.Only(t) {
		wantSleep(t, "sh", "-c", `"$0" socket; exit`, os.Args[0])
	}
}

func TestAThawedPollReportsWhatHasArrivedBeforeItsTimeout(t *testing.T) {
	for reply, want := range map[string]string{"reply": "1", "": "0"} {
		var c Clock
		var out bytes.Buffer
		command := exec.CommandContext(t.Context(), os.Args[0], "poll stdin")
		command.Stdout = &out
		in, err := command.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		exited := start(t, &c, command)
		skip := func(by time.Duration) {
			for !c.Skip(by) {
				time.Sleep(time.Millisecond)
			}
		}
		skip(span / 10)
		c.Freeze(command, true)
		_ = command.Process.Signal(unix.SIGSTOP)
		skip(span / 10)
		fmt.Fprint(in, reply)
		skip(span)
		c.Freeze(command, false)
		_ = command.Process.Signal(unix.SIGCONT)
		if err := <-exited; err != nil || out.String() != want {
			t.Errorf("after %q, want %s ready descriptors, got %q, %v", reply, want, &out, err)
		}
	}
}

func TestTheChildrenOfAShellShareItsClock(t *testing.T) {
	wantSleep(t, "sh", "-c", `began=$(date +%s); sleep 600; echo $(($(date +%s) - began))`)
}

func TestABusyProcessKeepsTheClockFromSkipping(t *testing.T) {
	var c Clock
	command := exec.Command("sh", "-c", "while :; do :; done")
	exited := start(t, &c, command)
	for range 100 {
		c.Skip(time.Hour)
		time.Sleep(time.Millisecond)
	}
	_ = command.Process.Kill()
	<-exited
	if c.Skipped() > 0 {
		t.Errorf("it has skipped %v", c.Skipped())
	}
}

func TestAnUnreadRequestKeepsTheClockFromSkipping(t *testing.T) {
	var c Clock
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	client, err := net.Dial("tcp", plain.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := c.Watch(plain).Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	ExpectSilence(server)
	if !c.Skip(time.Second) {
		t.Error("a silent connection keeps the clock from skipping")
	}
	server.(*watchedConn).isReading.Store(true) // as for a goroutine that has not been scheduled yet
	if _, err := client.Write([]byte("?")); err != nil {
		t.Fatal(err)
	}
	if c.Skip(time.Second) {
		t.Error("the clock has skipped past a request")
	}
}

func TestASkipStopsAtTheEndOfASleep(t *testing.T) {
	var c Clock
	woken := make(chan time.Duration)
	go func() {
		c.Sleep(t.Context(), time.Hour)
		woken <- c.Skipped()
	}()
	for sleepers := 0; sleepers == 0; time.Sleep(time.Millisecond) {
		c.mu.Lock()
		sleepers = len(c.sleepers)
		c.mu.Unlock()
	}
	c.Skip(24 * time.Hour)
	if skipped := <-woken; skipped > time.Hour {
		t.Errorf("it has skipped %v", skipped)
	}
}
