package simos

// The memory statistics that a test on the realistic machine reads.

import (
	"runtime"
	"unsafe"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// The functions with which a test may measure memory.
const (
	readMemStats = "runtime.ReadMemStats"
	allocsPerRun = "testing.AllocsPerRun"
	readMetrics  = "runtime/metrics"
)

// Figures is called for each reading of the fixed memory figures, counted from 1. It returns what
// to add to those of the memory in use, and to those that only grow.
type Figures func(reading int) (inUse, total uint64)

// HasFixedFigures reports whether a function that measures memory gives a test the same figures in
// each run.
func HasFixedFigures(function string) bool { return function != readMetrics }

// measuring is hooks.SimProcess.Measuring. The real figures include the work of parallel runs. A
// test that reads them itself may assert something about them, whereas other code usually just
// exports them.
func (p *Process) measuring(function string) (replaces bool) {
	// maxMeasurements ends a test that waits for the figures to change.
	const maxMeasurements = 1000
	if p.booting || p.control.Meter.isAtWork() {
		return false
	}
	lines := Sources(callers())
	isInTestFile := len(lines) > 0 && lines[0].InTest
	if function != allocsPerRun && !isInTestFile {
		p.kernel.NotSimulated(function, function+" describes the real test binary, with all its runs")
		return false
	}
	p.measurements++
	if p.measurements > maxMeasurements {
		hooks.Runtime.Current().Died(hooks.SimDeath{Misuse: function + ", which measures the real machine"})
		p.halt()
	}
	if HasFixedFigures(p.measured) {
		p.measured = function
	}
	if p.onMeasuring != nil {
		p.onMeasuring(function)
	}
	p.setFigures(function)
	return HasFixedFigures(function)
}

func (p *Process) setFigures(function string) {
	var inUse, total uint64
	if p.control.Figures != nil {
		inUse, total = p.control.Figures(p.measurements)
	}
	p.state.AllocsPerRun = total
	switch {
	case function != readMemStats:
	case p.control.Meter != nil:
		p.state.MemStats = unsafe.Pointer(p.control.Meter.read())
	default:
		p.state.MemStats = unsafe.Pointer(fixedMemStats(inUse, total))
	}
}

// fixedMemStats describes a small heap. Few figures are zero, since tests divide by them.
func fixedMemStats(inUse, total uint64) *runtime.MemStats {
	const size, objects = 1 << 20, 1 << 10
	return &runtime.MemStats{
		Alloc: size + inUse, HeapAlloc: size + inUse, HeapInuse: size + inUse, HeapObjects: objects + inUse,
		Sys: 8*size + inUse, HeapSys: 4*size + inUse, HeapIdle: 3*size + inUse,
		StackInuse: size + inUse, StackSys: size + inUse, NextGC: 4*size + inUse,
		TotalAlloc: 2*size + total, Mallocs: 2*objects + total, Frees: objects + total, HeapReleased: total,
		NumGC: 1 + uint32(total), NumForcedGC: uint32(total), LastGC: total, PauseTotalNs: total,
		EnableGC: true,
	}
}
