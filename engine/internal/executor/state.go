package executor

import "fmt"

// The life of an execution, as plain data. The worker and the heartbeat report what has happened,
// and the table says what follows. For example, a heartbeat that arrives just after the success
// finds no lease either, and in that state it changes nothing.

// state is where an execution is in its life.
type state int

const (
	running   state = iota // the attempt is leased, and its handler has yet to start or to return
	lost                   // a heartbeat has found the lease gone, so no outcome is recorded
	recording              // the handler has returned, and its outcome is being written
	inBatch                // a command for several attempts may have recorded this success
	succeeded              // the attempt has ended with its success; its delivery may not have

	// The execution is over, and writes nothing more.
	overWithSuccess
	overWithoutSuccess
)

// trigger is what moves an execution to another state.
type trigger int

const (
	leaseGone     trigger = iota // a renewal has matched no document
	handlerEnded                 // or has never started
	batchSent                    // a batch or a hand-off contains the success
	successStored                // the database has confirmed the success
	workDone                     // nothing more will be written
)

// transitions has every trigger that can come in a state. A heartbeat can find the lease gone at
// any time, but that matters only while the handler runs.
var transitions = map[state]map[trigger]state{
	running:            {leaseGone: lost, handlerEnded: recording, workDone: overWithoutSuccess},
	lost:               {handlerEnded: lost, workDone: overWithoutSuccess},
	recording:          {leaseGone: recording, batchSent: inBatch, successStored: succeeded, workDone: overWithoutSuccess},
	inBatch:            {leaseGone: inBatch, successStored: succeeded, workDone: overWithoutSuccess},
	succeeded:          {leaseGone: succeeded, workDone: overWithSuccess},
	overWithSuccess:    {leaseGone: overWithSuccess},
	overWithoutSuccess: {leaseGone: overWithoutSuccess},
}

// on applies the trigger. One that the table lacks is a bug, which the simulation should see.
func (s *state) on(t trigger) {
	next, ok := transitions[*s][t]
	if !ok {
		panic(fmt.Sprintf("fencepost: trigger %d of an execution in state %d", t, *s))
	}
	*s = next
}

// isOver reports whether the lease needs no more heartbeats.
func (s state) isOver() bool { return s == overWithSuccess || s == overWithoutSuccess }
