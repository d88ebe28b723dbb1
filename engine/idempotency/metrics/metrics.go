// Package metrics exports a guard's counters to OpenTelemetry.
//
//	err := metrics.Observe(meter, guard, "billing")
package metrics

import (
	"context"
	"errors"
	"fmt"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
)

// counters maps each metric to its field in Stats.
var counters = []struct {
	name, description, unit string
	value                   func(idempotency.Stats) int64
}{
	{
		"fencepost.guard.claimed", "Keys that were claimed, so that the function ran.", "{key}",
		func(s idempotency.Stats) int64 { return s.Claimed },
	},
	{
		"fencepost.guard.taken_over", "Keys among them whose earlier owner died.", "{key}",
		func(s idempotency.Stats) int64 { return s.TakenOver },
	},
	{
		"fencepost.guard.replayed", "Calls that got a stored outcome.", "{call}",
		func(s idempotency.Stats) int64 { return s.Replayed },
	},
	{
		"fencepost.guard.in_flight", "Calls that were refused, since the first one still ran.", "{call}",
		func(s idempotency.Stats) int64 { return s.InFlight },
	},
	{
		"fencepost.guard.mismatched", "Calls that were refused, since their key belongs to another request.",
		"{call}", func(s idempotency.Stats) int64 { return s.Mismatched },
	},
	{
		"fencepost.guard.lost", "Claims that were lost before their outcome was stored.", "{key}",
		func(s idempotency.Stats) int64 { return s.Lost },
	},
	{
		"fencepost.guard.unstored", "Outcomes that could not be stored while their caller waited.", "{outcome}",
		func(s idempotency.Stats) int64 { return s.Unstored },
	},
	{
		"fencepost.guard.unavailable", "Claims that the store did not answer.", "{call}",
		func(s idempotency.Stats) int64 { return s.Unavailable },
	},
	{
		"fencepost.guard.unguarded", "Functions that ran without a claim, since Config.FailOpen allows it.", "{call}",
		func(s idempotency.Stats) int64 { return s.Unguarded },
	},
}

// Observe registers counters that are read from the guard at each collection. name becomes the
// fencepost.guard attribute, which distinguishes the guards of a process.
func Observe(meter metric.Meter, guard *idempotency.Guard, name string) error {
	if meter == nil || guard == nil {
		return fmt.Errorf("metrics: a meter and a guard are required; got %v and %v", meter != nil, guard != nil)
	}
	attributes := metric.WithAttributes(attribute.String("fencepost.guard", name))
	instruments := make([]metric.Observable, len(counters))
	var failures error
	for i, c := range counters {
		instrument, err := meter.Int64ObservableCounter(c.name, metric.WithDescription(c.description), metric.WithUnit(c.unit))
		instruments[i], failures = instrument, errors.Join(failures, err)
	}
	if failures != nil {
		return fmt.Errorf("metrics: %w", failures)
	}
	_, err := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		stats := guard.Stats()
		for i, c := range counters {
			o.ObserveInt64(instruments[i].(metric.Int64Observable), c.value(stats), attributes)
		}
		return nil
	}, instruments...)
	return err
}
