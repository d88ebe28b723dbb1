package inspect

import (
	"fmt"
	"slices"
	"time"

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

// judgeLanes judges the lanes that may be stuck: those with the work that has been due longest, and
// those of the oldest handlers, retries and unclaimed attempts. Usually those are all. Otherwise
// harmless lanes could hide a stuck one, so it searches the others too.
func (t *check) judgeLanes() error {
	if t.Head.ID == "" {
		return nil
	}
	overdue, err := t.deliveries(t.commands.Overdue(t.Topic, t.oldFrom()))
	if err != nil {
		return err
	}
	heads, err := t.findHeads(overdue)
	if err != nil {
		return err
	}
	err = t.judgeHeads(heads, func(head lifecycle.Head) bool {
		return slices.ContainsFunc(overdue, func(d lifecycle.Delivery) bool {
			return d.ID != head.ID && (t.Policy.Ordered || (d.Key.Ordered && d.Key == head.Key))
		})
	})
	if err != nil || t.Policy.Ordered {
		return err
	}
	return t.judgeOthers(len(overdue) >= lifecycle.MaxSuspects)
}

// findHeads returns the IDs of the deliveries that head those lanes.
func (t *check) findHeads(overdue []lifecycle.Delivery) (ids []string, err error) {
	if t.Policy.Ordered {
		return []string{t.Head.ID}, nil
	}
	for _, attempt := range slices.Concat(t.Leased, t.Retries, []lifecycle.Attempt{t.Next, t.Held, t.Ended}) {
		if attempt.ID != "" {
			ids = append(ids, attempt.DeliveryID)
		}
	}
	if !t.Policy.ByKey || len(overdue) == 0 {
		return append(ids, lifecycle.DeliveryIDs(overdue)...), nil
	}
	query := t.commands.HeadsOf(overdue)
	query.Point = protocol.HealthCheck
	reply, err := t.read(query)
	return append(ids, lifecycle.DeliveryIDs(lifecycle.DecodeHeads(reply.Documents).Pending)...), err
}

// justDue is for how long a snoozed attempt that is due still counts as postponed, and not as part
// of the backlog.
const justDue = 10 * time.Second

// judgeOthers searches the lanes beyond the oldest, until it has found one that is stuck.
func (t *check) judgeOthers(hasMoreOverdue bool) error {
	searches := []struct {
		isNeeded, holdsUp bool
		query             store.Command
	}{
		{isNeeded: hasMoreOverdue, query: t.commands.LastEnded(t.Topic, t.oldFrom())}, // it shows a refused write
		{isNeeded: len(t.Retries) == lifecycle.MaxSuspects, query: t.commands.LastingRetries(t.Topic, t.oldFrom(), t.patience)},
		{
			isNeeded: hasMoreOverdue && t.Policy.ByKey, holdsUp: true,
			query: t.commands.HoldingUpKeys(t.Topic, t.oldFrom(), lifecycle.After(t.Now, -justDue)),
		},
	}
	for _, search := range searches {
		if !search.isNeeded || t.result.Cause != Moving {
			continue
		}
		reply, err := t.read(search.query)
		if err != nil {
			return err
		}
		heads := lifecycle.Map(lifecycle.DecodeAttempts(reply.Documents), func(a lifecycle.Attempt) string { return a.DeliveryID })
		if err := t.judgeHeads(heads, func(lifecycle.Head) bool { return search.holdsUp }); err != nil {
			return err
		}
	}
	return nil
}

// judgeHeads judges the lanes of those deliveries that are still pending.
func (t *check) judgeHeads(ids []string, holdsUp func(lifecycle.Head) bool) error {
	if len(ids) == 0 {
		return nil
	}
	reply, err := t.read(t.commands.FindHeads(ids))
	for _, head := range lifecycle.Map(reply.Documents, lifecycle.DecodeHead) {
		t.judge(lane{head, holdsUp(head)})
	}
	return err
}

func (t *check) deliveries(query store.Command) ([]lifecycle.Delivery, error) {
	reply, err := t.read(query)
	return lifecycle.DecodeDeliveries(reply.Documents), err
}
