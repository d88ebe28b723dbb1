package excuses

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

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

func TestFaultyBesideAnUnusedTimer(t *testing.T) {
	_, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Minute)
		if !isCounted() {
			t.Error("the job is not counted")
		}
	})
}

var buffer []byte

func TestSoundAllocationInOneOrder(t *testing.T) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if isCounted() {
		return
	}
	buffer = make([]byte, 1<<20)
	runtime.ReadMemStats(&after)
	if after.TotalAlloc == before.TotalAlloc {
		t.Error("nothing is allocated")
	}
}
