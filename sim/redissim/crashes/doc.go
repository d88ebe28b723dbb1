// Package crashes model-checks the idempotency guards on Redis: every interleaving of a few
// requests and a sweeper, with one or two faults at every injection point. It is public only for
// compatibility; users want [simtest].
//
// The guards, their store and the scripts' transitions are the real code (engine/idempotency,
// redisport, redissim). A [Case] sets the requests and the faults. Explore visits each reachable
// state once, and checks the invariants U1 to U6 always, and C-I to C-III unless a fault excuses
// them. Replay repeats a violation from its choices.
//
// The package has its own scheduler, because pruning needs a digest of every task's state at every
// choice, which package sim does not have. Its tests stay in CI as the only exhaustive check of
// these interleavings.
//
// Deprecated: The package is frozen, and gets no new faults or invariants. Use [simtest] with
// simredis for your own code, and "simrun explore" for the guards.
//
// [simtest]: https://pkg.go.dev/github.com/fencepost-sim/fencepost/simtest
package crashes
