package runtime

import "unsafe"

// simSleepsFor is SimHooks.SleepsFor.
func simSleepsFor(goroutine int, done <-chan struct{}) (left int64) {
	me := getg()
	gp := simOf(me).all.ptr()
	for gp != nil && gp.sim.id != goroutine {
		gp = gp.sim.next.ptr()
	}
	if gp == nil || gp.sim.queued {
		return 0
	}
	if gp.waitreason == waitReasonSleep && gp.timer != nil {
		return max(0, gp.timer.when-me.bubble.now)
	}
	cancellation := *(**hchan)(unsafe.Pointer(&done))
	for s := gp.waiting; s != nil && s.c.get() != nil; s = s.waitlink {
		c := s.c.get()
		if c == cancellation {
			continue
		}
		if c.timer == nil || c.timer.when <= me.bubble.now {
			return 0
		}
		if wait := c.timer.when - me.bubble.now; left == 0 || wait < left {
			left = wait
		}
	}
	return left
}
