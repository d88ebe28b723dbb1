package engine_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/internal/telemetry/telemetrytest"
)

// eagerMeter collects whenever a callback is registered or unregistered. Like OpenTelemetry's
// meter, it blocks the caller until the collection is done.
type eagerMeter struct {
	telemetrytest.Meter
	collect metric.Callback
}

func (c *eagerMeter) RegisterCallback(f metric.Callback, _ ...metric.Observable) (metric.Registration, error) {
	c.collect = f
	return c, c.Unregister()
}

func (c *eagerMeter) Unregister() error {
	collected := make(chan error, 1)
	go func() { collected <- c.collect(context.Background(), telemetrytest.Observer{}) }()
	select {
	case err := <-collected:
		return err
	case <-time.After(time.Minute): // only if it fails
		return errors.New("the meter waits for the engine, which waits for the meter")
	}
}

// collectingLogHandler makes the meter collect for every logged line.
type collectingLogHandler struct {
	slog.Handler
	t     *testing.T
	meter *eagerMeter
}

func (c collectingLogHandler) Enabled(context.Context, slog.Level) bool { return true }
func (c collectingLogHandler) Handle(context.Context, slog.Record) error {
	if err := c.meter.Unregister(); err != nil {
		c.t.Error(err)
	}
	return nil
}

func TestAnEngineStartsLogsAndClosesWhileItsMeterCollects(t *testing.T) {
	meter := &eagerMeter{}
	eng := open(t, database(t), engine.Options{
		Meter: meter, Logger: slog.New(collectingLogHandler{slog.DiscardHandler, t, meter}), OnError: func(err error) { t.Error(err) },
	})
	if err := eng.Close(t.Context()); err != nil {
		t.Error(err)
	}
}
