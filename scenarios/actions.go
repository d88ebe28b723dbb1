package scenarios

// The actions of a plan, which call the engine's API at any of its steps; see faults.Actions.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	coreworld "github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/sim"
)

// actions is what they have set going. It survives crashes.
type actions struct {
	world *coreworld.World
	// documents is sim.World.Documents.
	documents func(collection string) []bson.D
	// members has the processes with an engine, in the order in which they have opened it.
	members []*member
	// idle has the main function of each process that waits for an action, by its name.
	idle map[string]func(context.Context) error
	// steps has those of the process "console", and next is the index of its next one.
	steps []step
	next  int
	// extra counts the events that are not of the workload, and tasks those under way.
	extra, tasks              int
	hasTakenOver, isTrickling bool
	// The first successor starts at takeOverAt, and each further one takeOverGap later.
	takeOverAt, takeOverGap time.Duration
}

// member is one incarnation of a process.
type member struct {
	process  *sim.Process
	instance *coreworld.Instance
	engine   *engine.Engine
	store    store.Store // of the engine, in a fleet
	// publisher is nil for a replica, and subscribe for a publisher.
	publisher *progress
	subscribe func(context.Context) ([]*engine.Subscription, error)

	subscriptions        []*engine.Subscription
	isJoining, isClosing bool
}

const console = "console"

// addActions adds the processes that the plan needs.
func (w Workload) addActions(world *sim.World) {
	a := w.actions
	a.world.Fired = w.fired
	add := func(name string, isDue func() bool, main sim.Main) {
		p := world.Add(name, func(ctx context.Context, p *sim.Process) error {
			if !isDue() {
				return nil
			}
			return main(ctx, p)
		})
		a.idle[name] = func(ctx context.Context) error { return main(ctx, p) }
	}
	for i := range w.plannedSuccessors() {
		add(successorName(i), func() bool { return a.hasTakenOver }, func(ctx context.Context, p *sim.Process) error {
			a.tasks++
			defer func() { a.tasks-- }()
			r := replica{Workload: w, number: i}
			r.ReplaceAt = a.takeOverAt + time.Duration(i)*a.takeOverGap
			return r.succeed(ctx, p)
		})
	}
	if a.world.Plans(faults.PauseTopic, faults.SkipEvent, faults.RetryEvents) {
		add(console, a.hasSteps, func(ctx context.Context, p *sim.Process) (err error) {
			for err == nil && a.hasSteps() { // more may come meanwhile
				err = w.follow(ctx, p, &a.next, a.steps)
			}
			return err
		})
	}
}

func successorName(number int) string { return fmt.Sprintf("successor-%d", number+1) }

func (w Workload) plannedSuccessors() int {
	if w.ReplaceAt > 0 || !w.actions.world.Plans(faults.TakeOver) {
		return 0
	}
	return w.Replicas
}

func (a *actions) hasSteps() bool { return a.next < len(a.steps) }

func (a *actions) isBusy() bool { return a.tasks > 0 || a.hasSteps() }

// join registers a process that has opened its engine.
func (a *actions) join(p *sim.Process, m *member) *member {
	m.process = p
	m.instance = a.world.Process(p.Name()).Instance()
	a.members = append(slices.DeleteFunc(a.members, func(other *member) bool { return other.instance.Dead() }), m)
	return m
}

// find returns the member that fits, if possible the one of a process. It may be nil.
func (a *actions) find(process string, fits func(*member) bool) (found *member) {
	for _, m := range a.members {
		if fits(m) && !m.instance.Dead() && !m.isClosing && (found == nil || m.process.Name() == process) {
			found = m
		}
	}
	return found
}

func (m *member) isReplica() bool   { return m.subscribe != nil }
func (m *member) isPublisher() bool { return m.publisher != nil }

// start runs a task of a member, which may be nil. The run waits for it.
func (a *actions) start(m *member, run func(context.Context) error) {
	if m == nil {
		return
	}
	m.instance.Process().Run(func(ctx context.Context) error {
		a.tasks++
		defer func() { a.tasks-- }()
		return run(ctx)
	})
}

// fired is called for each fault and each action.
func (w Workload) fired(at *coreworld.Process, f faults.Fault) {
	a := w.actions
	if w.Surge && f.Kind.IsAction() { // an event that is skipped, for example, fills no slot
		w.surge.disturb()
	}
	replica := a.find(at.Name(), (*member).isReplica)
	switch f.Kind {
	case faults.Publish:
		m := a.find(at.Name(), func(*member) bool { return true })
		a.start(m, func(ctx context.Context) error { return w.publishExtra(ctx, m) })
	case faults.Subscribe, faults.Unsubscribe:
		a.start(replica, func(ctx context.Context) error { return replica.leave(ctx, f.Span) })
	case faults.Close:
		a.start(replica, func(context.Context) error { return replica.close(f.Span) })
	case faults.TakeOver:
		w.startSuccessors(f.Span)
	case faults.PauseTopic, faults.SkipEvent, faults.RetryEvents:
		w.instruct(f)
	}
	if slices.Contains([]faults.Kind{faults.Unsubscribe, faults.Close, faults.TakeOver, faults.Crash}, f.Kind) {
		w.trickle()
	}
}

// publishExtra ignores an error, which the journal has, and after which the event may be missing.
func (w Workload) publishExtra(ctx context.Context, m *member) error {
	const firstNumber = 1000
	w.actions.extra++
	number, publisher := firstNumber+2*w.actions.extra, m.publisher // an even one has no delay
	if publisher == nil {
		publisher = &progress{name: m.process.Name()}
	}
	_ = w.store(ctx, m.engine, publisher, w.Topics[0], number, number)
	return nil
}

// trickle publishes at once, and after pauses in which a cursor passes the event before.
func (w Workload) trickle() {
	a := w.actions
	m := a.find("", (*member).isPublisher)
	if !w.Trickle || a.isTrickling || a.world.IsClosing() {
		return
	}
	a.start(m, func(ctx context.Context) error {
		a.isTrickling = true
		defer func() { a.isTrickling = false }()
		for _, pause := range []time.Duration{time.Millisecond, m.engine.Options().LockTimeout} {
			if err := errors.Join(m.process.Sleep(ctx, pause), w.publishExtra(ctx, m)); err != nil {
				return err
			}
		}
		return nil
	})
}

// enter subscribes, unless the replica has done so or is about to.
func (m *member) enter(ctx context.Context) (err error) {
	if m.isJoining || m.subscriptions != nil {
		return nil
	}
	m.isJoining = true
	m.subscriptions, err = m.subscribe(ctx)
	m.isJoining = false
	return err
}

// leave unsubscribes, and subscribes again after a while.
func (m *member) leave(ctx context.Context, away time.Duration) error {
	for _, subscription := range m.subscriptions {
		subscription.Unsubscribe()
	}
	m.subscriptions = nil
	if away > 0 {
		if err := m.process.Sleep(ctx, away); err != nil {
			return err
		}
	}
	if err := m.enter(ctx); !errors.Is(err, engine.ErrClosed) {
		return err
	}
	return nil
}

func (m *member) close(patience time.Duration) error {
	m.isClosing = true
	m.process.CloseWithin(patience)
	m.instance.Process().Replace()
	return nil
}

func (w Workload) startSuccessors(gap time.Duration) {
	a := w.actions
	if a.hasTakenOver || w.plannedSuccessors() == 0 {
		return
	}
	a.hasTakenOver = true
	a.takeOverAt = a.world.Now()
	a.takeOverGap = gap
	for i := range w.plannedSuccessors() {
		a.world.Process(successorName(i)).Run(a.idle[successorName(i)])
	}
}

// instruct gives the operator the steps of an action.
func (w Workload) instruct(f faults.Fault) {
	a := w.actions
	p := a.world.Process(console)
	scope := operate.Scope{Group: w.finalGroup(), Topic: w.Topics[0].Name}
	sleep := func(span time.Duration) step {
		return func(ctx context.Context, _ *operate.Client) error {
			p.Instance().Task().Sleep(ctx, span)
			return nil
		}
	}
	wasIdle := !a.hasSteps()
	switch f.Kind {
	case faults.PauseTopic:
		a.steps = append(a.steps, pause(scope), sleep(f.Span), resume(scope))
	case faults.SkipEvent:
		a.steps = append(a.steps, w.skipLast(scope), sleep(f.Span), retry(scope, operate.Skipped))
	default:
		a.steps = append(a.steps, w.awaitFailure(scope, a.world.Now()+f.Span), retry(scope, operate.Failed))
	}
	if wasIdle {
		p.Run(a.idle[console])
	}
}
