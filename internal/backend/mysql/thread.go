package mysql

// Turns of the server's threads. One runs at a time, so all use the same buffers.

import (
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
)

// shared is the memory that the test shares with a server. preload/lockstep.c has the same layout.
type shared struct {
	monotonic, wall            int64 // in nanoseconds
	random, uuidNode, uuidTime uint64
	// Unless these are 0, the next turn sets UUID_SHORT(), or the AUTO_INCREMENT of the table whose
	// name is its input.
	shortUUID, counter uint64

	pid                 uint32 // set once the library is loaded
	adopt, connectionID uint32 // the slot and the ID of the next connection
	slotsUsed           uint32
	_                   uint32 // the count of wakes
	foreignWakes        uint32 // counts the waits that a thread without turns has ended
	waitsReally         uint32 // is 1 between runs, when only such a thread can hold a lock

	inputSize, inputRead, outputSize, tablesSize, _ uint32

	slots                 [256]slot
	input, output, tables [65536]byte
}

const detectorSlot, purgeSlot, firstConnectionSlot = 0, 1, 2

// slot belongs to one adopted thread.
type slot struct {
	running uint32 // a futex
	wait    wait
	woken   uint32 // the count of wakes when its wait was ended, or 0
	closed  uint32 // its connection has ended
	tid, _  uint32
	due, _  int64 // when its wait times out, on the monotonic clock
}

// wait says why a turn has ended. The other values are further kinds of lock.
type wait uint32

const sleeping, rowLock, idle, outputFull, exited wait = 1, 3, 100, 101, 102

const never = math.MaxInt64

// thread is an adopted thread. Its slot is reused after it has exited.
type thread struct {
	server *server
	slot   *slot
	core   int
	wait   wait
	output []byte
	tables []byte // that it has locked; see preload/tables.c
}

func (t *thread) isBlocked() bool { return t.wait < idle }

func (t *thread) isRunnable() bool {
	return t.slot.woken != 0 || t.slot.due <= t.server.shared.monotonic || (t.wait == idle && t.slot.closed != 0)
}

// turn lets the thread run until it needs more input, waits for a lock or exits.
func (t *thread) turn(input []byte) {
	if t.server.failure != nil || t.wait == exited {
		t.wait = exited
		return
	}
	release := lockstep.ShareCore(t.slot.tid, &t.core)
	defer release()
	m := t.server.shared
	for {
		m.inputSize = uint32(copy(m.input[:], input))
		m.inputRead = 0
		input = input[m.inputSize:]
		atomic.StoreUint32(&t.slot.running, 1)
		lockstep.Wake(&t.slot.running)
		t.await()
		if t.wait != outputFull && (t.wait != idle || len(input) == 0) {
			return
		}
	}
}

var errExited = errors.New("the server has exited")

// await waits for the end of a turn.
func (t *thread) await() {
	const period = 100 * time.Millisecond
	m := t.server.shared
	t.wait = exited
	for range lockstep.ResponseTimeout / period {
		lockstep.WaitWhile(&t.slot.running, 1, period)
		if atomic.LoadUint32(&t.slot.running) == 0 {
			t.wait = t.slot.wait
			t.output = append(t.output, m.output[:m.outputSize]...)
			m.outputSize = 0
			t.tables = append(t.tables, m.tables[:m.tablesSize]...)
			m.tablesSize = 0
			return
		}
		if !lockstep.Exists(m.pid) {
			t.server.fail(errExited)
			return
		}
	}
	t.server.fail(lockstep.ErrTimeout)
}

func (t *thread) takeOutput() []byte {
	output := t.output
	t.output = nil
	return output
}
