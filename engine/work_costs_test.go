package engine_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/sim"
)

// runAlone runs one process with an engine until the limit, and returns the journal.
func runAlone(t *testing.T, limit time.Duration, main func(ctx context.Context, eng *engine.Engine) error) *journal.Journal {
	w, err := sim.New(sim.Config{Limit: limit})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err == nil {
			err = main(ctx, eng)
		}
		if err != nil {
			t.Error(err)
		}
		return err
	})
	return w.Run()
}

func TestAnEventTakesFiveWritesOfItsDocuments(t *testing.T) {
	const events = 50
	for _, unordered := range []bool{false, true} {
		run := runAlone(t, 10*time.Minute, func(ctx context.Context, eng *engine.Engine) error {
			_, err := orders.PublishAll(ctx, eng, make([]engine.Message[int], events))
			_, subscribeErr := orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: unordered}, handle)
			return errors.Join(err, subscribeErr)
		})
		writes := map[string]int{}
		for _, event := range run.Events {
			if write, ok := event.Data.(*journal.Write); ok {
				writes[write.Collection]++
			}
		}
		if got := writes["orionjs.pulse.deliveries"] + writes["orionjs.pulse.history"]; got != 5*events {
			t.Errorf("unordered: %v; %d events took %v", unordered, events, writes)
		}
	}
}

// In an ordered topic, the second event is due, and waits behind the first.
func TestTopicsThatWaitCostAFewCommandsInEachPoll(t *testing.T) {
	const topics, polls = 20, 20
	for _, unordered := range []bool{false, true} {
		run := runAlone(t, 2*time.Minute, func(ctx context.Context, eng *engine.Engine) (err error) {
			for n := range topics {
				topic := engine.NewTopic[int](fmt.Sprint("topic-", n))
				_, subscribeErr := topic.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: unordered}, handle)
				_, publishErr := topic.PublishAll(ctx, eng, []engine.Message[int]{{Delay: 24 * time.Hour}, {}})
				err = errors.Join(err, subscribeErr, publishErr)
			}
			return err
		})
		commands := map[string]int{}
		sum := 0
		for _, event := range run.Events {
			if event.Kind == journal.Issued && time.Minute <= event.Time && event.Time < 2*time.Minute {
				commands[event.Data.(*journal.Command).Point]++
				sum++
			}
		}
		// A poll reads a page of deliveries with their attempts, and asks what is due, what has
		// changed and what has expired.
		// Each topic is also audited once a minute, with three commands.
		if sum > 5*polls+3*topics {
			t.Errorf("unordered: %v; %d polls cost %v", unordered, polls, commands)
		}
	}
}
