package idempotency

import "github.com/fencepost-sim/fencepost/engine/idempotency/claims"

// Key identifies an operation that must take effect once.
type Key = claims.Key

// Claim is proof of holding a key. Pass its Key or its Fence to the receivers of side effects.
type Claim = claims.Claim
