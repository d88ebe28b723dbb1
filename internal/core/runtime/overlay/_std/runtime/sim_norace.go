//go:build !race

package runtime

import "unsafe"

type (
	simRaceState struct{}
	simStamps    struct{}
	simMarks     struct{}
	simRaceWorld struct{}
)

func simRaceHooks() *SimRaceHooks          { return nil }
func simRaceAdopt(child, parent *g)        {}
func simAllocated(unsafe.Pointer, uintptr) {}
func simRaceForget(*g)                     {}
func simRaceTimer(*g, *timer)              {}
func simRaceBegin()                        {}
func simRaceSettle(*g)                     {}
func simRaceLeave()                        {}
func simTrustsPointer() bool               { return false }
func simRaceEnd(*simWorld)                 {}
func simUnwatched(run func())              { run() }
func SimMayPool(item any) (keep bool)      { return true }
func SimUnpooled(item any)                 {}
func SimAccessBuffer([]byte, bool)         {}
