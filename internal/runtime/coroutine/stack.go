package coroutine

// stackOfATask makes Go give a task 16 KiB, the largest size of which each processor keeps some
// ready.
const stackOfATask = 9 << 10

// growStack leaves the running goroutine with a larger stack. A goroutine starts with a few
// kilobytes, and each time it outgrows them Go copies all frames to a stack of twice the size. Here
// that happens once, while there is next to nothing to copy.
//
//go:noinline
func growStack() {
	var room [stackOfATask]byte
	touch(&room)
}

//go:noinline
func touch(*[stackOfATask]byte) {}
