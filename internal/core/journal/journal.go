// Package journal is the record of a simulated run, and its only source of truth: invariants and
// reports read nothing else, and the state of the world at any step is a fold of the journal up to
// it. Backends add payloads of their own, by implementing [Data]. The public package
// internal/enginetest/journal has aliases of these types, and adds MongoDB and the engine. Users
// want package simtest.
//
// A run is a pure function of its scenario, plan and seed, so its journal is too: byte for byte, on
// any machine. Its [Journal.Hash] is the run's identity.
//
// One single-threaded world appends to a journal. Afterwards it is read-only, and safe to share.
package journal

import (
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

// EndedByViolation is the end reason of a run that a violation cut short.
const EndedByViolation = "an invariant is violated"

// Kind is the type of an event.
type Kind uint8

// The kinds of events. Each comment lists whether Process and Task are set, then the type of Data,
// if any.
const (
	_ Kind = iota

	// The scheduler.
	Resumed     // Process, Task: a task was scheduled
	Advanced    // Advance: the clock moved to the next timer
	TaskStarted // Process, Task; Task
	TaskEnded   // Process, Task; Problem, if it panicked

	// Processes.
	ProcessStarted // Process; Life
	ProcessDied    // Process; End
	ProcessFrozen  // Process; Pause
	ProcessThawed  // Process
	ProcessClosing // Process: graceful shutdown began; Pause if it has a deadline
	ProcessClosed  // Process; Problem

	// Database operations. Applied is followed by one Wrote or Deleted for each changed document.
	// If a write waits for a majority, those appear when it commits, and Applied follows them.
	Issued    // Process, Task; Command
	Applied   // Process, Task; Reply
	ScriptRan // Process, Task; Script: in Redis, before Applied
	Wrote     // Process, Task; Write
	Deleted   // Process, Task; Write
	Expired   // Write: deleted by the TTL monitor
	Answered  // Process, Task; Reply: the caller saw it

	// Notifications of change streams.
	StreamOpened // Process, Task; Reply
	StreamFailed // Process, Task; Reply
	Notified     // Process, Task; Notification
	Withheld     // Process; Obstacle

	// Engines. Task is the caller's, or 0 for user code.
	EngineOpened // Process, Task; Engine
	Subscribed   // Process, Task; Subscription
	Unsubscribed // Process; Subscription
	Published    // Process, Task; Publication

	// User code.
	HandlerStarted   // Process, Task; Attempt
	HandlerEnded     // Process, Task; Attempt
	HandlerCancelled // Process, Task; Attempt: its context is done, and the error is the cause
	EffectPerformed  // Process, Task; Effect
	EffectForgotten  // Effect: lost in a failover of its store
	ErrorReported    // Process, Task; Problem: what OnError got

	// Idempotency guards, and what they protect.
	GuardOpened        // Process; Guard
	ExecutionStarted   // Process, Task; Attempt
	ExecutionEnded     // Process, Task; Attempt
	ExecutionCancelled // Process, Task; Attempt: its context is done, and the error is the cause

	// Faults and the run.
	FaultStruck // Process, Task; Fault
	RunStarted  // Start
	RunEnded    // End

	// The replica set, if the plan has faults for it. Write events then show only
	// majority-committed writes.
	PrimaryElected   // Member
	WritesRolledBack // Member

	// An engine's Store calls that concern leases or end deliveries. This is the client's view of
	// the operations above, and one call may take several messages. Only Returned holds what the
	// engine saw; it is missing if the process died during the call.
	Called   // Process, Task; Question
	Returned // Process, Task; Answer

	// Notes from user code, such as that it holds a lock or has finished a job.
	Remarked // Process, Task; Remark

	// One engine closes: user code closes it, or the shutdown of a process with several has come to
	// it. The shutdown of a process's only engine shows as ProcessClosing and ProcessClosed alone.
	EngineClosing // Process, Task; Closing: the first call of Close
	EngineClosed  // Process, Task; Closing: a call that has waited for the engine returns

	endOfKinds
)

var kindNames = [endOfKinds]string{
	Resumed: "resumed", Advanced: "advanced", TaskStarted: "task-started", TaskEnded: "task-ended",
	ProcessStarted: "process-started", ProcessDied: "process-died", ProcessFrozen: "process-frozen",
	ProcessThawed: "process-thawed", ProcessClosing: "process-closing", ProcessClosed: "process-closed",
	Issued: "issued", Applied: "applied", ScriptRan: "script-ran", Wrote: "wrote", Deleted: "deleted",
	Expired: "expired", Answered: "answered",
	StreamOpened: "stream-opened", StreamFailed: "stream-failed", Notified: "notified", Withheld: "withheld",
	HandlerStarted: "handler-started", HandlerEnded: "handler-ended", HandlerCancelled: "handler-cancelled",
	EffectPerformed: "effect-performed", ErrorReported: "error-reported",
	EngineOpened: "engine-opened", Subscribed: "subscribed", Unsubscribed: "unsubscribed", Published: "published",
	GuardOpened: "guard-opened", ExecutionStarted: "execution-started", ExecutionEnded: "execution-ended",
	ExecutionCancelled: "execution-cancelled",
	FaultStruck:        "fault-struck", RunStarted: "run-started", RunEnded: "run-ended",
	PrimaryElected: "primary-elected", WritesRolledBack: "writes-rolled-back",
	Called: "called", Returned: "returned", EffectForgotten: "effect-forgotten",
	Remarked: "remarked", EngineClosing: "engine-closing", EngineClosed: "engine-closed",
}

func (k Kind) String() string {
	if int(k) < len(kindNames) && kindNames[k] != "" {
		return kindNames[k]
	}
	return "unknown"
}

// Event is one thing that happened.
type Event struct {
	Step    int           // number of the scheduler's step, from 1; 0 before the first
	Time    time.Duration // true virtual time since the start of the run
	Kind    Kind
	Process int  // index into Journal.Processes, plus one; 0 is the world or the database
	Task    int  // unique in the run
	Data    Data // a pointer to the type that the Kind names
}

// Journal is the record of one run.
type Journal struct {
	Processes []string // their names, in the order in which they were added to the world
	Events    []Event
	// Output is what processes printed. It may hold addresses, so it is no part of the hash.
	Output []Output
	// Statements adds to the commands that were relayed to a store, by task. It is not hashed
	// either.
	Statements map[int]Statement
	// Citations tie the errors of checks to events. They are not hashed.
	Citations []Citation
	// Workload lists the choices of a generated workload. Its operations are events too.
	Workload *faults.Workload `json:"-"`
	// Settings has the values of the workload's settings, as "name = value".
	Settings []string `json:"-"`
	// Pushed lists the notifications of Redis and PostgreSQL, which are no events.
	Pushed []Push `json:"-"`
	// Locks lists the visits to file.lock, which are no events either.
	Locks []Lock `json:"-"`
	// Throttled has, for each reply that the world has delayed to slow a busy loop down, the index
	// of the next event.
	Throttled []int `json:"-"`
	// Unawaited has the tasks of the calls to outside hosts whose callers had given up before the
	// reply. The host goes on with such a call, so its events show no error.
	Unawaited []int `json:"-"`
	// Ordinary has the numbers of the processes that run ordinary code, and not a workload of ours.
	Ordinary []int `json:"-"`
	// Healed is when the run has stopped injecting faults, or 0.
	Healed time.Duration `json:"-"`
	// Goroutines is how the goroutines of processes were scheduled.
	Goroutines Scheduling `json:"-"`

	arena *memory
}

// Lock is an attempt of SQLite to take a write lock. Before is the index of the next event.
type Lock struct{ Process, Before int }

// Scheduling is what a run's goroutines have done, which no event shows.
type Scheduling struct {
	// Checksum is a hash of which goroutine ran next, when, and from which line.
	Checksum uint64
	// Switches are those that have had an effect. Missed counts those of the plan that were not
	// reached.
	Switches []faults.Switch
	Missed   int
	Spawned  int // the goroutines that processes have started
	// Visits counts the operations at which a goroutine could have been switched. It measures the
	// cost of a run independently of the machine's load.
	Visits int `json:",omitempty"`
	// BoundFixedAddress says that a process has listened on a port or a path of its own choice.
	BoundFixedAddress bool `json:",omitempty"`
	// Concurrent says that two goroutines could have run at once.
	Concurrent bool `json:",omitempty"`

	// The remaining fields are set only on the realistic machine of faults.Machine.

	// Chose says that the seed has decided something, such as the order of a map.
	Chose bool `json:",omitempty"`
	// ClockReadings has the times at which lines of the user's code have first read the clock.
	ClockReadings []time.Duration `json:",omitempty"`
	// SlowestInitializer is the line of the package initializer that has taken the most real time,
	// and InitializerTook is that time. Both may differ between two runs of one plan.
	SlowestInitializer string        `json:"-"`
	InitializerTook    time.Duration `json:"-"`
}

// Push is a notification that a store has sent to a process. Before is the index of the next event.
type Push struct{ Process, Before int }

// Citation lists the indexes of the events that the error of a check is about.
type Citation struct {
	Error  string
	Events []int
}

// Statement is what a timeline shows of a relayed command, besides its events.
type Statement struct {
	Session int    // its connection, unique in the run
	Values  string // the start of its result
}

// Output is one write of a process to its standard output or error, or to the test's log.
type Output struct {
	Before  int // the index of the next event
	Time    time.Duration
	Process int
	Text    string
	// Note says that the harness has added the line, such as for a call of a workload. An event
	// would change the run.
	Note bool `json:",omitempty"`
}

// Append adds an event.
func (j *Journal) Append(event Event) { *j.Next() = event }

// Next adds an empty event for the caller to fill before anything else is added.
func (j *Journal) Next() *Event {
	if len(j.Events) == cap(j.Events) {
		j.grow()
	}
	j.Events = j.Events[:len(j.Events)+1] // the spare capacity is zeroed
	return &j.Events[len(j.Events)-1]
}

// ProcessName returns the name of the process of an event; "database" for zero.
func (j *Journal) ProcessName(process int) string {
	if process == 0 {
		return "database"
	}
	return j.Processes[process-1]
}

// Steps returns the number of the last step.
func (j *Journal) Steps() int {
	if len(j.Events) == 0 {
		return 0
	}
	return j.Events[len(j.Events)-1].Step
}

// Ended returns why the run ended, or "" if it has not.
func (j *Journal) Ended() string {
	if len(j.Events) > 0 {
		if last := &j.Events[len(j.Events)-1]; last.Kind == RunEnded {
			return last.Data.(*End).Reason
		}
	}
	return ""
}

// Tasks returns how many tasks there were.
func (j *Journal) Tasks() (count int) {
	for i := range j.Events {
		if j.Events[i].Kind == TaskStarted {
			count++
		}
	}
	return count
}

// Hash is the identity of the run: SHA-256 over the encoded events, in hexadecimal.
func (j *Journal) Hash() string {
	digest := sha256.New()
	var lines []byte
	for i := range j.Events {
		if lines = append(j.AppendLine(lines, &j.Events[i]), '\n'); len(lines) > 1<<14 {
			digest.Write(lines)
			lines = lines[:0]
		}
	}
	digest.Write(lines)
	return hex.EncodeToString(digest.Sum(nil))
}
