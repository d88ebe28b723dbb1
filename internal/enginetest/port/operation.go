package port

import (
	"slices"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

// The operations of an engine. They are shared, since a run has thousands.
var (
	engineRead   = engineOp("read", operation.Reads)
	engineWrite  = engineOp("write", operation.Writes)
	engineUpsert = engineOp("write", operation.Writes|operation.Upserts)
	EngineWatch  = engineOp(KindWatch, operation.Watches)
)

func engineOp(verb string, does operation.Effect) *operation.Op {
	return &operation.Op{Backend: faultspec.Engine, Verb: verb, Peer: operation.MongoDB, Does: does}
}

// OpOf returns the operation of an engine's command. The caller must not change it.
func OpOf(command *store.Command) *operation.Op {
	switch {
	case command.Upsert || slices.ContainsFunc(command.Statements, func(s store.Statement) bool { return s.Upsert }):
		return engineUpsert
	case command.Kind.Writes():
		return engineWrite
	}
	return engineRead
}
