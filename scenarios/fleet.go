package scenarios

// Workloads that spell out each process and what it does. Package swarm draws them.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/faults"
	coreworld "github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// Process is a process of a Fleet. It opens an engine, subscribes, and then takes its steps.
type Process struct {
	Name    string
	Options EngineOptions
	// From is when it starts.
	From          time.Duration
	Subscriptions []Subscription
	Jobs          []Job
	// Steps are taken in order. After a crash, the process repeats the one that it was taking.
	Steps []Step
}

// EngineOptions is engine.Options as plain data. Its own fields hide those that the simulation
// supplies from package json.
type EngineOptions struct {
	engine.Options
	Store, Logger, OnError, Meter, Tracer, Host struct{} `json:",omitzero"`
}

// Subscription is a process's subscription to a topic.
type Subscription struct {
	Topic   string
	Options engine.SubscribeOptions
	// Takes is how long each call of the handler works, besides what its event asks for.
	Takes time.Duration
	// Smooth makes the handler succeed at once, whatever its event asks for.
	Smooth bool
}

// fleet is the state of a run with a Fleet. It survives crashes.
type fleet struct {
	Workload
	world   *sim.World
	core    *coreworld.World
	clients *mongodriver.Clients // nil unless a step has a transaction
	nodes   []*node
	does    map[int][]Call // by the number of an order
	calls   map[string]int // of the handler, by group and event
	quiet   *quiet
}

// node is a process of a fleet, with its progress.
type node struct {
	Process
	number   int
	next     int // of its steps
	hasBegun bool
	isUp     bool // its start has succeeded
	isClosed bool
	// alarm ends its wait for the next step early. It is nil while the process does not wait.
	alarm host.Signal

	// Of the current incarnation.
	*member
	transaction mongodriver.Transaction
}

func (w Workload) buildFleet(world *sim.World) (done func(*sim.World) bool) {
	w.Guard = cmp.Or(w.Guard, Unguarded)
	w.numbers = map[string]int{}
	w.actions = &actions{world: coreworld.Of(world)}
	f := &fleet{
		Workload: w, world: world, core: coreworld.Of(world),
		does: map[int][]Call{}, calls: map[string]int{},
	}
	f.core.Fired = f.hurry
	f.quiet = newQuiet(w)
	for i, process := range w.Fleet {
		n := &node{Process: process, number: i}
		f.nodes = append(f.nodes, n)
		world.Add(n.Name, func(ctx context.Context, p *sim.Process) error { return f.run(ctx, p, n) })
		if len(n.Subscriptions) > 0 {
			world.Expect(n.Options.ConsumerGroup)
		}
		if f.clients == nil && n.hasTransactions() {
			f.clients = mongodriver.In(world)
		}
		for _, step := range n.Steps {
			for _, m := range step.messages() {
				f.does[m.Number] = m.Does
			}
		}
	}
	return func(world *sim.World) bool {
		isBusy := func(n *node) bool { return (!n.isUp && !n.isClosed) || n.next < len(n.Steps) }
		return world.Now() >= w.RunUntil && !slices.ContainsFunc(f.nodes, isBusy) && f.quiet.hasLasted(world)
	}
}

func (p Process) hasTransactions() bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Transaction > 0 })
}

// run is the main function of a process.
func (f *fleet) run(ctx context.Context, p *sim.Process, n *node) error {
	// Nobody restarts a process whose shutdown is due.
	isDue := func(s Step) bool { return s.Do == Close && s.At <= f.world.Now() }
	if n.hasBegun && len(n.Subscriptions) > 0 && slices.ContainsFunc(n.Steps, isDue) {
		n.isClosed, n.next = true, len(n.Steps)
	}
	if n.isClosed {
		return nil
	}
	if !n.hasBegun {
		n.waitUntil(ctx, p, n.From)
	} else if !n.isUp { // its last start has failed, and an outage can last for an hour
		n.waitUntil(ctx, p, f.world.Now()+n.Options.PollInterval)
	}
	n.isUp = false
	if ctx.Err() != nil || f.core.IsClosing() {
		return nil
	}
	n.hasBegun = true
	if err := f.open(ctx, p, n); err != nil {
		return err
	}
	if err := n.enter(ctx); err != nil {
		return ignoreClosed(err)
	}
	for _, job := range n.Jobs {
		if err := f.schedule(ctx, n, job); err != nil {
			return ignoreClosed(err)
		}
	}
	n.isUp = true
	if f.HealthEvery > 0 && len(n.Subscriptions) > 0 {
		m := n.member
		n.instance.Process().Run(func(ctx context.Context) error { return replica{Workload: f.Workload}.monitor(ctx, m) })
	}
	for n.next < len(n.Steps) && !n.isClosed {
		n.waitUntil(ctx, p, n.Steps[n.next].At)
		if ctx.Err() != nil || f.core.IsClosing() {
			return nil
		}
		if err := f.take(ctx, n, n.Steps[n.next]); err != nil {
			return ignoreClosed(err)
		}
		n.next++
	}
	return nil
}

func ignoreClosed(err error) error {
	if errors.Is(err, engine.ErrClosed) {
		return nil
	}
	return err
}

func (n *node) waitUntil(ctx context.Context, p *sim.Process, at time.Duration) {
	if left := at - p.World().Now(); left > 0 {
		n.alarm = p.Host().NewSignal()
		n.alarm.Wait(ctx, left)
		n.alarm = nil
	}
}

// hurried says which steps each action of a plan brings forward.
var hurried = map[faults.Kind][]Verb{
	faults.Publish: {Publish, PublishAll}, faults.Subscribe: {Resubscribe}, faults.Unsubscribe: {Resubscribe},
	faults.Close: {Close}, faults.PauseTopic: {Pause, Resume}, faults.SkipEvent: {Skip, Dismiss, DismissAll},
	faults.RetryEvents: {Retry, RetryAll},
}

// hurry performs an action of the plan: a process that waits for such a step takes it now, and
// take-over starts a process. So steps also fall between two commands of the engine.
func (f *fleet) hurry(_ *coreworld.Process, action faults.Fault) {
	for _, n := range f.nodes {
		fits := !n.hasBegun && action.Kind == faults.TakeOver
		if n.hasBegun && n.next < len(n.Steps) {
			fits = slices.Contains(hurried[action.Kind], n.Steps[n.next].Do)
		}
		if fits && n.alarm != nil {
			n.alarm.Broadcast()
			return
		}
	}
}

// open gives the process's incarnation its engine and its guard.
func (f *fleet) open(ctx context.Context, p *sim.Process, n *node) (err error) {
	options := n.Options.Options
	options.CollectionPrefix = f.Prefix
	if n.hasTransactions() {
		options.Store, n.transaction, err = f.clients.Transactions(p)
		if err != nil {
			return err
		}
	}
	open := f.Workload.open
	if len(n.Subscriptions) == 0 {
		open = f.openPublisher
	}
	f.remark(protocol.AsksToOpen, protocol.Opening[EngineOptions]{Options: n.Options})
	eng, err := open(ctx, p, options, n.number)
	if err != nil {
		return err
	}
	r := replica{Workload: f.Workload, running: map[string]int{}}
	r.Workers = options.Workers
	r.Topics = make([]TopicLoad, len(n.Subscriptions)) // only their number matters
	guarded := unguarded
	if len(n.Subscriptions) > 0 {
		guarded, err = r.guard(ctx, p)
	}
	n.member = f.actions.join(p, &member{engine: eng, store: cmp.Or(options.Store, p.Store())})
	n.subscribe = func(ctx context.Context) (all []*engine.Subscription, err error) {
		for _, s := range n.Subscriptions {
			handler := guarded(r.withChecks(TopicLoad{Name: s.Topic, Options: s.Options}, f.task(eng, s)))
			f.remark(protocol.AsksToSubscribe, protocol.Subscribing[engine.SubscribeOptions]{Topic: s.Topic, Options: s.Options})
			subscription, err := engine.NewTopic[Order](s.Topic).Subscribe(ctx, eng, s.Options, handler)
			switch _, isRefused := errors.AsType[*engine.ConfigurationError](err); {
			case err == nil:
				all = append(all, subscription)
			case strings.Contains(err.Error(), " was resumed while ") && f.resumes(s.Options.Replaces):
			case !isRefused || !f.mayBeRefused(n, s):
				return nil, err
			}
		}
		return all, nil
	}
	return err
}

// mayBeRefused reports whether the manual lets Subscribe refuse: the subscription takes over from a
// group that is not ready for that, or a replica of its group disagrees with it.
func (f *fleet) mayBeRefused(n *node, s Subscription) bool {
	type policy struct {
		engine.SubscribeOptions
		history          time.Duration
		expireUnfinished bool
	}
	policyOf := func(n *node, o engine.SubscribeOptions) policy {
		o.MaxConcurrency, o.Timeout, o.Replaces = 0, 0, ""
		return policy{o, n.Options.HistoryRetention, n.Options.ExpireUnfinished}
	}
	own := policyOf(n, s.Options)
	for _, other := range f.nodes {
		for _, theirs := range other.Subscriptions {
			p := policyOf(other, theirs.Options)
			isOfGroup := other.Options.ConsumerGroup == n.Options.ConsumerGroup && theirs.Topic == s.Topic
			hasOtherRule := p.Unordered != own.Unordered || p.OrderByKey != own.OrderByKey || p.Delivery != own.Delivery
			if isOfGroup && (hasOtherRule || (p.Version == own.Version && p != own)) {
				return true
			}
		}
	}
	return s.Options.Replaces != ""
}

// resumes reports whether an operator resumes the group, which interrupts its takeover.
func (f *fleet) resumes(group string) bool {
	return slices.ContainsFunc(f.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.Steps, func(s Step) bool { return s.Do == Resume && s.Group == group })
	})
}

// remark tells the invariants what the running task is about to ask of the engine.
func (f *fleet) remark(text string, request any) {
	detail, err := json.Marshal(request)
	if err != nil {
		panic(err) // it is plain data
	}
	f.core.RecordTask(journal.Remarked, f.core.Current(), &journal.Remark{Text: text, Detail: string(detail)})
}

func (w Workload) checkFleet() error {
	names, events := map[string]bool{}, 0
	for _, p := range w.Fleet {
		if p.Name == "" || names[p.Name] || strings.ContainsAny(p.Name, " \n") {
			return fmt.Errorf("scenarios: workload: each process of Fleet needs a Name of its own, without spaces; got %.100q", p.Name)
		}
		names[p.Name] = true
		if slices.ContainsFunc(p.Jobs, func(j Job) bool { return j.Every < time.Second }) {
			return fmt.Errorf("scenarios: workload: a job of %s needs an Every of at least a second", p.Name)
		}
		for _, step := range p.Steps {
			if !slices.Contains(Verbs, step.Do) {
				return fmt.Errorf("scenarios: workload: %s does %.100q; must be one of %v", p.Name, step.Do, Verbs)
			}
			for _, m := range step.Messages {
				events += min(max(1, m.Times), maxEvents+1)
			}
		}
	}
	if len(w.Fleet) > 1000 || events > maxEvents {
		return fmt.Errorf("scenarios: workload: Fleet has too many processes or events; the limits are 1000 and %d", maxEvents)
	}
	return nil
}

const maxEvents = 100_000
