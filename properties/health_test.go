package properties_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Health needs a minute to fail, and most workloads end sooner. These last three, with work that
// waits, fails or takes long beside work that flows. I20 judges each call.
func TestHealth(t *testing.T) {
	const lasts = 3 * time.Minute
	check(t, "I20", "Health both failed and passed", namesAndPasses, func(t *rapid.T) explore.Case {
		c := anyCase.Draw(t, "case")
		w, topic := &c.Workload, &c.Workload.Topics[0]
		w.Replicas = min(w.Replicas, 2)
		w.PollInterval = 15 * time.Second
		w.HealthEvery = 31 * time.Second
		w.CloseAt, w.RunUntil = lasts, lasts
		topic.Events++
		topic.Pause = rapid.SampledFrom([]time.Duration{0, 20 * time.Second}).Draw(t, "pause")
		topic.Options.MaxRetries = 0
		topic.Do.Only = rapid.IntRange(0, 1).Draw(t, "only")
		switch rapid.SampledFrom([]string{"fails", "fails for good", "is slow", "is delayed", "snoozes"}).Draw(t, "an event") {
		case "fails":
			topic.Do.FailUntil = 2 * time.Minute
		case "fails for good":
			topic.Do.FailFirst, topic.Do.Permanent = 1, true
		case "is slow":
			topic.Do.Time, topic.Do.Later = 150*time.Second, time.Second
			topic.Options.Timeout = rapid.SampledFrom([]time.Duration{0, 30 * time.Minute}).Draw(t, "timeout")
		case "is delayed":
			topic.Delay, topic.DelayAll = time.Hour, rapid.Bool().Draw(t, "all")
		case "snoozes":
			topic.Do.SnoozeUntil = time.Hour
		}
		// The oldest deliveries of the topic are then all in one key, which moves.
		if topic.Options.OrderByKey && rapid.Bool().Draw(t, "beside a long key") {
			topic.Crowd, w.PublishAt = scenarios.Crowd{Flowing: 200, Keys: 1, Takes: 1300 * time.Millisecond}, time.Second
		}
		return c
	})
}

func namesAndPasses(run *scenarios.Run) bool {
	names, passes := false, false
	for _, event := range run.Journal.Events {
		if remark, ok := event.Data.(*journal.Remark); ok && remark.Text == protocol.HealthNames {
			names = names || remark.Detail != ""
			passes = passes || remark.Detail == ""
		}
	}
	return names && passes
}
