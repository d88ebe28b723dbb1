package hooks

import "unsafe"

// The overlay compiles this file into package runtime as well. The types are aliases of unnamed
// structs, so both copies are identical types, and an overlay of another version is not recognized.

// SimProcess is one life of a simulated process. Goroutines and timers inherit it.
type SimProcess = struct {
	Host        string
	PID         int
	ClockOffset int64  // added to the wall clock, in nanoseconds
	Random      uint64 // state of math/rand and crypto/rand
	Frozen      bool   // its goroutines are not scheduled
	Halted      bool   // the same for good: it has called Died
	Dead        bool   // set by Kill
	Spawned     int    // goroutines that it has started
	TraceStarts bool   // it is checked for leaks: goroutines remember the stack of their go statement
	WatchRaces  bool   // see SimRaceHooks
	// LinkedRandom is the state of runtime.fastrand and its kin.
	LinkedRandom uint64
	// ClockFloor, if set, is the earliest time that the wall clock shows, before ClockOffset.
	ClockFloor *int64
	// Locals replaces package state of the standard library and of patched libraries.
	Locals map[any]any
	// System handles sockets and signals. Packages net, net/http and os/signal name its methods.
	System any
	// Died is called on the goroutine that ends the process. It must not block.
	Died func(SimDeath)

	// Globals holds an isolated process's copies of package variables, and Packages marks the
	// packages of its program. Isolate sets both.
	Globals  []unsafe.Pointer
	Packages []bool
	// Args and Env replace os.Args and the environment of an isolated process.
	Args, Env []string
	// WroteShared is called before a write to a variable of the user's that all processes share.
	WroteShared func(variable string, pinned bool)

	// PreemptAtomics adds atomic functions and atomic.Pointer to the preemption points. Plans of
	// earlier releases replay only without them. UsedAtomics says that it would have mattered.
	PreemptAtomics, UsedAtomics bool
	// VaryMapOrder gives each range over a map its own order. Without it, the order changes only
	// when goroutines switch.
	VaryMapOrder bool
	// Priorities, unless it is 0, schedules its goroutines by random priorities. One changes about
	// once in so many preemption points. Shuffle varies the priorities of a seed.
	Priorities, Shuffle uint64
	// ReusedPID, if set, is the PID of an earlier life, which os.Getpid returns in place of PID.
	// AskedPID says that it was called.
	ReusedPID int
	AskedPID  bool
	// AskedMemory says that it has read runtime.MemStats or runtime/metrics, which are real.
	AskedMemory bool
	// Reached, if set, is called before each lock, channel or atomic operation of the user's code,
	// on its goroutine. It may block.
	Reached func(pc uintptr)
	// Visiting is Reached, but also for go statements and sleeps, and also in synctest.Test.
	Visiting func(pc uintptr, kind SimVisit)
	// Entered counts the goroutines of the harness that have entered it.
	Entered uint64
	// SettingTimer, if set, is called before a timer is set. It returns the user's line that sets
	// it, or 0, and whose timer it is.
	SettingTimer func() (site uintptr, owner SimTimerOwner)
	// SynctestTime has passed in the calls of synctest.Test that have returned. SynctestBegan is
	// the start of the others. SynctestUntil is when the last of their timers is due.
	SynctestTime, SynctestBegan, SynctestUntil int64
	// FiredEarly says that this time has brought forward a timer outside synctest.Test. LastFiring
	// is when any timer of the process has last fired.
	FiredEarly bool
	LastFiring int64
	// SeparatesClocks hides that time from the clock and the timers outside synctest.Test.
	SeparatesClocks bool
	// ReadingGap is added to the clock before each reading by the user's code, and Gaps is their
	// sum. Timers ignore them.
	ReadingGap, Gaps int64
	// TestUsedClock says that a test has read the clock or set a timer outside synctest.Test, and
	// TimesSynctest that it had done so before a call of that.
	TestUsedClock, TimesSynctest bool
	// Expired has, for each owner, the line of its last timer that was pending in a pause, and then
	// fired.
	Expired [SimTimerOfTest + 1]uintptr
	// ExpiredInPause says that a timer has fired while a pause lasted.
	ExpiredInPause           bool
	PausesBegun, PausesEnded int

	// Syscall, if set, replaces the system calls of its goroutines on Linux.
	Syscall func(SimSyscall) (result, errno uintptr)
	// Confined says that its files are on a disk of its own, so their names can follow the seed.
	Confined bool
	// Program says that it runs a whole program, which must not see that it is under test.
	Program bool
	// Test says that it runs an ordinary test. Reading the clock then takes time, and synctest
	// works. Synctests counts the calls of synctest.Test that have not returned.
	Test      bool
	Synctests int
	// Realistic says that the test runs on the realistic machine of faults.Machine.
	Realistic bool
	// Scope, if set, widens the lines at which goroutines switch. It is asked about those that are
	// not preemptible, and its answers are cached for all runs.
	Scope func(pc uintptr) SimScope
	// Choosing, if set, is called before each choice that the seed makes, on its goroutine. A salt
	// other than 0 changes the choice. pc is 0, except for a reading of the clock.
	Choosing func(kind SimChoice, pc uintptr) (salt uint64)
	// Reseeding, if set, replaces each seed that a generator of math/rand gets.
	Reseeding func(seed uint64) uint64
	// Measuring, if set, is called before the named function reads the real runtime's statistics.
	// It reports whether runtime.ReadMemStats is to return fixed figures.
	Measuring func(function string) (fixed bool)
	// ProcsOverrides counts the changes of runtime.GOMAXPROCS, which have no effect here.
	// MisreadsProcs says that it has asked for the value after one.
	ProcsOverrides int
	MisreadsProcs  bool
	// TestRoots counts the trees of tests that it has started. A second one is that of a test which
	// calls testing.RunTests, and may expect it to fail.
	TestRoots int
	// IgnoresFailure, if set, reports whether a call that fails a test is to do nothing.
	IgnoresFailure func() bool
	// GlobalRand is the generator behind the functions of math/rand.
	GlobalRand unsafe.Pointer
	// RunningTests says that M.Run has not returned. Timeout is that of go test, in nanoseconds.
	RunningTests bool
	Timeout      int64
	// Panicking, if set, is called when a panic begins, on its goroutine.
	Panicking func(value any)
	// NoPreemption lets each goroutine run until it blocks, except in synctest.Test.
	NoPreemption bool
	// Zone, if set, is the *time.Location that time.Local stands for.
	Zone any

	// Busy is called now and then, on a goroutine whose process has made very many lock, channel,
	// atomic, clock or system calls at one instant. It reports whether it has let time pass.
	Busy func(goroutine int) (slept bool)
	// Operations counts those calls at the virtual time Instant.
	Operations, Instant int64
	// UnmapTrap is the number of munmap, which Operations leaves out. An allocator that aligns its
	// mappings, as SQLite's does, makes more or fewer such calls depending on real addresses.
	UnmapTrap uintptr
	// Allocating is called before an allocation of SimHugeAllocation bytes or more.
	Allocating func(bytes uintptr)
}

// SimTimerOwner says who has set a timer.
type SimTimerOwner = uint8

const (
	// SimTimerOfCode is a ticker, or a timer that the code has set on a goroutine of its own.
	SimTimerOfCode SimTimerOwner = iota
	// SimTimerOfCall is one that the code has set in a call from a test.
	SimTimerOfCall
	// SimTimerOfTest is one that a test or its helper has set.
	SimTimerOfTest
)

// SimVisit is what a goroutine is about to do.
type SimVisit = uint8

const (
	// SimOperation is one on a lock, a channel or an atomic.
	SimOperation SimVisit = iota
	SimGoStatement
	SimSleep
)

// SimScope says at which operations of a line goroutines switch.
type SimScope = uint8

const (
	// SimNoOperation is the scope of most of the standard library.
	SimNoOperation SimScope = iota
	// SimMessages are channel operations, go statements and sleeps. Filling a cache takes none.
	SimMessages
	// SimAllOperations adds locks and atomics.
	SimAllOperations
)

// SimChoice is something that differs between real runs, and that the seed decides.
type SimChoice = uint8

const (
	// SimMapOrder is the order of a range over a map with several entries.
	SimMapOrder SimChoice = iota
	// SimSelectCase is the case that a select takes, if several are ready.
	SimSelectCase
	// SimRandomNumber is one of math/rand, crypto/rand or hash/maphash.
	SimRandomNumber
	// SimGeneratorSeed is a seed of math/rand that may have come from the clock.
	SimGeneratorSeed
	// SimClockReading is the result of time.Now.
	SimClockReading
	// SimReadSize is how much a large read from a socket returns.
	SimReadSize
)

// SimSelf describes the calling goroutine.
type SimSelf = struct {
	ID int // as in SimGoroutine
	// Lineage identifies it by its ancestors, whatever the schedule. NextChild is that of the next
	// goroutine that it starts.
	Lineage, NextChild uint64
	Turns              int    // how often it has started or woken
	Test               string // the test or subtest that it belongs to
}

// SimTurn is a scheduling decision: a goroutine starts or resumes, after its operation at PC.
type SimTurn = struct {
	Goroutine uint64 // its lineage
	Time      int64  // nanoseconds since Begin
	PC        uintptr
}

// SimSwitchHooks let the harness decide where goroutines switch.
type SimSwitchHooks = struct {
	// List ends random switches. A goroutine runs until it blocks or is held back.
	List func()
	Self func() SimSelf
	// Hold holds the caller back until the others are blocked, or held back with a higher rank. It
	// reports whether any other could run. HoldNext does that to the caller's next wakeup, or at a
	// go statement to the new goroutine.
	Hold     func(rank int) bool
	HoldNext func(rank int)
	// DelayNext makes the hold of HoldNext a pause of so many nanoseconds.
	DelayNext func(span int64)
	// Alone reports whether no other goroutine of the caller's process is waiting for its turn.
	Alone func() bool
	// NextTimer returns the nanoseconds until a timer of the caller's process fires, or 0.
	NextTimer func() int64
	// Trace records the turns from now on, as many as the slice has capacity for.
	Trace func(into []SimTurn)
	// Checksum returns a hash of all turns so far, and those that were traced.
	Checksum func() (uint64, []SimTurn)
	// IsWatchdog reports whether a timer that was set in a call from a test has started the caller,
	// which has not synchronized since. Then nothing but that timer has led to what it does.
	IsWatchdog func() bool
	// SeesSynctestTime reports whether a test may have noticed the time inside synctest.Test
	// outside it.
	SeesSynctestTime func(*SimProcess) bool
}

// SimTestRun says which tests a process runs, and gets what becomes of them.
type SimTestRun = struct {
	Pattern string // as of -test.run; empty for that of the test binary
	Match   func(pattern, name string) (bool, error)
	Linger  int64 // nanoseconds for which goroutines go on if the package has a later test
	IsLast  bool  // no later test is selected, so a real binary would exit
	// Shuffle, unless it is 0, orders the tests as that value of -test.shuffle does.
	Shuffle int64
	// Parallel is the value of -test.parallel.
	Parallel int
	// Ended is called for each top-level test that has run.
	Ended func(SimTestEnd)
	// Skipping is called when a test or subtest skips itself.
	Skipping func(name string)
	// Naming, if set, gets the full name of each subtest, also of one that the pattern leaves out.
	Naming func(name string)
}

// SimTestEnd describes a top-level test that has ended.
type SimTestEnd = struct {
	Parallel, Skipped bool
	// Matched is false if the pattern asks for a subtest that the test does not have.
	Matched bool
	Log     string
}

// SimSyscall is a system call. An argument that points into the caller's stack, which may move, is
// given as its distance from StackTop.
type SimSyscall = struct {
	Trap    uintptr
	Args    [6]uintptr
	OnStack [6]bool
}

// SimPackage is a package that the rewriter has seen.
type SimPackage = struct {
	Path                 string
	Imports, TestImports string // separated by spaces
	TestingFiles         string // the files that name testing.T or its like and are no test files, likewise
	Limit                string // why its isolation is incomplete, if it is
	Own                  bool   // it is the user's, not a dependency
	Always               bool   // every program initializes it
	Tested               bool   // it has test files
	Main                 func() // of a main package
	Steps                []func()
}

// SimDeath is why a process ended itself. With neither Panic nor Misuse it called os.Exit.
type SimDeath = struct {
	Panic  any    // an unrecovered panic, or the text of a fatal error
	Misuse string // it used something that does not belong to its simulation
	Code   int
}

// SimGoroutine describes a blocked goroutine.
type SimGoroutine = struct {
	ID       int // grows with each go statement
	Parent   int
	Wait     string // as in a goroutine dump, or SimMutexWait
	Since    int64  // Unix nanoseconds of virtual time
	External bool   // a timer, or a channel that its process did not make, can wake it
	Holders  []SimHolder
	Stack    []uintptr
	Started  []uintptr // the stack of its go statement, under TraceStarts
	Test     string
	Panic    any // the value of a panic whose deferred calls it is running
	// Timers is set in the one entry that stands for all pending calls of time.AfterFunc.
	Timers []SimTimer
}

// SimTimer is a pending call of time.AfterFunc.
type SimTimer = struct {
	Setter   int     // the ID of the goroutine that has last set it
	Function uintptr // the entry of its function
}

// SimTestCall is a call of Log, Error, Fatal or their kin on a test.
type SimTestCall = struct {
	Site          string // as the test's log shows it: "file:line: "
	Message, Test string
	Failed, Fatal bool
}

// SimHolder is a goroutine that holds the mutex for which another waits, or is ahead in its queue.
type SimHolder = struct {
	ID       int
	Process  *SimProcess
	LockedAt uintptr
	Youngest int // the last goroutine that had been started by then
}

const (
	// SimMutexWait is the state of a goroutine that waits for a Mutex, RWMutex or Once.
	SimMutexWait = "mutex"
	// SimSynctestBlocked and SimSynctestLeaks are the panics of synctest.Test.
	SimSynctestBlocked = "deadlock: all goroutines in bubble are blocked"
	SimSynctestLeaks   = "deadlock: main bubble goroutine has exited but blocked goroutines remain"
	// SimReadingTime is the nanoseconds that pass before a test reads the clock.
	SimReadingTime = 100
	// SimHugeAllocation is the size from which SimProcess.Allocating is called.
	SimHugeAllocation = 256 << 20
	// SimCostlyIterations is the number from which PBKDF2 costs more than the cache.
	SimCostlyIterations = 1000
	// SimWouldBlock is the panic of the goroutine that called Begin, if it needs a mutex whose
	// holder is blocked. Waiting would stop the scheduler that the holder waits for.
	SimWouldBlock = "a blocked goroutine holds this mutex"
)

// SimCode says whose a function is.
type SimCode = uint8

const (
	// SimPrimitive is the runtime, package sync and their like, which -race does not instrument.
	SimPrimitive SimCode = iota
	// SimStd is the rest of the standard library. It acts for its caller, as does SimLibrary.
	SimStd
	SimLibrary
	// SimHarness relies on taking turns. Its accesses and its synchronization are ignored.
	SimHarness
	SimUser
)

// SimRace is two accesses to the same memory, by goroutines of one process, that nothing orders.
type SimRace = struct {
	Process  *SimProcess
	Accesses [2]SimAccess // the earlier one first
	Foreign  bool         // the memory was allocated outside the watched processes
	At       int64        // the virtual time of the later access, in Unix nanoseconds
}

// SimAccess is one side of a race. Its stack ends with the go statement.
type SimAccess = struct {
	Writes, Atomic bool
	Stack          []uintptr
}

// SimRaceHooks is the race detector of simulations.
type SimRaceHooks = struct {
	// Watch turns it on, for processes with WatchRaces. classify must take no lock and use no map.
	Watch func(classify func(function, file string) SimCode)
	// Found returns the races since its last call.
	Found func() []SimRace
	// What precedes a Release happens before what follows a later Acquire of the same address.
	Release, Acquire func(unsafe.Pointer)
	// Access counts a read or a write of a buffer for the code that has called the harness.
	Access func(buffer []byte, writes bool)
}

// SimCostlyHooks keep the results of pure functions that are slow on purpose.
type SimCostlyHooks = struct {
	// Load returns nil for a key that Store has not been given, or that has been dropped since.
	Load  func(key []byte) any
	Store func(key []byte, result any)
	// Salt is called when a process reads so many bytes from crypto/rand, on its goroutine. If the
	// bytes may be the input of such a function, it returns the seed from which they are drawn.
	Salt func(p *SimProcess, size int) (seed uint64, ok bool)
}

// SimHooks is the interface of the patched runtime. All hooks concern the caller's synctest bubble.
type SimHooks = struct {
	// Begin makes the bubble a simulation: goroutines run one at a time, in a seeded order. They
	// are also switched at the lock and channel operations that preemptible selects.
	Begin func(seed uint64, preemptible func(pc uintptr) bool)
	// End destroys every goroutine that was started since Begin, as Kill does.
	End func()
	// Enter moves the calling goroutine into a process, or with nil out of it.
	Enter   func(*SimProcess)
	Current func() *SimProcess
	// Kill destroys a process's goroutines without running their deferred functions, and unlocks
	// the mutexes that they hold.
	Kill func(*SimProcess)
	// Blocked lists the goroutines of a process, and one more if a timer is going to start one.
	// Stacks are costly, so they are optional.
	Blocked func(p *SimProcess, stacks bool) []SimGoroutine
	// SleepsFor returns the nanoseconds until a timer wakes a goroutine. It returns 0 if the
	// goroutine also waits for anything but timers and done.
	SleepsFor func(goroutine int, done <-chan struct{}) int64
	// Unreachable returns the IDs of a process's goroutines that wait for a channel, mutex, Cond or
	// WaitGroup which no code that may still run can reach. It costs a garbage collection.
	Unreachable func(p *SimProcess) []int
	// OnTest sets the handler of calls that the simulation makes on a test. The test does not see
	// a call for which it returns true. For a fatal one it must end the caller instead.
	OnTest func(func(SimTestCall) bool)
	// Outside runs a function outside the bubble, in real time. The simulation waits for it.
	Outside func(func())
	// Packages lists the rewritten packages in the order of their initialization.
	Packages func() []*SimPackage
	// Isolate gives a process its own variables of the marked packages, before their Steps run.
	Isolate func(p *SimProcess, packages []bool)
	// StackTop is the end of the caller's stack, until its next call that may grow the stack.
	StackTop func() uintptr
	// Callers is runtime.Callers, but faster for a stack that it has seen before.
	Callers func(skip int, into []uintptr) int

	// SuspendCount leaves the caller's operations out of SimProcess.Operations, until ResumeCount.
	SuspendCount, ResumeCount func()

	// CacheCostly turns the cache of password hashes and RSA keys on.
	CacheCostly func(*SimCostlyHooks)

	// Spend lets an operation of the caller take so many nanoseconds, on the realistic machine.
	Spend func(span int64)
	// RealTime reads the real monotonic clock, in nanoseconds.
	RealTime func() int64

	// Races is nil without -race.
	Races    *SimRaceHooks
	Switches SimSwitchHooks

	// These three concern the whole test binary. OnCrash sends the report of a fatal error to a
	// file. It then calls after, unless that is nil, on the system stack of the dying process.
	OnCrash func(report uintptr, after func())
	// OnTestEnd announces the end of each top-level test.
	OnTestEnd func(ended func(name string, failed bool))
	// AtExit adds a function that os.Exit calls, as does the return from main.
	AtExit func(f func())

	// Bubble identifies the caller's simulation for Clock and Interrupt, which are called outside.
	Bubble func() unsafe.Pointer
	// Clock returns the virtual time.
	Clock func(bubble unsafe.Pointer) int64
	// Turn changes whenever another goroutine runs under listed switches.
	Turn func(bubble unsafe.Pointer) uint64
	// Interrupt stops the world, and shows inspect the goroutine that has the turn. The process is
	// nil unless a goroutine of a process is running. inspect must take no lock. If it returns
	// true, the goroutine is destroyed.
	Interrupt func(bubble unsafe.Pointer, inspect func(p *SimProcess, stack []uintptr) (destroy bool))
}
