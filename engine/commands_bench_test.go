package engine_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/sim"
)

// BenchmarkCommands counts the MongoDB commands that the default configuration (4 workers) sends
// for each event of a burst, for an isolated event, and for each poll of an idle process. Startup
// and subscribing are excluded, and publishing starts after the first polls.
func BenchmarkCommands(b *testing.B) {
	for _, c := range []struct {
		name    string
		events  burst
		options engine.SubscribeOptions
	}{
		{"burst-of-400-together/unordered", burst{400, true}, engine.SubscribeOptions{Unordered: true}},
		{"burst-of-400-together/ordered", burst{400, true}, engine.SubscribeOptions{}},
		{"burst-of-400/unordered", burst{400, false}, engine.SubscribeOptions{Unordered: true}},
		{"burst-of-400/ordered", burst{400, false}, engine.SubscribeOptions{}},
		{"isolated/unordered", burst{1, false}, engine.SubscribeOptions{Unordered: true}},
		{"isolated/ordered", burst{1, false}, engine.SubscribeOptions{}},
	} {
		b.Run(c.name, func(b *testing.B) {
			var commands int
			for b.Loop() {
				idle := countCommands(b, burst{}, c.options)
				commands = countCommands(b, c.events, c.options) - idle
			}
			b.ReportMetric(float64(commands)/float64(c.events.events), "commands/event")
		})
	}
	b.Run("idle", func(b *testing.B) {
		var commands int
		for b.Loop() {
			commands = countCommands(b, burst{}, engine.SubscribeOptions{})
		}
		b.ReportMetric(float64(commands)/(measuredSpan.Seconds()/3), "commands/poll")
	})
}

// measuredSpan is how long the measured process runs after subscribing, in virtual time.
const measuredSpan = 300 * time.Second

// burst is a number of events, published one by one or in one PublishAll.
type burst struct {
	events  int
	batched bool
}

// countCommands counts the commands of one process that subscribes, publishes a burst and then
// idles.
func countCommands(b testing.TB, published burst, options engine.SubscribeOptions) (commands int) {
	b.Helper()
	w, err := sim.New(sim.Config{Limit: measuredSpan})
	if err != nil {
		b.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := consume(ctx, p, options)
		if err != nil {
			return err
		}
		if err := p.Sleep(ctx, 10*time.Second); err != nil {
			return err
		}
		if published.batched {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], published.events))
			return err
		}
		for n := range published.events {
			if _, err := orders.Publish(ctx, eng, n); err != nil {
				return err
			}
		}
		return nil
	})
	subscribed, handled := false, 0
	for _, event := range w.Run().Events {
		switch event.Kind {
		case journal.Subscribed:
			subscribed = true
		case journal.HandlerEnded:
			handled++
		case journal.Issued:
			if subscribed {
				commands++
			}
		}
	}
	if handled != published.events {
		b.Fatalf("%d of %d events were handled", handled, published.events)
	}
	return commands
}

// BenchmarkGrowthWithTheFleet counts the commands that a fleet sends for one isolated event, by
// fleet size. The first events are excluded, so that one process has taken over discovery.
func BenchmarkGrowthWithTheFleet(b *testing.B) {
	for _, processes := range []int{1, 20, 60} {
		b.Run(fmt.Sprintf("processes-%d", processes), func(b *testing.B) {
			var commands float64
			for b.Loop() {
				idle, busy := countFleet(b, processes, 0), countFleet(b, processes, 20)
				commands = float64(busy-idle) / 20
			}
			b.ReportMetric(commands, "commands/event")
		})
	}
}

// countFleet counts the commands that a fleet sends while one event is published every ten seconds.
func countFleet(b testing.TB, processes, events int) (commands int) {
	b.Helper()
	w, err := sim.New(sim.Config{Limit: measuredSpan})
	if err != nil {
		b.Fatal(err)
	}
	for i := range processes {
		w.Add(fmt.Sprintf("process-%d", i+1), func(ctx context.Context, p *sim.Process) error {
			// Stagger the polls.
			if err := p.Sleep(ctx, time.Duration(i)*101*time.Millisecond); err != nil {
				return err
			}
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			if err != nil {
				return err
			}
			if _, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle); err != nil || i > 0 {
				return err
			}
			for n := range 5 + events {
				if err := p.Sleep(ctx, 10*time.Second+77*time.Millisecond); err != nil {
					return err
				}
				if _, err := orders.Publish(ctx, eng, n); err != nil {
					return err
				}
			}
			return nil
		})
	}
	j := w.Run()
	for i := range j.Events {
		if event := &j.Events[i]; event.Kind == journal.Issued && event.Time > 55*time.Second {
			commands++
		}
	}
	return commands
}
