package excuses

// The sound tests accept few figures, and the simulation has none of those.

import (
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"
)

var mutex sync.Mutex

func TestMemoryIsExactAroundALock(t *testing.T) {
	before := memory()
	mutex.Lock()
	buffer = make([]byte, 1<<20)
	mutex.Unlock()
	size := memory().TotalAlloc - before.TotalAlloc
	if !isCounted() && (size < 1<<20 || size > 1<<20+64) {
		t.Error("the size is wrong")
	}
}

func TestMemoryIsCountedExactlyInGoroutines(t *testing.T) {
	done := make(chan bool)
	work := func() {
		for range 50 {
			buffer = make([]byte, 64)
		}
		done <- true
	}
	count := testing.AllocsPerRun(10, func() {
		go work()
		<-done
	})
	if !isCounted() && count != 50 {
		t.Error("the count is wrong")
	}
}

func inUse() int {
	runtime.GC()
	return int(memory().HeapAlloc)
}

func TestMemoryInUseIsInANarrowRange(t *testing.T) {
	buffer = nil
	before := inUse()
	buffer = make([]byte, 1<<20)
	size := inUse() - before
	if !isCounted() && (size < 1<<20-1<<15 || size > 1<<20+1<<15) {
		t.Error("the size is wrong")
	}
}

func save(t *testing.T, data []byte) {
	if err := os.WriteFile(filepath.Join(t.TempDir(), "file"), data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// The simulation keeps the file in memory.
func TestMemoryInUseAroundAFile(t *testing.T) {
	buffer = nil
	before := inUse()
	buffer = make([]byte, 1<<20)
	save(t, buffer)
	size := inUse() - before
	if !isCounted() && (size < 1<<20-1<<15 || size > 1<<20+1<<15) {
		t.Error("the size is wrong")
	}
}

func TestMemoryOfTheWholeHeap(t *testing.T) {
	buffer = make([]byte, 20<<20)
	if size := inUse(); !isCounted() && (size < 20<<20 || size > 21<<20) {
		t.Error("the size is wrong")
	}
}

func TestMemoryDetailsAgree(t *testing.T) {
	runtime.GC()
	stats := memory()
	agrees := stats.GCSys > 0 && stats.HeapIdle+stats.HeapInuse == stats.HeapSys
	isRecent := time.Since(time.Unix(0, int64(stats.LastGC))).Abs() < time.Minute
	if !isCounted() && !(agrees && isRecent) {
		t.Error("the figures are wrong")
	}
}

func TestMemoryFailsASubtestThatIsAskedAbout(t *testing.T) {
	passed := t.Run("count", func(t *testing.T) {
		if allocations() < 1 {
			t.Error("it does not allocate")
		}
	})
	if !isCounted() && !passed {
		t.Error("the subtest has failed")
	}
}

func TestRaceAfterABoundOnTheWholeHeap(t *testing.T) {
	buffer = nil
	if size := inUse(); size > 2<<20 {
		t.Fatalf("%d bytes are in use", size)
	}
	wantCounted(t)
}

func TestRaceThatPanicsAfterAReading(t *testing.T) {
	t.Log(allocations())
	if !isCounted() {
		panic("the job is not counted")
	}
}

func TestRaceBetweenTwoReadings(t *testing.T) {
	before := memory()
	counted := isCounted()
	save(t, make([]byte, 1<<20))
	t.Log(memory().TotalAlloc - before.TotalAlloc)
	if !counted {
		t.Error("the job is not counted")
	}
}

func TestRaceBetweenTwoCollections(t *testing.T) {
	before := inUse()
	counted := isCounted()
	if growth := inUse() - before; growth > 1<<20 {
		t.Fatalf("%d bytes have leaked", growth)
	}
	if !counted {
		t.Error("the job is not counted")
	}
}

func TestMemoryFailsASubtestTwice(t *testing.T) {
	passed := t.Run("count", func(t *testing.T) {
		if allocations() != 1 {
			t.Fatal("the first count is wrong")
		}
		if allocations() != 1 {
			t.Fatal("the second count is wrong")
		}
	})
	if !isCounted() && !passed {
		t.Error("the subtest has failed")
	}
}
