package scenarios

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/samplecodec"
	"github.com/fencepost-sim/fencepost/sim"
)

// Codec is how the clients of a workload encode data.
type Codec string

const (
	// Milliseconds gives every client a registry that stores a time.Duration as milliseconds.
	Milliseconds Codec = "milliseconds"
	// CodecRollout is the middle of introducing a registry: every second process, from the
	// first, still publishes with the defaults.
	CodecRollout Codec = "rollout"
	// CodecInConsumers gives the consumers the registry of Milliseconds. The publishers have only
	// BSON options, so nothing but their events' label keeps the consumers from applying it.
	CodecInConsumers Codec = "consumers"
)

var millisecondsRegistry = samplecodec.Milliseconds()

// order returns the data of a publisher's event.
func (w Workload) order(number int) Order {
	if w.Codec == "" {
		return Order{Number: number}
	}
	return Order{Number: number, Wait: time.Duration(number) * time.Second}
}

// open opens the engine of a process, which is the given one of its kind, from 0.
func (w Workload) open(ctx context.Context, p *sim.Process, options engine.Options, number int) (*engine.Engine, error) {
	if w.Codec != "" {
		codec := store.Codec{Registry: millisecondsRegistry}
		options.PublishWithDefaults = w.Codec == CodecRollout && number%2 == 0
		if options.Store == nil {
			options.Store = p.Store()
		}
		options.Store = withCodec{options.Store, codec}
	}
	return w.openSized(ctx, p, options)
}

// openPublisher is open for a process that only publishes.
func (w Workload) openPublisher(ctx context.Context, p *sim.Process, options engine.Options, number int) (*engine.Engine, error) {
	if w.Codec != CodecInConsumers {
		return w.open(ctx, p, options, number)
	}
	if options.Store == nil {
		options.Store = p.Store()
	}
	options.Store = withCodec{options.Store, store.Codec{Encoder: (*bson.Encoder).NilMapAsEmpty}}
	return w.openSized(ctx, p, options)
}

type withCodec struct {
	store.Store
	codec store.Codec
}

func (s withCodec) Codec() (store.Codec, error) { return s.codec, nil }

func (s withCodec) InTransaction(ctx context.Context) bool { return inTransaction(ctx, s.Store) }

// inTransaction is for the wrappers of a store, which would hide that it has transactions.
func inTransaction(ctx context.Context, inner store.Store) bool {
	transactional, ok := inner.(store.Transactional)
	return ok && transactional.InTransaction(ctx)
}
