package engine_test

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/sim"
)

func TestOptionsAtTheirBoundsAreAllowed(t *testing.T) {
	day, century := 24*time.Hour, 100*365*24*time.Hour
	for name, options := range map[string]engine.Options{
		"minimum": {
			PollInterval: time.Millisecond, LockTimeout: 30 * time.Millisecond, LegacyWindow: time.Second,
			EventRetention: 1, HistoryRetention: 1,
			Workers: 1, DiscoveryBatch: 1, ReconcileBatch: 1,
		},
		"maximum": {
			PollInterval: day, LockTimeout: day, LegacyWindow: day, EventRetention: century, HistoryRetention: century,
			Workers: 10_000, DiscoveryBatch: 10_000, ReconcileBatch: 10_000,
		},
	} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			options.ConsumerGroup = "billing"
			if _, err := p.Open(ctx, options); err != nil {
				t.Errorf("the %s: %v", name, err)
			}
		})
	}
}

func TestOptionsOutOfBoundsAreRejected(t *testing.T) {
	day := 24 * time.Hour
	for field, both := range map[string][2]engine.Options{
		"Options.PollInterval":     {{PollInterval: time.Millisecond - 1}, {PollInterval: day + 1}},
		"Options.LockTimeout":      {{LockTimeout: 30*time.Millisecond - 1}, {LockTimeout: day + 1}},
		"Options.LegacyWindow":     {{LegacyWindow: time.Second - 1}, {LegacyWindow: day + 1}},
		"Options.EventRetention":   {{EventRetention: -2}, {EventRetention: 36500*day + 1}},
		"Options.HistoryRetention": {{HistoryRetention: -2}, {HistoryRetention: 36500*day + 1}},
		"Options.Workers":          {{Workers: -1}, {Workers: 10_001}},
		"Options.DiscoveryBatch":   {{DiscoveryBatch: -1}, {DiscoveryBatch: 10_001}},
		"Options.ReconcileBatch":   {{ReconcileBatch: -1}, {ReconcileBatch: 10_001}},
	} {
		for _, options := range both {
			inside(t, func(ctx context.Context, p *sim.Process) {
				options.ConsumerGroup = "billing"
				_, err := p.Open(ctx, options)
				wantConfigurationError(t, err, field)
			})
		}
	}
}

func TestSubscribeOptionsOutOfBoundsAreRejected(t *testing.T) {
	century := 100 * 365 * 24 * time.Hour
	for field, all := range map[string][]engine.SubscribeOptions{
		"SubscribeOptions.MaxRetries":      {{MaxRetries: -2}, {MaxRetries: 1_000_001, RetryMultiplier: 1}},
		"SubscribeOptions.MaxConcurrency":  {{MaxConcurrency: -1}, {MaxConcurrency: 10_001}},
		"SubscribeOptions.Version":         {{Version: -1}, {Version: 1_000_000_001}},
		"SubscribeOptions.RetryMultiplier": {{RetryMultiplier: -1}, {RetryMultiplier: math.Inf(1), MaxRetries: engine.NoRetries}},
		"SubscribeOptions.RetryDelay":      {{RetryDelay: -2}, {RetryDelay: century + 1}},
		"SubscribeOptions.MaxRetryDelay":   {{MaxRetryDelay: time.Second - 1}, {MaxRetryDelay: century + 1}},
	} {
		for _, options := range all {
			inside(t, func(ctx context.Context, p *sim.Process) {
				_, err := consume(ctx, p, options)
				wantConfigurationError(t, err, field)
			})
		}
	}
}

func TestHistoryQueryIsValidated(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			t.Error(err)
			return
		}
		for _, limit := range []int{1, 500} {
			if _, err := eng.History(ctx, engine.HistoryQuery{Limit: limit}); err != nil {
				t.Errorf("limit %d: %v", limit, err)
			}
		}
		for _, limit := range []int{-1, 501} {
			_, err := eng.History(ctx, engine.HistoryQuery{Limit: limit})
			wantConfigurationError(t, err, "HistoryQuery.Limit")
		}
		_, err = eng.History(ctx, engine.HistoryQuery{Status: "done"})
		wantConfigurationError(t, err, "HistoryQuery.Status")
		_, err = eng.History(ctx, engine.HistoryQuery{LockState: "lost"})
		wantConfigurationError(t, err, "HistoryQuery.LockState")
	})
}

func TestSubscriptionsHaveTheDocumentedDefaults(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			t.Error(err)
			return
		}
		subscription, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle)
		if err != nil {
			t.Error(err)
			return
		}
		want := engine.SubscribeOptions{
			Unordered: true, OffsetReset: engine.Latest, Delivery: engine.AtLeastOnce, MaxRetries: 25,
			RetryDelay: time.Second, RetryMultiplier: 2, MaxRetryDelay: time.Hour, Timeout: 30 * time.Minute,
			MaxConcurrency: 4,
		}
		if got := subscription.Options(); got != want {
			t.Errorf("%+v, expected %+v", got, want)
		}
	})
}

func TestWithoutRetriesAHandlerThatFailsRunsOnce(t *testing.T) {
	for _, delivery := range []engine.Guarantee{engine.AtLeastOnce, engine.AtMostOnce} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			runs := 0
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{
					Delivery: delivery, MaxRetries: engine.NoRetries,
				}, func(context.Context, engine.Event[int]) error {
					runs++
					return errors.New("no")
				})
			}
			if err == nil {
				_, err = orders.Publish(ctx, eng, 1)
			}
			if err = errors.Join(err, p.Sleep(ctx, 50*time.Second)); err != nil || runs != 1 {
				t.Errorf("%s: %d runs, %v", delivery, runs, err)
			}
		})
	}
}

func TestSubscriptionsAtTheirBoundsAreAllowed(t *testing.T) {
	century := 100 * 365 * 24 * time.Hour
	for _, options := range []engine.SubscribeOptions{
		{MaxRetries: engine.NoRetries, RetryDelay: engine.NoDelay, MaxConcurrency: 1, Unordered: true},
		{MaxRetries: 1000, RetryDelay: time.Second, RetryMultiplier: 10}, // the default cap applies
		{MaxRetries: 1_000_000, RetryDelay: engine.NoDelay},
		{MaxRetries: 1, RetryDelay: century},
		{MaxRetries: 2, RetryDelay: century / 2},
		{MaxRetries: 1_000_000, RetryMultiplier: 1, MaxConcurrency: 10_000, Unordered: true, Version: 1_000_000_000},
	} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			_, err := consume(ctx, p, options)
			if err != nil {
				t.Errorf("%+v: %v", options, err)
			}
		})
	}
}
