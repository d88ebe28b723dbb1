package enginepg_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable/pgconsumer"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginepg"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

func TestNilArgumentsPanic(t *testing.T) {
	type event = engine.Event[string]
	for name, mount := range map[string]struct {
		field string
		mount func()
	}{
		"no consumer":    {"consumer", func() { pgconsumer.Handler(nil, func(context.Context, pgport.Tx, event) error { return nil }) }},
		"no handler":     {"handler", func() { pgconsumer.Handler[string](&durable.Consumer{}, nil) }},
		"no executor":    {"executor", func() { enginepg.PgxHandler(nil, func(context.Context, pgx.Tx, event) error { return nil }) }},
		"no pgx handler": {"handler", func() { enginepg.PgxHandler[string](&durable.Executor{}, nil) }},
	} {
		func() {
			defer func() {
				configErr, _ := recover().(*idempotency.ConfigurationError)
				if configErr == nil || configErr.Field != mount.field {
					t.Errorf("%s: %v", name, configErr)
				}
			}()
			mount.mount()
		}()
	}
}

// If the stored identity changed, events handled before a deploy would be handled again.
func TestStoredEventIdentityIsStable(t *testing.T) {
	published := time.Unix(1, 0)
	got := pgconsumer.EventOf(engine.Event[int]{ID: "E1", Topic: "orders", ConsumerGroup: "billing", CreatedAt: published})
	if want := (durable.Event{ID: "E1", Topic: "orders#billing", Time: published}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}
