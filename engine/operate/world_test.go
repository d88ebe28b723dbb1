package operate_test

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/sim"
)

var jobs = operate.Scope{Group: "billing", Topic: "job"}

// incident is a simulated run: two replicas, three events, and operators that all follow one
// script. An operator repeats a step after an error, and never comes back after a crash.
type incident struct {
	name      string
	options   engine.SubscribeOptions
	spacing   time.Duration // between publications
	stopAt    time.Duration // when the replicas close; zero for never
	handle    func(ctx context.Context, event engine.Event[int]) error
	operators int
	script    []step
	faults    []faults.Fault
	// check returns what is wrong at the end, or "".
	check  func(o outcome) string
	mutate func(*store.Command)
	// brief leaves the group one replica, which deletes a failure after ten seconds.
	brief bool
	// dated adds a process that gives ended deliveries a TTL, as Pulse does.
	dated bool
}

type step struct {
	at  time.Duration
	act func(ctx context.Context, c *operate.Client, firstEvent string) (operate.Result, error)
}

// outcome is the results that the operators got, and what an auditor finds later.
type outcome struct {
	changed  int  // sum of all results
	finished bool // an operator got through the script
	calls    []*call
	topic    operate.TopicStatus
	events   []operate.Detail
	stored   int // documents of the group
	audited  bool
}

// call is one try of a step. If its operator crashes, it lasts until the audit.
type call struct {
	step         int
	began, ended time.Duration
	succeeded    bool
}

// follows reports whether a step succeeded in a call that began after all calls of another step had
// ended. Calls that overlap may take effect in either order.
func (o outcome) follows(step, other int) bool {
	return slices.ContainsFunc(o.calls, func(later *call) bool {
		overlaps := func(c *call) bool { return c.step == other && c.ended >= later.began }
		return later.step == step && later.succeeded && !slices.ContainsFunc(o.calls, overlaps)
	})
}

const auditAt = 60 * time.Second

func (in incident) run(seed uint64, more ...faults.Fault) (w *sim.World, problems []string) {
	plan := faults.Plan{Schedule: faults.Seeded, Faults: slices.Concat(in.faults, more)}
	w = must(sim.New(sim.Config{
		Seed: seed, Plan: plan, Limit: auditAt + time.Second,
		Decorate: func(_ string, inner store.Store) store.Store { return mutated{inner, in.mutate} },
	}))
	var o outcome
	ids := make([]string, 3)
	w.Add("worker-1", in.work)
	if !in.brief {
		w.Add("worker-2", in.work)
	}
	if in.dated {
		w.Add("dater", dateHistory)
	}
	w.Add("auditor", func(ctx context.Context, p *sim.Process) error { return in.audit(ctx, p, ids, &o) })
	for n := range in.operators {
		w.Add(fmt.Sprint("operator-", n+1), func(ctx context.Context, p *sim.Process) error {
			return in.operate(ctx, p, ids, &o)
		})
	}
	for _, violation := range properties.Violations(w.Run()) {
		problems = append(problems, violation.String())
	}
	if !o.audited {
		return w, append(problems, "the audit did not finish")
	}
	if problem := in.check(o); problem != "" {
		problems = append(problems, "audit: "+problem)
	}
	return w, problems
}

var (
	jobTopic      = engine.NewTopic[int](jobs.Topic)
	engineOptions = engine.Options{
		ConsumerGroup: jobs.Group, Workers: 2, LockTimeout: 6 * time.Second, PollInterval: time.Second,
	}
)

func (in incident) work(ctx context.Context, p *sim.Process) error {
	options := engineOptions
	options.ExpireUnfinished = in.brief || in.dated
	if in.brief {
		options.HistoryRetention = 10 * time.Second
	}
	e, err := p.Open(ctx, options)
	if err == nil {
		in.options.OffsetReset = engine.Earliest
		_, err = jobTopic.Subscribe(ctx, e, in.options, in.handle)
	}
	if err == nil && in.stopAt > 0 && sleepUntil(ctx, p, in.stopAt) == nil {
		p.Close()
	}
	return err
}

func dateHistory(ctx context.Context, p *sim.Process) error {
	commands := lifecycle.NewCommands("orionjs.pulse", jobs.Group, 0)
	for p.Sleep(ctx, time.Second) == nil && p.World().Now() < auditAt {
		for _, d := range lifecycle.DecodeDeliveries(p.World().Documents(commands.Deliveries)) {
			if d.Status == lifecycle.Pending || (d.ExpiresAt != 0 && d.ExpiresAt != lifecycle.Never) {
				continue
			}
			date := store.Command{
				Point: "date", Kind: store.Update, Collection: commands.History, Multi: true,
				Filter: bson.D{
					{Key: "deliveryId", Value: d.ID}, {Key: "status", Value: bson.D{{Key: "$ne", Value: lifecycle.Pending}}},
					lifecycle.NotRetriedSince(d.RetriedAfter + 1),
				},
				Update: bson.D{{Key: "$set", Value: bson.D{{Key: "expiresAt", Value: lifecycle.After(d.EndedAt, lifecycle.DefaultRetention)}}}},
			}
			_, _ = p.Store().Run(ctx, date)
			date.Collection, date.Filter[0].Key = commands.Deliveries, "_id"
			_, _ = p.Store().Run(ctx, date)
		}
	}
	return nil
}

func clientOf(p *sim.Process) *operate.Client {
	return must(operate.New(operate.Options{Store: p.Store(), Host: p.Host()}))
}

func sleepUntil(ctx context.Context, p *sim.Process, at time.Duration) error {
	return p.Sleep(ctx, max(0, at-p.World().Now()))
}

func (in incident) audit(ctx context.Context, p *sim.Process, ids []string, o *outcome) error {
	e := must(p.Open(ctx, engineOptions))
	for n := range ids {
		for stored := false; !stored; {
			id, err := jobTopic.Publish(ctx, e, n, engine.PublishOptions{Key: fmt.Sprint(n)})
			ids[n], stored = id, err == nil
			must(0, p.Sleep(ctx, in.spacing))
		}
	}
	must(0, sleepUntil(ctx, p, auditAt))
	for _, name := range []string{"subscriptions", "deliveries", "history"} {
		for _, stored := range p.World().Documents("orionjs.pulse." + name) {
			if document.Text(stored, "consumerGroup") == jobs.Group {
				o.stored++
			}
		}
	}
	if o.audited = in.stopAt > 0; o.audited { // the group may be gone
		return nil
	}
	o.topic = must(clientOf(p).Overview(ctx, jobs))[0]
	for _, id := range ids {
		o.events = append(o.events, must(clientOf(p).Show(ctx, billing(id))))
	}
	o.audited = true
	return nil
}

func (in incident) operate(ctx context.Context, p *sim.Process, ids []string, o *outcome) error {
	if p.Incarnation() > 1 {
		return nil
	}
	for i, step := range in.script {
		for at := step.at; ; at = p.World().Now() + time.Second {
			if at > auditAt-20*time.Second || sleepUntil(ctx, p, at) != nil {
				return nil
			}
			c := &call{step: i, began: p.World().Now(), ended: auditAt}
			o.calls = append(o.calls, c)
			result, err := step.act(ctx, clientOf(p), ids[0])
			c.ended, c.succeeded = p.World().Now(), err == nil
			if o.changed += result.Changed; err == nil {
				break
			}
		}
	}
	o.finished = true
	return nil
}

type mutated struct {
	store.Store
	change func(*store.Command)
}

func (m mutated) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	if m.change != nil {
		m.change(&command)
	}
	return m.Store.Run(ctx, command)
}
