package runtime

// System calls, finalizers and the real clock: what connects a process with the real machine.

// SimIntercepts reports whether the caller's system calls go to its process's hook. The hook's own
// do not, nor those of a child between fork and exec.
//
//go:nosplit
func SimIntercepts() bool {
	gp := getg()
	p := gp.sim.process
	return p != nil && p.Syscall != nil && !gp.sim.inKernel && gp == gp.m.curg && gp.m.locks == 0 && gp.syscallsp == 0
}

// SimIntercept calls the hook. The stack must not move before the arguments that point into it have
// become offsets.
//
//go:nosplit
func SimIntercept(trap, a1, a2, a3, a4, a5, a6 uintptr) (result, errno uintptr) {
	gp, call := getg(), SimSyscall{Trap: trap, Args: [6]uintptr{a1, a2, a3, a4, a5, a6}}
	for i := range call.Args {
		if a := call.Args[i]; gp.stack.lo <= a && a < gp.stack.hi {
			call.Args[i], call.OnStack[i] = gp.stack.hi-a, true
		}
	}
	if trap != gp.sim.process.UnmapTrap {
		simCount()
	}
	gp.sim.inKernel = true
	result, errno = gp.sim.process.Syscall(call)
	gp.sim.inKernel = false
	return result, errno
}

func simStackTop() uintptr { return getg().stack.hi }

// simDropsFinalizer reports whether the call at pc is user code in a simulation. Its finalizer
// would run outside, at a time that no seed decides. Go never promises to run one.
func simDropsFinalizer(pc uintptr) bool {
	w := simOf(getg())
	return w != nil && w.isPreemptible(pc)
}

// SimRealSeconds returns the machine's Unix time.
func SimRealSeconds() int64 {
	seconds, _, _ := time_now()
	return seconds
}
