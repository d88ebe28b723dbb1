package calls

// Publications, and what they promise to store.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// payload is the data of an event. Serial is its index in run.messages.
type payload struct{ Serial int }

// message is what the caller has asked to publish.
type message struct {
	engine.Message[payload]
	topic   string
	handler string
	sentAt  time.Duration
}

var messageCounts = map[string]int{"batch": 3, "long-batch": 5, "one-by-one": 3}

// keyPatterns has the keys of a call's messages, in turn. A key that comes again has the data of
// its first message, unless it is "reused".
var keyPatterns = map[string][]string{
	"none":         {"none"},
	"new":          {"new"},
	"stored":       {"stored"},
	"stored-first": {"stored", "none", "new"},
	"stored-last":  {"new", "none", "stored"},
	"all-keyed":    {"new", "stored", "new"},
	"twice":        {"same", "same", "none", "same"},
	"other-topic":  {"other-topic", "new"},
	"aborted":      {"aborted", "none"},
	"reused":       {"stored reused", "new", "stored", "none"},
	"twice-reused": {"same", "same reused", "none", "same", "same reused"},
}

var delayPatterns = map[string][]time.Duration{
	"none": {0}, "short": {2 * time.Second}, "mixed": {3 * time.Second, 0, time.Second}, "long": {20 * time.Second},
	"negative": {-time.Hour},
}

// orderingKeys has those of a call's messages, in turn. The first could be read as a field.
var orderingKeys = []string{"$topic", "", "$topic", "customer"}

// setOrderingKey also repeats the key in a header, for the invariants.
func (m *message) setOrderingKey(key string) {
	if key == "" {
		return
	}
	if m.Headers == nil {
		m.Headers = map[string]string{}
	}
	m.OrderingKey = key
	m.Headers[protocol.OrderingKeyHeader] = key
}

func otherTopic(topic string) string { return topics[1-slices.Index(topics, topic)] }

func (a *actor) publish(ctx context.Context, call Call) error {
	_, err := a.publishCall(ctx, call)
	return err
}

func (a *actor) publishCall(ctx context.Context, call Call) (ids []string, err error) {
	messages, err := a.compose(ctx, call)
	if err != nil {
		return nil, err
	}
	before, faults, began := a.documents("events"), a.faultCount(), a.world.ServerNow()
	topic := engine.NewTopic[payload](call.get("topic"))
	var overtaking []string
	var reused []int
	err = a.transact(ctx, call, func(inside context.Context) (err error) {
		ids, reused, err = a.send(inside, topic, call.get("form"), messages)
		if err != nil || call.get("transaction") != "slow" {
			return err
		}
		others, err := a.overtake(ctx, topic.Name())
		overtaking = append(overtaking, others...)
		return err
	})
	p := publication{run: a.run, call: call, messages: messages, ids: ids, began: began, before: before, after: a.documents("events")}
	switch {
	case err != nil && call.get("transaction") == "none":
		p.checkStored() // the leading messages, whose IDs it has returned
		a.judged(call, "failed")
	case err != nil:
	case len(ids) != len(messages):
		a.broken("expected %d IDs from %q in topic %s; saw %d", len(messages), call, topic.Name(), len(ids))
	case call.get("transaction") == "abort":
		p.checkNothingBut(nil)
		a.judged(call, "aborted")
	default:
		p.checkStored()
		p.checkReused(reused)
		p.checkNothingBut(slices.Concat(ids, overtaking))
		if a.faultCount() == faults {
			p.checkOrder()
		}
		a.judged(call, "stored")
	}
	return ids, err
}

// overtake publishes beside an open transaction, and waits until a cursor can have passed that
// event. Those of the transaction then become visible behind the cursor.
func (a *actor) overtake(ctx context.Context, topic string) ([]string, error) {
	ids, err := a.publishCall(ctx, written("publish topic="+topic))
	if err != nil {
		return nil, err
	}
	return ids, a.process.Sleep(ctx, discoveryTime)
}

// compose returns the messages of a call, after it has published the keys that they repeat.
func (a *actor) compose(ctx context.Context, call Call) (messages []engine.Message[payload], err error) {
	keys, delays := keyPatterns[call.get("keys")], delayPatterns[call.get("delay")]
	same := fmt.Sprint("same-", len(a.messages))
	for i := range cmp.Or(messageCounts[call.get("form")], 1) {
		m := message{topic: call.get("topic"), handler: call.get("handler"), sentAt: a.world.Now()}
		kind, isReused := strings.CutSuffix(keys[i%len(keys)], " reused")
		m.Key, err = a.key(ctx, kind, m.topic, same)
		if err != nil {
			return nil, err
		}
		m.Data.Serial = len(a.messages)
		m.Delay = delays[i%len(delays)]
		if call.get("headers") == "all" || (call.get("headers") == "mixed" && i%2 == 0) {
			// In an update's pipeline, a text that begins with $ would be read as a field.
			m.Headers = map[string]string{fmt.Sprint("h", m.Data.Serial): "$topic", "serial": fmt.Sprint(m.Data.Serial)}
		}
		if call.get("ordering-keys") == "mixed" {
			m.setOrderingKey(orderingKeys[i%len(orderingKeys)])
		}
		a.messages = append(a.messages, m)
		sent := m.Message
		sent.Headers = maps.Clone(m.Headers) // the engine must not reach the model's copy
		if !isReused {
			sent.Data = a.firstWithKey(a.documents("events"), messages, m).Data
		}
		messages = append(messages, sent)
	}
	return messages, nil
}

// firstWithKey returns the message that the event of m must have: the topic's first with its key,
// among the stored events and the messages of the call.
func (r *run) firstWithKey(events []bson.D, call []engine.Message[payload], m message) message {
	if m.Key == "" {
		return m
	}
	for _, stored := range events {
		if earlier := r.messageOf(stored); earlier.Key == m.Key && earlier.topic == m.topic {
			return earlier
		}
	}
	for _, earlier := range call {
		if earlier.Key == m.Key {
			return r.message(earlier.Data.Serial)
		}
	}
	return m
}

func (a *actor) key(ctx context.Context, kind, topic, same string) (string, error) {
	switch kind {
	case "none":
		return "", nil
	case "new":
		return fmt.Sprint("key-", len(a.messages)), nil
	case "same":
		return same, nil
	case "aborted":
		return a.publishKey(ctx, topic, "abort")
	case "other-topic":
		topic = otherTopic(topic)
	}
	for _, stored := range slices.Backward(a.documents("events")) {
		if m := a.messageOf(stored); m.topic == topic && m.Key != "" {
			return m.Key, nil
		}
	}
	return a.publishKey(ctx, topic, "none")
}

func (a *actor) publishKey(ctx context.Context, topic, transaction string) (string, error) {
	err := a.publish(ctx, written("publish keys=new topic="+topic+" transaction="+transaction))
	return a.messages[len(a.messages)-1].Key, err
}

// send also returns the indexes of the messages that are refused for their keys, which is no error.
func (a *actor) send(ctx context.Context, topic engine.Topic[payload], form string, messages []engine.Message[payload]) (ids []string, reused []int, err error) {
	if form == "one-by-one" {
		return a.sendEach(ctx, topic, messages)
	}
	ids, err = a.sendAs(ctx, topic, form, messages)
	if refusal, ok := errors.AsType[*engine.KeyReusedError](err); ok && len(ids) == len(messages) {
		return ids, refusal.Messages, nil
	}
	return ids, nil, err
}

func (a *actor) sendAs(ctx context.Context, topic engine.Topic[payload], form string, messages []engine.Message[payload]) ([]string, error) {
	var options []engine.PublishOptions
	switch m := messages[0]; form {
	case "single":
		options = append(options, engine.PublishOptions{Headers: m.Headers, Key: m.Key, Delay: m.Delay, OrderingKey: m.OrderingKey})
	case "split-options":
		options = append(options, engine.PublishOptions{OrderingKey: m.OrderingKey}, engine.PublishOptions{Key: m.Key}, engine.PublishOptions{Delay: m.Delay})
		for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
			options = append(options, engine.PublishOptions{Headers: map[string]string{name: m.Headers[name]}})
		}
		options = append(options, engine.PublishOptions{})
	default:
		return topic.PublishAll(ctx, a.engine, messages)
	}
	id, err := topic.Publish(ctx, a.engine, messages[0].Data, options...)
	if err != nil && !errors.Is(err, engine.ErrKeyReused) {
		return nil, err
	}
	return []string{id}, err
}

// sendEach puts several calls into one transaction.
func (a *actor) sendEach(ctx context.Context, topic engine.Topic[payload], messages []engine.Message[payload]) (ids []string, reused []int, err error) {
	for i := range messages {
		id, refused, err := a.send(ctx, topic, "single", messages[i:i+1])
		if err != nil {
			return ids, reused, err
		}
		if len(refused) > 0 {
			reused = append(reused, i)
		}
		ids = append(ids, id...)
	}
	return ids, reused, nil
}

// messageOf returns the message whose data an event has, or the zero value.
func (r *run) messageOf(event bson.D) message {
	return r.message(integer(nested(event, "data"), "serial"))
}

func (r *run) message(serial int) message {
	if serial < 0 || serial >= len(r.messages) {
		return message{}
	}
	return r.messages[serial]
}

// publication is a call that has returned, with the events before and after it.
type publication struct {
	*run
	call          Call
	messages      []engine.Message[payload]
	ids           []string
	began         time.Time
	before, after []bson.D
}

func withID(documents []bson.D, id string) bson.D {
	for _, stored := range documents {
		if document.Text(stored, "_id") == id {
			return stored
		}
	}
	return nil
}

// owner returns the message that the event of m must have.
func (p publication) owner(m engine.Message[payload]) message {
	return p.firstWithKey(p.before, p.messages, p.message(m.Data.Serial))
}

// checkReused requires an error for each message whose data is not stored, and for no other.
func (p publication) checkReused(reused []int) {
	var want []int
	for i, m := range p.messages {
		if p.owner(m).Data != m.Data {
			want = append(want, i)
		}
	}
	if !slices.Equal(reused, want) {
		p.broken("expected %q to report the messages %v, whose keys have other data; saw it report %v", p.call, want, reused)
	}
}

func (p publication) checkStored() {
	for i, id := range p.ids[:min(len(p.ids), len(p.messages))] {
		stored, want := withID(p.after, id), p.owner(p.messages[i])
		switch {
		case stored == nil:
			p.broken("expected message %d of %q to be stored; saw no event %s", i+1, p.call, id)
		case p.messageOf(stored).Data != want.Data || document.Text(stored, "topic") != want.topic:
			p.broken("expected event %s, of message %d of %q, to have %+v in topic %s; saw %v",
				id, i+1, p.call, want.Data, want.topic, stored)
		default:
			p.checkDates(stored, want)
		}
	}
}

func (p publication) checkDates(stored bson.D, m message) {
	id, delay := document.Text(stored, "_id"), max(0, m.Delay)
	if got := time.Duration(integer(stored, "delayMs")) * time.Millisecond; got != delay {
		p.broken("expected event %s of %q to have a delay of %v; saw %v", id, p.call, delay, got)
	}
	if document.Has(stored, "expiresAt") {
		p.broken("expected event %s of %q to have no TTL; saw %v", id, p.call, stored)
	}
	expires, retention := date(stored, "keptUntil"), cmp.Or(p.options().EventRetention, week)
	if earlier := withID(p.before, id); earlier != nil {
		if !date(earlier, "delayedAt").Equal(date(stored, "delayedAt")) || expires.Before(date(earlier, "keptUntil")) {
			p.broken("expected %q to leave event %s as it was; saw %v", p.call, id, stored)
		}
		return
	}
	// A publisher knows the database's clock only to the second.
	if retention != engine.KeepForever && expires.Before(p.began.Add(delay+retention-time.Second)) {
		p.broken("expected event %s of %q to be kept for %v after its delay; saw it expire at %v", id, p.call, retention, expires.UTC())
	}
}

func (p publication) checkNothingBut(ids []string) {
	for _, stored := range p.after {
		if id := document.Text(stored, "_id"); withID(p.before, id) == nil && !slices.Contains(ids, id) {
			p.broken("expected %q to store only the events %v; saw %s too", p.call, ids, id)
		}
	}
}

// checkOrder requires stamps in the order of the messages. I7 requires delivery in that of stamps.
func (p publication) checkOrder() {
	var previous bson.Timestamp
	for i, id := range p.ids {
		stored := withID(p.after, id)
		if stored == nil || withID(p.before, id) != nil || slices.Index(p.ids, id) < i {
			continue
		}
		stamp, ok := document.Get(stored, "firstSequence").(bson.Timestamp)
		if !ok {
			stamp, _ = document.Get(stored, "sequence").(bson.Timestamp)
		}
		if !stamp.After(previous) {
			p.broken("expected %q to keep the order of its messages; saw message %d before an earlier one", p.call, i+1)
		}
		previous = stamp
	}
}
