package excuses

import (
	"context"
	"math/rand/v2"
	"runtime"
	"runtime/metrics"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func wantOneWinner(t *testing.T) {
	t.Helper()
	if Winners() != 1 {
		t.Error("the seat is taken twice")
	}
}

func allocated() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.TotalAlloc
}

func sleepInBubble(t *testing.T, span time.Duration) {
	synctest.Test(t, func(*testing.T) { time.Sleep(span) })
}

func TestAcceptedInABubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { wantOneWinner(t) })
}

func TestFaultyAfterABubble(t *testing.T) {
	t.Log(time.Now())
	sleepInBubble(t, time.Hour)
	wantOneWinner(t)
}

// The simulation lets the deadline pass while it waits to see whether the bubble goes on.
func TestFaultyDeadlockInABubble(t *testing.T) {
	defer time.AfterFunc(time.Minute, func() {}).Stop()
	synctest.Test(t, func(*testing.T) {
		if Winners() != 1 {
			<-make(chan int)
		}
	})
}

func TestFaultyBeforeMeasuring(t *testing.T) {
	wantOneWinner(t)
	t.Log(allocated())
}

func TestFaultyWhileMeasuring(t *testing.T) {
	before := allocated()
	wantOneWinner(t)
	t.Log(allocated() - before)
}

func TestFaultyBesideAFalseFailure(t *testing.T) {
	before := allocated()
	kept = make([]byte, 1<<20)
	if allocated() == before {
		t.Error("nothing is allocated")
	}
	wantOneWinner(t)
}

func TestFaultyAfterCountingAllocations(t *testing.T) {
	t.Log(testing.AllocsPerRun(1, func() {}))
	wantOneWinner(t)
}

func TestDoubtfulAfterATimedBubble(t *testing.T) {
	began := time.Now()
	sleepInBubble(t, time.Hour)
	t.Log(time.Since(began))
	wantOneWinner(t)
}

func TestDoubtfulAfterMetrics(t *testing.T) {
	metrics.Read([]metrics.Sample{{Name: "/gc/heap/allocs:bytes"}})
	wantOneWinner(t)
}

func TestSoundDeadlineInABubble(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(rand.N(2 * time.Hour))
		if ctx.Err() != nil {
			t.Error("an hour has passed")
		}
	})
}

func TestSoundWatchdogAroundABubble(t *testing.T) {
	defer Watchdog(time.Hour).Stop()
	sleepInBubble(t, rand.N(2*time.Hour))
}

// Only some schedules show that its deadline has passed too early.
func TestSoundWaitAfterABubble(t *testing.T) {
	deadline := time.Now().Add(time.Hour)
	sleepInBubble(t, 2*time.Hour)
	var done atomic.Bool
	go func() { done.Store(true) }()
	for runtime.Gosched(); !done.Load(); time.Sleep(time.Millisecond) {
		if time.Until(deadline) < 0 {
			t.Fatal("an hour has passed")
		}
	}
}

// The simulation allocates for each switch.
func TestSoundBoundOnAllocations(t *testing.T) {
	before := allocated()
	Winners()
	if allocated()-before > 1<<16 {
		t.Error("it allocates too much")
	}
}

var kept []byte

func TestSoundRandomAllocation(t *testing.T) {
	before := allocated()
	size := rand.N(2) << 20
	kept = make([]byte, size)
	if allocated()-before < uint64(size) {
		t.Error("it allocates too little")
	}
}

func TestSoundWaitForACollection(*testing.T) {
	var stats runtime.MemStats
	for ; stats.NumGC < 2; runtime.ReadMemStats(&stats) {
		kept = make([]byte, 1<<16)
	}
}
