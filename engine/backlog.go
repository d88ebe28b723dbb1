package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/document"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// MostCounted is where Backlog stops to count, so that a look costs little however much there is.
const MostCounted = 10_000

// Backlog is what the consumer group has not done yet for one topic. No number is higher than
// MostCounted.
type Backlog struct {
	Topic string
	// Undiscovered events have been published, and no process of the group has taken them in.
	// Those without a sequence, of Pulse before 4.4, do not count.
	Undiscovered int
	// Waiting events wait for a worker, for their retry, or for the events before them.
	Waiting int
	// Running events have a worker. One that has died counts until its lease is over.
	Running int
	// Failed events have failed for good. They count as long as their history is kept.
	Failed int
	// Age is how long the oldest event has been there that has not ended, or zero. For events that
	// are undiscovered it can be some seconds too high.
	Age time.Duration
}

// Backlog looks at the topics to which this process has subscribed, in the order of their
// subscription. It costs one read for each.
func (e *Engine) Backlog(ctx context.Context) (all []Backlog, err error) {
	e.host.Enter(func() {
		if e.closing {
			err = ErrClosed
			return
		}
		for _, topic := range e.subscriptions.topics {
			if !topic.subscribed {
				continue
			}
			var one Backlog
			if one, err = e.backlogOf(ctx, topic); err != nil {
				return
			}
			all = append(all, one)
		}
	})
	return all, err
}

func (c *core) backlogOf(ctx context.Context, topic *topicState) (Backlog, error) {
	ours := bson.D{c.ofGroup, is("topic", topic.name)}
	seen := topic.Frontier().Sequence // by this process; others may have got further
	behind := is("sequence", bson.D{is("$gt", seen)})
	// As a rule, what was stamped anew since was taken in (late.go). It comes last.
	inPlace := bson.D{is("$match", bson.D{is("firstSequence", bson.D{is("$not", bson.D{is("$lte", seen)})})})}
	discovered := is("eventSequence", bson.D{is("$gt", seen)})
	states := bson.A{statusPending, statusSuccess, statusError}

	pipeline := counted("pending", "eventSequence", c.pendingIn(topic))
	for _, other := range []struct {
		collection string
		stages     []bson.D
	}{
		{c.collections.history, counted("running", "", append(c.pendingIn(topic), is("lockToken", bson.D{is("$gt", "")})))},
		{c.collections.deliveries, counted("failed", "", append(ours, is("status", statusError)))},
		{c.collections.events, counted("behind", "sequence", bson.D{is("topic", topic.name), behind}, inPlace)},
		{c.collections.deliveries, counted("discovered", "", append(ours, is("status", bson.D{is("$in", states)}), discovered))},
	} {
		pipeline = append(pipeline, bson.D{is("$unionWith", bson.D{is("coll", other.collection), is("pipeline", other.stages)})})
	}
	reply, err := c.run(ctx, store.Command{
		Point: protocol.BacklogCount, Kind: store.Aggregate, Collection: c.collections.deliveries, Pipeline: pipeline,
	})
	if err != nil {
		return Backlog{}, err
	}
	return backlogFrom(topic.name, reply.Documents), nil
}

// counted counts what matches, and passes the other stages. oldest names a field, of which the
// smallest value comes with it.
func counted(what, oldest string, match bson.D, then ...bson.D) []bson.D {
	group := bson.D{is("_id", what), is("n", bson.D{is("$sum", int32(1))}), is("now", bson.D{is("$first", "$$NOW")})}
	stages := []bson.D{{is("$match", match)}, {is("$limit", int32(MostCounted))}}
	if oldest != "" {
		group = append(group, is("oldest", bson.D{is("$min", "$"+oldest)}))
		stages = []bson.D{stages[0], {is("$sort", bson.D{is(oldest, int32(1))})}, stages[1]}
	}
	return append(append(stages, then...), bson.D{is("$group", group)})
}

func backlogFrom(topic string, counts []bson.D) Backlog {
	n, age := map[string]int{}, map[string]time.Duration{} // looked up only
	for _, count := range counts {
		what := document.Text(count, "_id")
		n[what] = int(document.Integer(document.Get(count, "n")))
		now, _ := document.Get(count, "now").(bson.DateTime)
		if oldest, ok := document.Get(count, "oldest").(bson.Timestamp); ok {
			age[what] = max(0, now.Time().Sub(time.Unix(int64(oldest.T), 0)))
		}
	}
	b := Backlog{
		Topic: topic, Undiscovered: max(0, n["behind"]-n["discovered"]), Running: n["running"], Failed: n["failed"],
		Waiting: max(0, n["pending"]-n["running"]), Age: age["pending"],
	}
	if b.Undiscovered > 0 {
		b.Age = max(b.Age, age["behind"])
	}
	return b
}

// measureBacklog lets the meter ask for the backlog whenever it collects, until the engine closes.
//
// Like OpenTelemetry's own, a meter may let nobody register or unregister while it collects, and
// what it collects waits for the engine's turn. So both happen without the turn.
func (e *Engine) measureBacklog() (err error) {
	if e.options.Meter != nil {
		e.host.GiveWay(func() { e.unmeasure, err = e.registerBacklog() })
	}
	return err
}

func (e *Engine) endMeasuring() {
	if e.options.Meter == nil {
		return
	}
	e.task("unmeasure", func() {
		var err error
		e.host.GiveWay(func() { err = e.unmeasure() })
		e.report(err)
	})
}

func (e *Engine) registerBacklog() (end func() error, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("fencepost: Options.Meter: %w", err)
		}
	}()
	events, err := e.options.Meter.Int64ObservableGauge("fencepost.backlog.events",
		metric.WithDescription("Events that the group has not done yet, by state, and those that have failed for good."), metric.WithUnit("{event}"))
	if err != nil {
		return nil, err
	}
	age, err := e.options.Meter.Float64ObservableGauge("fencepost.backlog.age",
		metric.WithDescription("How long the oldest event has been there that has not ended."), metric.WithUnit("s"))
	if err != nil {
		return nil, err
	}
	registration, err := e.options.Meter.RegisterCallback(func(ctx context.Context, o metric.Observer) error {
		all, err := e.Backlog(ctx)
		for _, b := range all {
			for _, part := range []struct {
				state string
				n     int
			}{{"undiscovered", b.Undiscovered}, {"waiting", b.Waiting}, {"running", b.Running}, {"failed", b.Failed}} {
				o.ObserveInt64(events, int64(part.n), e.labels(b.Topic, attribute.String("fencepost.state", part.state)))
			}
			o.ObserveFloat64(age, b.Age.Seconds(), e.labels(b.Topic))
		}
		if errors.Is(err, ErrClosed) { // it is about to be unregistered
			return nil
		}
		return err
	}, events, age)
	if err != nil {
		return nil, err
	}
	return registration.Unregister, nil
}
