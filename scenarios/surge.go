package scenarios

// An error path that leaks a worker or a slot loses no event: the other workers deliver it. The
// leak shows only under full load. So once all is delivered and the faults have ended, a surge
// publishes an event for each slot of a topic, and their handlers wait for each other.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	coreworld "github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// surge is the progress of Workload.Surge. It survives the publisher's crashes.
type surge struct {
	workload  Workload
	world     *sim.World
	delivered func() bool // whether all that was published has been delivered

	read        int // events of the journal
	subscribers []subscriber
	stalls      time.Duration // how far the clock has advanced while tasks were runnable
	wave        *wave         // the latest
	passed      int           // topics that have had an undisturbed wave
}

type subscriber struct {
	process      int
	group, topic string
	slots        int // how many handlers it can run at once
}

// A wave is one try to fill the slots of a topic.
type wave struct {
	id   string
	free map[string]int // by group: the slots in which no handler of the wave has started
	// disturbed says that a fault or an action has fired, or a replica has come or gone. The wave
	// is repeated.
	disturbed bool
}

func (s *surge) finished() bool { return s.passed == len(s.workload.Topics) }

// catchUp reads the journal's new events.
func (s *surge) catchUp() {
	for events := s.world.Journal().Events; s.read < len(events); s.read++ {
		disturbs := s.observe(&events[s.read])
		if disturbs {
			s.disturb()
		}
	}
}

func (s *surge) disturb() {
	if s.wave != nil {
		s.wave.disturbed = true
	}
}

func (s *surge) observe(event *journal.Event) (disturbs bool) {
	switch event.Kind {
	case journal.Subscribed:
		joined := event.Data.(*journal.Subscription)
		workers := cmp.Or(s.workload.Workers, defaultWorkers)
		s.subscribers = append(s.subscribers, subscriber{
			process: event.Process, group: joined.Group, topic: joined.Topic, slots: min(joined.Concurrency, workers),
		})
		return true
	case journal.Unsubscribed, journal.EngineClosing, journal.ProcessClosing, journal.ProcessDied:
		s.subscribers = slices.DeleteFunc(s.subscribers, func(sub subscriber) bool { return sub.process == event.Process })
		return true
	case journal.Advanced:
		if advance := event.Data.(*journal.Advance); advance.Ready > 0 {
			s.stalls += advance.Span
		}
	case journal.FaultStruck:
		return event.Data.(*journal.Fault).Kind != faults.Drop // which may never end
	}
	return false
}

// idleTime is a clock that stands still while a slow schedule keeps tasks from running.
func (s *surge) idleTime() time.Duration {
	s.catchUp()
	return s.world.Now() - s.stalls
}

// capacity returns how many handlers of a topic each group can run at once.
func (s *surge) capacity(topic TopicLoad) map[string]int {
	s.catchUp()
	byGroup := map[string]int{}
	for _, sub := range s.subscribers {
		ordered := topic.isOrdered()
		if sub.group == successorGroup {
			ordered = topic.inSuccessor().isOrdered()
		}
		switch {
		case sub.topic != topic.Name:
		case !ordered:
			byGroup[sub.group] += min(sub.slots, s.sharedWorkers(sub))
		default:
			byGroup[sub.group] = 1
		}
	}
	return byGroup
}

// sharedWorkers returns how many workers one topic can get in a subscriber's process: see
// engine.Options.Workers.
func (s *surge) sharedWorkers(of subscriber) int {
	workers, topics, mayTakeAll := cmp.Or(s.workload.Workers, defaultWorkers), 0, false
	for _, topic := range s.workload.Topics {
		isIt := func(sub subscriber) bool { return sub.process == of.process && sub.topic == topic.Name }
		if of.group == successorGroup {
			topic = topic.inSuccessor()
		}
		if slices.ContainsFunc(s.subscribers, isIt) {
			topics++
			mayTakeAll = mayTakeAll || (!topic.isOrdered() && topic.Options.MaxConcurrency == 0)
		}
	}
	if s.workload.Workers > 1 && topics > 1 && mayTakeAll {
		return workers - 1
	}
	return workers
}

// run sends waves until each topic has had an undisturbed one. The topics take turns, because they
// share the workers.
func (s *surge) run(ctx context.Context, p *sim.Process, eng *engine.Engine) (err error) {
	limit := cmp.Or(s.workload.CloseAt, runLimit)
	for err == nil && !s.finished() && s.world.Now() < limit {
		topic := s.workload.Topics[s.passed]
		calm := coreworld.Of(s.world).OnlyRestartsHoldRun()
		switch {
		case !calm || !s.delivered() || len(s.capacity(topic)) == 0:
			err = p.Sleep(ctx, eng.Options().LockTimeout/10)
		case s.wave == nil || s.wave.disturbed:
			err = s.publishWave(ctx, eng, topic)
		default:
			s.wave = nil
			s.passed++
		}
	}
	return err
}

func (s *surge) publishWave(ctx context.Context, eng *engine.Engine, topic TopicLoad) error {
	free := s.capacity(topic)
	s.wave = &wave{id: strconv.Itoa(s.read), free: free}
	size := 0
	for _, sub := range s.subscribers {
		size = max(size, free[sub.group])
	}
	var messages []engine.Message[Order]
	for i := range size {
		order := s.workload.order(topic.Events + i + 1)
		options := order.headers()
		options.Headers[protocol.SurgeHeader] = s.wave.id
		if topic.OrderingKeys > 0 || topic.Options.OrderByKey { // a key of its own, so nothing holds it
			options = withOrderingKey(options, fmt.Sprintf("surge-%s-%d", s.wave.id, i))
		}
		messages = append(messages, engine.Message[Order]{Data: order, Headers: options.Headers, OrderingKey: options.OrderingKey})
	}
	_, err := engine.NewTopic[Order](topic.Name).PublishAll(ctx, eng, messages)
	return err
}

// handle returns a task for the events of waves, which leaves all others to the usual one.
func (s *surge) handle(eng *engine.Engine, usual task) task {
	return func(ctx context.Context, event engine.Event[Order], perform effect) error {
		id, ok := event.Headers[protocol.SurgeHeader]
		if !ok {
			return usual(ctx, event, perform)
		}
		ctx = context.WithoutCancel(ctx) // the topic's Timeout must not free the slot
		if s.wave != nil && s.wave.id == id {
			if err := s.holdSlot(ctx, s.wave, eng.Options()); err != nil {
				return err
			}
		}
		return perform(ctx, event.ID)
	}
}

// holdSlot returns when all slots of the group are taken, or fails if that takes too long.
func (s *surge) holdSlot(ctx context.Context, w *wave, options engine.Options) error {
	group := options.ConsumerGroup
	patience := s.patience(options)
	deadline := s.idleTime() + patience
	w.free[group]--
	for {
		s.catchUp()
		free := w.free[group]
		// A group that is being replaced is paused, and fills no further slot.
		if free <= 0 || w.disturbed || s.workload.isReplacedGroup(group) {
			return nil
		}
		if s.idleTime() > deadline {
			w.free[group] = 0
			return fmt.Errorf("%s: %d of its slots stayed free for %v while events waited", protocol.TooFew, free, patience)
		}
		if err := sim.Sleep(ctx, options.LockTimeout/20); err != nil {
			return err
		}
	}
}

// patience allows for leases that a fault has left behind, for replicas that only poll, and for
// stubborn handlers that still have their workers.
func (s *surge) patience(options engine.Options) time.Duration {
	var work time.Duration
	for _, topic := range s.workload.Topics {
		work = max(work, topic.Do.Time, topic.Do.Later)
	}
	lock := max(options.LockTimeout, s.workload.LockTimeout)
	return 2*lock + 4*options.PollInterval + protocol.MaxDiscoveryDelay + work
}
