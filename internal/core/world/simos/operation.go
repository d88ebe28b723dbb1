package simos

import (
	"path"
	"runtime"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// Operation is a lock, channel or atomic operation in the code under test.
type Operation struct {
	// Point is its injection point. It names only the file, so that a plan outlives most edits.
	Point    string
	File     string // without its folder
	Line     int
	Function string
	Library  bool // the file belongs to a dependency of the subject
	// IsOwn is narrower than !Library: it excludes what a test merely imports, such as a driver.
	IsOwn bool
}

// WatchOperations asks watch, once for each Operation, for a function that each goroutine of the
// process calls before it. That function may block, or be nil. A nil watch ends the watching.
// p may be nil.
func (p *Process) WatchOperations(watch func(Operation) func()) {
	if p == nil {
		return
	}
	if watch == nil {
		p.state.Reached = nil
		return
	}
	known := map[uintptr]func(){}
	p.state.Reached = func(pc uintptr) {
		reached, is := known[pc]
		if !is {
			reached = watch(operationAt(pc))
			known[pc] = reached
		}
		if reached != nil {
			reached()
		}
	}
}

func operationAt(pc uintptr) Operation {
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	file := path.Base(frame.File)
	return Operation{
		Point: faultspec.PointSync + file, File: file, Line: frame.Line, Function: path.Base(frame.Function),
		Library: !underTest(frame.Function), IsOwn: !ofLibrary(frame.Function),
	}
}

// Prioritize schedules the goroutines of the process by random priorities. The variant selects
// them, and how often they change. p may be nil.
func (p *Process) Prioritize(variant int) {
	if p != nil {
		periods := []uint64{64, 8, 512}
		p.state.Priorities, p.state.Shuffle = periods[uint(variant)%uint(len(periods))], uint64(variant)
	}
}
