package overlay

import (
	"embed"
	"fmt"
	"go/version"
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

// releases are those on which the overlay is tested. It relies on more of the runtime than its
// patterns can check, so it refuses others.
var releases = []string{"go1.26", "go1.27"}

// stdFiles returns the overlay of a toolchain: contents by path.
func stdFiles(goroot, goVersion string) (map[string]string, error) {
	release := version.Lang(strings.Fields(goVersion)[0])
	if !slices.Contains(releases, release) {
		return nil, fmt.Errorf("it supports %s, not %s", strings.Join(releases, " and "), goVersion)
	}
	root := filepath.Join(goroot, "src")
	shared := strings.Replace(hooks.Source, "package hooks", "package runtime", 1)
	files := map[string]string{
		filepath.Join(root, "runtime", "sim_types.go"):       shared,
		filepath.Join(root, "sync", "atomic", "sim.go"):      preemptibleAtomics(),
		filepath.Join(root, "sync", "atomic", "sim_race.go"): watchedAtomics(),
	}
	all := stdEdits(release)
	maps.Copy(all, systemEdits())
	maps.Copy(all, networkEdits())
	for _, more := range []map[string][]edit{guardEdits(), raceEdits()} {
		for name, edits := range more {
			all[name] = slices.Concat(all[name], edits)
		}
	}
	for name, edits := range all {
		text, err := patch(root, name, edits)
		if err != nil {
			return nil, err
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

func stdEdits(release string) map[string][]edit {
	const preempt = "SimPreempt(sys.GetCallerPC())"
	const askedMemory = "if p := SimCurrent(); p != nil { p.AskedMemory = true }"
	hashKeys := "internal/runtime/maps/runtime_alg.go"
	if release == "go1.26" {
		hashKeys = "runtime/alg.go"
	}
	// sync/sim.go wraps the renamed methods.
	renameLocks := edit{`(func \(\w+ \*(?:RW)?Mutex\) )((?:Try)?R?(?:Lock|Unlock)\()`, "${1}real${2}", 0}
	keepTurn := replace("\tGosched()", "\tmcall(gosched_m)").repeated(anyTimes)
	seeded := replace("runtime_rand runtime.rand", "runtime_rand runtime.SimRand")
	all := map[string][]edit{
		"runtime/runtime2.go": {
			replace("bubble  *synctestBubble", "§; sim simState"),
			replace("var waitReasonStrings = [...]string{",
				`§ waitReasonSimTurn: "turn", waitReasonSimLock: SimMutexWait,`),
			replace("var isIdleInSynctest = [len(waitReasonStrings)]bool{",
				"§ waitReasonSimTurn: true, waitReasonSimLock: true,"),
		},
		"runtime/synctest.go": {
			replace("type synctestBubble struct {", "§ sim simWorld"),
			prologue("(bubble *synctestBubble) maybeWakeLocked",
				"if next := bubble.simPick(); bubble.sim.picked != 0 { return next }"),
		},
		"runtime/proc.go": {
			keepTurn,
			replace("fn := main_main", "simRefuseProduction(); §"),
			prologue("Gosched", "if SimOn() { simGosched(); return }"),
			prologue("ready", "if simQueue(gp) { return }"),
			replace("runqput(mp.p.ptr(), gp, next)", "if simHandOff(gp) { §; releasem(mp); return }; §"),
			replace("newg := newproc1(fn, gp, pc, false, waitReasonZero)",
				"if simOf(gp) != nil { ready(newproc1(fn, gp, pc, true, waitReasonSimTurn), 0, true); return }; §"),
			replace("newg.bubble = callergp.bubble", "§; simAdopt(newg, callergp)"),
			{`(?s)\nfunc execute\(.*?casgstatus\(gp, _Grunnable, _Grunning\)`,
				"${0}; if gp.sim.doomed { simDestroy(gp) }", 1},
			prologue("gdestroy", "simForget(gp)"),
			{`(?s)(\nfunc doInit1\(.*?\t\t\t)f\(\)`, "${1}simInitStep(f, i == 0)", 1},
		},
		"runtime/debug.go": { // pools that are sized by the cores must replay on any machine
			prologue("GOMAXPROCS", "if SimCurrent() != nil { return 4 }"),
			prologue("NumCPU", "if SimCurrent() != nil { return 4 }"),
			prologue("NumGoroutine", "if simMortal() { return simGoroutines() }"),
		},
		"runtime/mstats.go":  {prologue("ReadMemStats", askedMemory)},
		"runtime/metrics.go": {prologue("readMetrics", askedMemory)},
		"runtime/malloc.go": {
			prologue("mallocgcLarge", "simAllocating(size)"),
			prologue("mallocgc", "if simOwnBlock(size, typ) { size = maxTinySize }"),
		},
		"runtime/mgc.go": {
			keepTurn,
			prologue("(gp *g) isMaybeRunnable", "if gp.bubble != nil { return gp.simMayWake() }"),
			replace("gp.waitreason.isSyncWait()", "§ || gp.simSuspectAtSync()").repeated(2),
			replace("gp.waitreason.isChanWait()", "§ || gp.simSuspectAtChannel()").repeated(2),
			replace("casgstatus(gp, _Gwaiting, _Gleaked)", "if gp.bubble != nil { gp.sim.unreachable = true } else { § }"),
		},
		"runtime/mgcmark.go": {prologue("(gp *g) internalBlocked", "if gp.bubble != nil { return !gp.sim.suspect }")},
		"runtime/chan.go": {
			replace("bubble   *synctestBubble", "§; simMaker int"),
			replace("c.bubble = b", "§; if p := SimCurrent(); p != nil { c.simMaker = p.PID }"),
			replace("c.bubble != nil && getg().bubble != c.bubble", "§ && simCrossing(c)").repeated(5),
			replace("mysg := acquireSudog()", "simCheckWait(c); §").repeated(2),
			prologue("chansend1", preempt), prologue("chanrecv1", preempt),
			prologue("chanrecv2", preempt), prologue("closechan", preempt),
			prologue("selectnbsend", preempt), prologue("selectnbrecv", preempt),
		},
		"runtime/select.go": {
			importSys,
			prologue("selectgo", "SimPreempt(simsys.GetCallerPC())"),
			replace("getg().bubble != cas.c.bubble", "§ && simCrossing(cas.c)"),
			replace("cheaprandn(uint32(norder + 1))", "simTie() % uint32(norder+1)"),
			replace("nextp = &gp.waiting",
				"if !allSynctest && simMortal() { selunlock(scases, lockorder); SimMisuse(simForeignChannel) }; §"),
		},
		"runtime/sema.go": {
			replace(`fatal("semaphore wake of`, `SimMisuse("a Cond that a parallel run uses too"); §`).repeated(2),
			prologue("sync_runtime_SemacquireWaitGroup",
				`if !synctestDurable { SimMisuse("a WaitGroup in a package variable") }`),
		},
		"runtime/time.go": {
			replace("type timer struct {", "§ simProcess *SimProcess"),
			replace("t := new(timeTimer)", "§; t.simProcess = SimCurrent()"),
			replace("gp.bubble = bubble", "§; gp.sim.process = t.simProcess"),
			replace("gp.bubble = nil", "§; gp.sim.process = nil"),
			prologue("time_runtimeNano", "simCount()"),
			replace("sec = bubble.now / ", "if bubble.sim.on { simCount(); return simNow(bubble) }; §"),
			// A timer gets its tie-breaker when it is made: select would do it in address order.
			replace("t.rand = cheaprand()", "if !SimOn() { § }"),
			replace("t.isFake = true", "§; t.rand = simTie()").repeated(2),
		},
		"runtime/panic.go": {
			replace("preprintpanics(&p)", "simPanicked(e); §"),
			prologue("sync_fatal", "SimDie(SimDeath{Panic: s})"),
			prologue("internal_sync_fatal", "SimDie(SimDeath{Panic: s})"),
			prologue("maps_fatal", `SimMisuse("a map that a parallel run uses too")`),
		},
		"runtime/rand.go": {prologue("rand", "if w := simOf(getg()); w != nil { return w.maps }")},
		// A map that was filled before the simulation must have the same layout in every program.
		hashKeys:                         {replace("bootstrapRand()", "(uint64(i+1) * 0x9e3779b97f4a7c15)").repeated(2)},
		"internal/runtime/maps/map.go":   {replace("m.seed = uintptr(rand())", "m.seed = 1").repeated(4)},
		"internal/runtime/maps/table.go": {replace("it.entryOffset = rand()", "it.entryOffset = simOffset(typ, m.used)")},

		"sync/mutex.go": {renameLocks.repeated(3)},
		"sync/rwmutex.go": {
			renameLocks.repeated(6), {`(\n\tw +)Mutex`, "${1}realMutex", 1},
			importSys, replace("(r).RLock()", "(r).simRLock(simsys.GetCallerPC())"),
		},
		"sync/map.go":  preemptMethods("Map"),
		"sync/once.go": preemptMethods("Once"),
		"sync/cond.go": preemptMethods("Cond"),
		"sync/waitgroup.go": append(preemptMethods("WaitGroup"),
			replace("sema  uint32", "§; simulated bool"),
			prologue("(wg *WaitGroup) Add", "if wg.simAbandoned() { return }"),
			prologue("(wg *WaitGroup) Wait", "if wg.simAbandoned() { return }"),
		),
		"sync/atomic/type.go":  preemptMethods("Bool|U?[Ii]nt(?:32|64)"),
		"sync/atomic/value.go": preemptMethods("Value"),
		"sync/pool.go": {
			prologue("(p *Pool) Put", "if own := p.sim(); own != nil { own.put(x); return }"),
			prologue("(p *Pool) Get", "if own := p.sim(); own != nil { return own.get(p.New) }"),
		},
		"testing/testing.go": append(reportToSimulation(), prologue("Testing", "if simInProgram() { return false }")),
		"context/context.go": {prologue("AfterFunc", "f = simBind(f)")},
		"time/zoneinfo.go": {
			importRuntime,
			prologue("(l *Location) get", "if p := simrt.SimCurrent(); l == &localLoc && p != nil && p.Zone != nil "+
				"{ return p.Zone.(*Location) }"),
		},
		"time/time.go": {replace("mono -= startNano", "if !runtimeIsBubbled() { § }")},

		"math/rand/rand.go": {seeded},
		"math/rand/rng.go": { // as math/rand/v2/sim.go
			importRuntime, replace("type rngSource struct {", "§ simOwner uint64"),
			prologue("(rng *rngSource) Seed", "rng.simOwner = simrt.SimID()"),
			prologue("(rng *rngSource) Uint64",
				"if simrt.SimOn() && simrt.SimID() != rng.simOwner { return simrt.SimRand() }"),
		},
		"math/rand/v2/rand.go": {seeded, prologue("New", "src = simWrap(src)")},
		"crypto/internal/sysrand/rand.go": {
			importRuntime,
			prologue("Read", "if simrt.SimOn() { for i := range b { b[i] = byte(simrt.SimRand()) }; return }"),
		},

		"net/http/roundtrip.go": {replace("return t.roundTrip(req)", "return t.simRoundTrip(req)")},
		"net/http/server.go": {
			prologue("(mux *ServeMux) register", "mux = mux.simOwn()"),
			prologue("(mux *ServeMux) ServeHTTP", "mux = mux.simFor(r)"),
			replace("func (mux *ServeMux) Handler(", "§r *Request) (h Handler, pattern string) "+
				"{ return mux.simFor(r).simHandler(r) }; func (mux *ServeMux) simHandler("),
			prologue("(sh serverHandler) ServeHTTP", "if simProcess() { defer simReportPanic(rw) }"),
		},
		"net/http/transport.go": {
			replace("type Transport struct {", "§ sim simOwner"),
			prologue("(t *Transport) CloseIdleConnections", "t = t.simOwn()"),
			// HTTP/2 registers its scheme while simOwn clones the Transport.
			prologue("(t *Transport) RegisterProtocol", `if scheme != "https" && simProcess() { t = t.simOwn() }`),
			prologue("ProxyFromEnvironment", "if simProcess() { return nil, nil }"),
		},
	}
	if release != "go1.26" { // the compiler bypasses mallocgc
		all["runtime/malloc_generated.go"] = []edit{
			prologue("mallocgcTinySC2", "if simOwnBlock(size, typ) { return mallocgc(maxTinySize, typ, true) }"),
		}
	}
	return all
}
