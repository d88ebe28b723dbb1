package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// handlerDelays runs a consumer, and publishes one event after 10 s from the named process, which
// may be the consumer. It returns how long after the publication each handler started.
func handlerDelays(
	t *testing.T, publisher string, streams engine.ChangeStreams, options engine.SubscribeOptions,
	handler engine.Handler[int],
) (delays []time.Duration) {
	t.Helper()
	w, err := sim.New(sim.Config{Limit: 5 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	publish := func(ctx context.Context, p *sim.Process, eng *engine.Engine) error {
		if err := p.Sleep(ctx, 10*time.Second); err != nil {
			return err
		}
		_, err := orders.Publish(ctx, eng, 1)
		return err
	}
	settings := engine.Options{ConsumerGroup: "billing", ChangeStreams: streams, PollInterval: 7 * time.Second}
	w.Add("consumer", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, settings)
		if err != nil {
			return err
		}
		if _, err := orders.Subscribe(ctx, eng, options, handler); err != nil || publisher != "consumer" {
			return err
		}
		return publish(ctx, p, eng)
	})
	if publisher != "consumer" {
		w.Add(publisher, func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, settings)
			if err != nil {
				return err
			}
			return publish(ctx, p, eng)
		})
	}
	for _, event := range w.Run().Events {
		if event.Kind == journal.HandlerStarted {
			delays = append(delays, event.Time-10*time.Second)
		}
	}
	return delays
}

// timesOf returns the times of the journal's events of one kind.
func timesOf(run *journal.Journal, kind journal.Kind) (times []time.Duration) {
	for i := range run.Events {
		if run.Events[i].Kind == kind {
			times = append(times, run.Events[i].Time)
		}
	}
	return times
}

func TestEventLatencyByWakeupSource(t *testing.T) {
	for _, c := range []struct {
		name      string
		publisher string
		streams   engine.ChangeStreams
		want      time.Duration
	}{
		{"a publication in the same process", "consumer", engine.ChangeStreamsDisabled, 0},
		{"a change stream", "publisher", engine.ChangeStreamsRequired, 0},
		// polls at 7 s and 14 s
		{"polling, with nothing else", "publisher", engine.ChangeStreamsDisabled, 4 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			delays := handlerDelays(t, c.publisher, c.streams, engine.SubscribeOptions{}, handle)
			if len(delays) != 1 || delays[0] != c.want {
				t.Errorf("started after %v, want %v", delays, c.want)
			}
		})
	}
}

func TestARetryDoesNotWaitForAPoll(t *testing.T) {
	fails := 0
	delays := handlerDelays(t, "consumer", engine.ChangeStreamsDisabled, engine.SubscribeOptions{RetryDelay: 100 * time.Millisecond},
		func(context.Context, engine.Event[int]) error {
			if fails++; fails < 4 {
				return errors.New("not yet")
			}
			return nil
		})
	if len(delays) != 4 || delays[0] != 0 || !followBackoff(delays, 100*time.Millisecond) {
		t.Errorf("started after %v, want 0 and then three waits from 100ms", delays)
	}
}

// followBackoff reports whether the waits between the starts double from first, with their jitter.
func followBackoff(starts []time.Duration, first time.Duration) bool {
	for i := 1; i < len(starts); i++ {
		least := first << (i - 1)
		if wait := starts[i] - starts[i-1]; wait < least || wait > least+least/4 {
			return false
		}
	}
	return true
}

// The process switches to another topic before any event is published.
func TestPollScansTheCurrentSubscriptions(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("consumer", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", ChangeStreams: engine.ChangeStreamsDisabled, PollInterval: 7 * time.Second,
		})
		for _, name := range []string{"former", orders.Name()} {
			if err != nil {
				return err
			}
			var subscription *engine.Subscription
			subscription, err = engine.NewTopic[int](name).Subscribe(ctx, eng,
				engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle)
			if err = errors.Join(err, p.Sleep(ctx, 10*time.Second)); err == nil && name == "former" {
				subscription.Unsubscribe()
			}
		}
		return err
	})
	w.Add("publisher", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "shipping"})
		if err = errors.Join(err, p.Sleep(ctx, 30*time.Second)); err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		return err
	})
	if started := timesOf(w.Run(), journal.HandlerStarted); len(started) != 1 || started[0] > 37*time.Second {
		t.Errorf("handlers started at %v, want one within 7 s of the publication, at 30 s", started)
	}
}

// Storing the retry takes longer than the retry delay.
func TestARetryThatIsStoredLateDoesNotWaitForAPoll(t *testing.T) {
	slow := faults.Fault{
		Kind: faults.Stall, Process: "process", Point: string(protocol.AttemptRetry), Position: faults.Before,
		Occurrence: 1, Span: 5 * time.Second,
	}
	w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: []faults.Fault{slow}}})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", ChangeStreams: engine.ChangeStreamsDisabled, PollInterval: time.Hour,
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true, MaxRetries: 1},
				func(context.Context, engine.Event[int]) error {
					return errors.New("not yet")
				})
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		return err
	})
	started := timesOf(w.Run(), journal.HandlerStarted)
	if len(started) != 2 || started[0] != 0 || started[1] < 6*time.Second || started[1] > 6250*time.Millisecond {
		t.Errorf("handlers started at %v, want at once, and after six seconds and the jitter", started)
	}
}

// Events arrive faster than the batching delay, while the only worker is busy.
func TestDiscoveryBatchingIsBoundedInTime(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Workers: 1, PollInterval: time.Hour})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true},
				func(ctx context.Context, _ engine.Event[int]) error {
					return p.Sleep(ctx, 10*time.Second)
				})
		}
		for n := 0; n < 100 && err == nil; n++ {
			if _, err = orders.Publish(ctx, eng, n); err == nil {
				err = p.Sleep(ctx, 3*time.Millisecond)
			}
		}
		return err
	})
	passes := 0
	for _, event := range w.Run().Events {
		if command, is := event.Data.(*journal.Command); is && event.Kind == journal.Issued && event.Time < time.Second &&
			command.Point == string(protocol.DeliveryCreate) {
			passes++
		}
	}
	if passes < 20 || passes > 40 { // in 300 ms, one every 10 ms
		t.Errorf("discovery ran %d times during publishing", passes)
	}
}

// One event fails until its delay is 40 s. Then another fails for the first time.
func TestAShortRetryDoesNotWaitForALongOne(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 5 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", ChangeStreams: engine.ChangeStreamsDisabled, PollInterval: time.Hour,
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true, MaxRetries: 3, RetryDelay: 10 * time.Second},
				func(context.Context, engine.Event[int]) error { return errors.New("not yet") })
		}
		for _, wait := range []time.Duration{40 * time.Second, 0} { // the first then waits until 70 s at least
			if err == nil { // only the publication wakes the workers
				_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 1))
			}
			if err == nil {
				err = p.Sleep(ctx, wait)
			}
		}
		return err
	})
	started := map[string][]time.Duration{}
	for _, event := range w.Run().Events {
		if event.Kind == journal.HandlerStarted {
			id := event.Data.(*journal.Attempt).Event
			started[id] = append(started[id], event.Time)
		}
	}
	for _, starts := range started {
		if len(started) != 2 || len(starts) != 4 || !followBackoff(starts, 10*time.Second) {
			t.Errorf("the handlers of one of %d events started at %v", len(started), starts)
		}
	}
	if len(started) == 0 {
		t.Error("no handler started")
	}
}

// runMinuteHandler runs one process that publishes an event. Its handler takes a minute, under a
// lease of 30 s.
func runMinuteHandler(t *testing.T, config sim.Config, meanwhile ...func(context.Context, *sim.Process) error) *journal.Journal {
	t.Helper()
	config.Limit = 5 * time.Minute
	w, err := sim.New(config)
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", LockTimeout: 30 * time.Second})
		if err != nil {
			return err
		}
		_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error {
			return sim.Sleep(ctx, time.Minute)
		})
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		for _, act := range meanwhile {
			err = errors.Join(err, act(ctx, p))
		}
		return err
	})
	return w.Run()
}

func TestLostLeaseCancelsTheHandlerAtTheNextHeartbeat(t *testing.T) {
	unlock := faults.Fault{
		Kind: faults.Unlock, Process: "process", Point: protocol.HandlerStart, Position: faults.After, Occurrence: 1,
	}
	for _, event := range runMinuteHandler(t, sim.Config{Plan: faults.Plan{Faults: []faults.Fault{unlock}}}).Events {
		if event.Kind == journal.HandlerCancelled {
			cause := event.Data.(*journal.Attempt).Error
			if event.Time != 10*time.Second || !strings.Contains(cause, engine.ErrLeaseLost.Error()) {
				t.Errorf("cancelled at %v: %s; want the lost lease at the first heartbeat, after 10 s", event.Time, cause)
			}
			return
		}
	}
	t.Error("the handler was not cancelled")
}

// The handler takes a minute. One reply arrives when most of the lease has passed, and then a
// heartbeat takes 2 s.
func TestALeaseIsRenewedInTimeAfterALateAnswer(t *testing.T) {
	for point, late := range map[store.Point]time.Duration{
		protocol.OrderClaim: 20 * time.Second, protocol.AttemptHeartbeat: 16 * time.Second,
	} {
		hangs := func(point store.Point, occurrence int, span time.Duration) faults.Fault {
			return faults.Fault{
				Kind: faults.Stall, Process: "process", Point: string(point), Position: faults.Unanswered,
				Occurrence: occurrence, Span: span,
			}
		}
		run := runMinuteHandler(t, sim.Config{
			Plan: faults.Plan{Faults: []faults.Fault{hangs(point, 1, late), hangs(protocol.AttemptHeartbeat, 2, 2*time.Second)}},
		})
		started, stopped := timesOf(run, journal.HandlerStarted), timesOf(run, journal.HandlerCancelled)
		if len(started) != 1 || len(stopped) != 0 {
			t.Errorf("%s: handlers started at %v, and were stopped at %v", point, started, stopped)
		}
	}
}

// Another owner takes the ordering lease. The attempt's lease stays.
func TestLostOrderingLeaseCancelsTheHandler(t *testing.T) {
	run := runMinuteHandler(t, sim.Config{}, func(ctx context.Context, p *sim.Process) error {
		if err := p.Sleep(ctx, 5*time.Second); err != nil {
			return err
		}
		_, err := p.Store().Run(ctx, store.Command{
			Kind: store.Update, Collection: "orionjs.pulse.subscriptions", Filter: bson.D{},
			Update: bson.D{{Key: "$set", Value: bson.D{{Key: "orderedLockToken", Value: "another"}}}},
		})
		return err
	})
	var cancelled []time.Duration
	for _, event := range run.Events {
		if event.Kind == journal.HandlerCancelled {
			cancelled = append(cancelled, event.Time)
		}
	}
	if len(cancelled) == 0 || cancelled[0] != 10*time.Second {
		t.Errorf("cancelled at %v; want it at the first heartbeat, after 10 s", cancelled)
	}
}

func TestABrokenStreamIsOpenedAgainAfterThePollInterval(t *testing.T) {
	broken := faults.Fault{Kind: faults.FailWatch, Process: "consumer", Occurrence: 1, Count: 1}
	w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: []faults.Fault{broken}}})
	if err != nil {
		t.Fatal(err)
	}
	settings := engine.Options{ConsumerGroup: "billing", PollInterval: 7 * time.Second}
	w.Add("consumer", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, settings)
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle)
		}
		return err
	})
	w.Add("publisher", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, settings)
		// the stream is opened at 8 s; polls are at 7 s and 14 s
		for _, wait := range []time.Duration{time.Second, 7500 * time.Millisecond} {
			if err == nil {
				err = p.Sleep(ctx, wait)
			}
			if err == nil {
				_, err = orders.Publish(ctx, eng, 1)
			}
		}
		return err
	})
	started := timesOf(w.Run(), journal.HandlerStarted)
	if len(started) != 2 || started[1] != 8500*time.Millisecond {
		t.Errorf("the handlers started at %v; want the second at once, at 8.5s", started)
	}
}

// noResumeStore times out on every attempt to resume a change stream.
type noResumeStore struct {
	store.Store
	resumed *int
}

func (f noResumeStore) Watch(ctx context.Context, watch store.Watch) (store.Stream, error) {
	if watch.ResumeAfter != nil {
		*f.resumed++
		return nil, fmt.Errorf("%w: time-out", store.ErrUnknownOutcome)
	}
	return f.Store.Watch(ctx, watch)
}

// A long-idle stream breaks. Polling must find the event that is stored while no stream is open.
// The last event is published when a new stream must be open.
func TestStreamRestartsIfItCannotResumeInTime(t *testing.T) {
	broken := faults.Fault{Kind: faults.FailWatch, Process: "consumer", Occurrence: 1, Count: 1}
	w, err := sim.New(sim.Config{Limit: time.Hour, Plan: faults.Plan{Faults: []faults.Fault{broken}}})
	if err != nil {
		t.Fatal(err)
	}
	resumed := 0
	w.Add("consumer", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: noResumeStore{p.Store(), &resumed}})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle)
		}
		return err
	})
	w.Add("publisher", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err == nil {
			err = p.Sleep(ctx, 20*time.Minute)
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		if err = errors.Join(err, p.Sleep(ctx, 5*time.Minute)); err == nil {
			err = insert(ctx, p, "events", bson.D{
				{Key: "_id", Value: "legacy"}, {Key: "topic", Value: orders.Name()}, {Key: "data", Value: int32(1)},
				{Key: "createdAt", Value: bson.NewDateTimeFromTime(w.ServerNow())},
			})
		}
		if err = errors.Join(err, p.Sleep(ctx, 6*time.Minute+1500*time.Millisecond)); err == nil { // between two polls
			_, err = orders.Publish(ctx, eng, 1)
		}
		return err
	})
	run := w.Run()
	started, reported := timesOf(run, journal.HandlerStarted), timesOf(run, journal.ErrorReported)
	if resumed < 100 || len(reported) != resumed+1 {
		t.Errorf("it was tried %d times to resume the stream, and %d errors were reported; want ten minutes of both",
			resumed, len(reported))
	}
	if len(started) != 3 || started[1] > 25*time.Minute+6*time.Second || started[2] != 31*time.Minute+1500*time.Millisecond {
		t.Errorf("handlers started at %v; want the second soon after 25m, and the third at once, at 31m1.5s", started)
	}
}

// flakyStreamStore has change streams that break after one event, or after their lifetime.
type flakyStreamStore struct {
	store.Store
	process  *sim.Process
	lifetime time.Duration // zero: until an event has come
	restarts *int          // streams opened without a resume token
	open     *int
}

func (b flakyStreamStore) Watch(ctx context.Context, watch store.Watch) (store.Stream, error) {
	if watch.ResumeAfter == nil {
		*b.restarts++
	}
	stream, err := b.Store.Watch(ctx, watch)
	*b.open++
	return &flakyStream{Stream: stream, owner: b, token: watch.ResumeAfter}, err
}

type flakyStream struct {
	store.Stream
	owner     flakyStreamStore
	token     bson.D
	delivered bool
}

func (b *flakyStream) Next(ctx context.Context) (store.Change, error) {
	if b.owner.lifetime > 0 || b.delivered {
		return store.Change{}, errors.Join(store.ErrUnknownOutcome, b.owner.process.Sleep(ctx, b.owner.lifetime))
	}
	b.delivered = true
	return b.Stream.Next(ctx)
}

func (b *flakyStream) Close(ctx context.Context) error {
	*b.owner.open--
	return b.Stream.Close(ctx)
}

// Token does not advance on an idle stream.
func (b *flakyStream) Token() bson.D {
	if b.owner.lifetime > 0 && b.token != nil {
		return b.token
	}
	return b.Stream.Token()
}

// The stream keeps breaking for a quarter of an hour, with or without events.
func TestStreamResumesAfterEveryFailure(t *testing.T) {
	for lifetime, events := range map[time.Duration]int{0: 100, 2 * time.Minute: 0} {
		w, err := sim.New(sim.Config{Limit: 17 * time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		restarts, open := 0, 0
		w.Add("process", func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{
				ConsumerGroup: "billing", Store: flakyStreamStore{p.Store(), p, lifetime, &restarts, &open},
			})
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle)
			}
			for n := 0; n < events && err == nil; n++ {
				if _, err = orders.Publish(ctx, eng, n); err == nil {
					err = p.Sleep(ctx, 10*time.Second)
				}
			}
			return err
		})
		if broke := len(timesOf(w.Run(), journal.ErrorReported)); broke < 7 || restarts != 1 || open > 1 {
			t.Errorf("%v: it broke %d times, and restarted %d times; %d were left open", lifetime, broke, restarts, open)
		}
	}
}

// failOnceStore fails or panics once at a point, as a buggy driver might.
type failOnceStore struct {
	store.Store
	at     store.Point
	panics bool
	done   *bool
}

func (f failOnceStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point != f.at || *f.done {
		return f.Store.Run(ctx, c)
	}
	if *f.done = true; f.panics {
		panic("a bug of the driver")
	}
	return store.Reply{}, errors.New("a bug of the driver")
}

func TestStoreFailureLeaksNoSlot(t *testing.T) {
	for _, panics := range []bool{false, true} {
		t.Run(fmt.Sprint("it panics: ", panics), func(t *testing.T) { failOnce(t, panics) })
	}
}

func failOnce(t *testing.T, panics bool) {
	alone := engine.SubscribeOptions{Unordered: true, MaxConcurrency: 1}
	for point, options := range map[store.Point]engine.SubscribeOptions{
		protocol.OrderLease: {}, protocol.OrderHead: {}, protocol.OrderClaim: {}, protocol.EventRead: {},
		protocol.DeliveryCreate: alone, protocol.AttemptClaim: alone,
	} {
		t.Run(string(point), func(t *testing.T) {
			w, err := sim.New(sim.Config{Limit: 10 * time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			failed := false
			w.Add("process", func(ctx context.Context, p *sim.Process) error {
				eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: failOnceStore{p.Store(), point, panics, &failed}})
				if err == nil {
					_, err = orders.Subscribe(ctx, eng, options, handle)
				}
				for n := 0; n < 3 && err == nil; n++ {
					if err = p.Sleep(ctx, 10*time.Second); err == nil { // each comes alone
						_, err = orders.Publish(ctx, eng, n)
					}
				}
				return err
			})
			run := w.Run()
			reported := slices.ContainsFunc(run.Events, func(event journal.Event) bool {
				return event.Kind == journal.ErrorReported && strings.Contains(event.Data.(*journal.Problem).Error, "a bug of the driver")
			})
			if handled := len(timesOf(run, journal.HandlerEnded)); !failed || !reported || handled != 3 {
				t.Errorf("failed %v, reported %v; %d of 3 events were handled", failed, reported, handled)
			}
		})
	}
}

// The second event is published while the only worker handles the first.
func TestDiscoveryBatchingEndsWhenAWorkerIsFree(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Workers: 1})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true},
				func(ctx context.Context, _ engine.Event[int]) error { return p.Sleep(ctx, 3*time.Millisecond) })
		}
		for n := range 2 {
			if err == nil {
				err = p.Sleep(ctx, time.Millisecond)
			}
			if err == nil {
				_, err = orders.Publish(ctx, eng, n)
			}
		}
		return err
	})
	started := timesOf(w.Run(), journal.HandlerStarted)
	if want := []time.Duration{time.Millisecond, 4 * time.Millisecond}; !slices.Equal(started, want) {
		t.Errorf("handlers started after %v, want %v", started, want)
	}
}

// The reply to a claim is lost. The partition then lasts longer than a command can be in flight.
func TestUnknownClaimIsReleasedAfterALongPartition(t *testing.T) {
	partition := faults.Fault{
		Kind: faults.Partition, Process: "process", Point: string(protocol.AttemptClaim), Position: faults.Unanswered,
		Occurrence: 1, Span: 2 * time.Minute,
	}
	w, err := sim.New(sim.Config{Limit: 20 * time.Minute, Plan: faults.Plan{Faults: []faults.Fault{partition}}})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", LockTimeout: 10 * time.Minute})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle)
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		return err
	})
	started := timesOf(w.Run(), journal.HandlerStarted)
	if len(started) != 1 || started[0] < 2*time.Minute || started[0] > 3*time.Minute {
		t.Errorf("the handler started after %v, want once, in the third minute", started)
	}
}

// The request that releases the ordering lease is lost.
func TestOrderedTopicContinuesAfterAFailedRelease(t *testing.T) {
	lost := faults.Fault{
		Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.OrderRelease), Position: faults.Before, Occurrence: 1,
	}
	w, err := sim.New(sim.Config{Limit: 10 * time.Minute, Plan: faults.Plan{Faults: []faults.Fault{lost}}})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", LockTimeout: time.Minute})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		for n := 0; n < 2 && err == nil; n++ {
			if _, err = orders.Publish(ctx, eng, n); err == nil {
				err = p.Sleep(ctx, 10*time.Second)
			}
		}
		return err
	})
	started := timesOf(w.Run(), journal.HandlerStarted)
	if len(started) != 2 || started[1] > 15*time.Second {
		t.Errorf("handlers started after %v, want the second within 5 s of its publication, at 10 s", started)
	}
}

// Another process repairs a delivery that looks incomplete, just before a worker creates its first
// attempt. That is not an error.
func TestAttemptCreatedByAnotherProcessIsClaimedAtOnce(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	repaired := false
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		repair := func() {
			deliveries := w.Model().Documents(sim.Database, "orionjs.pulse.deliveries")
			if repaired || len(deliveries) == 0 {
				return
			}
			_, attempt := oldDelivery("first", nil, nil)
			attempt[1].Value, attempt[2].Value = document.Get(deliveries[0], "_id"), document.Get(deliveries[0], "eventId")
			if err := insert(ctx, p, "history", attempt); err != nil {
				t.Error(err)
			}
			repaired = true
		}
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: hookStore{p.Store(), protocol.AttemptClaim, repair}})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle)
		}
		if err = errors.Join(err, p.Sleep(ctx, 10*time.Second)); err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		return err
	})
	run := w.Run()
	started, reported := timesOf(run, journal.HandlerStarted), timesOf(run, journal.ErrorReported)
	if !repaired || !slices.Equal(started, []time.Duration{10 * time.Second}) || len(reported) != 0 {
		t.Errorf("repaired %v; handlers started at %v, and errors were reported at %v; want one handler at 10s",
			repaired, started, reported)
	}
}
