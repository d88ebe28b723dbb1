package engine_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/sim"
)

var tinyDelay = engine.SubscribeOptions{RetryDelay: 500 * time.Microsecond, RetryMultiplier: 10, MaxRetries: 4}

func TestABackoffFromLessThanAMillisecondGrows(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			t.Error(err)
			return
		}
		var starts []time.Duration
		_, subscribeErr := orders.Subscribe(ctx, eng, tinyDelay, func(context.Context, engine.Event[int]) error {
			starts = append(starts, p.World().Now())
			return errors.New("the receiver is down")
		})
		_, publishErr := orders.Publish(ctx, eng, 1)
		if err := errors.Join(subscribeErr, publishErr, p.Sleep(ctx, 10*time.Second)); err != nil {
			t.Error(err)
		}
		var waits []time.Duration
		for i := 1; i < len(starts); i++ {
			waits = append(waits, starts[i]-starts[i-1])
		}
		want := []time.Duration{time.Millisecond, 10 * time.Millisecond, 100 * time.Millisecond, 400 * time.Millisecond} // the cap less a fifth
		if !slices.EqualFunc(waits, want, func(wait, least time.Duration) bool { return wait >= least }) {
			t.Errorf("the retries waited %v, want at least %v", waits, want)
		}
	})
}

func TestRoundingATinyDelayUpMakesNoWaitLongerThanTheLongestAskedFor(t *testing.T) {
	for _, c := range []struct {
		retries    int
		limit, cap time.Duration
	}{
		{retries: 3, cap: time.Millisecond},
		{retries: 30, cap: 537 * time.Millisecond}, // 2^29 ns
		{retries: 30, limit: time.Hour, cap: 537 * time.Millisecond},
		{retries: 100_000, limit: time.Second, cap: time.Second},
	} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			if err != nil {
				t.Error(err)
				return
			}
			options := engine.SubscribeOptions{RetryDelay: time.Nanosecond, MaxRetries: c.retries, MaxRetryDelay: c.limit}
			subscription, err := orders.Subscribe(ctx, eng, options, handle)
			if err != nil {
				t.Error(err)
			} else if got := subscription.Options().MaxRetryDelay; got != c.cap {
				t.Errorf("%+v: the cap is %v", c, got)
			}
		})
	}
}

// An earlier release stores for the tiny delay what this one stores for NoDelay.
func TestATinyRetryDelayJoinsTheGroupOfAnEarlierRelease(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		subscribe := func(delay time.Duration, version int) (time.Duration, error) {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			if err != nil {
				return 0, err
			}
			options := tinyDelay
			options.RetryDelay = delay
			options.Version = version
			subscription, err := orders.Subscribe(ctx, eng, options, handle)
			if err != nil {
				return 0, err
			}
			return subscription.Options().RetryDelay, nil
		}
		for _, c := range []struct {
			delay   time.Duration
			version int
			inForce time.Duration
			refused bool
		}{
			{delay: engine.NoDelay},
			{delay: tinyDelay.RetryDelay},
			{delay: engine.NoDelay}, // the earlier release can still restart
			{delay: time.Millisecond, refused: true},
			{delay: tinyDelay.RetryDelay, version: 1, inForce: time.Millisecond},
			{delay: time.Second / 3, version: 2, inForce: 333 * time.Millisecond}, // as earlier releases store it
		} {
			inForce, err := subscribe(c.delay, c.version)
			if inForce != c.inForce || (err != nil) != c.refused {
				t.Errorf("%+v: got %v, %v", c, inForce, err)
			}
		}
	})
}
