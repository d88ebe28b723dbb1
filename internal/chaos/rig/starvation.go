package rig

// On an overloaded machine a busy worker waits for a CPU far longer than watchStalls does, since
// the scheduler prefers a thread that mostly sleeps. Linux counts that wait for each thread. Other
// systems have no such files, so there only watchStalls finds stalls.

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// starvationWindow is how often the threads of the workers are sampled, at most. That is costly,
// and a short wait endangers only a short lease.
const starvationWindow = 200 * time.Millisecond

// cpuWaits has the time that each thread has waited for a CPU so far, by its folder in /proc.
type cpuWaits map[string]time.Duration

// addProcess adds the threads of a process and its descendants. One that has exited has none.
func (w cpuWaits) addProcess(folder string) {
	threads, _ := filepath.Glob(folder + "/task/*") // the pattern is valid
	for _, thread := range threads {
		var running, waiting time.Duration
		counters, _ := os.ReadFile(thread + "/schedstat")
		if _, err := fmt.Sscan(string(counters), &running, &waiting); err == nil {
			w[thread] = waiting
		}
		children, _ := os.ReadFile(thread + "/children")
		for _, child := range strings.Fields(string(children)) {
			w.addProcess(filepath.Join(filepath.Dir(folder), child))
		}
	}
}

// starvation returns the longest wait of a thread since the earlier sample, if that wait has taken
// most of the window. A shorter one is usual on a busy machine, and costs no lease.
func (w cpuWaits) starvation(earlier cpuWaits, window time.Duration) (longest time.Duration) {
	for thread, waited := range w {
		if before, ok := earlier[thread]; ok {
			longest = max(longest, waited-before)
		}
	}
	if longest < window*3/4 {
		return 0
	}
	return longest
}

// watchStarvation records a stall for each window in which a worker has hardly got a CPU. A worker
// that is not ready yet does not count: its start is slow, but endangers no lease.
func (r *Rig) watchStarvation() {
	var earlier cpuWaits
	var streak time.Duration // of consecutive windows
	for r.Context.Err() == nil {
		began := time.Now()
		Sleep(r.Context, max(starvationWindow, r.driver.Lease()/20))
		waits := cpuWaits{}
		for _, g := range r.Programs {
			if p := g.Running(); p != nil && !g.IsPublisher() && p.Observer.IsReady() {
				waits.addProcess(fmt.Sprintf("/proc/%d", p.Cmd.Process.Pid))
			}
		}
		starved := waits.starvation(earlier, time.Since(began))
		earlier = waits
		streak += starved
		if starved == 0 {
			streak = 0
		} else {
			r.RecordStall(starved)
			r.noteStall(streak)
		}
	}
}
