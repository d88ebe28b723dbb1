package scenarios

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/sim"
)

const (
	successorGroup = "billing-2" // replaces the first group at Workload.ReplaceAt
	thirdGroup     = "billing-3" // replaces successorGroup under Workload.ReplaceTwice
)

// finalGroup returns the group that has the first group's topics in the end.
func (w Workload) finalGroup() string {
	switch {
	case w.ReplaceAt == 0 && !w.actions.hasTakenOver:
		return groupNames[0]
	case w.ReplaceTwice:
		return thirdGroup
	}
	return successorGroup
}

// succeed is the main function of a replica of successorGroup.
func (r replica) succeed(ctx context.Context, p *sim.Process) error {
	ended := &sim.Ended{}
	err := await(ctx, p, r.ReplaceAt, func() bool {
		rolledBackAt := r.operators.rolledBackAt
		return r.operators.retirement > 0 || r.allSubscribed(p.World(), ended, groupNames[0]) &&
			(!r.rollsBack() || rolledBackAt > 0 && p.World().Now() >= rolledBackAt+r.RollBackFor)
	})
	if err != nil {
		return err
	}
	return r.takeOver(ctx, p, r.successorOptions(), r.successorTopics())
}

// succeedAgain is the main function of the replica of thirdGroup.
func (r replica) succeedAgain(ctx context.Context, p *sim.Process) error {
	ended := &sim.Ended{}
	if err := await(ctx, p, r.ReplaceAt, func() bool { return r.allSubscribed(p.World(), ended, successorGroup) }); err != nil {
		return err
	}
	options, topics := r.successorOptions(), r.topicsOf(thirdGroup)
	options.ConsumerGroup = thirdGroup
	for i := range topics {
		topics[i].Options.Replaces = successorGroup
	}
	return r.takeOver(ctx, p, options, topics)
}

func (r replica) takeOver(ctx context.Context, p *sim.Process, options engine.Options, topics []TopicLoad) error {
	eng, err := r.open(ctx, p, options, r.number)
	if err != nil {
		return err
	}
	guarded, err := r.guard(ctx, p)
	if err != nil {
		return err
	}
	r.Topics, r.Partial, r.Upgrade, r.running = topics, false, false, map[string]int{}
	err = r.join(p, eng, guarded).enter(ctx)
	if errors.Is(err, engine.ErrClosed) { // the run ended while the takeover waited
		return nil
	}
	return err
}

func (w Workload) successorOptions() engine.Options {
	options := w.options(0)
	options.ConsumerGroup, options.PollInterval = successorGroup, cmp.Or(w.SuccessorPoll, w.PollInterval)
	return options
}

func (w Workload) successorTopics() []TopicLoad {
	topics := w.topicsOf(successorGroup)
	for i := range topics {
		topics[i] = topics[i].inSuccessor()
	}
	return topics
}

// inSuccessor returns the topic as successorGroup subscribes to it.
func (t TopicLoad) inSuccessor() TopicLoad {
	wasOrdered := t.isOrdered()
	t.Options.Replaces = groupNames[0]
	t.Options.OrderByKey = wasOrdered && t.OrderingKeys > 0
	t.Options.Unordered = wasOrdered && t.OrderingKeys == 0
	return t
}

// await sleeps until a virtual time, and then checks the condition once a second.
func await(ctx context.Context, p *sim.Process, from time.Duration, condition func() bool) error {
	for wait := from - p.World().Now(); ; wait = time.Second {
		if err := p.Sleep(ctx, wait); err != nil || condition() {
			return err
		}
	}
}

func (w Workload) allSubscribed(world *sim.World, ended *sim.Ended, group string) bool {
	return !slices.ContainsFunc(w.topicsOf(group), func(topic TopicLoad) bool { return !ended.Subscribed(world, group, topic.Name) })
}

// topicsOf returns a copy of the topics to which a group subscribes.
func (w Workload) topicsOf(group string) []TopicLoad {
	isSuccessor := group == successorGroup || group == thirdGroup
	return slices.DeleteFunc(slices.Clone(w.Topics), func(topic TopicLoad) bool { return isSuccessor && topic.Stays })
}

func (w Workload) stays(topic string) bool {
	return slices.ContainsFunc(w.Topics, func(t TopicLoad) bool { return t.Name == topic && t.Stays })
}

// isReplacedGroup reports whether a later group takes over from the group. Its pending deliveries
// then stay pending, and its history may stay for as long as the events.
func (w Workload) isReplacedGroup(group string) bool {
	return (group == groupNames[0] || group == successorGroup) && group != w.finalGroup()
}
