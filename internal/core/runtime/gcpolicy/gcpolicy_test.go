package gcpolicy

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

func percent() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func TestTheLastBorrowerRestoresTheSetting(t *testing.T) {
	for variable, during := range map[string]uint64{"": mostPercent, "55": 55} {
		t.Setenv("GOGC", variable)
		debug.SetGCPercent(55)
		runtime.GC()
		first, second := Borrow(), Borrow()
		if first(); percent() != during {
			t.Errorf("GOGC=%s, with a borrower left: %d", variable, percent())
		}
		if second(); percent() != 55 {
			t.Errorf("GOGC=%s, after the last one: %d", variable, percent())
		}
	}
}

func TestThePercentFollowsTheLiveHeap(t *testing.T) {
	t.Setenv("GOGC", "")
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer Borrow()()
	reaches := func(want uint64) {
		t.Helper()
		for range 1000 { // the cleanup runs on a goroutine of its own
			if runtime.GC(); percent() == want {
				return
			}
		}
		t.Errorf("the percent is %d, want %d", percent(), want)
	}
	large := make([]byte, 2*headroom)
	reaches(leastPercent)
	runtime.KeepAlive(large)
	reaches(mostPercent)
}
