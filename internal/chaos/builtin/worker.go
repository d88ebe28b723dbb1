// Package builtin is the worker and the publisher that simrun brings along: our engine, on a
// scenario's workload. It reports its handlers, so that all invariants can be checked.
package builtin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/connstring"
	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// JobVariable is the environment variable with a process's Job, as JSON.
const JobVariable = "FENCEPOST_CHAOS_JOB"

// Event is an event to publish, with its data as Extended JSON.
type Event struct{ Topic, Data string }

// Report is a process's message about its engine, handlers or effects. The process waits for the
// response, so the report is recorded before anything it causes.
type Report struct {
	Kind string          // of a journal's event, or Goroutines
	Task string          // the process's name for the handler's task
	Data json.RawMessage // of the event
}

// Goroutines is the kind of the report that carries the goroutine count.
const Goroutines = "goroutines"

// Declined is the status of the response to a side effect that is to fail.
const Declined = http.StatusServiceUnavailable

// Job configures a process.
type Job struct {
	Reports   string // URL for its reports
	Publisher bool
	Workload  scenarios.Workload
	Told      []int   // by topic: publications acknowledged to earlier incarnations
	Events    []Event // published instead of the workload's
	Times     int     // how often Events are published; zero for without end
	Prefix    string  // of the collections; empty for the default
}

// Work is the main function of the built-in worker. plant may wrap the store with a mutant.
func Work(plant func(store.Store) store.Store) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	w := &worker{Host: host.New(host.Options{})}
	if err := json.Unmarshal([]byte(os.Getenv(JobVariable)), &w.Job); err != nil {
		return fmt.Errorf("%w: this command is for simrun chaos: %s: %w", rig.ErrWorker, JobVariable, err)
	}
	EndWithParent()
	uri, err := connstring.ParseAndValidate(os.Getenv(rig.URIVariable))
	if err != nil {
		return err
	}
	settings := options.Client().SetTimeout(clientTimeout).SetMaxConnIdleTime(maxConnIdleTime)
	client, err := mongo.Connect(settings.ApplyURI(uri.Original))
	if err != nil {
		return err
	}
	defer func() { _ = client.Disconnect(context.Background()) }()
	eng, err := engine.Open(ctx, w.options(plant(reportingStore{mongostore.New(client.Database(uri.Database)), w})))
	if err != nil {
		return err
	}
	if w.Publisher {
		err = w.publish(ctx, eng)
	} else if err = w.subscribe(ctx, eng); err == nil {
		w.reportGoroutines(ctx)
	}
	closing, cancel := context.WithTimeout(context.Background(), rig.CloseLimit)
	defer cancel()
	problem := eng.Close(closing)
	_ = w.reportEvent("", journal.ProcessClosed, &journal.Problem{Error: errorText(problem)})
	if ctx.Err() != nil {
		err = nil // stopped by SIGTERM
	}
	return errors.Join(err, problem)
}

// EndWithParent exits this process when its standard input closes, which happens however the parent
// ends.
func EndWithParent() {
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
}

// eventRetention is longer than any round, and short enough for a long run to need little memory.
const eventRetention = 5 * time.Minute

// maxConnIdleTime keeps the driver's pool from staying at its peak size, which would look like a
// leak in a long run.
const maxConnIdleTime = 5 * time.Second

// clientTimeout is the one that the engine's guide recommends. It changes how the driver retries.
// It is not shortened like the leases: building the indexes takes longer than that would allow.
const clientTimeout = scenarios.RecommendedTimeout

// worker is the engine's host and observer.
type worker struct {
	host.Host
	Job
	handlers atomic.Int64
}

var _ observe.Observer = (*worker)(nil)

// reportingStore reports failures that can leave a lease behind. The proxy cannot see those in
// which the driver sends nothing, or stops waiting.
type reportingStore struct {
	*mongostore.Store
	worker *worker
}

func (s reportingStore) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	reply, err := s.Store.Run(ctx, command)
	switch point := command.Point; point {
	case protocol.AttemptRelease, protocol.OrderRelease, protocol.OrderLease:
		if err != nil {
			_ = s.worker.reportEvent("", journal.Answered, &journal.Reply{Point: string(point), Error: err.Error()})
		}
	}
	return reply, err
}

func (w *worker) options(store store.Store) engine.Options {
	o := engine.Options{
		Store: store, Host: w, ConsumerGroup: "billing", CollectionPrefix: w.Prefix, Workers: w.Workload.Workers,
		LockTimeout: w.Workload.LockTimeout, PollInterval: w.Workload.PollInterval,
		HistoryRetention: w.Workload.HistoryRetention, EventRetention: eventRetention,
		DiscoveryBatch: w.Workload.DiscoveryBatch, ReconcileBatch: w.Workload.ReconcileBatch,
		OnError: func(err error) { _ = w.reportEvent("", journal.ErrorReported, &journal.Problem{Error: err.Error()}) },
	}
	if w.Publisher {
		o.ChangeStreams = engine.ChangeStreamsDisabled
	}
	return o
}

func (w *worker) subscribe(ctx context.Context, eng *engine.Engine) error {
	for _, topic := range w.Workload.Topics {
		if _, err := engine.NewTopic[scenarios.Order](topic.Name).Subscribe(ctx, eng, topic.Options, w.handler(topic.Do)); err != nil {
			return err
		}
	}
	return nil
}

// handler simulates the workload's handler: work, a side effect, and more work.
func (w *worker) handler(do scenarios.Work) engine.Handler[scenarios.Order] {
	return func(ctx context.Context, event engine.Event[scenarios.Order]) error {
		if err := w.work(ctx, do); err != nil {
			return err
		}
		if event.Attempt <= do.FailFirst {
			return scenarios.ErrDeclined
		}
		task, _ := ctx.Value(taskKey{}).(string)
		err := w.reportEvent(task, journal.EffectPerformed, &journal.Effect{
			Name: "charge", Key: event.ID, Delivery: event.DeliveryID, Number: int64(event.Attempt),
		})
		if err != nil {
			return err
		}
		return w.work(ctx, do)
	}
}

func (w *worker) work(ctx context.Context, do scenarios.Work) error {
	if do.Stubborn {
		ctx = context.WithoutCancel(ctx)
	}
	if do.Time > 0 {
		rig.Sleep(ctx, do.Time/2)
	}
	return context.Cause(ctx)
}

// publishEvents publishes the same events repeatedly. A limited number comes as a burst.
func (w *worker) publishEvents(ctx context.Context, eng *engine.Engine) error {
	pause := publishEvery
	if w.Times > 0 {
		pause = 2 * time.Millisecond // so that no two events have the same creation time
	}
	for n := 0; ctx.Err() == nil && (w.Times == 0 || n < w.Times); n++ {
		for _, event := range w.Events {
			var data bson.D
			if err := bson.UnmarshalExtJSON([]byte(event.Data), false, &data); err != nil {
				return fmt.Errorf("%w: the data for topic %s: %w", rig.ErrWorker, event.Topic, err)
			}
			if _, err := engine.NewTopic[bson.D](event.Topic).Publish(ctx, eng, data); err != nil {
				return err
			}
			rig.Sleep(ctx, pause)
		}
	}
	return nil
}

// publishEvery is the pause between events published to a Service.
const publishEvery = 50 * time.Millisecond

func (w *worker) publish(ctx context.Context, eng *engine.Engine) error {
	if len(w.Events) > 0 {
		return w.publishEvents(ctx, eng)
	}
	rig.Sleep(ctx, w.Workload.PublishAt)
	topics, ctx := errgroup.WithContext(ctx)
	for i := range w.Workload.Topics {
		topics.Go(func() error { return w.publishTopic(ctx, eng, i) })
	}
	return topics.Wait()
}

func (w *worker) publishTopic(ctx context.Context, eng *engine.Engine, i int) error {
	topic := w.Workload.Topics[i]
	together := max(1, topic.Together)
	for first := w.Told[i] + 1; first <= topic.Events && ctx.Err() == nil; first += together {
		last := min(first+together-1, topic.Events)
		if err := publishOrders(ctx, eng, engine.NewTopic[scenarios.Order](topic.Name), first, last); err != nil {
			return err
		}
		rig.Sleep(ctx, topic.Pause)
	}
	return nil
}

// publishOrders publishes the orders numbered first to last, with one call.
func publishOrders(ctx context.Context, eng *engine.Engine, topic engine.Topic[scenarios.Order], first, last int) error {
	if first == last {
		_, err := topic.Publish(ctx, eng, scenarios.Order{Number: first})
		return err
	}
	var messages []engine.Message[scenarios.Order]
	for number := first; number <= last; number++ {
		messages = append(messages, engine.Message[scenarios.Order]{Data: scenarios.Order{Number: number}})
	}
	_, err := topic.PublishAll(ctx, eng, messages)
	return err
}

// reports keeps a connection for each handler.
var reports = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 100}}

// reportEvent sends an event and waits until it is recorded.
func (w *worker) reportEvent(task string, kind journal.Kind, data journal.Data) error {
	encoded, err := json.Marshal(data)
	if err != nil {
		return err
	}
	return w.report(Report{Kind: kind.String(), Task: task, Data: encoded})
}

// reportGoroutines reports the goroutine count every second.
func (w *worker) reportGoroutines(ctx context.Context) {
	for ; ctx.Err() == nil; rig.Sleep(ctx, time.Second) {
		_ = w.report(Report{Kind: Goroutines, Data: json.RawMessage(strconv.Itoa(runtime.NumGoroutine()))})
	}
}

func (w *worker) report(rep Report) error {
	body, err := json.Marshal(rep)
	if err != nil {
		return err
	}
	response, err := reports.Post(w.Reports, "application/json", bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("no answer: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode == Declined {
		return scenarios.ErrDeclined
	}
	return nil
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Opened implements observe.Observer, as do the next methods.
func (w *worker) Opened(e observe.Engine) {
	_ = w.reportEvent("", journal.EngineOpened, journal.OpenedEngine(e))
}

// Subscribed reports a subscription.
func (w *worker) Subscribed(s observe.Subscription) {
	_ = w.reportEvent("", journal.Subscribed, &journal.Subscription{
		Group: s.Group, Topic: s.Topic, Concurrency: s.Concurrency, MaxRetries: int64(s.MaxRetries),
		RetryDelay: s.RetryDelay, Latest: s.Latest,
	})
}

// Unsubscribed reports the end of a subscription.
func (w *worker) Unsubscribed(group, topic string) {
	_ = w.reportEvent("", journal.Unsubscribed, &journal.Subscription{Group: group, Topic: topic})
}

// Published reports the result of a publication.
func (w *worker) Published(p observe.Publication, err error) {
	_ = w.reportEvent("", journal.Published, &journal.Publication{
		Topic: p.Topic, Event: p.Event, InTransaction: p.InTransaction, Error: errorText(err),
		Unknown: errors.Is(err, store.ErrUnknownOutcome),
	})
}

// taskKey is the context key of a handler's task name.
type taskKey struct{}

// Handle runs a handler, and reports its start, its cancellation and its end.
func (w *worker) Handle(ctx context.Context, a observe.Attempt, handler func(context.Context) error) error {
	task := fmt.Sprint("handler ", w.handlers.Add(1))
	attempt := func(problem error) *journal.Attempt {
		return &journal.Attempt{
			Event: a.Event, Topic: a.Topic, Group: a.Group, Delivery: a.Delivery,
			Number: int64(a.Number), Error: errorText(problem),
		}
	}
	_ = w.reportEvent(task, journal.HandlerStarted, attempt(nil))
	reported := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(reported)
		_ = w.reportEvent(task, journal.HandlerCancelled, attempt(context.Cause(ctx)))
	})
	err := handler(context.WithValue(ctx, taskKey{}, task))
	_ = w.reportEvent(task, journal.HandlerEnded, attempt(err))
	if !stop() { // cancelled, perhaps just now: the engine checks the context after this returns
		<-reported
	}
	return err
}
