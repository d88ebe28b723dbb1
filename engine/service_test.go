package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.opentelemetry.io/otel/trace"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// observedAttempt is what a handler saw of one attempt.
type observedAttempt struct {
	event   engine.Event[int]
	at      time.Duration
	context context.Context
	span    trace.SpanContext
}

// The service is typical: its startup context is cancelled, it is traced, and it publishes messages
// with shared headers or none. The first event fails twice.
func TestHandlerGetsItsEventContextAndSpan(t *testing.T) {
	var seen []observedAttempt
	shared := map[string]string{"tenant": "a"}
	w, err := sim.New(sim.Config{Limit: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("service", func(ctx context.Context, p *sim.Process) error {
		startCtx, cancelStart := context.WithCancel(ctx)
		eng, err := p.Open(startCtx, engine.Options{ConsumerGroup: "billing", Tracer: &spans{}})
		cancelStart()
		if err != nil {
			return err
		}
		_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{RetryMultiplier: 1.5},
			func(ctx context.Context, event engine.Event[int]) error {
				seen = append(seen, observedAttempt{event, w.Now(), ctx, trace.SpanContextFromContext(ctx)})
				if event.Data == 0 && event.Attempt < 3 {
					return errors.New("declined")
				}
				return nil
			})
		if err == nil {
			err = p.Sleep(ctx, time.Minute)
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, []engine.Message[int]{{}, {Data: 1, Headers: shared}, {Data: 2, Headers: shared}})
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 3, engine.PublishOptions{Headers: shared})
		}
		return err
	})
	w.Run()

	if len(shared) != 1 {
		t.Errorf("publishing has changed its caller's headers: %v", shared)
	}
	if len(seen) != 6 {
		t.Fatalf("%d attempts, want 6", len(seen))
	}
	if pause := seen[2].at - seen[1].at; pause < 1500*time.Millisecond || pause > 2*time.Second {
		t.Errorf("the second pause is %v, want 1.5 times a second", pause)
	}
	for _, a := range seen {
		stored := w.Model().Documents(sim.Database, "orionjs.pulse.events")[a.event.Data]
		if created, _ := document.Get(stored, "createdAt").(bson.DateTime); !a.event.CreatedAt.Equal(created.Time()) {
			t.Errorf("attempt %d of event %d: created at %v, want %v", a.event.Attempt, a.event.Data, a.event.CreatedAt, created.Time())
		}
		if a.context.Err() == nil {
			t.Errorf("attempt %d of event %d has ended, and its context has not", a.event.Attempt, a.event.Data)
		}
		if !a.span.IsValid() || a.span.IsRemote() {
			t.Errorf("attempt %d of event %d runs in the span %v, not its own", a.event.Attempt, a.event.Data, a.span)
		}
	}
}
