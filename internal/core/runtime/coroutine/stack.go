package coroutine

// taskStackSize makes Go allocate a 16 KiB stack, the largest size in its per-processor cache.
const taskStackSize = 9 << 10

// growStack grows the running goroutine's stack up front. Go copies all frames each time it doubles
// a stack, so growing it once while it is nearly empty is cheaper.
//
//go:noinline
func growStack() {
	var room [taskStackSize]byte
	touch(&room)
}

//go:noinline
func touch(*[taskStackSize]byte) {}
