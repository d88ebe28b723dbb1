//go:build fencepost_integration

package programs

// Clocks, random numbers and statistics that do not pass through packages time and rand.

import (
	"bytes"
	"context"
	"fmt"
	"hash/maphash"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	_ "unsafe" // for go:linkname

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

//go:linkname fastrand runtime.fastrand
func fastrand() uint32

//go:linkname cheaprand runtime.cheaprand
func cheaprand() uint32

//go:linkname nanotime runtime.nanotime
func nanotime() int64

//go:linkname linkedNow time.now
func linkedNow() (sec int64, nsec int32, mono int64)

func TestRawRandomNumbersVaryAndReplay(t *testing.T) {
	for name, source := range map[string]func() any{
		"fastrand":  func() any { return fastrand() },
		"cheaprand": func() any { return cheaprand() },
		"maphash":   func() any { return maphash.MakeSeed() },
		"readv": func() any {
			var data [8]byte
			device := must(os.Open("/dev/urandom"))
			defer device.Close()
			must(unix.Readv(int(device.Fd()), [][]byte{data[:4], data[4:]}))
			return data
		},
		"getrandom": func() any {
			var data [8]byte
			must(unix.Getrandom(data[:], 0))
			return data
		},
		"urandom": func() any {
			var data [8]byte
			device := must(os.Open("/dev/urandom"))
			defer device.Close()
			must(device.Read(data[:]))
			return data
		},
	} {
		for _, in := range []func(*testing.T, func()) *simtest.Report{inProcess, inHandler} {
			var first, again [2]any
			in(t, func() { first = [2]any{source(), source()} })
			in(t, func() { again = [2]any{source(), source()} })
			if first != again || first[0] == first[1] {
				t.Errorf("%s gave %v, then %v", name, first, again)
			}
		}
	}
}

func inHandler(t *testing.T, run func()) *simtest.Report {
	return once(t, simtest.Options{}, func(w *simtest.World) {
		w.Serve("api.example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { run() }))
		w.Go("a", func(context.Context, *simtest.Process) error { return errorOf(http.Get("http://api.example")) })
	})
}

func TestAHandlersRawClockIsVirtual(t *testing.T) {
	var raw unix.Timeval
	var now time.Time
	if inHandler(t, func() { now = must(time.Now(), unix.Gettimeofday(&raw)) }); raw.Sec != now.Unix() {
		t.Error(raw, now)
	}
}

func TestACPUClockStartsWithItsProcess(t *testing.T) {
	var used unix.Timespec
	if program(t, "", func() { must(0, unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &used)) }); used.Sec != 0 {
		t.Error(used)
	}
}

func TestRawClocksFollowVirtualTime(t *testing.T) {
	clock := func(id int32) func() int64 {
		return func() int64 {
			var now unix.Timespec
			must(0, unix.ClockGettime(id, &now))
			return now.Sec
		}
	}
	const monotonic, wall = 60, 30
	for name, c := range map[string]struct {
		seconds func() int64
		want    int64
	}{
		"nanotime":        {func() int64 { return nanotime() / 1e9 }, monotonic},
		"CLOCK_MONOTONIC": {clock(unix.CLOCK_MONOTONIC), monotonic},
		"CLOCK_BOOTTIME":  {clock(unix.CLOCK_BOOTTIME), monotonic},
		"CLOCK_REALTIME":  {clock(unix.CLOCK_REALTIME), wall},
		"time.now":        {func() int64 { seconds, _, _ := linkedNow(); return seconds }, wall},
		"syscall.Time":    {func() int64 { return int64(must(syscall.Time(nil))) }, wall},
		"Gettimeofday": {func() int64 {
			var now unix.Timeval
			must(0, unix.Gettimeofday(&now))
			return now.Sec
		}, wall},
	} {
		var passed int64
		once(t, simtest.Options{Plan: "fault set-clock process=a point=time.1s span=-30s"}, func(w *simtest.World) {
			w.Exec("a", simtest.Program{Main: func() {
				before := c.seconds()
				time.Sleep(time.Minute)
				passed = c.seconds() - before
			}})
		})
		if passed != c.want {
			t.Errorf("%s: %d s have passed, want %d", name, passed, c.want)
		}
	}
}

func TestTimePassesDuringASync(t *testing.T) {
	names := map[int64]bool{}
	program(t, "", func() {
		for range 3 {
			names[time.Now().UnixMicro()] = true
			must(0, create("block", "data"))
			must(0, syncPath("block"))
		}
	})
	if len(names) != 3 {
		t.Errorf("three blocks have the names %v", names)
	}
}

func TestAProgramsOwnStatisticsReplay(t *testing.T) {
	var read [2]string
	for i := range read {
		program(t, "", func() { read[i] = string(must(os.ReadFile(fmt.Sprintf("/proc/%d/stat", os.Getpid())))) })
	}
	if real := string(must(os.ReadFile("/proc/self/stat"))); read[0] != read[1] || len(strings.Fields(read[0])) != len(strings.Fields(real)) {
		t.Errorf("got %q; Linux has %q", read, real)
	}
}

func TestAWarningOfNondeterminismNamesItsSource(t *testing.T) {
	report, err := simtest.Explore(simtest.Options{Runs: simtest.NoRuns}, func(w *simtest.World) {
		w.Finally("nothing", func() error { return nil })
		w.Exec("a", simtest.Program{Main: func() {
			id := must(os.ReadFile("/proc/sys/kernel/random/uuid"))
			for _, digit := range id {
				time.Sleep(time.Duration(digit) * time.Millisecond)
				_ = create("state", "x")
			}
		}})
	})
	if err != nil || !strings.Contains(report.Warning, "/proc/sys/kernel/random/uuid (read by a)") || strings.Contains(report.Warning, "Isolate") {
		t.Error(err, report.Warning)
	}
}

func TestOnlyAUUIDOfTheKernelCountsAsNondeterminism(t *testing.T) {
	twins.NeedRuntime(t)
	for _, fromKernel := range []bool{true, false} {
		var serial atomic.Int64 // as a real database's IDs
		report, err := simtest.Explore(simtest.Options{Runs: simtest.NoRuns}, func(w *simtest.World) {
			id := fmt.Appendf(nil, "00000000-0000-4000-8000-%012d", serial.Add(1))
			w.Finally("nothing", func() error { return nil })
			w.Serve("api.example", http.NotFoundHandler())
			w.Go("a", func(context.Context, *simtest.Process) error {
				if fromKernel {
					id, _ = os.ReadFile("/proc/sys/kernel/random/uuid")
				}
				return errorOf(http.Post("http://api.example", "", bytes.NewReader(id)))
			})
		})
		if err != nil || strings.Contains(report.Warning, "nondeterminism") != fromKernel {
			t.Error(fromKernel, err, report.Warning)
		}
	}
}
