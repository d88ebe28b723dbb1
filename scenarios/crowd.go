package scenarios

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// Crowd is work at the sizes of production, which shares a topic with the workload's own events.
// Some bugs need a backlog that is larger than a page, or that lies between two limits. The process
// "crowd" publishes it with one call, in the order of the fields.
type Crowd struct {
	// Failed events fail for good. Each has an ordering key of its own, and one more event follows
	// it in that key.
	Failed int
	// Flowing events succeed, in turn on Keys ordering keys. Default: a key for each.
	Flowing, Keys int
	// Retried events fail once, and then succeed.
	Retried int
	// Delayed events are due tomorrow, each on a key of its own. They outlast the run, so the
	// workload needs a CloseAt.
	Delayed int
	// Takes is how long the handler of a flowing event works.
	Takes time.Duration
	// At is when the crowd is published.
	At time.Duration
}

// crowdHeader says what the handler does with an event of a crowd.
const crowdHeader = "workload-crowd"

// The values of crowdHeader.
const (
	succeeds  = "succeeds"
	failsOnce = "fails once"
	fails     = "fails"
)

// Size is the number of events in the crowd.
func (c Crowd) Size() int { return 2*c.Failed + c.Flowing + c.Retried + c.Delayed }

func (c Crowd) messages() (all []engine.Message[Order]) {
	add := func(count, keys int, keyPrefix, outcome string, delay time.Duration) {
		for i := range count {
			key := fmt.Sprint(keyPrefix, i%keys)
			headers := map[string]string{crowdHeader: outcome, protocol.OrderingKeyHeader: key}
			if delay > 0 {
				headers[protocol.DelayHeader] = delay.String()
			}
			all = append(all, engine.Message[Order]{Headers: headers, OrderingKey: key, Delay: delay})
		}
	}
	keys := c.Keys
	if keys <= 0 {
		keys = c.Flowing
	}
	add(c.Failed, c.Failed, "held-", fails, 0)
	add(c.Failed, c.Failed, "held-", succeeds, 0)
	add(c.Flowing, keys, "visitor-", succeeds, 0)
	add(c.Retried, c.Retried, "retried-", failsOnce, 0)
	add(c.Delayed, c.Delayed, "reminder-", succeeds, 24*time.Hour)
	return all
}

func (w Workload) hasCrowd() bool {
	return slices.ContainsFunc(w.Topics, func(topic TopicLoad) bool { return topic.Crowd.Size() > 0 })
}

// Size is the number of events that the workload's publishers store.
func (w Workload) Size() (events int) {
	for _, topic := range w.Topics {
		events += max(1, topic.Events)*max(1, w.Publishers) + topic.Crowd.Size()
	}
	for _, p := range w.Fleet {
		for _, step := range p.Steps {
			for _, m := range step.Messages {
				events += max(1, m.Times)
			}
		}
	}
	return events
}

// maxSteps is the world's MaxSteps. A hundredth of it may pass at one instant, and events whose
// handlers take no time need some thirty steps each.
func (w Workload) maxSteps() int { return max(2_000_000, 6000*w.Size()*max(1, len(w.Fleet))) }

// publishCrowds is the main function of the process "crowd". next is the index of the next topic,
// and survives a crash.
func (w Workload) publishCrowds(ctx context.Context, p *sim.Process, next *int) error {
	eng, err := w.openPublisher(ctx, p, w.publisherOptions(), 0)
	if err != nil {
		return err
	}
	for ; *next < len(w.Topics); *next++ {
		topic := w.Topics[*next]
		if topic.Crowd.Size() == 0 {
			continue
		}
		if err := p.Sleep(ctx, topic.Crowd.At-p.World().Now()); err != nil {
			return err
		}
		if _, err := engine.NewTopic[Order](topic.Name).PublishAll(ctx, eng, topic.Crowd.messages()); err != nil {
			return err
		}
	}
	return nil
}

// handle returns a task for the events of the crowd, which leaves all others to the usual one.
func (c Crowd) handle(usual task) task {
	return func(ctx context.Context, event engine.Event[Order], perform effect) error {
		outcome, isOfCrowd := event.Headers[crowdHeader]
		switch {
		case !isOfCrowd:
			return usual(ctx, event, perform)
		case outcome == fails:
			return Work{Permanent: true}.failure()
		case outcome == failsOnce && event.Attempt == 1:
			return ErrDeclined
		}
		if err := (Work{Time: 2 * c.Takes}).work(ctx); err != nil {
			return err
		}
		return perform(ctx, event.ID)
	}
}
