package engine

import (
	"context"
	"errors"
	"fmt"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// A meter may block registration while it collects, as OpenTelemetry's own does, and collecting
// waits for the engine's turn (see package host). To avoid a deadlock, the gauges are registered
// and unregistered without holding the turn.

func (e *Engine) startGauges() (err error) {
	if e.options.Meter != nil {
		e.process.Host.GiveWay(func() { e.unregisterGauges, err = e.registerGauges() })
	}
	if err != nil {
		return fmt.Errorf("fencepost: Options.Meter: %w", err)
	}
	return nil
}

func (e *Engine) stopGauges() {
	if e.unregisterGauges == nil {
		return
	}
	e.process.Go("unmeasure", func() {
		var err error
		e.process.Host.GiveWay(func() { err = e.unregisterGauges() })
		e.process.Report(err)
	})
}

// registerGauges makes the meter call Backlog whenever it collects.
func (e *Engine) registerGauges() (unregister func() error, err error) {
	events, err := e.options.Meter.Int64ObservableGauge("fencepost.backlog.events", metric.WithUnit("{event}"),
		metric.WithDescription("Events that the group has not done yet, by state, and those that have failed for good."))
	if err != nil {
		return nil, err
	}
	age, err := e.options.Meter.Float64ObservableGauge("fencepost.backlog.age", metric.WithUnit("s"),
		metric.WithDescription("How long the oldest event has been there that has not ended."))
	if err != nil {
		return nil, err
	}
	labels := e.process.Telemetry.Labels
	registration, err := e.options.Meter.RegisterCallback(func(ctx context.Context, o metric.Observer) error {
		all, err := e.Backlog(ctx)
		for _, b := range all {
			for _, part := range []struct {
				state string
				n     int
			}{{"undiscovered", b.Undiscovered}, {"waiting", b.Waiting}, {"running", b.Running}, {"failed", b.Failed}} {
				o.ObserveInt64(events, int64(part.n), labels(b.Topic, attribute.String("fencepost.state", part.state)))
			}
			o.ObserveFloat64(age, b.Age.Seconds(), labels(b.Topic))
		}
		if errors.Is(err, ErrClosed) { // the callback is about to be unregistered
			return nil
		}
		return err
	}, events, age)
	if err != nil {
		return nil, err
	}
	return registration.Unregister, nil
}
