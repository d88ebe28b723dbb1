// Package telemetrytest has a Meter for the engine's tests, whose imports a user's go mod tidy
// loads. It does not load this package's own tests, so they alone may use OpenTelemetry's SDK.
package telemetrytest

import (
	"context"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// Meter records counters and histograms, and ignores gauges. The zero value is ready for use, by
// tasks that take turns.
type Meter struct {
	metric.Meter
	metric.Registration

	// Sums adds up the measurements by instrument and label, as in "deliveries.ended success".
	Sums map[string]float64
	// Totals has the sum of each counter and the count of each histogram, whatever their labels.
	Totals map[string]int64
}

func (m *Meter) record(name string, value float64, total int64, labels attribute.Set) {
	if m.Sums == nil {
		m.Sums, m.Totals = map[string]float64{}, map[string]int64{}
	}
	name = strings.TrimPrefix(name, "fencepost.")
	m.Totals[name] += total
	for _, label := range labels.ToSlice() {
		if label.Key != "fencepost.topic" && label.Key != "fencepost.group" {
			name += " " + label.Value.AsString()
		}
	}
	m.Sums[name] += value
}

type counter struct {
	metric.Int64Counter
	meter *Meter
	name  string
}

func (c counter) Add(_ context.Context, n int64, options ...metric.AddOption) {
	c.meter.record(c.name, float64(n), n, metric.NewAddConfig(options).Attributes())
}

type upDownCounter struct {
	metric.Int64UpDownCounter
	sum counter
}

func (c upDownCounter) Add(ctx context.Context, n int64, options ...metric.AddOption) {
	c.sum.Add(ctx, n, options...)
}

type histogram struct {
	metric.Float64Histogram
	meter *Meter
	name  string
}

func (h histogram) Record(_ context.Context, value float64, options ...metric.RecordOption) {
	h.meter.record(h.name, value, 1, metric.NewRecordConfig(options).Attributes())
}

// Int64Counter implements metric.Meter.
func (m *Meter) Int64Counter(name string, _ ...metric.Int64CounterOption) (metric.Int64Counter, error) {
	return counter{meter: m, name: name}, nil
}

// Int64UpDownCounter implements metric.Meter.
func (m *Meter) Int64UpDownCounter(name string, _ ...metric.Int64UpDownCounterOption) (metric.Int64UpDownCounter, error) {
	return upDownCounter{sum: counter{meter: m, name: name}}, nil
}

// Float64Histogram implements metric.Meter.
func (m *Meter) Float64Histogram(name string, _ ...metric.Float64HistogramOption) (metric.Float64Histogram, error) {
	return histogram{meter: m, name: name}, nil
}

// Int64ObservableGauge implements metric.Meter.
func (*Meter) Int64ObservableGauge(string, ...metric.Int64ObservableGaugeOption) (metric.Int64ObservableGauge, error) {
	return nil, nil
}

// Float64ObservableGauge implements metric.Meter.
func (*Meter) Float64ObservableGauge(string, ...metric.Float64ObservableGaugeOption) (metric.Float64ObservableGauge, error) {
	return nil, nil
}

// RegisterCallback implements metric.Meter. The callback is never called.
func (m *Meter) RegisterCallback(metric.Callback, ...metric.Observable) (metric.Registration, error) {
	return m, nil
}

// Unregister implements metric.Registration.
func (*Meter) Unregister() error { return nil }

// Observer discards what a callback observes.
type Observer struct{ metric.Observer }

// ObserveInt64 implements metric.Observer.
func (Observer) ObserveInt64(metric.Int64Observable, int64, ...metric.ObserveOption) {}

// ObserveFloat64 implements metric.Observer.
func (Observer) ObserveFloat64(metric.Float64Observable, float64, ...metric.ObserveOption) {}
