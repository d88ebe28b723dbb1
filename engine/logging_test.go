package engine_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// logRecorder is a slog.Handler that records each line.
type logRecorder struct{ text *[]string }

func (l logRecorder) Enabled(context.Context, slog.Level) bool { return true }
func (l logRecorder) WithAttrs([]slog.Attr) slog.Handler       { return l }
func (l logRecorder) WithGroup(string) slog.Handler            { return l }
func (l logRecorder) Handle(_ context.Context, record slog.Record) error {
	line := fmt.Sprintf("%s %s", record.Level, record.Message)
	record.Attrs(func(a slog.Attr) bool {
		line += fmt.Sprintf(" %s=%v", a.Key, a.Value)
		return true
	})
	*l.text = append(*l.text, line)
	return nil
}

// The reply to the last command is lost, and the engine is closed twice.
func TestFailedAttemptsAndDeliveriesAreLogged(t *testing.T) {
	var logged []string
	id := ""
	lost := faults.Fault{
		Kind: faults.LoseReply, Process: "worker", Point: string(protocol.DeliveryFail), Position: faults.Unanswered,
		Occurrence: 1,
	}
	w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: []faults.Fault{lost}}})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Logger: slog.New(logRecorder{&logged})})
		if err != nil {
			return err
		}
		_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{MaxRetries: 1}, func(context.Context, engine.Event[int]) error {
			return errors.New("$.amount: declined") // which looks like an expression
		})
		if err == nil {
			id, err = orders.Publish(ctx, eng, 1)
		}
		return errors.Join(err, p.Sleep(ctx, 30*time.Second), eng.Close(ctx), eng.Close(ctx))
	})
	w.Run()
	failed := "group=billing topic=order.created event=" + id + " attempt=%d code=handler_error error=$.amount: declined"
	attempts := w.Documents("orionjs.pulse.history")
	wait := dateOf(attempts[1], "nextAttemptAt").Sub(dateOf(attempts[0], "endedAt")) // with its jitter
	want := []string{
		"INFO fencepost: started group=billing workers=4 change streams=true",
		"WARN fencepost: attempt failed " + fmt.Sprintf(failed, 1) + " next=" + wait.String(),
		"ERROR fencepost: delivery failed permanently " + fmt.Sprintf(failed, 2),
		"INFO fencepost: stopped group=billing",
	}
	if !slices.Equal(logged, want) {
		t.Errorf("logged %q", logged)
	}
}
