package calls

// The processes that make a script's calls, one after the other.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	coreworld "github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/sim"
)

// The texts of a run's remarks in its journal.
const (
	// Began has the line of a call as its detail.
	Began = "calls"
	// Judged has a kind and the outcome that the model has required, as in "retry refused".
	Judged = "the model has checked"
	// Broken has a promise that the engine has broken.
	Broken = "✗ a promise is broken:"
	// PollsOnly says that the user has turned a replica's change stream off.
	PollsOnly = "opens no change stream"
)

// Caller is the process that publishes and operates. It uses MongoDB's driver, for transactions.
const Caller = "caller"

const (
	billing   = "billing"
	successor = "successor" // the group that replaces billing, and its one replica
)

var (
	replicas = replicaParam.Values
	topics   = topicParam.Values
)

func groupOf(process string) string {
	if process == "shipping" || process == successor {
		return process
	}
	return billing
}

// smallSizes make a few events fill several batches.
var smallSizes = map[string]int{
	string(sizes.PublishBatch): 2, string(sizes.RetryBatch): 2, string(sizes.RemoveBatch): 2, string(sizes.ConfirmPage): 1,
	string(sizes.TakeoverPendingPage): 2, string(sizes.TakeoverEventPage): 2,
}

// HostFunc returns the host of a process, with the given sizes in place of the usual ones.
type HostFunc func(p *sim.Process, small map[string]int) host.Host

// run is the state of a script and of its model. It survives crashes, as a user does who repeats a
// call until it has an answer.
type run struct {
	world   *sim.World
	hostOf  HostFunc
	clients *mongodriver.Clients
	open    Call

	steps      []step
	next       int
	finishedAt time.Duration

	messages []message // by serial number
	requests int       // counts the operator's calls
	policies map[operate.Scope]engine.SubscribeOptions
	members  map[member]*membership
	snoozed  map[string]bool // by delivery
	hurried  map[string]bool // events whose wait an operator may have ended

	ended       sim.Ended
	journalRead int
	faults      int
}

// step is a part of a call that one process makes. It is repeated after an error or a crash.
type step struct {
	process string
	call    Call
	do      func(*actor, context.Context, Call) error
}

// actor is one incarnation of a process.
type actor struct {
	*run
	process *sim.Process
	engine  *engine.Engine
	closed  bool

	// Of the caller.
	client      *operate.Client // without the driver, which is slow
	joining     *operate.Client // on the client of the transactions
	transaction mongodriver.Transaction

	// Of a replica, by topic.
	subscriptions map[string]*engine.Subscription
	running       map[string]int
}

// Build adds the script's processes to a world. done reports whether the run may end.
func Build(world *sim.World, script Script, hostOf HostFunc) (done func(*sim.World) bool) {
	r := &run{
		world: world, hostOf: hostOf, clients: mongodriver.In(world), open: script[0],
		policies: map[operate.Scope]engine.SubscribeOptions{}, members: map[member]*membership{},
		snoozed: map[string]bool{}, hurried: map[string]bool{},
	}
	for _, call := range script[1:] {
		r.steps = append(r.steps, stepsOf(call)...)
	}
	// The epilogue lets every group finish its events.
	r.steps = append(r.steps, step{Caller, written("resume"), (*actor).resumeAll})
	for _, name := range replicas {
		if r.hasSteps(name) {
			r.steps = append(r.steps, step{name, written("subscribe"), (*actor).rejoinAll})
		}
	}
	for _, name := range append([]string{Caller}, replicas...) {
		if r.hasSteps(name) {
			world.Add(name, r.main)
		}
	}
	var nextCheck time.Duration
	return func(*sim.World) bool {
		if world.Now() < nextCheck {
			return false
		}
		nextCheck = world.Now() + 3*time.Second
		return r.done()
	}
}

var callsOfReplicas = map[string]func(*actor, context.Context, Call) error{
	"subscribe": (*actor).subscribe, "unsubscribe": (*actor).unsubscribe, "close": (*actor).close, "backlog": (*actor).backlog,
}

var callsOfCaller = map[string]func(*actor, context.Context, Call) error{
	"publish": (*actor).publish, "wait": (*actor).wait, "misuse": (*actor).misuse,
	"retry": (*actor).retry, "skip": (*actor).skip, "retry-all": (*actor).retryAll,
	"dismiss": (*actor).dismiss, "dismiss-all": (*actor).dismissAll,
	"pause": (*actor).pause, "resume": (*actor).resume, "remove": (*actor).remove,
	"list": (*actor).list, "show": (*actor).show, "overview": (*actor).overview, "history": (*actor).history,
}

func stepsOf(call Call) (steps []step) {
	if do, ok := callsOfReplicas[call.Kind.Name]; ok {
		return []step{{call.get("replica"), call, do}}
	}
	if call.Kind.Name == "remove" { // its documentation says to stop the replicas first
		for _, name := range replicas {
			if groupOf(name) == call.get("group") {
				steps = append(steps, step{name, call, (*actor).unsubscribe})
			}
		}
	}
	return append(steps, step{Caller, call, callsOfCaller[call.Kind.Name]})
}

func (r *run) hasSteps(process string) bool {
	return slices.ContainsFunc(r.steps[r.next:], func(s step) bool { return s.process == process })
}

func (r *run) main(ctx context.Context, p *sim.Process) error {
	a := &actor{run: r, process: p, subscriptions: map[string]*engine.Subscription{}, running: map[string]int{}}
	if err := a.start(ctx); err != nil {
		return err
	}
	for !a.closed && r.hasSteps(p.Name()) {
		wait, err := a.takeTurn(ctx)
		if err != nil {
			return err
		}
		if err := p.Sleep(ctx, wait); err != nil {
			return err
		}
	}
	return nil
}

// takeTurn takes the next step if it is this process's, and returns how long to sleep. An error
// ends the process, which then starts again.
func (a *actor) takeTurn(ctx context.Context) (time.Duration, error) {
	s := a.steps[a.next]
	if s.process != a.process.Name() {
		return 310 * time.Millisecond, nil
	}
	a.remark(Began, s.call.String())
	if err := s.do(a, ctx, s.call); err != nil {
		if a.disturbed() && s.call.Kind.Name == "subscribe" {
			return 0, err // only the exit shows I18 that Subscribe has returned its error
		}
		if a.disturbed() || isConflict(err) {
			return time.Second, nil
		}
		a.broken("expected %q to succeed without a fault; saw %v", s.call, err)
	}
	a.next++
	a.finishedAt = a.world.Now()
	return 7 * time.Millisecond, nil // distinct calls get distinct dates
}

func (r *run) options() engine.Options {
	return engine.Options{
		CollectionPrefix: withoutDefault(r.open.get("prefix")),
		EventRetention:   r.open.duration("event-retention"),
		ExpireUnfinished: r.open.is("expire-unfinished"),
		HistoryRetention: r.open.duration("history-retention"),
		PollInterval:     r.open.duration("poll"),
		LockTimeout:      r.open.duration("lock"),
		Workers:          r.open.number("workers"),
		ChangeStreams:    engine.ChangeStreams(withoutDefault(r.open.get("streams"))),
		DiscoveryBatch:   r.open.number("discovery-batch"),
		ReconcileBatch:   r.open.number("reconcile-batch"),
	}
}

func withoutDefault(value string) string {
	if value == "default" {
		return ""
	}
	return value
}

const week = 7 * 24 * time.Hour

// start opens the engine. A replica then subscribes as it had before its restart.
func (a *actor) start(ctx context.Context) (err error) {
	var small map[string]int
	if a.open.is("small-sizes") {
		small = smallSizes
	}
	h := a.hostOf(a.process, small)
	options := a.options()
	options.ConsumerGroup = groupOf(a.process.Name())
	if options.ChangeStreams == engine.ChangeStreamsDisabled {
		a.remark(PollsOnly, "")
	}
	if a.process.Name() == Caller {
		options.ChangeStreams = engine.ChangeStreamsDisabled
		options.Store, err = a.connect(h, options.CollectionPrefix)
		if err != nil {
			return err
		}
	}
	options = a.process.Options(options)
	options.Host = h
	a.engine, err = engine.Open(ctx, options)
	if err != nil {
		return err
	}
	a.checkOptions(options)
	return a.rejoin(ctx, func(m *membership) bool { return m.active })
}

// connect makes the caller's clients, and returns the store that joins its transactions.
func (a *actor) connect(h host.Host, prefix string) (shared store.Store, err error) {
	shared, a.transaction, err = a.clients.Transactions(a.process)
	if err != nil {
		return nil, err
	}
	a.joining, err = operate.New(operate.Options{Store: shared, Host: h, CollectionPrefix: prefix})
	if err != nil {
		return nil, err
	}
	a.client, err = operate.New(operate.Options{Store: a.process.Store(), Host: h, CollectionPrefix: prefix})
	return shared, err
}

func (a *actor) clientFor(call Call) *operate.Client {
	if call.get("transaction") == "none" && call.get("timing") == "plain" {
		return a.client
	}
	return a.joining
}

// checkOptions is needed because the invariants take their bounds from the engine's own options.
func (a *actor) checkOptions(given engine.Options) {
	got := a.engine.Options()
	if got.EventRetention != cmp.Or(given.EventRetention, week) || got.HistoryRetention != cmp.Or(given.HistoryRetention, week) ||
		got.PollInterval != cmp.Or(given.PollInterval, 3*time.Second) || got.LockTimeout != cmp.Or(given.LockTimeout, 30*time.Second) ||
		got.Workers != cmp.Or(given.Workers, 4) {
		a.broken("expected the options of %q; saw retentions of %v and %v, a poll of %v, a lock of %v and %d workers",
			a.open, got.EventRetention, got.HistoryRetention, got.PollInterval, got.LockTimeout, got.Workers)
	}
}

func (a *actor) wait(ctx context.Context, call Call) error {
	return a.process.Sleep(ctx, call.duration("span"))
}

const (
	// callLimit is far longer than any call takes, with the waits that faults cause.
	callLimit = 10 * time.Minute
	// discoveryTime lets every group find the last event, even if it became visible late.
	discoveryTime = 12 * time.Second
	// recoveryTime outlasts the leases and the transactions that a fault leaves behind.
	recoveryTime = 75 * time.Second
)

// done does not ask which events have been delivered: I1 does, once they have had time enough.
func (r *run) done() bool {
	now := r.world.Now()
	if r.next < len(r.steps) {
		stuck := now > r.finishedAt+callLimit
		if stuck {
			r.broken("expected %q to return; saw no result in %v", r.steps[r.next].call, callLimit)
		}
		return stuck
	}
	if now < r.finishedAt+discoveryTime || (r.disturbed() && now < r.world.LastFault()+recoveryTime) {
		return false
	}
	for _, stored := range r.documents("deliveries") {
		key := keyOf(stored)
		if isPending(stored) && !r.isReplaced(key.Scope) && !r.ended.Held(r.world, key.Group, key.event) {
			return false
		}
	}
	return true
}

// faultCount returns how many faults have been injected so far.
func (r *run) faultCount() int {
	for events := r.world.Journal().Events; r.journalRead < len(events); r.journalRead++ {
		if events[r.journalRead].Kind == journal.FaultStruck {
			r.faults++
		}
	}
	return r.faults
}

func (r *run) disturbed() bool { return r.faultCount() > 0 }

func (r *run) remark(text, detail string) {
	core, remark := coreworld.Of(r.world), &journal.Remark{Text: text, Detail: detail}
	if core.InTask() {
		core.RecordTask(journal.Remarked, core.Current(), remark)
		return
	}
	core.Record(journal.Event{Kind: journal.Remarked, Process: 1, Data: remark}) // the caller
}

func (r *run) broken(format string, values ...any) { r.remark(Broken, fmt.Sprintf(format, values...)) }

func (r *run) judged(call Call, outcome string) { r.remark(Judged, call.Kind.Name+" "+outcome) }

var errAbort = errors.New("the caller aborts its transaction")

// transact runs do in the kind of transaction that the call names. An abort is no error.
func (a *actor) transact(ctx context.Context, call Call, do func(context.Context) error) error {
	kind := call.get("transaction")
	if kind == "none" {
		return do(ctx)
	}
	err := a.transaction(ctx, func(ctx context.Context) error {
		if err := do(ctx); err != nil || kind != "abort" {
			return err
		}
		return errAbort
	})
	if errors.Is(err, errAbort) {
		return nil
	}
	return err
}
