package engine_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/internal/telemetry/telemetrytest"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// spans is a Tracer that numbers its spans, and records their names and parents.
type spans struct {
	trace.Tracer
	seen   []string
	failed []string
}

// recordingSpan records its error status.
type recordingSpan struct {
	trace.Span
	spans *spans
	name  string
}

func (s recordingSpan) SetStatus(code codes.Code, description string) {
	s.spans.failed = append(s.spans.failed, fmt.Sprintf("%s: %v, %s", s.name, code, description))
}

func (s *spans) Start(ctx context.Context, name string, _ ...trace.SpanStartOption) (context.Context, trace.Span) {
	parent := trace.SpanContextFromContext(ctx)
	id := byte(len(s.seen) + 1)
	s.seen = append(s.seen, fmt.Sprintf("%d %s < %d", id, name, parent.SpanID()[7]))
	traceID := trace.TraceID{15: 9}
	own := trace.NewSpanContext(trace.SpanContextConfig{TraceID: traceID, SpanID: trace.SpanID{7: id}, TraceFlags: trace.FlagsSampled})
	ctx = trace.ContextWithSpanContext(ctx, own)
	return ctx, recordingSpan{trace.SpanFromContext(ctx), s, name}
}

func TestMetricsAndSpansAreRecorded(t *testing.T) {
	plan := faults.Plan{Faults: []faults.Fault{{
		Kind: faults.Crash, Process: "worker", Point: protocol.HandlerStart, Position: faults.After, Occurrence: 1, Span: 10 * time.Second,
	}}}
	w, err := sim.New(sim.Config{Limit: 2 * time.Minute, Plan: plan})
	if err != nil {
		t.Fatal(err)
	}
	meter, tracer := &telemetrytest.Meter{}, &spans{}
	traced := ""
	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Meter: meter, Tracer: tracer})
		if err != nil {
			return err
		}
		_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest},
			func(ctx context.Context, event engine.Event[int]) error {
				traced = event.Headers["traceparent"]
				if event.Attempt == 2 {
					return errors.New("declined")
				}
				return sim.Sleep(ctx, 2*time.Second)
			})
		return err
	})
	w.Add("publisher", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Meter: meter, Tracer: tracer})
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		if err == nil {
			err = eng.Close(ctx)
			_, _ = orders.Publish(ctx, eng, 2) // too late
		}
		return err
	})
	w.Run()

	var got []string
	for _, name := range slices.Sorted(maps.Keys(meter.Sums)) {
		got = append(got, fmt.Sprintf("%s: %v", name, meter.Sums[name]))
	}
	want := []string{
		"attempts.duration handler_error: 0", "attempts.duration success: 2", "attempts.duration worker_lost: 31", "attempts.reaped: 1",
		"deliveries.ended success: 1", "events.published: 1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("recorded\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	for _, want := range []string{"publish order.created: Error, " + engine.ErrClosed.Error(), "process order.created: Error, declined"} {
		if !slices.Contains(tracer.failed, want) {
			t.Errorf("failed spans %q lack %q", tracer.failed, want)
		}
	}
	wantSpans := []string{
		"1 publish order.created < 0", "2 publish order.created < 0", "3 process order.created < 1",
		"4 process order.created < 1", "5 process order.created < 1",
	}
	if !slices.Equal(tracer.seen, wantSpans) || traced != "00-00000000000000000000000000000009-0000000000000001-01" {
		t.Errorf("spans %q, traceparent %q", tracer.seen, traced)
	}
}

func TestMeterCountsALostLease(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 2 * time.Minute, Plan: faults.Plan{Faults: []faults.Fault{
		{Kind: faults.Unlock, Process: "process", Point: protocol.HandlerStart, Position: faults.After, Occurrence: 1},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	meter := &telemetrytest.Meter{}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Meter: meter})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error {
				return sim.Sleep(ctx, 20*time.Second)
			})
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		return err
	})
	if w.Run(); meter.Sums["leases.lost"] != 1 {
		t.Errorf("recorded %v, want one lost lease", meter.Sums)
	}
}

// A process is partitioned when its handler ends, until another one has reaped its lease.
func TestLateOutcomeCountsAsALostLease(t *testing.T) {
	for point, outcome := range map[store.Point]error{protocol.AttemptSucceed: nil, protocol.AttemptFail: errors.New("declined")} {
		w, err := sim.New(sim.Config{Limit: 2 * time.Minute, Plan: faults.Plan{Faults: []faults.Fault{
			{
				Kind: faults.Partition, Process: "process", Point: string(point), Position: faults.Before,
				Occurrence: 1, Span: 29 * time.Second,
			},
		}}})
		if err != nil {
			t.Fatal(err)
		}
		meter := &telemetrytest.Meter{}
		w.Add("process", func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Meter: meter, LockTimeout: 30 * time.Second})
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error {
					return errors.Join(sim.Sleep(ctx, 5*time.Second), outcome)
				})
			}
			if err == nil {
				_, err = orders.Publish(ctx, eng, 1)
			}
			return err
		})
		w.Add("other", func(ctx context.Context, p *sim.Process) error {
			err := p.Sleep(ctx, time.Second)
			eng, failure := p.Open(ctx, engine.Options{ConsumerGroup: "billing", LockTimeout: 30 * time.Second})
			if err = errors.Join(err, failure); err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
			}
			return err
		})
		if w.Run(); meter.Sums["leases.lost"] != 1 {
			t.Errorf("%s: recorded %v, want one lost lease", point, meter.Sums)
		}
	}
}

// A worker crashes between the steps of a delivery.
func TestMeterCountsRepairsByMissingStep(t *testing.T) {
	for point, missing := range map[store.Point]string{
		protocol.DeliveryCreate: "first attempt", protocol.AttemptSucceed: "end after success",
		protocol.AttemptFail: "what follows an error",
	} {
		w, err := sim.New(sim.Config{Limit: 2 * time.Minute, Plan: faults.Plan{Faults: []faults.Fault{{
			Kind: faults.Crash, Process: "worker", Point: string(point), Position: faults.After, Occurrence: 1, Span: 10 * time.Second,
		}}}})
		if err != nil {
			t.Fatal(err)
		}
		meter := &telemetrytest.Meter{}
		w.Add("worker", func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Meter: meter})
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest},
					func(context.Context, engine.Event[int]) error {
						if point == protocol.AttemptFail {
							return errors.New("declined")
						}
						return nil
					})
			}
			return err
		})
		w.Add("publisher", func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			if err == nil {
				_, err = orders.Publish(ctx, eng, 1)
			}
			return err
		})
		if w.Run(); meter.Sums["deliveries.repaired "+missing] != 1 {
			t.Errorf("after %s: recorded %v, want that the %s was missing", point, meter.Sums, missing)
		}
	}
}

// failingMeter fails to create one instrument.
type failingMeter struct {
	*telemetrytest.Meter
	instrument string
}

func (b failingMeter) refuse(name string) error {
	if name == b.instrument {
		return errors.New("no such instrument")
	}
	return nil
}

func (b failingMeter) Int64Counter(name string, _ ...metric.Int64CounterOption) (metric.Int64Counter, error) {
	return nil, b.refuse(name)
}

func (b failingMeter) Float64Histogram(name string, _ ...metric.Float64HistogramOption) (metric.Float64Histogram, error) {
	return nil, b.refuse(name)
}

func (b failingMeter) Int64ObservableGauge(name string, _ ...metric.Int64ObservableGaugeOption) (metric.Int64ObservableGauge, error) {
	return nil, b.refuse(name)
}

func (b failingMeter) Float64ObservableGauge(name string, _ ...metric.Float64ObservableGaugeOption) (metric.Float64ObservableGauge, error) {
	return nil, b.refuse(name)
}

func (b failingMeter) RegisterCallback(metric.Callback, ...metric.Observable) (metric.Registration, error) {
	return b.Meter, b.refuse("a callback")
}

func TestOpenFailsIfTheMeterRejectsAnInstrument(t *testing.T) {
	for _, instrument := range []string{
		"fencepost.events.published", "fencepost.deliveries.repaired", "fencepost.attempts.duration",
		"fencepost.backlog.events", "fencepost.backlog.age", "a callback",
	} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			_, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Meter: failingMeter{&telemetrytest.Meter{}, instrument}})
			if err == nil || !strings.Contains(err.Error(), "Options.Meter: no such instrument") {
				t.Errorf("without %s: %v", instrument, err)
			}
		})
	}
}
