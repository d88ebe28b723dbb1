package runtime

// Package variables of isolated processes. The rewriter generates the calls of these functions.

import (
	"internal/abi"
	"unsafe"
)

type simVariable struct {
	name string

	typ    *abi.Type
	owner  int // in simPackages
	pinned bool
	first  func()
}

// Both tables are complete before the first test runs. Index 0 is a variable not yet registered.
var (
	simPackages  []*SimPackage
	simVariables = make([]simVariable, 1)
)

//go:linkname simAddPackage
func simAddPackage(path, imports, testImports, testingFiles, limit string, own, always, tested bool, main func(), steps []func()) {
	simPackages = append(simPackages, &SimPackage{
		Path: path, Imports: imports, TestImports: testImports, TestingFiles: testingFiles, Limit: limit,
		Own: own, Always: always, Tested: tested, Main: main, Steps: steps,
	})
}

//go:linkname simAddGlobal
func simAddGlobal(name string, address any, pinned bool, first func()) uint32 {
	pointer := efaceOf(&address)
	simVariables = append(simVariables,
		simVariable{name, pointer._type.Elem(), len(simPackages) - 1, pinned, first})
	return uint32(len(simVariables) - 1)
}

func simIsolate(p *SimProcess, packages []bool) {
	p.Packages, p.Globals = packages, make([]unsafe.Pointer, len(simVariables))
}

// simGlobal returns the caller's copy of a variable, or nil if it uses the shared one.
//
//go:linkname simGlobal
func simGlobal(index uint32, write bool) unsafe.Pointer {
	p := getg().sim.process
	if p == nil {
		return nil
	}
	if int(index) < len(p.Globals) && p.Globals[index] != nil {
		return p.Globals[index]
	}
	v, isolated := &simVariables[index], p.Globals != nil
	if isolated && p.Packages[v.owner] && !v.pinned {
		p.Globals[index] = newobject(v.typ)
		if v.first != nil {
			simUnwatched(v.first)
		}
		return p.Globals[index]
	}
	if write && simPackages[v.owner].Own {
		p.WroteShared(v.name, v.pinned)
	}
	return nil
}

// simIsPlainVariable reports whether a heap object has the caller's copy of a variable without
// pointers. Go's checkptr accepts any pointer into the original, which code that is translated from
// C relies on.
func simIsPlainVariable(base uintptr) bool {
	p := getg().sim.process
	span := spanOfHeap(base)
	if p == nil || span == nil || !span.spanclass.noscan() {
		return false
	}
	for _, variable := range p.Globals {
		if uintptr(variable)-base < span.elemsize { // a tiny one may not begin its object
			return true
		}
	}
	return false
}

// simProgramsOnly lists, each between spaces, the packages that a test links only to run them as
// programs. A generated file defines it. Their initialization may need a program's arguments and
// environment, so it does not run when the test binary starts.
//
//go:linkname simProgramsOnly
var simProgramsOnly string

// simSkipped is set from a skipped package's first initializer to the end of its initialization.
var simSkipped bool

type simSkip struct{}

// simSkipInit is a package's first initializer. Its panic leaves out the others.
//
//go:linkname simSkipInit
func simSkipInit(path string) bool {
	path = " " + path + " "
	for rest := simProgramsOnly; len(rest) >= len(path); rest = rest[1:] {
		if rest[:len(path)] == path {
			simSkipped = true
			panic(simSkip{})
		}
	}
	return false
}

//go:linkname simSkipping
func simSkipping() bool { return simSkipped }

//go:linkname simRunInit
func simRunInit(f func()) {
	if !simSkipped {
		f()
	}
}

// simInitStep runs a function of a package's initialization.
func simInitStep(f func(), first bool) {
	if first {
		simSkipped = false
		defer func() {
			if simSkipped {
				recover()
			}
		}()
	}
	f()
}
