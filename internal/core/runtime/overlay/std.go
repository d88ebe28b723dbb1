package overlay

import (
	"embed"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// added holds the files that the overlay adds to the standard library. The edits only call them.
//
//go:embed all:_std
var added embed.FS

// stdFiles returns the overlay of a toolchain: contents by path.
func stdFiles(goroot, goVersion string) (map[string]string, error) {
	if err := checkRelease(goVersion); err != nil {
		return nil, err
	}
	root := filepath.Join(goroot, "src")
	shared := strings.Replace(hooks.Source, "package hooks", "package runtime", 1)
	files := map[string]string{
		filepath.Join(root, "runtime", "sim_types.go"):       shared,
		filepath.Join(root, "sync", "atomic", "sim.go"):      preemptibleAtomics(),
		filepath.Join(root, "sync", "atomic", "sim_race.go"): watchedAtomics(),
	}
	all := stdEdits()
	maps.Copy(all, systemEdits())
	maps.Copy(all, networkEdits())
	maps.Copy(all, statementEdits())
	additions := []map[string][]edit{
		mapEdits(), guardEdits(), raceEdits(), linknameEdits(),
		stressEdits(), switchEdits(), machineEdits(), costlyEdits(),
	}
	for _, more := range additions {
		for name, edits := range more {
			all[name] = slices.Concat(all[name], edits)
		}
	}
	for name, edits := range all {
		text, err := patch(root, name, edits)
		if err != nil {
			return nil, fmt.Errorf("it does not fit %s: %w. %s", goVersion, err, pinAdvice)
		}
		files[filepath.Join(root, name)] = text
	}
	return files, fs.WalkDir(added, "_std", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := added.ReadFile(name)
		files[filepath.Join(root, strings.TrimPrefix(name, "_std"))] = string(text)
		return err
	})
}

var importSys = imports("simsys", "internal/runtime/sys")

// preemptMethods lets the scheduler switch goroutines before each exported method of the types.
func preemptMethods(types string) []edit {
	return []edit{importRuntime, importSys, {
		`(?m)^func \(\w+ \*(?:` + types + `)\) [A-Z].*?\{`,
		"${0} simrt.SimPreempt(simsys.GetCallerPC());", anyTimes,
	}}
}

// reportToSimulation lets a simulation take what its code logs on a test, and its failures.
func reportToSimulation() (edits []edit) {
	const line, formatted = "fmt.Sprintln(args...)", "fmt.Sprintf(format, args...)"
	for _, method := range []struct {
		name, message string
		failed, fatal bool
	}{
		{"Log", line, false, false}, {"Logf", formatted, false, false},
		{"Error", line, true, false}, {"Errorf", formatted, true, false}, {"Fail", `""`, true, false},
		{"Fatal", line, true, true}, {"Fatalf", formatted, true, true}, {"FailNow", `""`, true, true},
	} {
		edits = append(edits, prologue("(c *common) "+method.name, fmt.Sprintf(
			"if c.simulated() && c.simReport(%s, %t, %t) { return }", method.message, method.failed, method.fatal)))
	}
	return edits
}

// linknameEdits cover the clocks and random numbers that libraries reach with go:linkname. The
// runtime needs the real functions, so these get other symbols, and sim_linkname.go takes theirs.
func linknameEdits() map[string][]edit {
	moved := func(function string) edit {
		return edit{`(?m)^//go:linkname ` + function + `$`, "${0} runtime.real_" + function, 1}
	}
	now := []edit{replace("linkname time_now time.now", "linkname time_now time.realNow")}
	all := map[string][]edit{
		"runtime/rand.go": {
			moved("cheaprand"), moved("cheaprand64"), moved("cheaprandn"),
			prologue("legacy_fastrand", "if SimOn() { return simLinkedRand32() }"),
			prologue("legacy_fastrandn", "if SimOn() { return simLinkedRandN(n) }"),
			prologue("legacy_fastrand64", "if SimOn() { return simLinkedRand() }"),
		},
		"runtime/time_nofake.go": {moved("nanotime")},
		"runtime/timeasm.go":     now,
		"runtime/timestub.go":    now,
		// These two would bypass the hook for system calls, through the vDSO.
		"runtime/vgetrandom_linux.go": {prologue("vgetrandom", "if SimIntercepts() { return -1, false }")},
		"syscall/asm_linux_amd64.s":   {replace("TEXT ·gettimeofday(", "TEXT ·realGettimeofday(")},
		"syscall/syscall_linux_amd64.go": { // its directive moves to our function
			replace("//go:linkname gettimeofday\nfunc gettimeofday(", "//\nfunc realGettimeofday("),
		},
	}
	for _, platform := range []string{"linux_amd64", "windows_386", "windows_amd64", "windows_arm64"} {
		all["runtime/time_"+platform+".s"] = []edit{replace("TEXT time·now", "TEXT time·realNow")}
	}
	return all
}

func stdEdits() map[string][]edit {
	const preempt = "simPreemptChannel(sys.GetCallerPC())"
	// sync/sim.go wraps the renamed methods.
	renameLocks := edit{`(func \(\w+ \*(?:RW)?Mutex\) )((?:Try)?R?(?:Lock|Unlock)\()`, "${1}real${2}", 0}
	// The runtime yields when the collector needs it, which must not change the seeded order.
	keepTurn := replace("\tGosched()", "\tmcall(gosched_m)").repeated(anyTimes)
	seeded := replace("runtime_rand runtime.rand", "runtime_rand runtime.SimRand")
	const readsSeededBytes = "if simrt.SimOn() { simrt.SimReadRandom(b); return }"
	return map[string][]edit{
		"runtime/runtime2.go": {
			replace("bubble  *synctestBubble", "§; sim simState"), // a goroutine's process and turn
			// Two new ways to wait. Both count as idle, or the bubble would never move on.
			replace("var waitReasonStrings = [...]string{",
				`§ waitReasonSimTurn: "turn", waitReasonSimLock: SimMutexWait,`),
			replace("var isIdleInSynctest = [len(waitReasonStrings)]bool{",
				"§ waitReasonSimTurn: true, waitReasonSimLock: true,"),
		},
		"runtime/synctest.go": {
			replace("type synctestBubble struct {", "§ sim simWorld"), // the scheduler's state
			// When the running goroutine blocks, the seed picks the next, before time advances.
			prologue("(bubble *synctestBubble) maybeWakeLocked",
				"if next := bubble.simPick(); bubble.sim.picked != 0 { return next }"),
		},
		"runtime/proc.go": {
			keepTurn,
			replace("fn := main_main", "simRefuseProduction(); §"), // only tests may use the patch
			// A loop that yields may be polling, so virtual time has to pass in it.
			prologue("Gosched", "if SimOn() { simGosched(); return }"),
			prologue("ready", "if simQueue(gp) { return }"), // a woken goroutine awaits its turn
			// Passing the turn on wakes no other thread, which would be slow.
			replace("runqput(mp.p.ptr(), gp, next)", "if simHandOff(gp) { §; releasem(mp); return }; §"),
			// A new goroutine awaits its turn too, and belongs to the process of its parent.
			replace("newg := newproc1(fn, gp, pc, false, waitReasonZero)",
				"if simOf(gp) != nil { ready(newproc1(fn, gp, pc, true, waitReasonSimTurn), 0, true); return }; §"),
			replace("newg.bubble = callergp.bubble", "§; simAdopt(newg, callergp)"),
			// A crash ends goroutines without their deferred functions.
			{`(?s)\nfunc execute\(.*?casgstatus\(gp, _Grunnable, _Grunning\)`,
				"${0}; if gp.sim.doomed { simDestroy(gp) }", 1},
			prologue("gdestroy", "simForget(gp)"), // Go reuses a goroutine's structure
			// A package that only linked programs need is initialized by them, not by the test.
			{`(?s)(\nfunc doInit1\(.*?\t\t\t)f\(\)`, "${1}simInitStep(f, i == 0)", 1},
		},
		"runtime/debug.go": { // pools that are sized by the cores must replay on any machine
			prologue("GOMAXPROCS", "if SimCurrent() != nil { return simProcs(n) }"),
			prologue("NumCPU", "if SimCurrent() != nil { return 4 }"),
			// The real count includes other processes and parallel runs.
			prologue("NumGoroutine", "if simMortal() { return simGoroutines() }"),
		},
		// Memory statistics are real, so they can explain why two runs differ.
		"runtime/mstats.go":  {prologue("ReadMemStats", `if SimMeasuring("runtime.ReadMemStats") { simFixedMemStats(m); return }`)},
		"runtime/metrics.go": {prologue("readMetrics", `SimMeasuring("runtime/metrics")`)},
		"runtime/malloc.go": {
			// A huge allocation must end its process, not the test binary.
			prologue("mallocgcLarge", "simAllocating(size)"),
			// A neighbour in a shared block would keep a leaked mutex reachable.
			prologue("mallocgc", "if simOwnBlock(size, typ) { size = maxTinySize }"),
		},
		"runtime/malloc_generated.go": { // the compiler bypasses mallocgc for tiny objects
			prologue("mallocgcTinySC2", "if simOwnBlock(size, typ) { return mallocgc(maxTinySize, typ, true) }"),
		},
		// Runs touch a large heap at random, so with small pages they miss the TLB all the time.
		"runtime/mem_linux.go": {{`(?s)(\nfunc sysMapOS\(.*?)(if debug.disablethp != 0)`, "${1}sysHugePageOS(v, n); ${2}", 1}},
		"runtime/mgc.go": {
			keepTurn,
			prologue("GC", "if w := simOf(getg()); w != nil { w.weaken(); defer w.strengthen() }"),
			// Here and in mgcmark.go, Go's leak detection judges only the goroutines that a
			// simulation suspects, and leaves their status alone so that a crash can end them.
			prologue("(gp *g) isMaybeRunnable", "if gp.bubble != nil { return gp.simMayWake() }"),
			replace("gp.waitreason.isSyncWait()", "§ || gp.simSuspectAtSync()").repeated(2),
			replace("gp.waitreason.isChanWait()", "§ || gp.simSuspectAtChannel()").repeated(2),
			replace("casgstatus(gp, _Gwaiting, _Gleaked)", "if gp.bubble != nil { gp.sim.unreachable = true } else { § }"),
		},
		"runtime/mgcmark.go": {prologue("(gp *g) internalBlocked", "if gp.bubble != nil { return !gp.sim.suspect }")},
		"runtime/pprof/pprof.go": { // a process's profile has its own leaks
			replace("count: runtime_goroutineleakcount,", "count: simLeakCount,"),
			prologue("writeGoroutineLeak", "if runtime.SimMayLeak() { return simWriteLeaks(w, debug) }"),
		},
		"runtime/chan.go": {
			// A wait for a channel that another process has made is no deadlock of this one.
			replace("bubble   *synctestBubble", "§; simMaker int; simInSynctest bool"),
			replace("c.bubble = b", "§; if p := SimCurrent(); p != nil { c.simMaker = p.PID; c.simInSynctest = simMakesInSynctest() }"),
			// A channel that crosses the simulation's edge must not abort or hang the test binary.
			replace("c.bubble != nil && getg().bubble != c.bubble", "§ && simCrossing(c)").repeated(5),
			replace("mysg := acquireSudog()", "simCheckWait(c); §").repeated(2),
			// Schedules may switch goroutines before each operation.
			prologue("chansend1", preempt), prologue("chanrecv1", preempt),
			prologue("chanrecv2", preempt), prologue("closechan", preempt),
			prologue("selectnbsend", preempt), prologue("selectnbrecv", preempt),
		},
		"runtime/select.go": {
			importSys,
			prologue("selectgo", "simPreemptChannel(simsys.GetCallerPC())"), // as in chan.go
			replace("getg().bubble != cas.c.bubble", "§ && simCrossing(cas.c)"),
			// The seed chooses among the cases that are ready.
			replace("cheaprandn(uint32(norder + 1))", "simTie() % uint32(norder+1)"),
			// Waiting for a channel from outside would stop virtual time.
			replace("nextp = &gp.waiting",
				"if !allSynctest && simMortal() { selunlock(scases, lockorder); SimMisuse(simForeignChannel) }; §"),
		},
		"runtime/sema.go": { // name the cause, where synctest would abort or hang
			replace(`fatal("semaphore wake of`, `SimMisuse("a Cond that a parallel run uses too"); §`).repeated(2),
			prologue("sync_runtime_SemacquireWaitGroup",
				`if !synctestDurable { SimMisuse("a WaitGroup in a package variable") }`),
		},
		"runtime/time.go": {
			// A timer's function runs in the process that made the timer.
			replace("type timer struct {", "§ simProcess *SimProcess"),
			replace("t := new(timeTimer)", "§; t.simProcess = SimCurrent()"),
			replace("gp.bubble = bubble", "§; gp.sim.process = t.simProcess"),
			replace("gp.bubble = nil", "§; gp.sim.process = nil"),
			// A very short ticker would keep a run from ending after its process was halted.
			replace("// Leave in heap but adjust next time to fire.", "if p := t.simProcess; p != nil && p.Halted { t.period = 1e15 }; §"),
			// Reads of the clock reveal a loop that polls, and each process has its own wall clock.
			prologue("time_runtimeNano", "simCount()"),
			replace("sec = bubble.now / ", "if bubble.sim.on { simCount(); return simNow(bubble) }; §"),
			// A timer gets its tie-breaker when it is made: select would do it in address order.
			replace("t.rand = cheaprand()", "if !SimOn() { § }"),
			replace("t.isFake = true", "§; t.rand = simTie()").repeated(2),
		},
		"runtime/panic.go": { // a panic or a fatal error ends one process, not the test binary
			replace("preprintpanics(&p)", "simPanicked(e); §"),
			prologue("sync_fatal", "SimDie(SimDeath{Panic: s})"),
			prologue("internal_sync_fatal", "SimDie(SimDeath{Panic: s})"),
			prologue("maps_fatal", `SimMisuse("a map that a parallel run uses too")`),
		},

		// A wait for a real mutex is not idle to synctest, and a crash could not release it.
		"sync/mutex.go": {renameLocks.repeated(3)},
		"sync/rwmutex.go": {
			renameLocks.repeated(6), {`(\n\tw +)Mutex`, "${1}realMutex", 1},
			importSys, replace("(r).RLock()", "(r).simRLock(simsys.GetCallerPC())"),
		},
		// Schedules may switch goroutines wherever they synchronize.
		"sync/map.go":  preemptMethods("Map"),
		"sync/once.go": preemptMethods("Once"),
		"sync/cond.go": preemptMethods("Cond"),
		"sync/waitgroup.go": append(preemptMethods("WaitGroup"),
			// Cleanup code must not wait for goroutines that ended with their simulation.
			replace("sema  uint32", "§; simulated bool"),
			prologue("(wg *WaitGroup) Add", "if wg.simAbandoned() { return }"),
			prologue("(wg *WaitGroup) Wait", "if wg.simAbandoned() { return }"),
		),
		// Lock-free code needs switches too.
		"sync/atomic/type.go":  preemptMethods("Bool|U?[Ii]nt(?:32|64)"),
		"sync/atomic/value.go": preemptMethods("Value"),
		"sync/pool.go": { // pooled timers and channels must stay in their process
			prologue("(p *Pool) Put", "if own := p.sim(); own != nil { own.put(x); return }"),
			prologue("(p *Pool) Get", "if own := p.sim(); own != nil { return own.get(p.New) }"),
		},
		// A process's t.Error is a finding of its run, and a program behaves as it is shipped.
		"testing/testing.go": append(reportToSimulation(), prologue("Testing", "if simInProgram() { return false }")),
		// The function runs in the process that registered it, whoever cancels.
		"context/context.go": {prologue("AfterFunc", "f = simBind(f)")},
		"time/zoneinfo.go": { // each process has its own local time zone
			importRuntime,
			prologue("(l *Location) get", "if p := simrt.SimCurrent(); l == &localLoc && p != nil && p.Zone != nil "+
				"{ return p.Zone.(*Location) }"),
		},
		// A simulated monotonic reading must not depend on when the test binary started.
		"time/time.go": {replace("mono -= startNano", "if !runtimeIsBubbled() { § }")},

		// Random numbers follow the seed, also those of a generator that was made outside the run.
		"math/rand/rand.go": {seeded},
		"math/rand/rng.go": { // as math/rand/v2/sim.go
			importRuntime, replace("type rngSource struct {", "§ simOwner uint64; simState [1]byte"),
			prologue("(rng *rngSource) Seed", "rng.simOwner = simrt.SimID()"),
			prologue("(rng *rngSource) Uint64", "if simrt.SimOn() && simrt.SimID() != rng.simOwner "+
				"{ simrt.SimAccessBuffer(rng.simState[:], true); return simrt.SimRand() }"),
		},
		"math/rand/v2/rand.go":    {seeded, prologue("New", "src = simWrap(src)")},
		"hash/maphash/maphash.go": {importRuntime, replace("s = randUint64()", "s = simrt.SimSeed(randUint64())")},

		// Each process orders its own UUIDs.
		"uuid/uuid.go": {{`(if |<= |= |\t)(v7last\w+)( [=>+{])`, `${1}*simOwn("${2}", &${2})${3}`, 5}},
		// The wording of an error would be drawn once for each start of the test binary.
		"encoding/json/v2/errors.go": {replace(`{"cannot": {}, "unable to": {}}`, `{"cannot": {}}`)},

		// A simulation never reads the operating system's random bytes.
		"crypto/internal/sysrand/rand.go": {importRuntime, prologue("Read", readsSeededBytes)},

		// The simulation answers for hosts that are handlers, not processes.
		"net/http/roundtrip.go": {replace("return t.roundTrip(req)", "return t.simRoundTrip(req)")},
		"net/http/server.go": {
			// Each process has its own DefaultServeMux.
			prologue("(mux *ServeMux) register", "mux = mux.simOwn()"),
			prologue("(mux *ServeMux) ServeHTTP", "mux = mux.simFor(r)"),
			replace("func (mux *ServeMux) Handler(", "§r *Request) (h Handler, pattern string) "+
				"{ return mux.simFor(r).simHandler(r) }; func (mux *ServeMux) simHandler("),
			// The server would swallow a handler's panic, which is a finding.
			prologue("(sh serverHandler) ServeHTTP", "if simProcess() { defer simReportPanic(rw) }"),
		},
		"net/http/httptest/server.go": { // a network in memory would get no faults
			importRuntime,
			replace("type Server struct {", "§ sim simServer"),
			replace("t.Cleanup(func() {", "s.sim.owner = simrt.SimCurrent(); §"),
			replace("s.fakeListener = nettest.NewListener()", "if s.simServe(tr) { return }; §"),
			replace("if s.fakeListener != nil {", "s.sim.close(); §"),
		},
		"net/http/transport.go": {
			// Processes that share a Transport must not share its connections.
			replace("type Transport struct {", "§ sim simOwner"),
			prologue("(t *Transport) CloseIdleConnections", "t = t.simOwn()"),
			// HTTP/2 registers its scheme while simOwn clones the Transport.
			prologue("(t *Transport) RegisterProtocol", `if scheme != "https" && simProcess() { t = t.simOwn() }`),
			// The machine's proxy does not exist in a simulation.
			prologue("ProxyFromEnvironment", "if simProcess() { return nil, nil }"),
		},
	}
}
