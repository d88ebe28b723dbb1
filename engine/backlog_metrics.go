package engine

import (
	"context"
	"errors"
	"fmt"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// measureBacklog lets the meter ask for the backlog whenever it collects, until the engine closes.
//
// Like OpenTelemetry's own, a meter may let nobody register or unregister while it collects, and
// what it collects waits for the engine's turn. So both happen without the turn.
func (e *Engine) measureBacklog() (err error) {
	if e.options.Meter != nil {
		e.host.GiveWay(func() { e.unmeasure, err = e.registerBacklog() })
	}
	return err
}

func (e *Engine) endMeasuring() {
	if e.options.Meter == nil {
		return
	}
	e.task("unmeasure", func() {
		var err error
		e.host.GiveWay(func() { err = e.unmeasure() })
		e.report(err)
	})
}

func (e *Engine) registerBacklog() (end func() error, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("fencepost: Options.Meter: %w", err)
		}
	}()
	events, err := e.options.Meter.Int64ObservableGauge("fencepost.backlog.events",
		metric.WithDescription("Events that the group has not done yet, by state, and those that have failed for good."), metric.WithUnit("{event}"))
	if err != nil {
		return nil, err
	}
	age, err := e.options.Meter.Float64ObservableGauge("fencepost.backlog.age",
		metric.WithDescription("How long the oldest event has been there that has not ended."), metric.WithUnit("s"))
	if err != nil {
		return nil, err
	}
	registration, err := e.options.Meter.RegisterCallback(func(ctx context.Context, o metric.Observer) error {
		all, err := e.Backlog(ctx)
		for _, b := range all {
			for _, part := range []struct {
				state string
				n     int
			}{{"undiscovered", b.Undiscovered}, {"waiting", b.Waiting}, {"running", b.Running}, {"failed", b.Failed}} {
				o.ObserveInt64(events, int64(part.n), e.labels(b.Topic, attribute.String("fencepost.state", part.state)))
			}
			o.ObserveFloat64(age, b.Age.Seconds(), e.labels(b.Topic))
		}
		if errors.Is(err, ErrClosed) { // it is about to be unregistered
			return nil
		}
		return err
	}, events, age)
	if err != nil {
		return nil, err
	}
	return registration.Unregister, nil
}
