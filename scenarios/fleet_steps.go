package scenarios

// What the processes of a fleet do: publish, leave, and act as operators.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Verb is the call that a Step makes.
type Verb string

// The verbs. Those of an operator are the methods of operate.Client.
const (
	Publish     Verb = "Publish" // each message with a call of its own
	PublishAll  Verb = "PublishAll"
	Resubscribe Verb = "Resubscribe" // unsubscribes, and subscribes again after Span
	Close       Verb = "Close"       // for good; it waits for at most Span, unless that is zero
	Retry       Verb = "Retry"
	RetryAll    Verb = "RetryAll"
	Skip        Verb = "Skip"
	Dismiss     Verb = "Dismiss"
	DismissAll  Verb = "DismissAll"
	Pause       Verb = "Pause"
	Resume      Verb = "Resume"
	Remove      Verb = "Remove"
)

// Verbs lists them all.
var Verbs = []Verb{Publish, PublishAll, Resubscribe, Close, Retry, RetryAll, Skip, Dismiss, DismissAll, Pause, Resume, Remove}

// Step is something that a process does.
type Step struct {
	// At is when it is taken, unless the one before lasts longer.
	At   time.Duration
	Do   Verb
	Span time.Duration
	// Group and Topic are the scope of an operator's action. A publication has only a Topic.
	Group, Topic string
	Messages     []Message
	// State is that of the deliveries on which an operator acts. Retry, Skip and Dismiss take the
	// Nth that the database has in the scope: of the failed ones, or for "pending" of those.
	State operate.State
	Nth   int
	// Fenced makes Retry name the attempt that the operator sees.
	Fenced bool
	// IfItFails lets Skip accept a running attempt, as the command and the console do.
	IfItFails bool
	// ErrorContains and OrderingKey narrow RetryAll and DismissAll.
	ErrorContains, OrderingKey string
	// Again repeats the very same call after that time, as a script does that has lost its answer.
	Again time.Duration
	// DryRun only asks what the action would do.
	DryRun bool
	// Transaction puts the step into a transaction that stays open this long afterwards, and then
	// commits unless it Aborts.
	Transaction time.Duration
	Aborts      bool
}

// Message is an event to publish, or a backlog of them.
type Message struct {
	// Number is the event's data.
	Number  int
	Options engine.PublishOptions
	// Times makes it that many events with consecutive numbers. Each gets a Key of its own if there
	// is one, and the next of Lanes ordering keys.
	Times, Lanes int
	// Does is what each group's handler does, call by call. Any further call succeeds.
	Does []Call
}

// messages returns one Message for each event of the step.
func (s Step) messages() (all []Message) {
	for _, m := range s.Messages {
		for i := range max(1, m.Times) {
			one := Message{Number: m.Number + i, Options: m.Options, Does: m.Does}
			if m.Options.Key != "" && i > 0 {
				one.Options.Key = fmt.Sprintf("%s/%d", m.Options.Key, i)
			}
			if m.Lanes > 0 && i%m.Lanes > 0 {
				one.Options.OrderingKey = fmt.Sprintf("%s/%d", m.Options.OrderingKey, i%m.Lanes)
			}
			all = append(all, one)
		}
	}
	return all
}

func (f *fleet) take(ctx context.Context, n *node, s Step) error {
	switch s.Do {
	case Resubscribe:
		return n.leave(ctx, s.Span)
	case Close:
		n.isClosed, n.isClosing = true, true
		n.next = len(n.Steps)
		if s.Span > 0 {
			n.process.CloseWithin(s.Span)
		} else {
			n.process.Close()
		}
		return nil
	case Publish:
		for _, m := range s.messages() {
			if err := f.try(ctx, n, s, func(ctx context.Context) error { return f.publish(ctx, n, s, m) }); err != nil {
				return err
			}
		}
		return nil
	case PublishAll:
		return f.try(ctx, n, s, func(ctx context.Context) error { return f.publish(ctx, n, s, s.messages()...) })
	}
	ref, found := f.target(s)
	if !found {
		return nil
	}
	act := func(ctx context.Context) error { return f.operate(ctx, n, s, ref) }
	if err := f.try(ctx, n, s, act); err != nil || s.Again == 0 {
		return err
	}
	n.waitUntil(ctx, n.process, f.world.Now()+s.Again)
	if ctx.Err() != nil || f.core.IsClosing() {
		return nil
	}
	return f.try(ctx, n, s, act)
}

var errAborts = errors.New("the workload aborts its transaction")

// tries is how often a caller makes a call that fails, before it gives up.
const tries = 3

// try makes a call, in the step's transaction if it has one. The invariants judge its errors.
func (f *fleet) try(ctx context.Context, n *node, s Step, call func(context.Context) error) error {
	whole := call
	if s.Transaction > 0 && n.transaction != nil {
		whole = func(ctx context.Context) error {
			return n.transaction(ctx, func(ctx context.Context) error {
				if err := cmp.Or(call(operate.OnCommit(ctx)), n.process.Sleep(ctx, s.Transaction)); err != nil || !s.Aborts {
					return err
				}
				return errAborts
			})
		}
	}
	for range tries {
		if err := whole(ctx); err == nil || errors.Is(err, errAborts) || errors.Is(err, engine.ErrClosed) {
			return nil
		}
		if err := n.process.Sleep(ctx, time.Second); err != nil || f.core.IsClosing() {
			return err
		}
	}
	return nil
}

func (f *fleet) publish(ctx context.Context, n *node, s Step, messages ...Message) (err error) {
	var batch []engine.Message[Order]
	asked := protocol.Publishing{Topic: s.Topic}
	for _, m := range messages {
		order := f.order(m.Number)
		o := m.Options
		o.Headers = order.headers().Headers
		maps.Copy(o.Headers, m.Options.Headers)
		o = withOrderingKey(o, o.OrderingKey)
		if o.Delay > 0 {
			o.Headers[protocol.DelayHeader] = o.Delay.String()
		}
		if o.Key != "" {
			o.Headers[protocol.KeyHeader] = s.Topic + "/" + o.Key
		}
		batch = append(batch, engine.Message[Order]{Data: order, Headers: o.Headers, Key: o.Key, Delay: o.Delay, OrderingKey: o.OrderingKey})
		asked.Messages = append(asked.Messages, protocol.Message{Number: m.Number, Key: o.Key})
	}
	f.remark(protocol.AsksToPublish, asked)
	topic := engine.NewTopic[Order](s.Topic)
	if s.Do == Publish {
		m := batch[0]
		_, err = topic.Publish(ctx, n.engine, m.Data, engine.PublishOptions{Headers: m.Headers, Key: m.Key, Delay: m.Delay, OrderingKey: m.OrderingKey})
	} else {
		_, err = topic.PublishAll(ctx, n.engine, batch)
	}
	if errors.Is(err, engine.ErrKeyReused) {
		return nil // trying again would not help
	}
	return err
}

func (f *fleet) operate(ctx context.Context, n *node, s Step, ref operate.Ref) error {
	client, err := operate.New(operate.Options{Store: n.store, Host: f.hostOf(n.process), CollectionPrefix: f.Prefix})
	if err != nil {
		return err
	}
	scope, request := operate.Scope{Group: s.Group, Topic: s.Topic}, onCall
	request.DryRun, request.IfItFails = s.DryRun, s.IfItFails
	filter := operate.Filter{Scope: scope, State: s.State, ErrorContains: s.ErrorContains, OrderingKey: s.OrderingKey}
	f.remark(protocol.AsksToOperate, protocol.Operating{
		Group: s.Group, Topic: s.Topic, DryRun: s.DryRun, IfItFails: s.IfItFails, EventID: ref.EventID, Attempt: ref.Attempt,
		ErrorContains: s.ErrorContains, OrderingKey: s.OrderingKey,
	})
	switch s.Do {
	case Retry:
		_, err = client.Retry(ctx, ref, request)
	case RetryAll:
		_, err = client.RetryAll(ctx, filter, request)
	case Skip:
		_, err = client.Skip(ctx, ref, request)
	case Dismiss:
		_, err = client.Dismiss(ctx, ref, request)
	case DismissAll:
		_, err = client.DismissAll(ctx, filter, request)
	case Pause:
		_, err = client.Pause(ctx, scope, request)
	case Resume:
		_, err = client.Resume(ctx, scope, request)
	case Remove:
		_, err = client.Remove(ctx, scope, request)
	}
	if errors.Is(err, operate.ErrRefused) || errors.Is(err, operate.ErrNotFound) {
		return nil
	}
	return err
}

// target returns the delivery on which an action is taken, or false if it needs one and has none.
func (f *fleet) target(s Step) (operate.Ref, bool) {
	if s.Do != Retry && s.Do != Skip && s.Do != Dismiss {
		return operate.Ref{}, true
	}
	prefix := cmp.Or(f.Prefix, defaultPrefix)
	status := "error"
	if s.State == operate.Pending {
		status = "pending"
	}
	matches := slices.DeleteFunc(slices.Clone(f.world.Documents(prefix+".deliveries")), func(d bson.D) bool {
		isInScope := document.Text(d, "consumerGroup") == s.Group && document.Text(d, "topic") == s.Topic
		return !isInScope || document.Text(d, "status") != status
	})
	if len(matches) == 0 {
		return operate.Ref{}, false
	}
	delivery := matches[max(0, s.Nth)%len(matches)]
	ref := operate.Ref{Group: s.Group, EventID: document.Text(delivery, "eventId")}
	for _, attempt := range f.world.Documents(prefix + ".history") {
		if s.Fenced && document.Text(attempt, "deliveryId") == document.Text(delivery, "_id") {
			ref.Attempt = max(ref.Attempt, int(document.Integer(document.Get(attempt, "attempt"))))
		}
	}
	return ref, true
}
