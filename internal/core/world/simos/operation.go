package simos

import (
	"path"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// Operation is a lock, channel or atomic operation in the code under test.
type Operation struct {
	// Point is its injection point. It names only the file, so that a plan outlives most edits.
	Point   string
	File    string // without its folder
	Line    int
	Library bool // the file belongs to a dependency
}

// OnOperation sets a function that each goroutine of the process calls before an Operation. It may
// block. p may be nil.
func (p *Process) OnOperation(reached func(Operation)) {
	if p == nil {
		return
	}
	known := map[uintptr]Operation{}
	p.state.Reached = func(pc uintptr) {
		operation, is := known[pc]
		if !is {
			operation = operationAt(pc)
			known[pc] = operation
		}
		reached(operation)
	}
}

func operationAt(pc uintptr) Operation {
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	file := path.Base(frame.File)
	return Operation{Point: faultspec.PointSync + file, File: file, Line: frame.Line, Library: ofLibrary(frame.Function)}
}

// mainModule is the path of the module under test, or "" if it is not known.
var mainModule = func() string {
	if info, known := debug.ReadBuildInfo(); known {
		return info.Main.Path
	}
	return ""
}()

// ofLibrary goes by the name of a function. Its file says nothing: a dependency may be vendored, or
// copied for the rewriter.
func ofLibrary(function string) bool {
	return mainModule != "" && !slices.ContainsFunc([]string{"/", ".", "_test."}, func(next string) bool {
		return strings.HasPrefix(function, mainModule+next)
	})
}
