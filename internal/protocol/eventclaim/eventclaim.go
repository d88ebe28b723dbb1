// Package eventclaim says how a claim guard records an event. Packages once and engineidem share
// those records, and this package spares engineidem the gRPC errors of once.
package eventclaim

import (
	"context"
	"fmt"
	"reflect"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/internal/protocol/framed"
)

// Key returns the key of an event for one consumer group. It is a stored format.
func Key(group, topic, id string) idempotency.Key {
	return idempotency.Key("evt:" + framed.Digest("fencepost.idempotency.event.v1", group, topic, id))
}

// Op returns the operation that claims an event, or an error if an argument is empty.
func Op(group, topic, id string) (idempotency.Op, error) {
	fields := []struct{ name, value string }{{"Event.Group", group}, {"Event.Topic", topic}, {"Event.ID", id}}
	for _, field := range fields {
		if field.value == "" {
			return idempotency.Op{}, &idempotency.ConfigurationError{
				Field: field.name, Value: field.value, Allowed: "a non-empty string",
			}
		}
	}
	return idempotency.Op{Key: Key(group, topic, id), Retained: true}, nil
}

// Records identifies where the guard keeps its records, so that two guards of one service are known
// to share keys.
func Records(g *idempotency.Guard) any {
	store := g.Config().Store
	if addressed, ok := store.(interface{ Address() string }); ok {
		return addressed.Address()
	}
	if reflect.ValueOf(store).Comparable() {
		return store
	}
	return g
}

// Run calls handle under a claim, unless the event has a record. Only a success is stored. Any
// error or panic releases the key, since the engine decides whether to retry.
func Run(ctx context.Context, g *idempotency.Guard, op idempotency.Op, handle func(context.Context) error) error {
	execution, stored, err := g.Begin(ctx, op)
	switch {
	case err != nil && g.Config().FailOpen && g.MayRunUnguarded(ctx, err):
		return handle(ctx)
	case err != nil:
		return err
	case stored != nil && stored.Result.Kind != claims.Success:
		return fmt.Errorf("%w: the event has a record that is no success, such as a rejection by once.ConsumerWorker",
			idempotency.ErrResultNotStored)
	case stored != nil:
		return nil
	}
	returned := false
	defer func() {
		if returned {
			return
		}
		value := recover()
		host.Rethrow(value)
		_ = execution.Release(ctx) // the error goes to OnError
		if value != nil {
			panic(value)
		}
	}()
	err = handle(execution.Context())
	returned = true
	if err != nil {
		_ = execution.Release(ctx) // the error goes to OnError
		return err
	}
	// The effect has happened, so a failure to store that must not cause a retry. The guard reports
	// it, and keeps trying in the background.
	_ = execution.Complete(ctx, "", claims.Result{Kind: claims.Success})
	return nil
}
