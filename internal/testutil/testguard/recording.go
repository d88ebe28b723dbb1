package testguard

import (
	"context"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

// RecordingStore records the arguments of the latest Complete.
type RecordingStore struct {
	idemtest.Memory
	Key         claims.Key
	Fingerprint claims.Fingerprint
	Payload     []byte
}

// Complete implements claims.Store.
func (n *RecordingStore) Complete(
	ctx context.Context, claim claims.Claim, fingerprint claims.Fingerprint, result claims.Result, ttl time.Duration,
) error {
	n.Key, n.Fingerprint, n.Payload = claim.Key, fingerprint, result.Payload
	return n.Memory.Complete(ctx, claim, fingerprint, result, ttl)
}
