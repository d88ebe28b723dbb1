package invariant

// What users have asked of the engine, if the workload says so. The other invariants read a group's
// policy from its stored subscription, and an engine's options from its own report. These checks
// of I17 hold both to the request and to the manual's defaults, so a bug cannot excuse itself.

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// requests has the calls of a workload. Those of a task last until its next one.
type requests struct {
	opening     map[int]engine.Options // by process
	subscribing map[int]engine.SubscribeOptions
	subscribed  map[subscriber]engine.SubscribeOptions
	policies    map[groupTopic][]engine.SubscribeOptions // all so far
	publishing  map[int]*publishing
	operating   map[int]protocol.Operating
	// onlyPolls is set once a replica has done without change streams.
	onlyPolls bool
}

// publishing is a call that has begun at a step.
type publishing struct {
	protocol.Publishing
	step int
}

func newRequests() requests {
	return requests{
		opening: map[int]engine.Options{}, subscribing: map[int]engine.SubscribeOptions{},
		policies: map[groupTopic][]engine.SubscribeOptions{}, publishing: map[int]*publishing{},
		subscribed: map[subscriber]engine.SubscribeOptions{}, operating: map[int]protocol.Operating{},
	}
}

// decode reads a remark's request. A detail that is not one gives the zero value.
func decode[T any](remark *journal.Remark) (request T) {
	_ = json.Unmarshal([]byte(remark.Detail), &request)
	return request
}

func (r *requests) note(event *journal.Event, remark *journal.Remark) {
	switch remark.Text {
	case protocol.AsksToOpen:
		r.opening[event.Process] = decode[protocol.Opening[engine.Options]](remark).Options
	case protocol.AsksToSubscribe:
		asked := decode[protocol.Subscribing[engine.SubscribeOptions]](remark)
		process := r.opening[event.Process]
		key := groupTopic{process.ConsumerGroup, asked.Topic}
		r.subscribing[event.Task] = asked.Options
		r.subscribed[subscriber{event.Process, key.group, key.topic}] = asked.Options
		r.policies[key] = append(r.policies[key], asked.Options)
		r.onlyPolls = r.onlyPolls || process.ChangeStreams == engine.ChangeStreamsDisabled
	case protocol.AsksToPublish:
		r.publishing[event.Task] = &publishing{decode[protocol.Publishing](remark), event.Step}
	case protocol.AsksToOperate:
		r.operating[event.Task] = decode[protocol.Operating](remark)
	}
}

// checkRequests judges an event against the request that has led to it.
func checkRequests(s *State, event *journal.Event) {
	switch event.Kind {
	case journal.EngineOpened:
		if asked, ok := s.asked.opening[event.Process]; ok {
			checkOpened(s, asked, event.Data.(*journal.Engine))
		}
	case journal.Subscribed:
		if asked, ok := s.asked.subscribing[event.Task]; ok {
			checkSubscribed(s, asked, event.Data.(*journal.Subscription))
		}
	case journal.Published:
		if asked := s.asked.publishing[event.Task]; asked != nil {
			checkPublished(s, asked, event.Data.(*journal.Publication))
		}
	case journal.Wrote:
		if s.Subscription != nil {
			checkStoredPolicy(s, s.Subscription.After)
		}
		checkScope(s, event)
	}
}

func checkOpened(s *State, asked engine.Options, got *journal.Engine) {
	const week = 7 * 24 * time.Hour
	want := *got
	want.LockTimeout = cmp.Or(asked.LockTimeout, defaultLockTimeout)
	want.PollInterval = cmp.Or(asked.PollInterval, defaultPollInterval)
	want.HistoryRetention = max(0, cmp.Or(asked.HistoryRetention, week))
	want.EventRetention = max(0, cmp.Or(asked.EventRetention, week))
	want.KeepsUnfinished = !asked.ExpireUnfinished
	if want != *got {
		s.Violate("expected an engine with the options %+v; saw %+v", want, *got)
	}
}

func checkSubscribed(s *State, asked engine.SubscribeOptions, got *journal.Subscription) {
	isLatest := asked.OffsetReset != engine.Earliest && asked.Replaces == ""
	if got.Latest != isLatest || got.FirstGetsAll != (isLatest && asked.OffsetReset == "") {
		s.Violate("expected group %s to start topic %s as its OffsetReset %q says; saw another start", got.Group, got.Topic, asked.OffsetReset)
	}
	stored := s.SubscriptionOf(got.Group, got.Topic)
	if stored != nil && !stored.gone && stored.recreated.step == 0 && stored.version < int64(asked.Version) {
		s.Violate("expected group %s to have version %d of topic %s after Subscribe; saw version %d",
			got.Group, asked.Version, got.Topic, stored.version)
	}
}

// policyOf returns the retries that the manual gives a group with the options.
func policyOf(o engine.SubscribeOptions) Policy {
	p := Policy{
		MaxRetries: int64(max(0, cmp.Or(o.MaxRetries, 25))), RetryDelay: max(0, cmp.Or(o.RetryDelay, time.Second)),
		Multiplier: cmp.Or(o.RetryMultiplier, 2),
	}
	p.MaxDelay = cmp.Or(o.MaxRetryDelay, max(time.Hour, p.RetryDelay))
	switch {
	case o.Delivery == engine.AtMostOnce:
		p.MaxRetries = 0
	case o.MaxRetries == 0 && !o.Unordered && !o.OrderByKey:
		p.MaxRetries = engine.NoRetryLimit
	}
	return p
}

// checkStoredPolicy requires that some replica has asked for the stored policy, with its version.
func checkStoredPolicy(s *State, stored *Subscription) {
	all := s.asked.policies[groupTopic{stored.Group, stored.Topic}]
	isStored := func(o engine.SubscribeOptions) bool {
		hasRule := stored.ByKey == o.OrderByKey && stored.Ordered == (!o.Unordered && !o.OrderByKey)
		return hasRule && stored.AtMostOnce == (o.Delivery == engine.AtMostOnce) && stored.version == int64(o.Version) &&
			stored.Policy == policyOf(o)
	}
	if len(all) > 0 && !slices.ContainsFunc(all, isStored) {
		s.Violate("expected group %s to get a policy for topic %s that a replica has asked for, such as %+v; saw version %d with %+v",
			stored.Group, stored.Topic, policyOf(all[len(all)-1]), stored.version, stored.Policy)
	}
}

// checkPublished judges the result for one message. The engine reports the messages that it has not
// stored first, without an event, and then the others in order.
func checkPublished(s *State, asked *publishing, got *journal.Publication) {
	if got.Event == "" || len(asked.Messages) == 0 {
		return
	}
	message := asked.Messages[0]
	asked.Messages = asked.Messages[1:]
	stored := s.EventOf(got.Event)
	isReused := causeKeyReused.in(got.Error)
	switch {
	case got.Error != "" && !isReused:
	case isReused && message.Key == "":
		s.Violate("expected no reused key for order %d, which has none; saw %s", message.Number, got.Error)
	case stored == nil || stored.Gone: // it may be in an open transaction; I1 judges the rest
	case got.InTransaction && stored.step > asked.step: // that transaction is gone, and will not commit
	case stored.Topic != asked.Topic:
		s.Violate("expected Publish to return an event of topic %s; saw event %s of topic %s", asked.Topic, stored.ID, stored.Topic)
	case !isReused && stored.number != int64(message.Number):
		s.Violate("expected a publication that has returned nil to have stored its order %d; saw event %s with order %d",
			message.Number, stored.ID, stored.number)
	case isReused && stored.number == int64(message.Number) && !s.mixesCodecs():
		s.Violate("expected the repeated publication of order %d to succeed; saw %s", message.Number, got.Error)
	}
}

// mixesCodecs reports whether publishers may store one value in two ways, which is then other data.
func (s *State) mixesCodecs() bool {
	return slices.ContainsFunc(s.Events, func(e *Event) bool { return e.hasCodec })
}
