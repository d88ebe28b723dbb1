package executor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/lease"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/maintenance"
	"github.com/fencepost-sim/fencepost/engine/internal/poller"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/process/processtest"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/internal/telemetry"
	"github.com/fencepost-sim/fencepost/engine/internal/telemetry/telemetrytest"
	"github.com/fencepost-sim/fencepost/engine/internal/wakeup"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// Most of this package saves round trips, and the invariants hold without that. These tests run an
// executor alone on the MongoDB model, in virtual time, and state what each part sends and when.

const (
	ms          = time.Millisecond
	lockTimeout = 30 * time.Second
	roundTrip   = ms
)

// A fault replaces the server's answer to one command. apply runs the command.
type fault func(apply func() (store.Reply, error)) (store.Reply, error)

var errNetwork = fmt.Errorf("network: %w", store.ErrUnknownOutcome)

func noFault(apply func() (store.Reply, error)) (store.Reply, error) { return apply() }
func lostRequest(func() (store.Reply, error)) (store.Reply, error)   { return store.Reply{}, errNetwork }
func noMatch(func() (store.Reply, error)) (store.Reply, error)       { return store.Reply{}, nil }

func lostReply(apply func() (store.Reply, error)) (store.Reply, error) {
	_, _ = apply()
	return store.Reply{}, errNetwork
}

// unconfirmed is a reply with an error, as when the write concern is not met.
func unconfirmed(apply func() (store.Reply, error)) (store.Reply, error) {
	reply, _ := apply()
	return reply, errNetwork
}

func after(first func()) fault { return fault(noFault).after(first) }

func (f fault) after(first func()) fault {
	return func(apply func() (store.Reply, error)) (store.Reply, error) { first(); return f(apply) }
}

type rig struct {
	*Executor
	t       *testing.T
	topic   *subscription.Topic
	server  *mongosim.Server
	meter   telemetrytest.Meter
	faults  map[store.Point][]fault
	sent    []store.Command
	reports []error
	handled []string // event IDs
	work    func(context.Context) error
	events  int
}

// patientHost yields until every other task has run, whatever Go's scheduler does.
type patientHost struct {
	host.Host
	yielding chan bool
}

func (h patientHost) Sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		return h.Host.Sleep(ctx, d)
	}
	h.GiveWay(func() {
		h.yielding <- true
		synctest.Wait()
		<-h.yielding
	})
	return context.Cause(ctx)
}

const unordered, ordered = true, false

// with runs a subtest that holds the turn of a new process with one topic.
func with(t *testing.T, name string, unordered bool, test func(r *rig)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			h := host.New(host.Options{})
			h.Enter(func() {
				r := newRig(t, patientHost{h, make(chan bool, 1)})
				defer func() {
					r.BeginClosing()
					r.hints.Interrupt()
					_ = r.Drain(context.Background())
				}()
				r.topic = r.subscribe("topic", unordered)
				test(r)
			})
			h.Wait()
		})
	})
}

func newRig(t *testing.T, h host.Host) *rig {
	r := &rig{t: t, server: mongosim.New(mongosim.Options{}), faults: map[store.Point][]fault{}}
	instruments, _ := telemetry.New("group", &r.meter, nil)
	p := process.New(process.Config{
		Store: processtest.Store(r.answer), Host: h, Group: "group", CollectionPrefix: "p",
		EventRetention: lifecycle.KeepForever, HistoryRetention: time.Hour, PollInterval: 6400 * ms, LockTimeout: lockTimeout,
		Workers: 4, DiscoveryBatch: 100, ReconcileBatch: 100, Logger: slog.New(slog.DiscardHandler), Telemetry: instruments,
		OnError: func(err error) { h.Enter(func() { r.reports = append(r.reports, err) }) },
	})
	topics := &subscription.Registry{Process: p, OnRestored: func() {}}
	workers := wakeup.NewWorkers(topics)
	hints := wakeup.NewPoller(workers)
	leases, upkeep := &lease.Manager{Process: p, WorkerHints: workers}, maintenance.New(topics, workers, hints)
	r.Executor = New(topics, leases, upkeep, poller.New(topics, leases, upkeep, nil, hints, nil), hints)
	return r
}

func (r *rig) answer(c store.Command) (reply store.Reply, err error) {
	f := fault(noFault)
	r.Host.Enter(func() {
		if r.sent = append(r.sent, c); len(r.faults[c.Point]) > 0 {
			f, r.faults[c.Point] = r.faults[c.Point][0], r.faults[c.Point][1:]
		}
	})
	time.Sleep(roundTrip)
	r.Host.Enter(func() { reply, err = f(func() (store.Reply, error) { return r.apply(c) }) })
	return reply, err
}

func (r *rig) apply(c store.Command) (store.Reply, error) {
	c.Hint = ""
	reply, err := r.server.Run(time.Now(), "app", c)
	reply.Time = r.server.OperationTime()
	return reply, err
}

// direct runs a command of the test, which takes no time.
func (r *rig) direct(c store.Command) store.Reply {
	r.t.Helper()
	reply, err := r.apply(c)
	if err != nil {
		r.t.Error(err)
	}
	return reply
}

func (r *rig) inject(point store.Point, faults ...fault) { r.faults[point] = faults }

func (r *rig) sleep(d time.Duration) { _ = r.Host.Sleep(context.Background(), d) }

func (r *rig) delay(d time.Duration) fault { return after(func() { r.sleep(d) }) }

func (r *rig) subscribe(name string, unordered bool) *subscription.Topic {
	topic := subscription.NewTopic(name)
	topic.ID, topic.Subscribed, topic.Unordered, topic.MaxConcurrency = name, true, unordered, 8
	topic.Policy = lifecycle.Policy{Ordered: !unordered, MaxRetries: 3, RetryDelay: 60_000, Multiplier: 1, Retention: 3_600_000}
	topic.Handler = func(ctx context.Context, event lifecycle.Event, _ lifecycle.Attempt) error {
		if r.Host.Enter(func() { r.handled = append(r.handled, event.ID) }); r.work == nil {
			return nil
		}
		return r.work(ctx)
	}
	r.topics.Topics = append(r.topics.Topics, topic)
	r.topics.Filter = lifecycle.NewTopics(lifecycle.Map(r.topics.Topics, func(t *subscription.Topic) string { return t.Name }))
	r.direct(r.Commands.CreateSubscription(name, lifecycle.Subscription{ID: name, Policy: topic.Policy}, 0))
	return topic
}

func id(n int) string { return fmt.Sprintf("%04d", n) }

// deliver stores an event and its delivery, whose IDs are those of the next number.
func (r *rig) deliver(topic *subscription.Topic) (lifecycle.Event, lifecycle.Delivery) {
	r.events++
	now := bson.NewDateTimeFromTime(time.Now())
	event := lifecycle.Event{ID: id(r.events), Topic: topic.Name, Sequence: bson.Timestamp{T: uint32(now / 1000), I: uint32(r.events)}}
	delivery := topic.Policy.NewDelivery(event.ID, event)
	r.direct(store.Command{Kind: store.Insert, Collection: r.Commands.Events, Documents: []bson.D{{{Key: "_id", Value: event.ID}}}})
	r.direct(r.Commands.InsertDeliveries([]lifecycle.Delivery{delivery}, now, now+1))
	return event, delivery
}

// backlog is deliver with first attempts, which are due in their order.
func (r *rig) backlog(topic *subscription.Topic, events int) {
	for range events {
		_, delivery := r.deliver(topic)
		r.direct(r.Commands.CreateFirstAttempts([]string{delivery.ID}, []lifecycle.Delivery{delivery}, bson.DateTime(r.events)))
	}
}

// set changes a document behind the executor's back. Without a field, it deletes it.
func (r *rig) set(collection, id string, fields ...bson.E) {
	c := store.Command{Kind: store.Delete, Collection: collection, Filter: bson.D{{Key: "_id", Value: id}}}
	if len(fields) > 0 {
		c.Kind, c.Update = store.Update, bson.D{{Key: "$set", Value: bson.D(fields)}}
	}
	r.direct(c)
}

func (r *rig) steal(attempt string) {
	r.set(r.Commands.History, attempt, bson.E{Key: "lockToken", Value: "thief"})
}

func (r *rig) find(collection, id string) bson.D {
	found := r.direct(store.Command{Kind: store.Find, Collection: collection, Filter: bson.D{{Key: "_id", Value: id}}}).Documents
	return append(found, nil)[0]
}

func (r *rig) attempt(n int) lifecycle.Attempt {
	return lifecycle.DecodeAttempt(r.find(r.Commands.History, id(n)))
}

func (r *rig) status(delivery int) string {
	return lifecycle.DecodeDelivery(r.find(r.Commands.Deliveries, id(delivery))).Status
}

// leased claims a new event, and forgets the commands for that.
func (r *rig) leased() *execution {
	r.t.Helper()
	r.backlog(r.topic, 1)
	claim := r.claimOrdered
	if r.topic.Unordered {
		claim = r.claimOldest
	}
	x, err := claim(r.topic, "owner")
	if x == nil || err != nil {
		r.t.Fatalf("no claim: %v", err)
	}
	r.sent = nil
	return x
}

// returned is leased, after the handler has returned.
func (r *rig) returned() *execution {
	r.t.Helper()
	x := r.leased()
	x.state.on(handlerEnded)
	return x
}

// together runs a function in as many tasks, which start in order, and waits for them.
func (r *rig) together(tasks int, run func(i int)) {
	left, done := tasks, r.Host.NewSignal()
	for i := range tasks {
		r.Go("test", func() {
			defer func() { left--; done.Broadcast() }()
			run(i)
		})
	}
	for left > 0 {
		done.Wait(context.Background(), -1)
	}
}

func (r *rig) sentAt(point store.Point) []store.Command {
	return slices.DeleteFunc(slices.Clone(r.sent), func(c store.Command) bool { return c.Point != point })
}

// sends checks the steps since the last call.
func (r *rig) sends(want string) {
	r.t.Helper()
	if got := strings.Join(lifecycle.Map(r.sent, func(c store.Command) string { return string(c.Point) }), " "); got != want {
		r.t.Errorf("sent %q\nwant %q", got, want)
	}
	r.sent = nil
}

func equal[T comparable](r *rig, what string, got, want T) {
	r.t.Helper()
	if got != want {
		r.t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (r *rig) fails(err, want error, text string) {
	r.t.Helper()
	if !errors.Is(err, want) || err != nil && !strings.HasSuffix(err.Error(), text) {
		r.t.Errorf("got %v, want %v ending in %q", err, want, text)
	}
}

func (r *rig) takes(want time.Duration, run func()) {
	r.t.Helper()
	began := r.Now()
	run()
	equal(r, "duration", r.Now()-began, want)
}

// claims is how many claims the hints have counted.
func (r *rig) claims() int { return r.counted("claims") }

// counted reads a counter of the hints.
func (r *rig) counted(name string) int {
	return int(reflect.ValueOf(r.hints).Elem().FieldByName(name).Int())
}

// hasTickets reports whether a worker would be woken.
func (r *rig) hasTickets() bool { return r.hints.Free() < 0 }

// metric is the sum of a counter, or the count of a histogram.
func (r *rig) metric(name string) int64 { return r.meter.Totals[name] }
