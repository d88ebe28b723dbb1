package simos

import (
	"path"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// Operation is a lock, channel or atomic operation in the code under test.
type Operation struct {
	// Point is its injection point. It names only the file, so that a plan outlives most edits.
	Point    string
	File     string // without its folder
	Line     int
	Function string
	Library  bool // the file belongs to a dependency of the subject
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
	return Operation{
		Point: faultspec.PointSync + file, File: file, Line: frame.Line, Function: path.Base(frame.Function),
		Library: ofLibrary(frame.Function) && !IsSubject(packageOf(frame.Function)),
	}
}

// IsSubject reports whether a package is under test, whatever module the test is in: its module has
// a program that the test runs, or a package that a test file imports.
func IsSubject(importPath string) bool { return subjectModules()[moduleOf(importPath)] }

var subjectModules = sync.OnceValue(func() map[string]bool {
	all := map[string]bool{mainModule: true}
	for _, p := range hooks.Runtime.Packages() {
		if p.Main != nil {
			all[moduleOf(p.Path)] = true
		}
		for imported := range strings.FieldsSeq(p.TestImports) {
			all[moduleOf(imported)] = true
		}
	}
	delete(all, "") // the standard library
	return all
})

var buildInfo = sync.OnceValues(debug.ReadBuildInfo)

func moduleOf(importPath string) (longest string) {
	if info, known := buildInfo(); known {
		for _, m := range append(slices.Clip(info.Deps), &info.Main) {
			if strings.HasPrefix(importPath+"/", m.Path+"/") && len(m.Path) > len(longest) {
				longest = m.Path
			}
		}
	}
	return longest
}

// Prioritize schedules the goroutines of the process by random priorities. The variant selects
// them, and how often they change. p may be nil.
func (p *Process) Prioritize(variant int) {
	if p != nil {
		periods := []uint64{64, 8, 512}
		p.state.Priorities, p.state.Shuffle = periods[uint(variant)%uint(len(periods))], uint64(variant)
	}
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
