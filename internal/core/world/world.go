package world

import (
	"cmp"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/coroutine"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Config describes a world. The zero value is a world without faults, in the default order.
type Config struct {
	Seed  uint64
	Plan  faults.Plan
	Start time.Time // the wall clock at the beginning
	// Limit is the virtual time at which graceful shutdown starts, and CloseLimit how long it may
	// take.
	Limit, CloseLimit time.Duration
	// MaxSteps ends a busy run, and so does a hundredth of it at one instant of virtual time.
	MaxSteps int
	// InBubble says that the world runs in a bubble of testing/synctest, which ordinary Go code
	// needs.
	InBubble bool
	Kernel   *simos.Kernel // nil without the runtime overlay
	Plugin   Plugin
	// Killed is the panic that unwinds the tasks of a killed process. Set it for a subject that
	// recovers other panics.
	Killed error
}

// Hooks observe a run. They may end it early, but must not change its steps. Each may be nil.
type Hooks struct {
	BeforeStep func(step int)
	// LastStep, unless it is zero, cuts the run off there, as the step limit does.
	LastStep int
	// Issuing gets the journal index of each command, and the stack of its user goroutine.
	Issuing func(event int, stack []uintptr)
	// Calling is Issuing, and also tells the goroutines apart. That is costly.
	Calling func(event int, by Caller)
	// Sending gets the journal index of each packet, and the code behind it. That is costly.
	Sending func(event int, origin string)
	// Synchronizing precedes each lock, channel or atomic operation of user code.
	Synchronizing func(process string, now time.Duration, at simos.Operation)
	// Accessing gets each visit to file.read or file.close, which the journal does not list.
	Accessing func(process string, life int, now time.Duration, point, callSite string)
	// Visiting precedes each line at which a goroutine may switch, on that goroutine.
	Visiting func(*simos.Visit)
	// Failing gets the site of each failed assertion, on its goroutine.
	Failing func(site string)
	// Choosing precedes each choice of the seed on the realistic machine. See simos.Choices.Change.
	Choosing func(simos.Choice) (salt uint64)
	// Turns gets the scheduling decisions behind the journal's checksum, when the run is over.
	Turns func([]simos.Turn)
	// Control applies to an ordinary test on the realistic machine.
	Control simos.Control
}

// Checks judge a run. Each may be nil.
type Checks struct {
	// Done is called whenever no task is ready. If it holds while no fault is active, shutdown
	// starts.
	Done func() bool
	// Always is called whenever a store or the state of user code may have changed.
	Always func()
	// Finally is called when the run is over, before the remaining tasks are unwound.
	Finally func()
}

// How a run ended: the reason of its RunEnded event.
const (
	EndedClosed     = "closed"     // every task ended after a graceful shutdown
	EndedStepLimit  = "step limit" // the run exceeded Config.MaxSteps
	EndedCloseLimit = "close limit"
)

// World is a simulated world. Add processes, then Run it once.
type World struct {
	// Embedded belongs to the backend of a store that is a library. If it is nil, such a store
	// shows only as operations on files.
	Embedded any

	// MaxRestartDelay lets the delay grow up to it while a process keeps failing by itself.
	MaxRestartDelay time.Duration
	// Fired, if set, sees each fault before its effect. It also performs the faults.Actions.
	Fired func(*Process, faults.Fault)
	// Deploy is the effect of faults.Deploy, or nil.
	Deploy func()
	// RestartsNoMore lets a run end although a process fails at every start.
	RestartsNoMore bool

	Hooks    Hooks
	Checks   Checks
	config   Config
	overtime func() time.Duration // see AllowOvertime
	// shortLimit replaces config.Limit; see LimitTo.
	shortLimit  time.Duration
	extendLimit func() time.Duration
	journal     *journal.Journal
	random      Random // scheduling decisions

	processes       []*Process
	now             time.Duration
	step            int
	lastAdvanceStep int
	current         *Task
	ready           []*Task
	timers          timerHeap
	timerSeq        int
	lastTask        int
	live            int // tasks that have not ended

	demotions []int // PCT priority change points
	lowest    int   // priority of the last demoted task

	choices       []faults.Choice // the plan's remaining choices
	deviations    []faults.Choice // from the default order, in this run
	faults        faultspec.Matcher[faults.Fault]
	activeFaults  int // pending restarts, thaws and stalls
	ambientFaults int // active refusals and partitions
	lastFaultEnd  time.Duration
	faultEnds     []time.Duration // of the faults that last, and some that have ended
	lastDelayEnd  time.Duration   // of faults.Latency
	askingDone    bool            // Checks.Done is running
	redeployed    bool            // that call has sent signals, which user code has yet to get

	refusals     []string                 // injection points whose calls are refused
	rateLimits   map[string]time.Duration // by injection point: when it ends
	cuts         []cut
	waiting      []*Task // for a change in a backend
	hasDeadlines bool    // see WithTimeout
	contexts     []*Task
	disruption   disruption
	limit        *timer // of the run
	userCode
	coroutines *coroutine.Pool
	closing    bool
	hasRun     bool
	ended      string
}

// New returns a world without processes. The error says what is wrong with the plan.
func New(config Config) (*World, error) {
	if err := config.Plan.Validate(); err != nil {
		return nil, err
	}
	if config.Start.IsZero() {
		config.Start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	config.Limit, config.CloseLimit = cmp.Or(config.Limit, 10*time.Minute), cmp.Or(config.CloseLimit, 2*time.Minute)
	config.MaxSteps = cmp.Or(config.MaxSteps, 2_000_000)
	config.Plugin, config.Killed = cmp.Or[Plugin](config.Plugin, noPlugin{}), cmp.Or(config.Killed, errKilled)
	w := &World{
		config:     config,
		journal:    &journal.Journal{},
		random:     NewRandom(config.Seed, 0),
		choices:    config.Plan.Choices,
		coroutines: coroutine.Shared,
	}
	for _, fault := range config.Plan.Faults {
		w.faults.Add(fault, fault.Occurrence, 1)
	}
	if config.InBubble {
		w.coroutines, w.bubble = &coroutine.Pool{}, bubble.New()
	}
	w.chooseDemotions()
	w.setFaultTimers()
	return w, nil
}

// Journal returns the record of the run.
func (w *World) Journal() *journal.Journal { return w.journal }

// Current returns the running task, or nil.
func (w *World) Current() *Task { return w.current }

// Step is the number of the scheduler's current step.
func (w *World) Step() int { return w.step }

// Faults returns the faults of the plan, for a Plugin that matches some of them itself.
func (w *World) Faults() faultspec.Matcher[faults.Fault] { return w.faults }

// Now is the true virtual time since the start.
func (w *World) Now() time.Duration { return w.now }

// LastFault returns when the last fault with a duration ended. Latency excuses no violation, so its
// delays count only inside Checks.Done, where they give slow work the time to finish.
func (w *World) LastFault() time.Duration {
	if w.askingDone {
		return max(w.lastFaultEnd, w.lastDelayEnd)
	}
	return w.lastFaultEnd
}

// UntilAFaultEnds returns how long it is until the next fault ends, and at most limit.
func (w *World) UntilAFaultEnds(limit time.Duration) time.Duration {
	for _, end := range w.faultEnds {
		if end > w.now {
			limit = min(limit, end-w.now)
		}
	}
	return limit
}

// Deviations returns the scheduling decisions of the run that were not the default: with them, the
// same faults and the same seed, a Listed plan repeats the run.
func (w *World) Deviations() []faults.Choice { return w.deviations }

// Unstruck returns the planned faults that were never triggered.
func (w *World) Unstruck() []faults.Fault { return w.faults.Pending() }

// Run runs the world to its end and returns the journal. It panics if the world was run before.
// A world that End has already ended takes no step.
func (w *World) Run() *journal.Journal {
	if w.hasRun {
		panic("sim: World.Run called twice")
	}
	w.hasRun = true
	w.Record(journal.Event{Kind: journal.RunStarted, Data: &journal.Start{Clock: w.config.Start.UnixMilli()}})
	w.config.Plugin.RunStarted()
	limit := w.config.Limit
	if w.shortLimit > 0 {
		limit = w.shortLimit
	}
	w.limit = w.After(limit, w.limitReached)
	recordGoroutines := w.interleave()
	for _, p := range w.processes {
		p.start()
	}
	w.schedule()
	recordGoroutines()
	w.Record(journal.Event{Kind: journal.RunEnded, Data: &journal.End{Reason: w.ended}})
	w.config.Kernel.Shutdown()
	if w.Checks.Finally != nil {
		w.Checks.Finally()
	}
	w.tearDown()
	return w.journal
}

// ServerNow is the true wall clock.
func (w *World) ServerNow() time.Time { return w.config.Start.Add(w.now) }

func (w *World) Record(event journal.Event) {
	event.Step, event.Time = w.step, w.now
	w.journal.Append(event)
}

func (w *World) RecordTask(kind journal.Kind, t *Task, data journal.Data) {
	event := w.journal.Next()
	event.Step, event.Time, event.Kind, event.Process, event.Task, event.Data = w.step, w.now, kind, t.process.index, t.id, data
}

// closeAll starts a graceful shutdown of every process.
func (w *World) closeAll() {
	if w.closing {
		return
	}
	w.closing = true
	for _, p := range w.processes {
		p.close()
	}
	w.After(w.config.CloseLimit, func() { w.ended = EndedCloseLimit })
}

// tearDown unwinds the tasks that are left, so that nothing leaks.
func (w *World) tearDown() {
	for _, p := range w.processes {
		p.unwind()
	}
	w.shutdownUserCode()
	w.coroutines.WorldEnded()
	w.config.Plugin.RunEnded()
}
