package excuses

import (
	"context"
	"log/slog"
	"math/rand"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// isCounted depends on the schedule. The sound tests accept both results.
func isCounted() bool {
	var group sync.WaitGroup
	var counted atomic.Bool
	group.Add(1)
	go func() {
		group.Done()
		counted.Store(true)
	}()
	group.Wait()
	return counted.Load()
}

func wantCounted(t *testing.T) {
	t.Helper()
	if !isCounted() {
		t.Error("the job is not counted")
	}
}

func sleepInBubble(t *testing.T, span time.Duration) {
	synctest.Test(t, func(*testing.T) { time.Sleep(span) })
}

func TestRaceBesideAnUnusedTimer(t *testing.T) {
	_, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Minute)
		wantCounted(t)
	})
}

func TestRaceAfterAWorkerThatSleeps(t *testing.T) {
	done := make(chan struct{})
	go func() {
		time.Sleep(2 * time.Millisecond)
		close(done)
	}()
	sleepInBubble(t, 365*24*time.Hour)
	<-done
	wantCounted(t)
}

func TestRaceInTheSecondTimedBubble(t *testing.T) {
	began := time.Now()
	sleepInBubble(t, time.Hour)
	t.Log(time.Since(began))
	synctest.Test(t, wantCounted)
}

func TestRaceAfterAWaitForTheOutside(t *testing.T) {
	requests, replies := make(chan bool), make(chan bool)
	go func() {
		<-requests
		time.Sleep(5 * time.Millisecond)
		replies <- true
	}()
	t.Log(time.Now())
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Second)
		requests <- true
		select {
		case <-replies:
			wantCounted(t)
		case <-time.After(time.Minute):
		}
	})
}

// start is that of a test on the realistic machine.
var start = time.Date(2026, 2, 11, 10, 17, 23, 0, time.UTC)

func draw(seed time.Time) int { return rand.New(rand.NewSource(seed.Unix())).Int() }

// Only one pair of seeds shows the bug, as if it needed a rare input.
func TestRaceForTwoSeedsFromTheClock(t *testing.T) {
	first := draw(time.Now())
	sleepInBubble(t, time.Hour)
	if first == draw(start) && draw(time.Now()) == draw(start.Add(time.Hour)) {
		wantCounted(t)
	}
}

func TestRaceForAValueOfTheClock(t *testing.T) {
	sleepInBubble(t, time.Hour)
	if time.Now().Unix() == start.Add(time.Hour).Unix() {
		wantCounted(t)
	}
}

func TestClockOfAContextThatTheBubbleDerives(t *testing.T) {
	outer, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(outer)
		defer cancel()
		select {
		case <-time.After(2 * time.Hour):
		case <-ctx.Done():
			if !isCounted() {
				t.Error("an hour has passed")
			}
		}
	})
}

func TestClockOfFiles(t *testing.T) {
	defer time.AfterFunc(24*time.Hour, func() {}).Stop()
	written := func() time.Time {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		return info.ModTime()
	}
	first := written()
	sleepInBubble(t, 2*time.Hour)
	if written().Sub(first) > time.Hour && !isCounted() {
		t.Error("an hour has passed")
	}
}

var expiry = time.Now().Add(time.Hour)

func TestClockOfAnInitializer(t *testing.T) {
	sleepInBubble(t, 2*time.Hour)
	if time.Now().After(expiry) && !isCounted() {
		t.Error("an hour has passed")
	}
}

func TestClockOfALease(t *testing.T) {
	var expired atomic.Bool
	time.AfterFunc(time.Hour, func() { expired.Store(true) })
	sleepInBubble(t, 2*time.Hour)
	if !isCounted() && expired.Load() {
		t.Error("the lease expires early")
	}
}

func TestClockOfATimerThatIsPolled(t *testing.T) {
	deadline := time.After(time.Hour)
	sleepInBubble(t, 2*time.Hour)
	if isCounted() {
		return
	}
	select {
	case <-deadline:
		t.Error("an hour has passed")
	default:
	}
}

func TestClockOfADeadlineAroundATicker(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	synctest.Test(t, func(t *testing.T) {
		ticks := time.Tick(50 * time.Minute)
		<-ticks
		<-ticks
		if !isCounted() && ctx.Err() != nil {
			t.Error("an hour has passed")
		}
	})
}

type stamps struct {
	slog.Handler
	times *[]time.Time
}

func (stamps) Enabled(context.Context, slog.Level) bool { return true }

func (s stamps) Handle(_ context.Context, record slog.Record) error {
	*s.times = append(*s.times, record.Time)
	return nil
}

func TestClockOfTheStandardLibrary(t *testing.T) {
	var times []time.Time
	logger := slog.New(stamps{times: &times})
	logger.Info("before")
	sleepInBubble(t, 2*time.Hour)
	logger.Info("after")
	if !isCounted() && times[1].Sub(times[0]) > time.Hour {
		t.Error("an hour has passed")
	}
}

var buffer []byte

func memory() (stats runtime.MemStats) {
	runtime.ReadMemStats(&stats)
	return stats
}

func TestRaceAfterABoundOnAllocations(t *testing.T) {
	before := memory()
	if count := memory().Mallocs - before.Mallocs; count > 1000 {
		t.Fatalf("%d allocations", count)
	}
	wantCounted(t)
}

func TestMemoryIsAllocated(t *testing.T) {
	before := memory()
	buffer = make([]byte, 1<<20)
	after := memory()
	if !isCounted() && after.TotalAlloc == before.TotalAlloc {
		t.Error("nothing is allocated")
	}
}

func TestMemoryIsFreed(t *testing.T) {
	buffer = make([]byte, 8<<20)
	before := memory()
	buffer = nil
	runtime.GC()
	after := memory()
	if !isCounted() && after.HeapAlloc+4<<20 > before.HeapAlloc {
		t.Error("the buffer is not freed")
	}
}

func TestMemoryIsInARangeLongBeforeTheLastReading(t *testing.T) {
	before := memory()
	buffer = make([]byte, 10<<20)
	size := memory().TotalAlloc - before.TotalAlloc
	for range 20 {
		memory()
	}
	if !isCounted() && (size < 8<<20 || size > 12<<20) {
		t.Error("the size is wrong")
	}
}

func allocations() float64 { return testing.AllocsPerRun(10, func() { buffer = make([]byte, 64) }) }

func TestMemoryCountIsInTheMessage(t *testing.T) {
	if count := allocations(); !isCounted() && count != 1 {
		t.Error(count, "allocations")
	}
}

func TestMemoryIsCountedInOneOrder(t *testing.T) {
	if !isCounted() && allocations() != 1 {
		t.Error("it does not allocate once")
	}
}

func TestMemoryIsCountedExactly(t *testing.T) {
	count := testing.AllocsPerRun(10, func() {
		for range 7 {
			buffer = make([]byte, 64)
		}
	})
	if !isCounted() && count != 7 {
		t.Error("the count is wrong")
	}
}

func TestNarrowRangeOfMemory(t *testing.T) {
	before := memory()
	buffer = make([]byte, 10<<20)
	size := memory().TotalAlloc - before.TotalAlloc
	if !isCounted() && (size < 10<<20 || size > 10<<20+1<<16) {
		t.Error("the size is wrong")
	}
}

func TestNarrowRangeInASubtest(t *testing.T) { t.Run("row", TestNarrowRangeOfMemory) }
