package overlay

// The edits that lead the calls of -race to the simulation's own detector, in
// _std/runtime/sim_race.go. Builds without the flag compile little of this.

import (
	"fmt"
	"strings"
)

// raceArchitectures have frame pointers, from which the detector takes stacks.
var raceArchitectures = []string{"amd64", "arm64"}

func raceEdits() map[string][]edit {
	const entryPoints = `((?:[Rr]ace)(?:[Rr]ead|[Ww]rite)(?:[Rr]ange|pc)?|racefunc(?:enter|exit))\b`
	synchronize := func(function, effect string) edit {
		return prologue(function, "if simSynchronize(gp, addr, "+effect+") { return }")
	}
	all := map[string][]edit{
		"runtime/race.go": {
			// ThreadSanitizer's entry points are renamed, so that ours get the compiler's calls.
			{`(?m)^func ` + entryPoints, "func tsan${1}", 12},
			{`(linkname abigen_\w+ sync/atomic\.)`, "${1}tsan", anyTimes},
			// It would take each change of turn for synchronization, so we judge a simulation.
			prologue("racereadrangepc", "if simTakes(addr, sz, 0) { return }"),
			prologue("racewriterangepc", "if simTakes(addr, sz, simWrites) { return }"),
			synchronize("raceacquireg", "simAcquires"), synchronize("racereleaseg", "simReleases"),
			synchronize("racereleaseacquireg", "simAcquires|simReleases"), synchronize("racereleasemergeg", "simMerges"),
			prologue("raceacquirectx", "simAcquireOutside(racectx, addr)"),
			// Resetting memory that it has never seen is wasted time.
			prologue("racemalloc", "if !simMustReset(p, sz) { return }"),
			prologue("racefree", "if !simMustFree(p, sz) { return }"),
			// The goroutines of a simulation share the context of its first.
			replace("if gp.raceignore == 0", "§ && simOf(gp) == nil").repeated(2),
			prologue("racegoend", "if getg().sim.id != 0 { return }"),
		},
		// As racegoend: a simulated goroutine needs no context of its own.
		"runtime/proc.go": {replace("newg.racectx = racegostart(callerpc)",
			"if newg.sim.id != 0 { newg.racectx = simOf(newg).main.ptr().racectx } else { § }")},
		// A new object must not inherit the accesses to its address, so arenas record allocations.
		"runtime/malloc.go": {replace("racemalloc(x, size-asanRZ)", "§; simAllocated(x, size-asanRZ)")},
		"runtime/mheap.go":  {{`(type heapArena struct \{\s+_ sys.NotInHeap)`, "${1}; simStamps simStamps; simMarks simMarks", 1}},
		"runtime/checkptr.go": { // -race turns these checks on, and they slow reflect down
			prologue("checkptrAlignment", "if simTrustsPointer() { return }"),
			prologue("checkptrArithmetic", "if simTrustsPointer() { return }"),
			replace(`throw("checkptr: pointer arithmetic result`, "if simIsPlainVariable(base) { return }; §"),
		},
		"runtime/time.go": { // what a timer does happens after it was set
			replace("gp.sim.process = t.simProcess", "§; simRaceTimer(gp, t)"),
			replace("gp.sim.process = nil", "§; simRaceTimer(gp, nil)"),
		},
		// watchedAtomics replaces these declarations.
		"sync/atomic/doc.go":    {{`\A//.*`, "//go:build !race", 1}},
		"sync/atomic/doc_64.go": {replace("//go:build ", "§!race && ")},
	}
	for _, architecture := range raceArchitectures { // the same renaming as in race.go
		all["runtime/race_"+architecture+".s"] = []edit{
			{`runtime·` + entryPoints, "runtime·tsan${1}", anyTimes},
			replace("sync∕atomic·", "§tsan").repeated(anyTimes),
		}
	}
	return all
}

// watchedAtomics returns the functions of package sync/atomic for -race. Each calls its original
// or the plain operation, and then tells the simulation.
func watchedAtomics() string {
	var out strings.Builder
	out.WriteString("//go:build race\n\npackage atomic\n\nimport (plain \"internal/runtime/atomic\"; \"runtime\"; \"unsafe\")\n")
	for _, f := range atomicFunctions() {
		if f.typeName == "Pointer" && f.operation != "Load" { // the runtime's, which calls that of Uintptr
			fmt.Fprintf(&out, "func %s%s\n", f.name(), f.signature())
			continue
		}
		noescape, assign, result := "//go:noescape\n", "r = ", "r"
		if f.typeName == "Pointer" {
			noescape = ""
		}
		declare := "var r " + f.goType(f.result) + "; "
		if f.result == "" {
			declare, assign, result = "", "", ""
		}
		stores := fmt.Sprint(f.operation != "Load")
		if f.operation == "CompareAndSwap" {
			stores = "r"
		}
		if f.typeName == "Uintptr" {
			fmt.Fprintf(&out, "//go:linkname %s\n", f.name())
		}
		fmt.Fprintf(&out, "%sfunc tsan%s%s\n//go:nosplit\n//go:nocheckptr\nfunc %[2]s%[3]s { ", noescape, f.name(), f.signature())
		fmt.Fprintf(&out, "%sp := unsafe.Pointer(addr); if runtime.SimPlainAtomic(p, %t) { %s%s } else { %[3]stsan%[5]s(addr, %s) }; ",
			declare, f.operation != "Load", assign, f.plainCall(), f.name(), f.arguments())
		fmt.Fprintf(&out, "runtime.SimAtomic(p, %t, %s); return %s }\n", f.operation != "Store", stores, result)
	}
	return out.String()
}

// plainCall returns the operation on p as a call of internal/runtime/atomic. The race architectures
// have 64 bits.
func (f atomicFunction) plainCall() string {
	if f.typeName == "Pointer" {
		return "plain.Loadp(p)"
	}
	bits := "64"
	if strings.HasSuffix(f.typeName, "32") {
		bits = "32"
	}
	call := map[string]string{
		"Load": "T((*plain.Uint§)(p).Load())", "Store": "(*plain.Uint§)(p).Store(uint§(v))",
		"Swap": "T((*plain.Uint§)(p).Swap(uint§(v)))", "Add": "T((*plain.Uint§)(p).Add(int§(v)))",
		"And": "T(plain.And§((*uint§)(p), uint§(v)))", "Or": "T(plain.Or§((*uint§)(p), uint§(v)))",
		"CompareAndSwap": "(*plain.Uint§)(p).CompareAndSwap(uint§(old), uint§(v))",
	}[f.operation]
	return f.goType(strings.ReplaceAll(call, "§", bits))
}
