package telemetrytest_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/internal/telemetry"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/sim"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var orders = engine.NewTopic[int]("order.created")

func handle(context.Context, engine.Event[int]) error { return nil }

// Alerts and dashboards depend on everything that the OpenTelemetry SDK receives. One event fails
// permanently. Three are published in a batch, and forwarded with their headers.
func TestTelemetryMatchesGolden(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	reader, spans := metric.NewManualReader(), tracetest.NewSpanRecorder()
	meter := metric.NewMeterProvider(metric.WithReader(reader)).Meter("fencepost")
	tracer := trace.NewTracerProvider(trace.WithSpanProcessor(spans)).Tracer("fencepost")
	forwarded := engine.NewTopic[int]("passed on")
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Meter: meter, Tracer: tracer})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{MaxRetries: engine.NoRetries},
				func(ctx context.Context, event engine.Event[int]) error {
					if event.Data == 1 {
						return errors.New("declined")
					}
					_, err := forwarded.PublishAll(ctx, eng, []engine.Message[int]{{Data: event.Data, Headers: event.Headers}})
					return err
				})
		}
		if err == nil {
			_, err = forwarded.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle)
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, []engine.Message[int]{{Data: 2}, {Data: 3}, {Data: 4}})
		}
		return err
	})
	w.Run()
	var metrics metricdata.ResourceMetrics
	if err := reader.Collect(t.Context(), &metrics); err != nil {
		t.Fatal(err)
	}
	golden.Compare(t, "testdata/telemetry.txt", strings.Join(append(describeMetrics(metrics), describeSpans(spans.Ended())...), "\n")+"\n")
}

func describeMetrics(metrics metricdata.ResourceMetrics) (lines []string) {
	for _, scope := range metrics.ScopeMetrics {
		for _, one := range scope.Metrics {
			add := func(attributes attribute.Set, value any) {
				lines = append(lines, fmt.Sprintf("%s %s %s: %v", one.Name, one.Unit,
					attributes.Encoded(attribute.DefaultEncoder()), value))
			}
			switch data := one.Data.(type) {
			case metricdata.Sum[int64]:
				for _, point := range data.DataPoints {
					add(point.Attributes, point.Value)
				}
			case metricdata.Histogram[float64]:
				for _, point := range data.DataPoints {
					add(point.Attributes, point.Count)
				}
			}
		}
	}
	slices.Sort(lines)
	return lines
}

// describeSpans names the parent of each, since the IDs are random.
func describeSpans(spans []trace.ReadOnlySpan) (lines []string) {
	for _, span := range spans {
		parent := "nothing"
		for _, other := range spans {
			if other.SpanContext().SpanID() == span.Parent().SpanID() {
				parent = other.Name()
			}
		}
		attributes := attribute.NewSet(span.Attributes()...)
		if id, has := attributes.Value("messaging.message.id"); has && len(id.AsString()) == 36 { // differs in each run
			attributes = attribute.NewSet(append(attributes.ToSlice(), attribute.String("messaging.message.id", "a UUID"))...)
		}
		if span.Parent().IsRemote() {
			parent = "remote " + parent
		}
		lines = append(lines, fmt.Sprintf("%s (%v) under %s: %v, %s", span.Name(), span.SpanKind(), parent, span.Status(),
			attributes.Encoded(attribute.DefaultEncoder())))
	}
	return lines
}

func TestMeterObservesBacklogUntilClose(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	finished := false
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		reader := metric.NewManualReader()
		collect := func() map[string]float64 {
			var collected metricdata.ResourceMetrics
			if err := reader.Collect(ctx, &collected); err != nil {
				t.Error(err)
			}
			seen := map[string]float64{}
			for _, scope := range collected.ScopeMetrics {
				for _, m := range scope.Metrics {
					switch data := m.Data.(type) {
					case metricdata.Gauge[int64]:
						for _, point := range data.DataPoints {
							topic, _ := point.Attributes.Value("fencepost.topic")
							state, _ := point.Attributes.Value("fencepost.state")
							seen[topic.AsString()+" "+state.AsString()] = float64(point.Value)
						}
					case metricdata.Gauge[float64]:
						seen[m.Name] = data.DataPoints[0].Value
					}
				}
			}
			return seen
		}
		meter := metric.NewMeterProvider(metric.WithReader(reader)).Meter("test")
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Workers: 2, ChangeStreams: engine.ChangeStreamsDisabled, PollInterval: time.Hour, Meter: meter,
		})
		if err != nil {
			t.Error(err)
			return nil
		}
		options := engine.SubscribeOptions{Unordered: true, MaxRetries: engine.NoRetries}
		_, err = orders.Subscribe(ctx, eng, options, func(ctx context.Context, event engine.Event[int]) error {
			if event.Data == 0 {
				return errors.New("declined")
			}
			return sim.Sleep(ctx, 30*time.Second)
		})
		for n := range 6 {
			_, failure := orders.Publish(ctx, eng, n)
			err = errors.Join(err, failure)
		}
		other, failure := p.Open(ctx, engine.Options{ConsumerGroup: "another"})
		if err = errors.Join(err, failure); err == nil {
			_, err = orders.PublishAll(ctx, other, make([]engine.Message[int], 4)) // the first engine is not notified
		}
		if err = errors.Join(err, p.Sleep(ctx, 10*time.Second)); err != nil {
			t.Error(err)
		}
		want := map[string]float64{
			"order.created undiscovered": 4, "order.created waiting": 3, "order.created running": 2, "order.created failed": 1,
			"fencepost.backlog.age": 10,
		}
		if seen := collect(); !maps.Equal(seen, want) {
			t.Errorf("got %v, want %v", seen, want)
		}
		if err := eng.Close(ctx); err != nil {
			t.Error(err)
		}
		if seen := collect(); len(seen) != 0 {
			t.Errorf("a closed engine reports %v", seen)
		}
		finished = true
		return nil
	})
	if w.Run(); !finished {
		t.Error("the process did not finish")
	}
}

func TestWithoutATracerTheCallersSpanIsPropagatedAndLeftOpen(t *testing.T) {
	ctx, parent := trace.NewTracerProvider().Tracer("caller").Start(t.Context(), "request")
	untraced, _ := telemetry.New("billing", nil, nil)
	headers := map[string]string{}
	_, span := untraced.StartPublish(ctx, "orders", headers)
	telemetry.EndSpan(span, "declined")
	if !parent.IsRecording() || !strings.Contains(headers["traceparent"], parent.SpanContext().SpanID().String()) {
		t.Errorf("the caller's span is open: %t; headers: %v", parent.IsRecording(), headers)
	}
}
