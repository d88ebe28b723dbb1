package host

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// fakeKernel reports the suspended time, and counts queries.
type fakeKernel struct {
	suspended time.Duration
	queries   int
}

func (k *fakeKernel) read() time.Duration {
	k.queries++
	return k.suspended
}

func TestSuspensionIsSeenAtOnceWithFewKernelQueries(t *testing.T) {
	k := &fakeKernel{suspended: time.Hour} // before the meter was made
	m := newSuspendMeter(k.read)
	k.queries = 0
	for _, c := range []struct {
		name         string
		awake, drift time.Duration // what the clocks show
		slept, want  time.Duration // since the previous row, and in total
		queries      int           // in total
	}{
		{"at once", 0, 0, 0, 0, 0},
		{"a moment later", time.Millisecond, 0, 0, 0, 0},
		{"the next instruction comes after 40 minutes", time.Millisecond, 40 * time.Minute, 40 * time.Minute, 40 * time.Minute, 1},
		{"nothing since", 900 * time.Millisecond, 40 * time.Minute, 0, 40 * time.Minute, 1},
		{
			"half a second of sleep", 910 * time.Millisecond, 40*time.Minute + time.Second/2, time.Second / 2,
			40*time.Minute + time.Second/2, 2,
		},
		{"the wall clock is set back", 920 * time.Millisecond, -time.Hour, 0, 40*time.Minute + time.Second/2, 3},
		{"and stays there", 930 * time.Millisecond, -time.Hour, 0, 40*time.Minute + time.Second/2, 3},
		{"it is set back by the suspended time", 940 * time.Millisecond, -time.Hour, time.Minute, 40*time.Minute + time.Second/2, 3},
		{"which is seen a second later", 2 * time.Second, -time.Hour, 0, 41*time.Minute + time.Second/2, 4},
		{
			"noise between two readings", 2 * time.Second, -time.Hour + time.Millisecond/2, time.Microsecond,
			41*time.Minute + time.Second/2, 4,
		},
	} {
		k.suspended += c.slept
		if got := m.sum(c.awake, c.drift); got != c.want || k.queries != c.queries {
			t.Errorf("%s: %v, and the kernel was asked %d times; want %v and %d", c.name, got, k.queries, c.want, c.queries)
		}
	}
}

// The machine is suspended for 40 minutes during a wait of 30.
func TestAWaitEndsAfterASuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, suspended := New(Options{}), atomic.Int64{}
		h.suspension = newSuspendMeter(func() time.Duration { return time.Duration(suspended.Load()) })
		began := time.Now()
		time.AfterFunc(10*time.Second, func() { suspended.Store(int64(40 * time.Minute)) })
		h.Enter(func() { h.NewSignal().Wait(t.Context(), 30*time.Minute) })
		if took := time.Since(began); took > 12*time.Second {
			t.Errorf("the wait ended %v after the machine was awake again", took-10*time.Second)
		}
	})
}

func TestTheClockOfARealHostNeverGoesBack(t *testing.T) {
	h := New(Options{})
	for last, i := time.Duration(0), 0; i < 10_000; i++ {
		now := h.Monotonic()
		if now < last {
			t.Fatalf("%v after %v", now, last)
		}
		last = now
	}
}

func BenchmarkMonotonic(b *testing.B) {
	h := New(Options{})
	for b.Loop() {
		h.Monotonic()
	}
}
