package postgres

// The memory that the test shares with a server. preload/lockstep.c has the same layout. One
// backend runs at a time, so all use the same buffers.

import (
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
)

type shared struct {
	now int64
	// The backend with adoptPID takes adoptSlot when it next waits.
	adoptPID, adoptSlot uint32

	turn   turn
	report report

	inputSize, inputRead, outputSize, tablesSize uint32

	slots                 [256]slot // more than max_connections
	input, output, tables [65536]byte
}

// turn is what a backend reads when its turn begins, and report what it writes at the end.
type turn struct {
	commitDelay     int64
	seed            uint64
	signal, inspect uint32
	abort, _        uint32
}

type report struct {
	due                           int64
	waitEvent, committed, residue uint32

	idle, interval, probes, userTimeout, checkInterval uint32

	conflict conflict
	_        uint32
}

// conflict says how another session could have made a request fail; see preload/conflicts.c.
type conflict uint32

const (
	noConflict     conflict = iota
	ofRows                  // by changing one of its rows, if it has any
	ofDependencies          // by closing a cycle of serializable transactions
)

// slot belongs to one adopted backend.
type slot struct {
	// state is a robust futex. It has the backend's process ID, and during its turn the bit
	// running. The kernel clears that ID when the process dies.
	state uint32
	// signalled is set by a backend that sends it a signal.
	signalled uint32
}

// running is FUTEX_WAITERS, without which the kernel wakes nobody at a death.
const free, running = 0, 1 << 31

func (m *shared) fill(input []byte) {
	m.inputSize = uint32(copy(m.input[:], input))
	m.inputRead = 0
	m.outputSize = 0
	m.tablesSize = 0
}

// offer gives a new backend a slot, and its first turn.
func (m *shared) offer(pid uint32) *slot {
	m.fill(nil)
	m.adoptSlot = 0
	for m.slots[m.adoptSlot].state != free {
		m.adoptSlot++
	}
	s := &m.slots[m.adoptSlot]
	*s = slot{state: pid | running}
	atomic.StoreUint32(&m.adoptPID, pid)
	return s
}

// hasNews reports whether the backend has got a signal since its last turn, or has died.
func (s *slot) hasNews(pid uint32) bool { return s.signalled != 0 || s.state != pid }

// run begins a turn, and waits for its end.
func (s *slot) run(pid uint32) (alive bool, err error) {
	s.signalled = 0
	if !atomic.CompareAndSwapUint32(&s.state, pid, pid|running) {
		return false, nil
	}
	lockstep.Wake(&s.state)
	return s.await(pid)
}

// await also asks for the process from time to time, since emulators lack robust futexes.
func (s *slot) await(pid uint32) (alive bool, err error) {
	const period = 100 * time.Millisecond
	for range lockstep.ResponseTimeout / period {
		lockstep.WaitWhile(&s.state, pid|running, period)
		if state := atomic.LoadUint32(&s.state); state != pid|running {
			return state == pid, nil
		}
		if !lockstep.Exists(pid) {
			return false, nil
		}
	}
	return false, lockstep.ErrTimeout
}
