package executor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/wakeup"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

func TestTheOrderingLeaseIsTakenOnlyForAHead(t *testing.T) {
	with(t, "empty", ordered, func(r *rig) {
		_, _ = r.claimOrdered(r.topic, "owner")
		r.sends("order.peek")
	})
	with(t, "announced", ordered, func(r *rig) {
		r.hints.Claimable(r.topic, 1)
		_, _ = r.claimOrdered(r.topic, "owner")
		r.sends("order.lease order.head order.release")
		equal(r, "the hint is used up", r.hints.TakeCreated(r.topic), 0)
	})
	with(t, "without an attempt", ordered, func(r *rig) {
		r.deliver(r.topic)
		_, _ = r.claimOrdered(r.topic, "owner")
		r.sends("order.peek order.lease order.head order.claim order.release reconcile.attempts attempt.create")
	})
	with(t, "without a subscription", ordered, func(r *rig) {
		r.backlog(r.topic, 1)
		r.set(r.Commands.Subscriptions, "topic")
		_, err := r.claimOrdered(r.topic, "owner")
		equal(r, "says so", strings.Contains(fmt.Sprint(err), "was deleted"), true)
	})
}

func TestAWorkerKeepsTheOrderingLeaseUnlessItMustYield(t *testing.T) {
	other := func(change func(r *rig)) func(*rig, *execution) {
		return func(r *rig, _ *execution) { r.subscribe("other", unordered); change(r) }
	}
	const goesOn, stops, yields = "goes on", "stops", "yields"
	for name, c := range map[string]struct {
		change  func(*rig, *execution)
		failure error
		want    string
	}{
		"alone":         {func(r *rig, _ *execution) { r.hints.Wake(r.topic) }, nil, goesOn},
		"failed":        {func(*rig, *execution) {}, errNetwork, stops},
		"closing":       {func(r *rig, _ *execution) { r.BeginClosing() }, nil, stops},
		"unsubscribed":  {func(r *rig, _ *execution) { r.topic.Subscribed, r.stateOf(r.topic).hasMore = false, false }, nil, stops},
		"no more":       {func(r *rig, _ *execution) { r.stateOf(r.topic).hasMore = false }, nil, yields},
		"a new event":   {func(r *rig, _ *execution) { r.stateOf(r.topic).hasMore = false; r.hints.Claimable(r.topic, 1) }, nil, goesOn},
		"old lease":     {func(r *rig, x *execution) { x.order.Deadline = r.Now() + lockTimeout/2 - 1 }, nil, yields},
		"an offer":      {func(r *rig, _ *execution) { r.hints.Offer(&wakeup.Offer{}) }, nil, yields},
		"other waits":   {other(func(r *rig) { r.hints.Wake(r.topics.Topics[1]) }), nil, yields},
		"other is idle": {other(func(*rig) {}), nil, goesOn},
		"other served":  {other(func(r *rig) { r.hints.Wake(r.topics.Topics[1]); r.topics.Topics[1].Running = 1 }), nil, goesOn},
		"other left":    {other(func(r *rig) { r.hints.Wake(r.topics.Topics[1]); r.topics.Topics[1].Subscribed = false }), nil, goesOn},
	} {
		with(t, name, ordered, func(r *rig) {
			x := r.returned()
			r.backlog(r.topic, 1)
			r.topic.Running = 1
			r.fails(x.succeed(), nil, "")
			x.finish()
			c.change(r, x)
			wakeups := r.counted("wakeups")
			r.sent = nil
			next, _ := r.claimNext(x, c.failure)
			if equal(r, "goes on", next != nil, c.want == goesOn); c.want != goesOn {
				r.sends("order.release")
			}
			equal(r, "comes back", r.counted("wakeups") > wakeups, c.want == yields)
		})
	}
}

// drain lets one worker handle what waits in the ordered topic, and returns the steps of that
// worker, abbreviated. It checks the order of the handlers.
func (r *rig) drain() (steps string, err error) {
	r.t.Helper()
	x, err := r.acquire("owner", wakeup.Ticket{})
	r.sent = nil
	if x != nil {
		err = r.execute(x)
	}
	if !slices.IsSorted(r.handled) {
		r.t.Errorf("handled %v", r.handled)
	}
	for _, c := range r.sent {
		switch {
		case c.Point == protocol.OrderHead && c.Limit > 1:
			steps += fmt.Sprintf(" window%d", c.Limit)
		case c.Point == protocol.AttemptRead, c.Point == protocol.DeliverySucceed && c.Kind == store.Update: // the completer's
		case c.Point == protocol.DeliverySucceed:
			steps += " end"
		default:
			_, step, _ := strings.Cut(string(c.Point), ".")
			steps += " " + step
		}
	}
	r.sleep(time.Second)
	return strings.TrimSpace(steps), err
}

// The steps before the first window, and those of an event that is not prefetched.
const (
	plainly = "head claim read succeed end "
	warmUp  = "succeed end " + plainly
	filled  = warmUp + "window4 window4 read claim "
)

func TestPrefetching(t *testing.T) {
	sleepIn := func(r *rig, event int, d time.Duration) {
		r.work = func(context.Context) error {
			if len(r.handled) == event {
				time.Sleep(d)
			}
			return nil
		}
	}
	atHandler := func(r *rig, event int, run func()) {
		r.work = func(context.Context) error {
			if len(r.handled) == event {
				r.Host.Enter(run)
			}
			return nil
		}
	}
	for _, c := range []struct {
		name            string
		events, handled int
		before          func(*rig)
		steps           string
		err             error
	}{
		{"one round trip an event", 9, 9, func(*rig) {},
			filled + "handoff handoff handoff succeed window12 window12 read claim handoff handoff succeed window18 head release", nil},
		{"two are worth a window", 4, 4, func(*rig) {}, filled + "handoff succeed window8 head release", nil},
		{"one is not", 3, 3, func(*rig) {}, warmUp + "window4 " + plainly + "head release", nil},
		{"a slow handler starts over", 5, 5, func(r *rig) { sleepIn(r, 3, prefetchLifetime) },
			filled + "succeed " + plainly + plainly + "window4 head release", nil},
		{"a window has its own lifetime", 4, 4, func(r *rig) {
			r.work = func(context.Context) error { time.Sleep(prefetchLifetime / 3); return nil }
		}, filled + "handoff succeed window8 head release", nil},
		{"a failure blocks the rest", 5, 3, func(r *rig) {
			r.work = func(context.Context) error { return map[bool]error{true: errNetwork}[len(r.handled) == 3] }
		}, filled + "fail find retry head claim release attempts", nil},
		{"an attempt has ended", 4, 3, func(r *rig) { r.set(r.Commands.History, id(4), bson.E{Key: "status", Value: "success"}) },
			filled + "succeed head claim release attempts end", nil},
		{"an attempt is taken", 5, 2, func(r *rig) { r.inject(protocol.OrderClaim, noFault, noFault, noMatch, noMatch) },
			filled + "head claim release attempts", nil},
		{"a lost claim starts over", 5, 5, func(r *rig) { r.inject(protocol.OrderClaim, noFault, noFault, noMatch) },
			filled + plainly + plainly + plainly + "window4 head release", nil},
		{"a retry is not prefetched", 6, 6, func(r *rig) {
			r.set(r.Commands.History, id(3), bson.E{Key: "attempt", Value: 2})
		}, warmUp + "window4 window4 read " + plainly + "window6 window6 read claim handoff handoff succeed window12 head release", nil},
		{"the claim fails", 5, 2, func(r *rig) { r.inject(protocol.OrderClaim, noFault, noFault, lostReply) },
			filled + "release release", errNetwork},
		{"the first query fails", 5, 2, func(r *rig) { r.inject(protocol.OrderHead, noFault, noFault, unconfirmed) },
			warmUp + "window4 release", errNetwork},
		{"the second query fails", 5, 2, func(r *rig) { r.inject(protocol.OrderHead, noFault, noFault, noFault, lostRequest) },
			warmUp + "window4 window4 release", errNetwork},
		{"the queries agree on one", 4, 4, func(r *rig) {
			r.inject(protocol.OrderHead, noFault, noFault, noFault, after(func() {
				r.set(r.Commands.Deliveries, id(4), bson.E{Key: "eventSequence", Value: bson.Timestamp{T: 1 << 31}})
				r.backlog(r.topic, 1)
			}), after(func() { r.set(r.Commands.Deliveries, id(5)) }))
		}, filled + "succeed window6 " + plainly + "head release", nil},
		{"the second query finds more", 4, 5, func(r *rig) {
			r.inject(protocol.OrderHead, noFault, noFault, noFault, after(func() { r.backlog(r.topic, 1) }))
		}, filled + "handoff succeed window8 " + plainly + "head release", nil},
		{"the topic is paused", 5, 3, func(r *rig) { atHandler(r, 3, func() { r.topic.Paused = true }) },
			filled + "succeed claim release head claim read release release attempts", nil},
		{"another topic waits", 5, 3, func(r *rig) {
			atHandler(r, 3, func() { r.subscribe("other", unordered); r.hints.Wake(r.topics.Topics[1]) })
		},
			filled + "succeed release", nil},
		{"the completer lags", 4, 4, func(r *rig) { atHandler(r, 3, func() { r.topic.Completing = make([]string, maxBatch) }) },
			filled + "succeed " + plainly + "head release", nil},
		{"a hand-off claims nothing", 4, 3, func(r *rig) { atHandler(r, 3, func() { r.steal(id(4)) }) },
			filled + "handoff release succeed verify end head claim release attempts", nil},
		{"a hand-off loses its reply", 4, 4, func(r *rig) { r.inject(protocol.OrderHandoff, lostReply) },
			filled + "handoff release succeed verify end " + plainly + "head release", nil},
	} {
		with(t, c.name, ordered, func(r *rig) {
			r.backlog(r.topic, c.events)
			c.before(r)
			steps, err := r.drain()
			r.fails(err, c.err, "")
			equal(r, "steps", steps, c.steps)
			equal(r, "handled", len(r.handled), c.handled)
			equal(r, "a window is left", r.stateOf(r.topic).prefetch.hasNext(), false)
			if c.handled == c.events {
				equal(r, "last delivery", r.status(c.events), lifecycle.Success)
				equal(r, "counted claims", r.claims(), c.events)
				equal(r, "more", r.stateOf(r.topic).hasMore, false)
				equal(r, "completing", slices.Contains(r.topic.Completing, id(3)), false)
			}
			if windows := slices.DeleteFunc(r.sentAt(protocol.OrderHead), func(c store.Command) bool { return c.Limit != 4 }); len(windows) > 1 {
				equal(r, "the second query follows the first", windows[1].After.IsZero(), false)
			}
		})
	}
}
