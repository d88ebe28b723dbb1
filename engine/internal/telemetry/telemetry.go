// Package telemetry records the engine's metrics and spans. It uses only OpenTelemetry's API: the
// user brings a Meter and a Tracer. It does without the noop packages, which old versions lack:
// simtest imports this package, and go mod tidy fails on an import that no module provides.
package telemetry

import (
	"cmp"
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
)

// Telemetry holds the instruments of one consumer group.
type Telemetry struct {
	group   string
	metered bool
	tracer  trace.Tracer

	published, held, ended, lost, reaped, repaired metric.Int64Counter
	attempts                                       metric.Float64Histogram
	stuck                                          metric.Int64UpDownCounter
}

// New creates the instruments. The meter and the tracer may be nil.
func New(group string, meter metric.Meter, tracer trace.Tracer) (t *Telemetry, err error) {
	t = &Telemetry{group: group, metered: meter != nil, tracer: tracer}
	if meter == nil {
		return t, nil
	}
	create := func(name, unit, description string) metric.Int64Counter {
		c, failure := meter.Int64Counter(name, metric.WithDescription(description), metric.WithUnit(unit))
		err = errors.Join(err, failure)
		return c
	}
	t.published = create("fencepost.events.published", "{event}", "Events that this process has published.")
	t.held = create("fencepost.events.held", "{event}",
		"Reviews of events past their retention that a group has not finished, by that group.")
	t.ended = create("fencepost.deliveries.ended", "{delivery}", "Deliveries that this process has ended, by outcome.")
	t.lost = create("fencepost.leases.lost", "{lease}", "Leases of attempts that this process has lost.")
	t.reaped = create("fencepost.attempts.reaped", "{attempt}", "Attempts of lost workers that this process has ended.")
	t.repaired = create("fencepost.deliveries.repaired", "{delivery}",
		"Partly written deliveries that this process has repaired, by what was missing.")
	var failure error
	t.stuck, failure = meter.Int64UpDownCounter("fencepost.handlers.stuck", metric.WithUnit("{handler}"),
		metric.WithDescription("Handlers of this process that run very long or ignore their cancellation, by reason."))
	err = errors.Join(err, failure)
	t.attempts, failure = meter.Float64Histogram("fencepost.attempts.duration", metric.WithUnit("s"),
		metric.WithDescription("From the claim of an attempt to its end, by the database's clock, by outcome."))
	return t, errors.Join(err, failure)
}

// Labels returns the attributes of a measurement.
func (t *Telemetry) Labels(topic string, more ...attribute.KeyValue) metric.MeasurementOption {
	more = append(more, attribute.String("fencepost.topic", topic), attribute.String("fencepost.group", t.group))
	return metric.WithAttributes(more...)
}

// counter is a metric.Int64Counter or a metric.Int64UpDownCounter.
type counter interface {
	Add(context.Context, int64, ...metric.AddOption)
}

func (t *Telemetry) add(ctx context.Context, c counter, n int64, topic string, more ...attribute.KeyValue) {
	if t.metered {
		c.Add(ctx, n, t.Labels(topic, more...))
	}
}

// Published counts events.
func (t *Telemetry) Published(ctx context.Context, topic string, events int) {
	t.add(ctx, t.published, int64(events), topic)
}

// Held counts an event that a group keeps beyond its retention. That need not be the process's own
// group, which may have no running replica to report it.
func (t *Telemetry) Held(ctx context.Context, topic, group string) {
	holder := *t
	holder.group = group
	holder.add(ctx, t.held, 1, topic)
}

// AttemptEnded records an attempt's duration. Its outcome is "success" or the code of its failure.
func (t *Telemetry) AttemptEnded(ctx context.Context, attempt lifecycle.Attempt) {
	if !t.metered {
		return
	}
	took := attempt.EndedAt.Time().Sub(attempt.StartedAt.Time())
	outcome := attribute.String("fencepost.outcome", cmp.Or(attempt.ErrorCode, attempt.Status))
	t.attempts.Record(ctx, took.Seconds(), t.Labels(attempt.Topic, outcome))
}

// DeliveryEnded counts a delivery by its status.
func (t *Telemetry) DeliveryEnded(ctx context.Context, topic, status string) {
	t.add(ctx, t.ended, 1, topic, attribute.String("fencepost.outcome", status))
}

// LeaseLost counts an attempt whose lease this process has lost.
func (t *Telemetry) LeaseLost(ctx context.Context, topic string) { t.add(ctx, t.lost, 1, topic) }

// Stuck changes the number of stuck handlers.
func (t *Telemetry) Stuck(ctx context.Context, topic, reason string, change int64) {
	t.add(ctx, t.stuck, change, topic, attribute.String("fencepost.reason", reason))
}

// Reaped counts an attempt of a lost worker.
func (t *Telemetry) Reaped(ctx context.Context, topic string) { t.add(ctx, t.reaped, 1, topic) }

// Repaired counts a delivery by what it was missing.
func (t *Telemetry) Repaired(ctx context.Context, topic, missing string) {
	t.add(ctx, t.repaired, 1, topic, attribute.String("fencepost.missing", missing))
}

// start starts a span. Without a tracer it passes on the parent's identity, in a span that does not
// record, so that ending it leaves the parent open.
func (t *Telemetry) start(ctx context.Context, name string, options ...trace.SpanStartOption) (context.Context, trace.Span) {
	if t.tracer != nil {
		return t.tracer.Start(ctx, name, options...)
	}
	if parent := trace.SpanFromContext(ctx); parent.IsRecording() {
		ctx = trace.ContextWithSpanContext(ctx, parent.SpanContext())
	}
	return ctx, trace.SpanFromContext(ctx)
}

// StartPublish starts the span of a publication, and injects its context into the headers.
func (t *Telemetry) StartPublish(ctx context.Context, topic string, headers map[string]string) (context.Context, trace.Span) {
	ctx, span := t.start(ctx, "publish "+topic, trace.WithSpanKind(trace.SpanKindProducer),
		trace.WithAttributes(
			attribute.String("messaging.system", "fencepost"),
			attribute.String("messaging.destination.name", topic)))
	injectTrace(ctx, headers)
	return ctx, span
}

// StartHandler starts the span of an attempt, as a child of the publication's.
func (t *Telemetry) StartHandler(ctx context.Context, event lifecycle.Event, attempt int64) (context.Context, trace.Span) {
	return t.start(extractTrace(ctx, event.Headers), "process "+event.Topic, trace.WithSpanKind(trace.SpanKindConsumer),
		trace.WithAttributes(
			attribute.String("messaging.system", "fencepost"),
			attribute.String("messaging.destination.name", event.Topic),
			attribute.String("messaging.consumer.group.name", t.group),
			attribute.String("messaging.message.id", event.ID),
			attribute.Int64("fencepost.attempt", attempt)))
}

// EndSpan ends a span, with an error status unless the message is empty.
func EndSpan(span trace.Span, errorMessage string) {
	if errorMessage != "" {
		span.SetStatus(codes.Error, errorMessage)
	}
	span.End()
}
