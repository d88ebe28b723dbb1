package lease

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

// Handle is a held lease. It is renewed in the background until Release.
type Handle struct {
	lease   *Single
	token   claims.Token
	fence   uint64
	context context.Context
	cancel  context.CancelCauseFunc
	changed host.Signal

	sentAt   time.Duration // monotonic time just before the last successful request
	released bool
	lost     bool
}

// newToken hashes two IDs into a token.
func newToken(one, two string) (token claims.Token) {
	sum := sha256.Sum256([]byte(one + two))
	copy(token[:], sum[:])
	return token
}

// Fence returns the fencing token, which is larger than every earlier holder's. This holds even if
// Redis lost the lease's record, unless its clock also went back by more than its downtime.
func (h *Handle) Fence() uint64 { return h.fence }

// Context returns the context for the work. It is cancelled with cause [ErrLost] when the lease is
// lost or about to expire, and with [ErrReleased] by Release.
func (h *Handle) Context() context.Context { return h.context }

func (h *Handle) step(ctx context.Context, verb redisport.LeaseVerb) (state redisport.LeaseState, err error) {
	s := h.lease
	s.host.GiveWay(func() {
		state, err = redisport.LeaseStep{Verb: verb, Key: "idem-lease:" + s.name, Token: h.token, TTL: s.options.TTL}.Run(ctx, s.port)
	})
	return state, err
}

// renewLoop renews the lease every TTL/2, retries failures, and cancels the work Margin before
// expiry. It keeps renewing after the caller's context is done, since the work may be cleaning up.
func (h *Handle) renewLoop() {
	s := h.lease
	next := h.sentAt + s.options.TTL/2
	for !h.released && !h.lost {
		end := h.sentAt + s.options.TTL - s.options.Margin
		now := s.host.Monotonic()
		switch {
		case now >= end:
			h.markLost()
		case now < next:
			h.changed.Wait(context.Background(), min(next, end)-now)
		case h.renew(end - now):
			next = h.sentAt + s.options.TTL/2
		default:
			next = s.host.Monotonic() + s.options.TTL/20
		}
	}
}

// renew extends the lease once. It uses a separate task, so that a hung call cannot delay
// cancelling the work.
func (h *Handle) renew(timeout time.Duration) (renewed bool) {
	s := h.lease
	sentAt, done := s.host.Monotonic(), false
	s.host.Go("lease renewal "+s.name, func() {
		state, err := h.step(context.WithoutCancel(h.context), redisport.Renew)
		done = true
		switch {
		case h.released: // the reply is stale
		case err != nil:
			h.report(fmt.Errorf("renewing lease %s: %w", s.name, err))
		case !state.Held:
			h.markLost()
		default:
			renewed = true
			h.sentAt = sentAt
		}
		h.changed.Broadcast()
	})
	for end := sentAt + timeout; !done && s.host.Monotonic() < end; {
		h.changed.Wait(context.Background(), end-s.host.Monotonic())
	}
	return renewed
}

func (h *Handle) markLost() {
	h.lost = true
	h.cancel(ErrLost)
}

// Release stops renewing and releases the lease, even if ctx is cancelled. Call it after the work
// has returned, because another process may start immediately. It returns [ErrLost] if the lease
// was no longer held. Later calls do nothing.
func (h *Handle) Release(ctx context.Context) (err error) {
	s := h.lease
	s.host.Enter(func() {
		if h.released {
			return
		}
		h.released = true
		h.changed.Broadcast()
		h.cancel(ErrReleased)
		var state redisport.LeaseState
		state, err = h.step(context.WithoutCancel(ctx), redisport.GiveUp)
		// Compare fencing tokens, not Held: the driver may have retried a release that succeeded.
		taken := err == nil && state.Fence != h.fence
		switch {
		case h.lost || taken:
			err = fmt.Errorf("%w: %s", ErrLost, s.name)
		case err != nil:
			err = fmt.Errorf("releasing lease %s: %w", s.name, err)
			h.report(err)
		}
	})
	return err
}

// report calls OnError and discards its panic.
func (h *Handle) report(err error) {
	h.lease.host.GiveWay(func() {
		defer func() { host.Rethrow(recover()) }()
		h.lease.options.OnError(err)
	})
}
