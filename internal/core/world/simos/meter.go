package simos

// Measured memory figures, for a control run. They are slow to get, and differ from run to run.

import (
	"runtime"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// Meter gives the test of one run the figures of the real runtime, with the times of the simulation.
type Meter struct {
	// Corrects leaves out the memory of the harness. Then the amounts are as in go test, but no
	// longer agree with each detail, such as the size classes.
	Corrects bool

	process *Process
	// atWork keeps the Meter from measuring itself.
	atWork bool
	stack  [32]uintptr
	// bytes is what the test has allocated. Its objects are in hooks.SimProcess.Mallocs.
	bytes uint64
	// start is from before the process. first is the test's first reading, less its allocations.
	start, first, latest runtime.MemStats
	// collections counts those that have a virtual time in ends, and lastEnd is the latest.
	collections uint32
	ends        [256]uint64
	lastEnd     uint64
	// inaccurateFrom is the number of the first reading that could not be corrected, or 0.
	inaccurateFrom int
}

// An accurate reading may include some memory of the harness, since a correct test has to allow for
// as much in go test.
const (
	// toleranceBefore the first reading is like what earlier tests leave behind.
	toleranceBefore = 1 << 20
	// toleranceBetween readings is what the runtime allocates for a few threads.
	toleranceBetween = 16 << 10
)

// IsAccurate reports whether so many of the test's readings were as good as those in go test.
func (m *Meter) IsAccurate(readings int) bool {
	return m.inaccurateFrom == 0 || m.inaccurateFrom > readings
}

func (m *Meter) giveUpAt(reading int) {
	if m.inaccurateFrom == 0 {
		m.inaccurateFrom = reading
	}
}

// attach does nothing if m is nil.
func (m *Meter) attach(p *Process) {
	if m == nil {
		return
	}
	*m = Meter{Corrects: m.Corrects, process: p}
	m.readReal(&m.start)
	if m.Corrects {
		p.state.Counting = m.counting
	}
}

func (m *Meter) isAtWork() bool { return m != nil && m.atWork }

func (m *Meter) readReal(stats *runtime.MemStats) {
	m.atWork = true
	runtime.ReadMemStats(stats)
	m.atWork = false
}

// counting is hooks.SimProcess.Counting.
func (m *Meter) counting(bytes uintptr) {
	// maxCounted bounds the time for looking at stacks.
	const maxCounted = 2 << 20
	state := &m.process.state
	if m.atWork {
		return
	}
	if m.process.booting || !m.isCalledByHarness() {
		state.Mallocs++
		m.bytes += uint64(bytes)
	}
	if state.Mallocs > maxCounted {
		state.Counting = nil
		m.giveUpAt(m.process.measurements + 1)
	}
}

func (m *Meter) isCalledByHarness() bool {
	const ownFrames = 3
	m.atWork = true
	defer func() { m.atWork = false }()
	depth := hooks.Runtime.Callers(ownFrames, m.stack[:])
	return worksForHarness(m.stack[:depth])
}

func (m *Meter) read() *runtime.MemStats {
	m.readReal(&m.latest)
	m.useVirtualTimes(&m.latest)
	if m.Corrects {
		m.omitHarness(&m.latest)
		m.omitStart(&m.latest)
	}
	return &m.latest
}

// useVirtualTimes lets the collections since the last reading end just now.
func (m *Meter) useVirtualTimes(stats *runtime.MemStats) {
	now := uint64(virtualNow())
	for ; m.collections < stats.NumGC; m.collections++ {
		later := uint64(stats.NumGC - 1 - m.collections)
		m.lastEnd = max(m.lastEnd+1, now-later)
		m.ends[int(m.collections)%len(m.ends)] = m.lastEnd
	}
	stats.LastGC = m.lastEnd
	stats.PauseEnd = m.ends
}

// omitHarness subtracts what the harness has allocated since the first reading.
func (m *Meter) omitHarness(stats *runtime.MemStats) {
	bytes := stats.TotalAlloc - m.bytes
	objects := stats.Mallocs - m.process.state.Mallocs
	if m.first.Sys == 0 {
		m.first = runtime.MemStats{Sys: stats.Sys, NumGC: stats.NumGC, TotalAlloc: bytes, Mallocs: objects}
	}
	if int64(m.first.TotalAlloc-m.start.TotalAlloc) > toleranceBefore {
		m.giveUpAt(m.process.measurements)
	}
	bytes -= m.first.TotalAlloc
	objects -= m.first.Mallocs
	stats.TotalAlloc -= bytes
	stats.Mallocs -= objects

	// After a collection, nothing says how much of that is still in use.
	switch {
	case stats.NumGC == m.first.NumGC:
		stats.HeapAlloc -= bytes
		stats.HeapInuse -= bytes
		stats.HeapObjects -= objects
	case int64(bytes) > toleranceBetween:
		m.giveUpAt(m.process.measurements)
	}
}

// omitStart replaces what the binary had before the process with about what a new binary has.
func (m *Meter) omitStart(stats *runtime.MemStats) {
	const bytes, objects = 128 << 10, 256
	since := func(figure, start, fresh uint64) uint64 { return max(figure+fresh, start) - start }
	stats.TotalAlloc = since(stats.TotalAlloc, m.start.TotalAlloc, bytes)
	stats.HeapAlloc = since(stats.HeapAlloc, m.start.HeapAlloc, bytes)
	stats.Alloc = stats.HeapAlloc
	stats.HeapInuse = since(stats.HeapInuse, m.start.HeapAlloc, bytes) // the test fills its gaps
	stats.HeapIdle = stats.HeapSys - stats.HeapInuse
	stats.Mallocs = since(stats.Mallocs, m.start.Mallocs, objects)
	stats.HeapObjects = since(stats.HeapObjects, m.start.HeapObjects, objects)
	stats.Frees = since(stats.Frees, m.start.Frees, 0)
	stats.NumForcedGC -= m.start.NumForcedGC
}

// author says whose code a frame is.
type author uint8

const (
	standardLibrary author = iota
	theHarness
	theUser
)

var authors sync.Map // author by program counter

// worksForHarness judges by the innermost frame outside the standard library.
func worksForHarness(stack []uintptr) bool {
	for _, pc := range stack {
		if author := authorAt(pc); author != standardLibrary {
			return author == theHarness
		}
	}
	return false
}

func authorAt(pc uintptr) author {
	if known, cached := authors.Load(pc); cached {
		return known.(author)
	}
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	found := theUser
	switch {
	case strings.HasPrefix(frame.Function, module+"internal/"), strings.HasPrefix(frame.Function, module+"simtest."):
		found = theHarness
	case ofStd(frame), strings.HasSuffix(frame.File, "<autogenerated>"):
		found = standardLibrary
	}
	authors.Store(pc, found)
	return found
}
