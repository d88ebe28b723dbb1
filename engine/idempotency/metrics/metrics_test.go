package metrics_test

import (
	"context"
	"testing"

	sdk "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/metrics"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

func TestMetricsReportGuardStats(t *testing.T) {
	guard, err := idempotency.Init(t.Context(), idempotency.Config{Store: &idemtest.Memory{}, DisableSweeper: true})
	if err != nil {
		t.Fatal(err)
	}
	reader := sdk.NewManualReader()
	meter := sdk.NewMeterProvider(sdk.WithReader(reader)).Meter("test")
	if metrics.Observe(nil, guard, "billing") == nil || metrics.Observe(meter, nil, "billing") == nil {
		t.Error("a nil meter or guard was accepted")
	}
	if err := metrics.Observe(meter, guard, "billing"); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		_, _, err := once.Do(t.Context(), guard, idempotency.Op{Key: "k"}, once.JSON[int](),
			func(context.Context) (int, error) { return 1, nil })
		if err != nil {
			t.Fatal(err)
		}
	}
	var collected metricdata.ResourceMetrics
	if err := reader.Collect(t.Context(), &collected); err != nil {
		t.Fatal(err)
	}
	got := map[string]int64{}
	for _, m := range collected.ScopeMetrics[0].Metrics {
		point := m.Data.(metricdata.Sum[int64]).DataPoints[0]
		got[m.Name] = point.Value
		if name, _ := point.Attributes.Value("fencepost.guard"); name.AsString() != "billing" {
			t.Errorf("%s is one of guard %v", m.Name, name)
		}
	}
	if len(got) != 9 || got["fencepost.guard.claimed"] != 1 || got["fencepost.guard.replayed"] != 2 ||
		got["fencepost.guard.unavailable"] != 0 {
		t.Errorf("%v", got)
	}
	if err := guard.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}
