package calls

// The handler, which does what the event's publication has drawn, and checks what it is given.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

const (
	slowHandler = 4 * time.Second
	// postponement is the delay of a snooze and of RetryAfter.
	postponement = 6 * time.Second
)

// failures alternate, so that a filter by text selects some deliveries and not others.
var failures = []error{errors.New("gateway 503 (busy)"), errors.New("card declined")}

func (a *actor) handler(topic string, options engine.SubscribeOptions) engine.Handler[payload] {
	return func(ctx context.Context, event engine.Event[payload]) error {
		a.running[topic]++
		defer func() { a.running[topic]-- }()
		m := a.message(event.Data.Serial)
		a.checkEvent(event, topic, m)
		a.checkStart(topic)
		failure := failures[event.Data.Serial%len(failures)]
		switch first := event.Attempt == 1; {
		case m.handler == "fails", m.handler == "fails-once" && first:
			return failure
		case m.handler == "permanent" && event.Attempt <= 2: // an operator's first retry fails again
			return engine.Permanent(fmt.Errorf("%w%snever", failure, protocol.AdviceMark))
		case m.handler == "permanent-later" && first:
			return engine.RetryAfter(failure, 0)
		case m.handler == "permanent-later" && event.Attempt == 2:
			return engine.Permanent(failure)
		case m.handler == "retry-after" && first:
			return engine.RetryAfter(fmt.Errorf("%w%s%v", failure, protocol.AdviceMark, postponement), postponement)
		case m.handler == "panics" && first:
			panic(failure)
		case m.handler == "snoozes" && !a.snoozed[event.DeliveryID]:
			a.snoozed[event.DeliveryID] = true
			return engine.Snooze(postponement)
		case m.handler == "slow" && first:
			return a.work(ctx, options.Timeout)
		}
		return nil
	}
}

func (a *actor) checkEvent(event engine.Event[payload], topic string, m message) {
	if m.topic != topic || event.Topic != topic || event.OrderingKey != m.OrderingKey || !maps.Equal(event.Headers, m.Headers) {
		a.broken("expected the handler of topic %s to get event %s as published, %+v; saw %+v", topic, event.ID, m, event)
	}
	if group := groupOf(a.process.Name()); event.ConsumerGroup != group || event.ConsumerGroups()[0] != group {
		a.broken("expected event %s to name group %s; saw %v", event.ID, group, event.ConsumerGroups())
	}
	if due := m.sentAt + m.Delay; a.world.Now() < due.Truncate(time.Millisecond) && !a.hurried[event.ID] {
		a.broken("expected event %s to wait until %v; saw its handler start", event.ID, due)
	}
}

// checkStart judges by the options that Subscribe was given, and not by those that it reports.
func (a *actor) checkStart(topic string) {
	m := a.members[member{a.process.Name(), topic}]
	if a.running[topic] > m.limit {
		a.broken("expected at most %d handlers of topic %s in %s; saw %d", m.limit, topic, a.process.Name(), a.running[topic])
	}
	if !m.active && a.world.Now() > m.leftAt && !a.disturbed() {
		a.broken("expected no handler of topic %s in %s after Unsubscribe; saw one start", topic, a.process.Name())
	}
}

// work outlasts the subscription's Timeout, if there is one.
func (a *actor) work(ctx context.Context, timeout time.Duration) error {
	began := a.world.Now()
	err := sim.Sleep(ctx, slowHandler)
	took, timedOut := a.world.Now()-began, errors.Is(err, engine.ErrHandlerTimeout)
	switch {
	case a.disturbed():
	case timedOut && took != timeout, err == nil && timeout > 0:
		a.broken("expected a Timeout of %v; saw a handler end after %v with %v", timeout, took, err)
	}
	return err
}

func (a *actor) ownScope(topic string) operate.Scope {
	return operate.Scope{Group: groupOf(a.process.Name()), Topic: topic}
}
