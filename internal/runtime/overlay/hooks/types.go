package hooks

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
	// Locals replaces package state of the standard library and of patched libraries.
	Locals map[any]any
	// System handles sockets and signals. Packages net, net/http and os/signal name its methods.
	System any
	// Died is called on the goroutine that ends the process. It must not block.
	Died func(SimDeath)
}

// SimDeath is why a process ended itself. With neither Panic nor Misuse it called os.Exit.
type SimDeath = struct {
	Panic  any    // an unrecovered panic, or the text of a fatal error
	Misuse string // it used something that does not belong to its simulation
	Code   int
}

// SimGoroutine describes a blocked goroutine.
type SimGoroutine = struct {
	ID       int
	Wait     string // as in a goroutine dump, or SimMutexWait
	Since    int64  // Unix nanoseconds of virtual time
	External bool   // a timer, or a channel that its process did not make, can wake it
	Holders  []SimHolder
	Stack    []uintptr
}

// SimHolder is a goroutine that holds the mutex for which another waits, or is ahead in its queue.
type SimHolder = struct {
	ID       int
	Process  *SimProcess
	LockedAt uintptr
}

const (
	// SimMutexWait is the state of a goroutine that waits for a Mutex, RWMutex or Once.
	SimMutexWait = "mutex"
	// SimWouldBlock is the panic of the goroutine that called Begin, if it needs a mutex whose
	// holder is blocked. Waiting would stop the scheduler that the holder waits for.
	SimWouldBlock = "a blocked goroutine holds this mutex"
)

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
	// Outside runs a function outside the bubble, in real time. The simulation waits for it.
	Outside func(func())
}
