// Package idempotency keeps a side effect from repeating when its request is retried.
//
//	guard, err := redisstore.Init(ctx, client, "billing", idempotency.Config{}) // starts the sweeper
//	...
//	receipt, outcome, err := once.Do(ctx, guard, idempotency.Op{Key: key}, once.JSON[Receipt](),
//		func(ctx context.Context) (Receipt, error) { return charge(ctx, order) })
//	...
//	err = guard.Shutdown(ctx)
//
// At-least-once delivery reruns handlers, clients retry requests whose response was lost, and
// providers resend a webhook until they get a 2xx. A [Guard] claims a key before the work and
// stores the outcome after it. A later call with the same key gets the stored outcome, or
// [ErrInFlight] while the work is running:
//
//	claim the key → run, renewing the lease → store the outcome, or release the key on failure
//
// A claim is a lease with a random owner token and an increasing fencing token. Only its owner can
// extend, complete or release it. If the owner crashes, the lease expires and the next request
// takes the claim over, so a crash blocks a key for at most one lease.
//
// # Packages
//
// Create a guard with redisstore or mongoclaims, or implement [claims.Store] for another database.
// Then use it through an adapter:
//
//   - once: functions, webhooks and saga steps
//   - httpidem, grpcidem: HTTP routes and unary gRPC methods
//   - engineidem: handlers of the delivery engine
//
// If the effect is a database write, prefer enginemongo, enginepg or durable. They commit the claim
// in the same transaction as the write, which makes it exactly-once.
//
// # Guarantees
//
// These always hold:
//
//   - Only its owner writes a claim's record.
//   - A replay is the stored outcome of one execution with the same key and request.
//   - A crashed process blocks a key for at most one lease, unless Config.Stale is [Pin].
//   - No function runs without a confirmed claim, unless Config.FailOpen is set.
//
// These hold while no process pauses for longer than its lease and the store loses no data:
//
//   - Two executions of one key do not overlap.
//   - A success that a client saw is replayed, unless it was marked as not stored.
//
// The effect happens at most once if, in addition, the process does not crash between the effect
// and storing its outcome, and the outcome reaches the store before a retry finds the lease
// expired. Only the receiver of the effect can close that window. Pass it the Key or the Fence from
// [ClaimFromContext], or use a transactional guard.
//
// # Hosts
//
// A Guard gets time, IDs and tasks from its [host.Host], so that it can run in a simulation. Its
// exported methods call Host.Enter themselves. Call them from ordinary code, such as request
// handlers and main, and never from inside Enter.
package idempotency
