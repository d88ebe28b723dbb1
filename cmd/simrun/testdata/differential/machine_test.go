// This setting is that of a module older than Go 1.24, in which rand.Seed has an effect.
//go:debug randseednop=0

package differential

// These tests hold on every real machine, but not on an ideal one.

import (
	"fmt"
	"math/rand"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"
	"time"
)

// slowest returns the longest time that one of a few calls takes.
func slowest(call func()) time.Duration {
	var longest time.Duration
	for range 10 {
		began := time.Now()
		call()
		longest = max(longest, time.Since(began))
	}
	return longest
}

func TestSoundFilesTakeTime(t *testing.T) {
	file := filepath.Join(t.TempDir(), "data")
	if slowest(func() { must(t, os.WriteFile(file, []byte("data"), 0o600)) }) < time.Microsecond {
		t.Fatal("writing a file takes no time")
	}
}

func TestSoundLoopbackTakesTime(t *testing.T) {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	must(t, err)
	defer socket.Close()
	echo := func() {
		_, err := socket.WriteTo([]byte("ping"), socket.LocalAddr())
		must(t, err)
		_, from, err := socket.ReadFrom(make([]byte, 4))
		must(t, err)
		if !from.(*net.UDPAddr).IP.IsLoopback() {
			t.Fatal("the datagram is from", from)
		}
	}
	if slowest(echo) < time.Microsecond {
		t.Fatal("a datagram takes no time")
	}
}

func TestSoundTimersAreLate(t *testing.T) {
	const span = 10 * time.Microsecond
	if slowest(func() { time.Sleep(span) }) < span+time.Microsecond {
		t.Fatal("every timer is exact")
	}
}

func TestSoundWildcard(t *testing.T) {
	if ip := listen(t, ":0").Addr().(*net.TCPAddr).IP; !ip.IsUnspecified() {
		t.Fatal("it listens on", ip)
	}
}

func TestSoundGlobalSeed(t *testing.T) {
	seed := time.Now().UnixNano()
	//lint:ignore SA1019 Older modules call it.
	rand.Seed(seed)
	same := rand.New(rand.NewSource(seed))
	for range 5000 {
		if rand.Int63() != same.Int63() {
			t.Fatal("another run has drawn a number")
		}
	}
}

func TestSoundDeadline(t *testing.T) {
	if deadline, ok := t.Deadline(); !ok || time.Until(deadline) <= 0 {
		t.Fatal("the deadline is", deadline)
	}
}

func TestFlakyWithOutput(t *testing.T) {
	fmt.Fprintln(t.Output(), "a clue")
	if rand.Intn(2) == 0 {
		t.Fatal("the coin shows tails")
	}
}

var registered []string

// The goroutine of this function has ended before any test begins.
func init() {
	names := make(chan string)
	go func() {
		names <- "uptime"
		close(names)
	}()
	for name := range names {
		registered = append(registered, name)
	}
}

func TestSoundSubtests(t *testing.T) {
	var mutex sync.Mutex
	for _, name := range []string{"a", "b"} {
		t.Run(name, func(t *testing.T) {
			mutex.Lock()
			defer mutex.Unlock()
			if len(registered) != 1 {
				t.Fatal("the names are", registered)
			}
		})
	}
}

func TestMeasuresMemory(t *testing.T) {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	if stats.Mallocs == 0 {
		t.Fatal("nothing was allocated")
	}
}

func TestSoundProfileHasOnlyOwnGoroutines(t *testing.T) {
	stop := make(chan struct{})
	defer close(stop)
	go func() { <-stop }()
	var profile strings.Builder
	must(t, pprof.Lookup("goroutine").WriteTo(&profile, 1))
	if strings.Contains(profile.String(), "fencepost/internal/core/search") {
		t.Fatal("the profile has goroutines of other runs:", profile.String())
	}
}

func TestSoundLoopbackAddressesHaveTheirOwnPorts(t *testing.T) {
	first, err := net.Listen("tcp", "127.0.0.10:0")
	must(t, err)
	defer first.Close()
	_, port, _ := net.SplitHostPort(first.Addr().String())
	second, err := net.Listen("tcp", "127.0.0.11:"+port)
	must(t, err)
	defer second.Close()
	client, err := net.Dial("tcp", second.Addr().String())
	must(t, err)
	defer client.Close()
	server, err := second.Accept()
	must(t, err)
	defer server.Close()
	if got := server.LocalAddr().String(); got != "127.0.0.11:"+port {
		t.Error("the connection is to", got)
	}

	sender, err := net.ListenPacket("udp", "127.0.0.10:0")
	must(t, err)
	defer sender.Close()
	_, port, _ = net.SplitHostPort(sender.LocalAddr().String())
	receiver, err := net.ListenPacket("udp", "127.0.0.11:"+port)
	must(t, err)
	defer receiver.Close()
	to, err := net.ResolveUDPAddr("udp", receiver.LocalAddr().String())
	must(t, err)
	_, err = sender.WriteTo([]byte("ping"), to)
	must(t, err)
	_, from, err := receiver.ReadFrom(make([]byte, 4))
	must(t, err)
	if from.String() != "127.0.0.10:"+port {
		t.Error("the datagram is from", from)
	}
}

func TestCountsAllocations(t *testing.T) {
	if count := testing.AllocsPerRun(1, func() {}); count > 100 {
		t.Fatal(count, "allocations")
	}
}
