package simos

// Pipes. The kernel keeps their data; only the waiting is simulated.

import "time"

// pipeEnd is a descriptor of a pipe that a process has made.
type pipeEnd struct {
	owner    *Process
	external bool        // a real subprocess may have the other end
	abandon  func() bool // of the os.File around it, if there is one
	// awaitReal blocks in the kernel, and close closes the descriptor there.
	awaitReal func(write bool, until time.Time)
	close     func()
}

// Pipe returns how an os.File waits for a descriptor, or nil if that is no pipe of the simulation.
func (p *Process) Pipe(descriptor int) (await func(write bool, until time.Time), wake func()) {
	if end := p.kernel.pipes[p.descriptor(descriptor)]; end != nil {
		return end.await, p.kernel.piped.signal
	}
	return nil, nil
}

// await returns when the pipe may be ready, or at a time that is not zero.
func (e *pipeEnd) await(write bool, until time.Time) {
	if k := e.owner.kernel; e.external {
		Detached(func() { e.awaitReal(write, until) })
	} else {
		k.piped.wait(k, until)
	}
}

// sharePipes is called before a real subprocess starts, which virtual time must wait for.
func (p *Process) sharePipes() {
	for _, end := range p.kernel.pipes {
		end.external = end.external || end.owner == p
	}
}

func (p *Process) closePipes() {
	for descriptor, end := range p.kernel.pipes {
		if end.owner != p {
			continue
		}
		if end.abandon == nil || end.abandon() {
			end.close()
		}
		delete(p.kernel.pipes, descriptor)
	}
}
