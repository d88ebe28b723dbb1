package host

import (
	"time"

	"golang.org/x/sys/unix"
)

// suspended returns how long the machine has been suspended since boot. CLOCK_BOOTTIME counts that
// time, and CLOCK_MONOTONIC, on which Go's timers run, does not (clock_gettime(2)).
func suspended() time.Duration {
	return clockLead(
		func() time.Duration { return readClock(unix.CLOCK_BOOTTIME) },
		func() time.Duration { return readClock(unix.CLOCK_MONOTONIC) },
	)
}

// clockLead returns how far one clock is ahead of another. A thread that is preempted between two
// readings would mistake the delay for a suspension, so slow readings are repeated.
func clockLead(ahead, behind func() time.Duration) time.Duration {
	for {
		before, reading, after := behind(), ahead(), behind()
		if after-before <= clockJitter/2 {
			return reading - after
		}
	}
}

func readClock(clock int32) time.Duration {
	var now unix.Timespec
	if err := unix.ClockGettime(clock, &now); err != nil {
		// Both clocks exist in every Linux version that Go supports.
		panic("host: a clock of Linux cannot be read: " + err.Error())
	}
	return time.Duration(now.Nano())
}
