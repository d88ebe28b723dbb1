package simtest

// Runs that take too much real time. One that is stuck in a loop is a violation. One that is only
// slow is abandoned once the budget is spent, and the result names it.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/notes"
	"github.com/fencepost-sim/fencepost/internal/core/watchdog"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

const noSpinning = "no process spins for ever"

// interrupted is the end reason of a run that is stuck or abandoned.
const interrupted = "interrupted"

const (
	supervisionTick = 100 * time.Millisecond
	// slowFactor is how much longer than the runs before it a run may always take.
	slowFactor = 4
	// slowestBaseline is how long the run without faults may take, however small the budget is.
	slowestBaseline = 5 * time.Second
	// slowestTest is the same for any run of an ordinary test.
	slowestTest = 2 * time.Second
	// announceAfter is when the progress log names a run that is still going.
	announceAfter = 10 * time.Second
	// A run of a search may take so much in huge allocations, as for a length that a fault has
	// torn, and the live heap may grow by so much while it runs.
	maxHugeAllocations, maxHeapGrowth = 1 << 30, 4 << 30
)

// patience is how long a process may compute at one instant of virtual time. The limit keeps it
// below that of the watchdog, which ends the test binary.
func (o Options) patience() time.Duration {
	return min(max(o.Budget/2, simos.LeastPatience), 4*watchdog.Interval)
}

// overrun is how long a run may take in any case, once the budget is spent.
func (o Options) overrun() time.Duration { return max(o.Budget/2, simos.LeastOverrun) }

// pace is what the runs of one search know of each other.
type pace struct {
	mutex     sync.Mutex
	faultFree time.Duration // the longest run without faults
	longest   time.Duration // of the runs of the search that have ended by themselves
	stuck     string        // the goroutine that was last found in an endless loop
	allocated uintptr       // the most that a run without faults has taken in huge allocations
}

func (p *pace) longestRun() time.Duration {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.longest
}

// supervisor watches one run from outside its simulation.
type supervisor struct {
	*simulation
	monitor          simos.Monitor
	end              func()
	began            time.Time
	worldStart       time.Time // in virtual time
	processorAtStart time.Duration

	now       int64 // the virtual time at the last tick
	turn      uint64
	computing time.Duration // for how long a process has been running at that time
	processor time.Duration // the test binary's use when that began
	announced bool
	took      time.Duration // once the run is over

	heap      uint64  // of the test binary, at the first tick
	allocated uintptr // in huge allocations; this and tooLarge belong to the simulation
	tooLarge  string

	stuck, abandoned string // the verdict, if there is one
}

// supervise is called in a run's simulation. The function that it returns is called there when the
// run is over, and corrects its outcome, which may be nil.
func (s *simulation) supervise(w *World, kernel *simos.Kernel) func(**finding.Outcome) {
	if kernel == nil {
		return func(**finding.Outcome) {}
	}
	kernel.Spins = func(what string) { w.failInKernel(noSpinning, what) }
	v := &supervisor{simulation: s, monitor: kernel.Monitor(), worldStart: w.start}
	v.end = func() {
		if w.core != nil {
			w.core.End(interrupted)
		}
	}
	var stop func()
	var usual uintptr
	simos.Outside(func() {
		stop = v.start()
		v.withPace(func(p *pace) { usual = p.allocated })
	})
	kernel.MayAllocate = func(bytes uintptr, what string) bool {
		if v.allocated += bytes; len(s.Plan.Faults) > 0 && v.mayAbandon() && v.allocated > max(maxHugeAllocations, slowFactor*usual) {
			v.tooLarge = "a run was abandoned for its memory, and has no verdict: " + v.describe(simos.Sample{HugeAllocation: what})
			v.end()
		}
		return v.tooLarge == ""
	}
	return func(result **finding.Outcome) {
		simos.Outside(stop)
		v.abandoned = cmp.Or(v.tooLarge, v.abandoned)
		if *result != nil {
			(*result).Took = v.took
			(*result).Measures = kernel.Unsimulated().Measured != ""
		}
		switch outcome := *result; {
		case outcome == nil:
		case v.stuck != "": // the checks have seen half a run
			spin := finding.Violation{Property: noSpinning, Step: w.core.Journal().Steps(), Time: w.Now(), What: v.stuck}
			outcome.Violations = []finding.Violation{w.withReadings(spin)}
		case v.abandoned != "" && !s.budget.HasBegun():
			s.seen.tooSlow.Store(new(fmt.Sprintf("the run without faults is too slow for a budget of %v. It reached %v of virtual time: %s. "+
				"Look for a very short ticker or sleep, shorten the workload, or raise Options.Budget",
				s.options.Budget, time.Duration(v.now-w.start.UnixNano()), v.abandoned)))
		case v.abandoned != "":
			// The checks of a world have seen half a run, but an assertion of a test has really
			// failed, and a data race has really happened.
			outcome.Violations = slices.DeleteFunc(outcome.Violations, func(v finding.Violation) bool {
				return s.test == nil || !(v.Assertion || v.Property == noRace)
			})
			outcome.Abandoned = v.abandoned
			s.seen.limits.Add(notes.Note{Key: "abandoned", Text: v.abandoned})
		case kernel.Spinning() != "" && len(outcome.Violations) > 0 && outcome.Violations[0].Property != noSpinning:
			outcome.Violations[0].What += "\n  " + kernel.Spinning()
		}
	}
}

func (v *supervisor) start() (stop func()) {
	v.began, v.processorAtStart = time.Now(), simos.ProcessorTime()
	var mutex sync.Mutex // a tick must not outlast the run
	var timer *time.Timer
	mutex.Lock()
	defer mutex.Unlock()
	timer = time.AfterFunc(supervisionTick, func() {
		mutex.Lock()
		defer mutex.Unlock()
		if timer != nil {
			v.tick()
			timer.Reset(supervisionTick)
		}
	})
	return func() {
		mutex.Lock()
		defer mutex.Unlock()
		timer.Stop()
		timer = nil
		v.took = min(time.Since(v.began), simos.ProcessorTime()-v.processorAtStart) // as in isStuck
		v.withPace(v.recordDuration)
	}
}

func (v *supervisor) withPace(use func(*pace)) {
	p := &v.seen.pace
	p.mutex.Lock()
	defer p.mutex.Unlock()
	use(p)
}

func (v *supervisor) recordDuration(p *pace) {
	if took := time.Since(v.began); v.stuck == "" && v.abandoned == "" && !v.Rerun {
		if p.longest = max(p.longest, took); isFaultFree(v.Plan) {
			p.faultFree, p.allocated = max(p.faultFree, took), max(p.allocated, v.allocated)
		}
	}
}

func (v *supervisor) tick() {
	if v.stuck != "" || v.abandoned != "" {
		v.halt() // the goroutine with the turn may have been out of reach
		return
	}
	var sample simos.Sample
	if clock, turn := v.monitor.Clock(), v.monitor.Turn(); clock != v.now || turn != v.turn {
		v.now, v.turn, v.computing, v.processor = clock, turn, 0, simos.ProcessorTime()
		v.clock.Store(clock + int64(turn))
	} else if sample = v.monitor.Sample(); sample.Host != "" {
		v.computing += supervisionTick
	}
	v.profile()
	took := time.Since(v.began)
	switch {
	case v.options.watcher.hasInterrupted() && (!v.Rerun || v.Uncounted) && took > time.Second:
		v.abandoned = "a run was interrupted, and has no verdict: " + v.describe(v.halt())
	case sample.Host != "" && v.isStuck(sample):
		v.withPace(func(p *pace) { p.stuck = sample.Goroutine() })
		v.stuck = fmt.Sprintf("%s spins: %s computes without end, so virtual time cannot advance%s",
			sample.Host, sample.Goroutine(), sample.Stack())
		if sample.HugeAllocation != "" {
			v.stuck += "\n  " + sample.HugeAllocation
		}
		v.halt()
	case v.computing < time.Second && v.isOverdue(took): // otherwise it may yet turn out to be stuck
		v.abandoned = fmt.Sprintf("a run was abandoned after %v, since the budget was spent, and has no verdict: %s",
			took.Round(time.Second), v.describe(v.halt()))
	case v.mayAbandon() && v.hasOutgrownItsHeap():
		v.abandoned = "a run was abandoned for its memory, and has no verdict: " + v.describe(v.halt())
	case took > announceAfter && !v.announced:
		v.announced = true
		v.options.progress(fmt.Sprintf("a run has taken %v so far: %s", took.Round(time.Second), v.describe(v.monitor.Sample())))
	}
}

// profile samples a run of a search, or a reference of an application.
func (v *supervisor) profile() {
	isReference := v.seen.isLearning.Load()
	if v.test != nil || (v.Rerun && !isReference) || v.options.Plan != "" {
		return
	}
	sample := v.monitor.Sample()
	if sample.Host == crashtable.Observer && v.seen.isTable.Load() {
		sample = simos.Sample{}
	}
	isStart := (isReference || v.seen.isApplication.Load()) && time.Unix(0, v.now).Sub(v.worldStart) < crashtable.StartUp
	v.seen.profile.Add(sample, isStart)
	if isStart {
		v.seen.start.Add(sample.Work())
	}
}

// mayAbandon reports whether the run is one of many, whose verdict the test can do without.
func (v *supervisor) mayAbandon() bool { return v.budget.HasBegun() && !isFaultFree(v.Plan) }

func (v *supervisor) hasOutgrownItsHeap() bool {
	live := gcpolicy.LiveHeap()
	v.heap = cmp.Or(v.heap, live)
	return live > v.heap+maxHeapGrowth
}

// halt tries for a while, since a busy goroutine spends much of its time where it cannot be
// stopped.
func (v *supervisor) halt() (sample simos.Sample) {
	for range 20 {
		next, destroyed := v.monitor.Halt(v.end)
		if sample.Host == "" {
			sample = next
		}
		if destroyed || next.Host == "" {
			break
		}
		time.Sleep(time.Millisecond)
	}
	return sample
}

// isStuck also asks for processor time, so that a loaded machine accuses nobody. A loop that was
// found before gets less patience, or shrinking could try no plan.
func (v *supervisor) isStuck(sample simos.Sample) bool {
	patience := v.options.patience()
	v.withPace(func(p *pace) {
		if p.stuck == sample.Goroutine() {
			patience /= 10
		}
	})
	return v.computing >= patience && simos.ProcessorTime()-v.processor >= patience
}

// isOverdue never holds for a given plan: the test needs its verdict. A search needs that of the
// run without faults, but cannot wait for ever. A run that shrinks a failure may take longer than
// any of the search, of which the failure is one.
func (v *supervisor) isOverdue(took time.Duration) (overdue bool) {
	if !v.budget.HasBegun() && v.options.Plan == "" && !v.Rerun { // processor time, as in isStuck
		return min(took, simos.ProcessorTime()-v.processorAtStart) > max(2*v.options.Budget, slowestBaseline)
	}
	if v.budget.IsCutOff() && !v.Rerun && !isFaultFree(v.Plan) {
		return took > time.Second
	}
	if !v.budget.IsSpent() || isFaultFree(v.Plan) {
		return false
	}
	v.withPace(func(p *pace) {
		usual := p.faultFree
		if v.Rerun {
			usual = p.longest
		}
		overdue = took > max(v.options.overrun(), slowFactor*usual)
		if v.test != nil { // other tests are waiting for their turn
			overdue = min(took, simos.ProcessorTime()-v.processorAtStart) > max(v.options.Budget, slowestTest)
		}
	})
	return overdue
}

func (v *supervisor) describe(sample simos.Sample) string {
	const longestPlan = 500 // a listed schedule can have thousands of lines
	text := fmt.Sprintf("seed %d, plan %q", v.Seed, clip.To(strings.TrimSpace(v.Plan.String()), longestPlan))
	if sample.Host != "" {
		text += fmt.Sprintf("; %s was computing at %s", sample.Host, sample.Line())
	}
	if sample.HugeAllocation != "" {
		text += "; " + sample.HugeAllocation
	}
	return text
}
