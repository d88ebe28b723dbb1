package engine_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/sim"
)

// BenchmarkSlowLink compares plain and transactional publishers when each reply to the consumer
// takes 700 ms. It counts the events handled in the first minute, and in five. A lower rate would
// widen the gap between the publishers; a longer delay leaves it constant.
func BenchmarkSlowLink(b *testing.B) {
	for _, unordered := range []bool{true, false} {
		for _, open := range []time.Duration{0, 100 * time.Millisecond, 6 * time.Second} {
			b.Run(fmt.Sprint("unordered=", unordered, "/transaction=", open), func(b *testing.B) {
				for b.Loop() {
					short := publishOverSlowLink(b, unordered, open, 66*time.Second)
					long := publishOverSlowLink(b, unordered, open, 306*time.Second)
					b.ReportMetric(float64(short.handled), "handled/60")
					b.ReportMetric(float64(long.handled), "handled/300")
					b.ReportMetric(long.delay.Seconds()/float64(long.handled), "s-delay")
				}
			})
		}
	}
}

type slowLinkResult struct {
	discovered, handled int
	delay               time.Duration // from commit to handler, summed
}

// publishOverSlowLink commits an event in every second from the sixth on. Its transaction was open
// for the given time; zero means no transaction. Each reply to the consumer takes 700 ms.
func publishOverSlowLink(t testing.TB, unordered bool, open, limit time.Duration) (result slowLinkResult) {
	const publishers = 6
	w, err := sim.New(sim.Config{Limit: limit})
	if err != nil {
		t.Fatal(err)
	}
	clients := mongodriver.In(w)
	for i := range publishers {
		w.Add(fmt.Sprint("publisher-", i), func(ctx context.Context, p *sim.Process) error {
			shared, inTransaction, err := clients.Transactions(p)
			if err != nil {
				return err
			}
			if open == 0 {
				inTransaction = func(ctx context.Context, body func(context.Context) error) error { return body(ctx) }
			}
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "shop", Store: shared, ChangeStreams: engine.ChangeStreamsDisabled})
			for second := publishers + i; err == nil && time.Duration(second)*time.Second < limit; second += publishers {
				_ = p.Sleep(ctx, max(0, time.Duration(second)*time.Second-open-w.Now()))
				err = inTransaction(ctx, func(ctx context.Context) error {
					_, err := orders.Publish(ctx, eng, second)
					return errors.Join(err, p.Sleep(ctx, open))
				})
			}
			return err
		})
	}
	handler := func(_ context.Context, event engine.Event[int]) error {
		result.handled++
		result.delay += w.Now() - time.Duration(event.Data)*time.Second
		return nil
	}
	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
		slow := &slowStore{Store: p.Store(), process: p}
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: slow})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: unordered, OffsetReset: engine.Earliest}, handler)
			slow.latency = 700 * time.Millisecond
		}
		return err
	})
	w.Run()
	result.discovered = len(w.Model().Documents(sim.Database, "orionjs.pulse.deliveries"))
	return result
}
