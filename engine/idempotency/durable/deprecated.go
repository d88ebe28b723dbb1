package durable

import "github.com/fencepost-sim/fencepost/engine/idempotency/pgport"

// Over returns a Consumer that uses db.
//
// Deprecated: Use [NewConsumer].
func Over(db pgport.DB, options Options) (*Consumer, error) { return NewConsumer(db, options) }

// ErrShape is the same error as [ErrSchema].
//
// Deprecated: Use ErrSchema.
var ErrShape = ErrSchema

// ShapeError is the former name of [SchemaError].
//
// Deprecated: Use SchemaError.
type ShapeError = SchemaError
