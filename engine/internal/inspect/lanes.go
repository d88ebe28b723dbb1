package inspect

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// lane is the head of a lane, and whether due work has waited behind it for the whole patience.
type lane struct {
	lifecycle.Head
	holdsUp bool
}

// blocked says what the head blocks, in words that can follow the topic's name.
func (l lane) blocked() string {
	if l.Key.Ordered {
		return fmt.Sprintf("has the ordering key %.100q blocked", l.Key.Name)
	}
	return "is blocked"
}

// findLanes returns the lanes that may be stuck: those with the work that has been due longest, and
// those of the oldest handlers, retries and unclaimed attempts.
func (t *check) findLanes() (lanes []lane, err error) {
	if t.Head.ID == "" {
		return nil, nil
	}
	overdue, err := t.findOverdue()
	if err != nil {
		return nil, err
	}
	heads, err := t.findHeads(overdue)
	if err != nil || len(heads) == 0 {
		return nil, err
	}
	reply, err := t.read(t.commands.FindHeads(heads))
	for _, head := range lifecycle.Map(reply.Documents, lifecycle.DecodeHead) {
		lanes = append(lanes, lane{head, slices.ContainsFunc(overdue, func(d lifecycle.Delivery) bool {
			return d.ID != head.ID && (t.Policy.Ordered || (d.Key.Ordered && d.Key == head.Key))
		})})
	}
	return lanes, err
}

// maxOverdueQueries bounds the search for overdue deliveries behind keys with long queues.
const maxOverdueQueries = 10

// findOverdue returns the oldest deliveries that have been due for the whole patience. A few busy
// keys can fill the result, so it asks again without the keys that it has seen.
func (t *check) findOverdue() (all []lifecycle.Delivery, err error) {
	var keys []string
	for range maxOverdueQueries {
		page, err := t.deliveries(t.commands.Overdue(t.Topic, lifecycle.After(t.Now, -t.patience), keys))
		all = append(all, page...)
		for _, delivery := range page {
			if !slices.Contains(keys, delivery.Key.Name) {
				keys = append(keys, delivery.Key.Name)
			}
		}
		if !t.Policy.ByKey || len(page) < lifecycle.MaxSuspects || len(keys) >= lifecycle.MaxSuspects {
			return all, err
		}
	}
	return all, nil
}

// findHeads returns the IDs of the deliveries that head those lanes.
func (t *check) findHeads(overdue []lifecycle.Delivery) (ids []string, err error) {
	if t.Policy.Ordered {
		return []string{t.Head.ID}, nil
	}
	for _, attempt := range slices.Concat(t.Leased, t.Retries, []lifecycle.Attempt{t.Next}) {
		if attempt.ID != "" {
			ids = append(ids, attempt.DeliveryID)
		}
	}
	switch {
	case !t.Policy.ByKey:
		tried, err := t.deliveries(t.commands.FirstTried(t.Topic, t.Furthest.OrderKey))
		return append(ids, lifecycle.DeliveryIDs(append(overdue, tried...))...), err
	case len(overdue) > 0:
		query := t.commands.HeadsOf(overdue)
		query.Point = protocol.HealthCheck
		reply, err := t.read(query)
		return append(ids, lifecycle.DeliveryIDs(lifecycle.DecodeHeads(reply.Documents).Pending)...), err
	}
	return ids, nil
}

func (t *check) deliveries(query store.Command) ([]lifecycle.Delivery, error) {
	reply, err := t.read(query)
	return lifecycle.DecodeDeliveries(reply.Documents), err
}
